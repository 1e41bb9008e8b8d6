// Starts the relay's programs with default settings. Each has its own role and a URL with all nodes.
import { execFile } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { program, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { password } from "./cluster.mjs";

export const SOURCE = "github";
export const SECRET = "secret-of-the-provider";
const ROLES = ["ingest", "subscribe", "push_worker", "inspector", "maintenance"];

/** Subscribes `destination` to the source, and returns the two ingest processes. */
export async function startRelay(nodes, destination) {
  const url = (user) =>
    `postgres://${user}:${password}@${nodes.map(({ address }) => address).join(",")}/hooks?connect_timeout=2`;
  const common = {
    HOOKS_CONFIG: write(
      "hooks.yaml",
      `sources: {${SOURCE}: {verifier: github, secret: ${SECRET}}}\npush: {allow_destinations: [loopback]}\n`,
    ),
    HOOKS_SECRET_KEYS: `k1:${randomBytes(32).toString("base64")}`,
  };
  const hooksctl = (args, env) =>
    promisify(execFile)(program, args, { env: { ...common, ...env } });

  async function service(name, binary, roles) {
    const ports = await Promise.all([freePort(), freePort()]);
    const [listen, admin] = ports.map((port) => `127.0.0.1:${port}`);
    const env = { ...common };
    for (const role of roles)
      env[`HOOKS_${role.toUpperCase()}_DATABASE_URL`] = url(`hooks_${role}`);
    const child = await start(
      name,
      ports[1],
      `${dirname(program)}/${binary}`,
      ["--listen", listen, "--admin-listen", admin],
      { env },
    );
    const readyz = `http://${admin}/readyz`;
    await until(`${name} to be ready`, async () => (await fetch(readyz)).ok);
    return { name, child, url: `http://${listen}`, readyz };
  }

  const token = randomUUID();
  await hooksctl(["migrate"], {
    HOOKS_DATABASE_URL: url("postgres"),
    HOOKS_BOOTSTRAP_TOKEN: token,
    ...Object.fromEntries(ROLES.map((role) => [`HOOKS_${role.toUpperCase()}_PASSWORD`, password])),
  });
  const ingests = [
    await service("ingest-1", "hooks-ingest", ["ingest"]),
    await service("ingest-2", "hooks-ingest", ["ingest"]),
  ];
  await service("push-worker", "hooks-push-worker", ["push_worker", "maintenance"]);

  const inspector = await service("inspector", "hooks-inspector", ["inspector"]);
  await hooksctl(["subscriptions", "add", SOURCE, destination], {
    HOOKS_INSPECTOR: inspector.url,
    HOOKS_TOKEN: token,
  });
  inspector.child.kill("SIGTERM");
  await once(inspector.child, "exit");
  return ingests;
}
