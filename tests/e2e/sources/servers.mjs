// Adds a second ingest process to the relay, and puts nginx in front of both.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { lines, program, read, urls, write } from "../kit/relay.mjs";
import { freePort, start, startNginx } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";

/** The database URL of a service's role, such as `ingest`. */
export function databaseUrl(role) {
  const url = new URL(urls.database);
  url.username = `hooks_${role}`;
  url.password = Object.fromEntries(lines(read(".hooks/passwords")).map((line) => line.split(" ")))[
    role
  ];
  return url.href;
}

/** Its log is `second-ingest.log`. */
export async function secondIngest() {
  const [port, admin] = [await freePort(), await freePort()];
  const env = {
    HOOKS_INGEST_DATABASE_URL: databaseUrl("ingest"),
    HOOKS_SECRET_KEYS: read(".hooks/secret_keys").trim(),
    HOOKS_LOG_LEVEL: "debug",
  };
  async function launch(settings) {
    const configuration = write("second-ingest.yaml", `${read("hooks.yaml")}\n${settings}\n`);
    const flags = [
      "--config",
      configuration,
      "--listen",
      `127.0.0.1:${port}`,
      "--admin-listen",
      `127.0.0.1:${admin}`,
    ];
    const child = await start("second-ingest", admin, `${dirname(program)}/hooks-ingest`, flags, {
      env,
    });
    await until(
      "the second ingest to be ready",
      async () => (await fetch(`http://127.0.0.1:${admin}/readyz`)).ok,
    );
    return child;
  }
  let child = await launch("");
  return {
    url: `http://127.0.0.1:${port}`,
    /** Restarts the process with more lines in its `hooks.yaml`. */
    async restart(settings) {
      child.kill("SIGTERM");
      await once(child, "exit");
      child = await launch(settings);
    },
  };
}

/** nginx with the configuration that `deploy/proxy` offers to operators. It alternates between the ingest processes. */
export async function nginx(second) {
  const port = await freePort();
  const server = (url) => `server 127.0.0.1:${new URL(url).port};`;
  let site = readFileSync(new URL("../../../deploy/proxy/nginx.conf", import.meta.url), "utf8");
  for (const [from, to] of [
    ["server 127.0.0.1:8080;", server(urls.ingest) + server(second.url)],
    ["server 127.0.0.1:8081;", server(urls.subscribe)],
    ["server 127.0.0.1:8082;", server(urls.inspector)],
    ["listen 80;", `listen 127.0.0.1:${port};`],
  ]) {
    assert(site.includes(from), `nginx.conf has no "${from}"`);
    site = site.replace(from, to);
  }
  const format = `'{"target": "$request_uri", "status": $status, "upstream": "$upstream_addr"}'`;
  const log = await startNginx(port, `log_format json escape=json ${format};\n${site}`);
  return {
    url: `http://127.0.0.1:${port}`,
    /** Waits for `count` requests to `target`, and returns their lines of the access log. */
    untilLogged: (target, count) =>
      until(`${count} requests to ${target}`, () => {
        const entries = log().filter((entry) => entry.target === target);
        return entries.length >= count && entries;
      }),
  };
}
