// Starts servers next to the relay. They end with this process.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { openSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { path, read, write } from "./relay.mjs";
import { until } from "./until.mjs";

const started = [];
process.on("exit", () => started.forEach((child) => child.kill("SIGKILL")));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

export async function freePort() {
  const server = createServer();
  const port = await listen(server);
  await once(server.close(), "close");
  return port;
}

/** Starts a program with its output in `<name>.log`, and waits until it accepts connections. `options` go to `spawn`. */
export async function start(name, port, program, args, options = {}) {
  const log = openSync(path(`${name}.log`), "a");
  const child = spawn(program, args, { stdio: ["ignore", log, log], ...options });
  started.push(child);
  await until(`${name} to listen`, () => {
    if (child.exitCode !== null) throw new Error(`${name} has exited:\n${read(`${name}.log`)}`);
    const socket = connect(port, "127.0.0.1");
    return once(socket, "connect").then(
      () => socket.destroy(),
      () => false,
    );
  });
  return child;
}

/** A receiver that records each request with its status. `respond` returns `[status, body, headers]`. */
export async function receiver(respond = () => [200]) {
  const requests = [];
  const port = await listen(
    createServer(async (request, response) => {
      if (request.method === "OPTIONS") return response.writeHead(405).end();
      const body = await text(request).catch(() => undefined);
      if (body === undefined) return;
      const received = { url: request.url, headers: request.headers, body };
      const [status, content, headers] = await respond(received);
      requests.push({ ...received, status });
      response.writeHead(status, headers).end(content);
    }),
  );
  /** One accepted request of each event at a path. */
  const accepted = (url) => [
    ...new Map(
      requests
        .filter((request) => request.url === url && request.status === 200)
        .map((request) => [request.headers["x-hooks-event-id"], request]),
    ).values(),
  ];
  const untilAccepted = (url, count) =>
    until(`${count} events at ${url}`, () => accepted(url).length >= count && accepted(url));
  return { url: `http://127.0.0.1:${port}`, requests, untilAccepted };
}

/**
 * Starts nginx with these directives in its `http` block. They must listen on `port` and define the log format `json`.
 * Returns a function that reads the access log.
 */
export async function startNginx(port, directives) {
  const configuration = write(
    "nginx.conf",
    `
    daemon off; master_process off; pid nginx.pid;
    events { worker_connections 1000; }
    http {
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path nginx-${kind};`).join(" ")}
      ${directives}
      access_log access.log json;
    }`,
  );
  await start("nginx", port, "nginx", ["-p", path(""), "-e", "stderr", "-c", configuration]);
  // The last element is empty, or a line that nginx is still writing.
  return () =>
    read("access.log")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
}

/** Starts Alertmanager with this configuration, and returns its URL. */
export async function alertmanager(
  yaml = "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n",
) {
  const port = await freePort();
  const configuration = write("alertmanager.yml", yaml);
  const flags = [
    `--config.file=${configuration}`,
    `--storage.path=${path("alertmanager")}`,
    "--cluster.listen-address=",
  ];
  await start("alertmanager", port, "prometheus-alertmanager", [
    ...flags,
    `--web.listen-address=127.0.0.1:${port}`,
  ]);
  return `http://127.0.0.1:${port}`;
}
