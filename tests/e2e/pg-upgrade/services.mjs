// The relay's programs with default settings. Each service has its own role.
import { execFile, spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { openSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { path, program, read, urls, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { databaseUrl, password } from "./database.mjs";

export const SERVICES = ["ingest", "subscribe", "inspector", "push-worker"];
const roleOf = (service) => `hooks_${service.replace("-", "_")}`;

const token = randomUUID();
const common = {
  HOOKS_CONFIG: write(
    "hooks.yaml",
    "sources: {github: {verifier: github, secret: secret-of-the-provider}}\npush: {allow_destinations: [loopback]}\n",
  ),
  HOOKS_SECRET_KEYS: `k1:${randomBytes(32).toString("base64")}`,
};
export const owner = { ...common, HOOKS_DATABASE_URL: databaseUrl("hooks") };
export const client = () => ({
  HOOKS_INGEST: urls.ingest,
  HOOKS_SERVER: urls.subscribe,
  HOOKS_INSPECTOR: urls.inspector,
  HOOKS_TOKEN: token,
});

/** Runs a command, by default as an administrator through the inspector. */
export async function hooksctl(args, env = client()) {
  const { stdout } = await promisify(execFile)(program, args, { env });
  return stdout.trim();
}

/** Migrates the database, and sets the roles' passwords. */
export function migrate() {
  const roles = [...SERVICES, "maintenance"].map(roleOf);
  const passwords = roles.map((role) => [`${role.toUpperCase()}_PASSWORD`, password]);
  return hooksctl(["migrate"], {
    ...owner,
    ...Object.fromEntries(passwords),
    HOOKS_BOOTSTRAP_TOKEN: token,
  });
}

export async function startService(service) {
  const ports = await Promise.all([freePort(), freePort()]);
  const [listen, admin] = ports.map((port) => `127.0.0.1:${port}`);
  const role = roleOf(service);
  const env = {
    ...common,
    [`${role.toUpperCase()}_DATABASE_URL`]: databaseUrl(role),
    HOOKS_MAINTENANCE_DATABASE_URL: databaseUrl("hooks_maintenance"),
  };

  const args = ["--listen", listen, "--admin-listen", admin];
  await start(service, ports[1], `${dirname(program)}/hooks-${service}`, args, { env });
  await until(`${service} to be ready`, async () => (await fetch(`http://${admin}/readyz`)).ok);
  urls[service] = `http://${listen}`;
}

/** Starts `hooksctl forward`, which saves a cursor for each URL. */
export function startForward(url, ...flags) {
  const log = openSync(path("forward.log"), "a");
  return spawn(program, ["forward", "github", "--to", url, ...flags], {
    env: { ...client(), XDG_STATE_HOME: path("state") },
    stdio: ["ignore", log, log],
  });
}

/** The cursors that all runs of `forward` have saved. */
export const savedCursors = () =>
  readdirSync(path("state/hooks"))
    .filter((file) => /^cursor-.*@\w+$/.test(file))
    .map((file) => Number(read(`state/hooks/${file}`)));
