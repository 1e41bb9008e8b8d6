// Follows the guide to systemd, with the units as they are shipped.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { children, lines, path, post, program, run, sql, write } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import {
  CONNECTIONS,
  connectionLimits,
  databaseUrl,
  githubHeaders,
  SECRET,
  shipped,
  SPARE_CONNECTIONS,
  sum,
} from "./common.mjs";

const NAMES = ["ingest", "subscribe", "push-worker", "inspector", "maintenance"];
const UNITS = NAMES.map((name) => `hooks-${name}`);
const database = databaseUrl({ pathname: "units" });
const token = randomUUID();

function writeEtc() {
  const file = (name, content, mode = 0o600) => {
    mkdirSync(dirname(path(`etc/${name}`)), { recursive: true });
    writeFileSync(path(`etc/${name}`), content.join("\n"), { mode });
  };
  cpSync(shipped("systemd"), path("etc/systemd/test"), { recursive: true });
  file("systemd/test/sysinit.target", ["[Unit]"]);
  // There is no journal.
  file("systemd/test/service.d/log.conf", ["[Service]", "StandardOutput=append:/run/units.log"]);
  file("systemd/test/hooks-ingest.service.d/secret.conf", [
    "[Service]",
    "LoadCredential=github:/etc/hooks/secrets/github",
  ]);
  file("hooks/secrets/github", [SECRET]);
  file("hooks/provider-secrets.env", [
    "RENDER_WEBHOOK_SECRET=whsec_c2VjcmV0",
    "STRIPE_WEBHOOK_SECRET=whsec_x",
  ]);
  const configuration = readFileSync(shipped("hooks.production.yaml"), "utf8")
    .replace(/secret_file: .*/, "secret_file: /run/credentials/hooks-ingest.service/github")
    .replace(/# allow_destinations: .*/, "allow_destinations: [loopback]");
  file("hooks/hooks.yaml", [configuration], 0o644);

  const keys = `HOOKS_SECRET_KEYS=k1:${randomBytes(32).toString("base64")}`;
  const migrate = [
    `HOOKS_DATABASE_URL=${database}`,
    `HOOKS_BOOTSTRAP_TOKEN=${token}`,
    "HOOKS_ROLE_PREFIX=units",
  ];
  for (const name of NAMES) {
    const [role, password] = [name.replace("-", "_"), randomUUID()];
    const url = databaseUrl({ pathname: "units", username: `units_${role}`, password });
    const namesKeys = readFileSync(shipped(`systemd/hooks-${name}.service`), "utf8").includes(
      "HOOKS_SECRET_KEYS",
    );
    file(`hooks/${name}.env`, [
      `HOOKS_${role.toUpperCase()}_DATABASE_URL=${url}`,
      namesKeys ? keys : "",
    ]);
    migrate.push(`HOOKS_${role.toUpperCase()}_PASSWORD=${password}`);
  }
  file("hooks/migrate.env", migrate);
}

/** Calls `test` with a function that runs a command beside a new systemd. */
async function withSystemd(test) {
  const machine = spawn("./boot.sh", [dirname(program), path("etc")], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [unshare] = await once(machine.stdout, "data");
  const systemd = await until(
    "systemd's process",
    async () => (await children(Number(unshare), "^/lib/systemd/systemd"))[0],
  );
  const inside = (...command) =>
    run("nsenter", [`--target=${systemd}`, "--mount", "--pid", ...command]);
  try {
    await until("systemd to start", () =>
      inside("systemctl", "is-active", "sysinit.target").catch(() => false),
    );
    await test(inside);
  } catch (error) {
    console.error(await inside("tail", "-n", "30", "/run/units.log").catch(String));
    throw error;
  } finally {
    machine.stdin.end();
    await once(machine, "exit");
  }
}

/** The inspector runs a script when it is saved, and the worker runs it for each event. */
async function scriptTransformsAnEvent() {
  const { url, untilAccepted } = await receiver();
  const script = write(
    "script.js",
    "function handler(webhook) { webhook.payload.n += 1; return webhook; }",
  );
  // With a name, so that the resolver runs under the filter too.
  const named = url.replace("127.0.0.1", "localhost");
  await run(program, [
    "subscriptions",
    "add",
    "github",
    named,
    "--transform",
    script,
    "--inspector",
    "http://127.0.0.1:8082",
    "--token",
    token,
  ]);
  assert.equal(
    await post("http://127.0.0.1:8080", "/ingest/github", '{"n":1}', githubHeaders('{"n":1}')),
    200,
  );
  assert.equal((await untilAccepted("/", 1))[0].body, '{"n":2}');
}

export async function systemdRunsTheUnits() {
  await sql("create database units");
  writeEtc();
  await withSystemd(async (inside) => {
    const property = async (name) =>
      lines(await inside("systemctl", "show", "--value", "--property", name, ...UNITS));
    await inside("systemctl", "start", "hooks-migrate");
    await inside("systemctl", "start", ...UNITS);
    const pids = await property("MainPID");
    for (const pid of pids)
      assert.match(await inside("cat", `/proc/${pid}/status`), /^Seccomp:\s2$/m);
    for (const port of [9080, 9081, 9082, 9083]) {
      await until(`port ${port} to be ready`, () =>
        fetch(`http://127.0.0.1:${port}/readyz`).then(
          ({ ok }) => ok,
          () => false,
        ),
      );
    }
    await inside("systemctl", "reload", ...UNITS);
    await scriptTransformsAnEvent();

    // Compose uses the same hooks.yaml, and its guide scales to four workers. Both stop a process before they replace it.
    const limits = await connectionLimits(database);
    const total = sum(Object.values(limits)) + 3 * limits["push-worker"];
    assert(total + SPARE_CONNECTIONS <= CONNECTIONS, `one machine may open ${total} connections`);

    assert.deepEqual(await property("MainPID"), pids, "a service has exited");
    await inside("systemctl", "stop", ...UNITS);
    assert.deepEqual(
      await property("Result"),
      UNITS.map(() => "success"),
    );
  });
}
