// The machine that loses its power, with the services and their database. PgBouncer and the receiver keep running.
import { execFile, spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { openSync } from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { path, program, urls, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { createPostgres, startPgBouncer } from "./databases.mjs";
import * as disk from "./disk.mjs";

const SERVICES = ["ingest", "subscribe", "inspector", "push-worker"];
const roleOf = (service) => `hooks_${service.replace("-", "_")}`;

await disk.create();
export const database = await createPostgres("postgres", `${disk.MOUNT_POINT}/postgres`);
export const pgbouncer = await startPgBouncer(database, SERVICES.map(roleOf));

const configuration = write(
  "hooks.yaml",
  `
listen_database_url: \${DIRECT_URL:-}
sources:
  github: {verifier: github, secret: secret-of-the-provider}
  shop: {verifier: publish}
push:
  allow_destinations: [loopback]
  # Deliveries that were in flight wait for their lease after each cut.
  lease: 6s
  attempt_timeout: 3s
  connect_timeout: 1s
  margin: 2s
  drain: 5s
`,
);
const common = {
  HOOKS_CONFIG: configuration,
  HOOKS_SECRET_KEYS: `k1:${randomBytes(32).toString("base64")}`,
};

// The addresses stay the same after a cut, because `forward` names its cursor after one. Outgoing connections use 127.0.0.1,
// so they cannot take these ports meanwhile.
for (const [index, service] of SERVICES.entries())
  urls[service] = `http://127.0.1.${index + 1}:${await freePort()}`;
const client = {
  HOOKS_INSPECTOR: urls.inspector,
  HOOKS_SERVER: urls.subscribe,
  HOOKS_TOKEN: randomUUID(),
};
const running = [];

/** Runs a command, by default as an administrator through the inspector. */
export async function hooksctl(args, env = client) {
  const { stdout } = await promisify(execFile)(program, args, { env });
  return stdout.trim();
}

/** Creates the relay's tables. */
export async function install() {
  const roles = [...SERVICES, "maintenance"].map(roleOf);
  const passwords = Object.fromEntries(
    roles.map((role) => [`${role.toUpperCase()}_PASSWORD`, randomUUID()]),
  );
  await hooksctl(["migrate"], {
    ...common,
    ...passwords,
    HOOKS_DATABASE_URL: database.url("postgres"),
    HOOKS_BOOTSTRAP_TOKEN: client.HOOKS_TOKEN,
  });
  await disk.sync();
}

/** Starts services that connect to `server`, which is the database or PgBouncer. */
export async function startServices(server, services = SERVICES) {
  for (const service of services) {
    const role = roleOf(service);
    const env = {
      ...common,
      [`${role.toUpperCase()}_DATABASE_URL`]: server.url(role),
      HOOKS_MAINTENANCE_DATABASE_URL: database.url("hooks_maintenance"),
      DIRECT_URL: database.url(role),
    };
    const adminPort = await freePort();
    const args = [
      "--listen",
      new URL(urls[service]).host,
      "--admin-listen",
      `127.0.0.1:${adminPort}`,
    ];

    running.push(
      await start(service, adminPort, `${dirname(program)}/hooks-${service}`, args, { env }),
    );
    await until(
      `${service} to be ready`,
      async () => (await fetch(`http://127.0.0.1:${adminPort}/readyz`)).ok,
    );
  }
}

/** Starts `hooksctl forward` with its cursor on the disk. */
export function startForward(source, url) {
  const log = openSync(path("forward.log"), "a");
  const env = { ...client, XDG_STATE_HOME: `${disk.MOUNT_POINT}/state` };
  const child = spawn(program, ["forward", source, "--to", url], {
    env,
    stdio: ["ignore", log, log],
  });
  running.push(child);
  return child;
}

/** Kills the services and `forward`. */
export async function killPrograms() {
  const killed = running.splice(0).filter((child) => child.kill("SIGKILL"));
  await Promise.all(killed.map((child) => once(child, "exit")));
}

/** Cuts the power, and then starts only the database again. */
export async function cutPower() {
  await Promise.all([killPrograms(), database.kill()]);
  await disk.loseUnsyncedWrites();
  await database.start();
}
