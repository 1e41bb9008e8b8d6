// What a hosting platform provides: a database with one limited role, and small containers without privileges.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";
import { until } from "../kit/until.mjs";

const { IMAGE, NETWORK, PUBLIC_PORT } = process.env;
export const PORT = 10000;
export const database = `${NETWORK}-database`;
export const publicUrl = `http://127.0.0.1:${PUBLIC_PORT}`;
export const variables = {
  DATABASE_URL: `postgresql://app:password-of-app@${database}/app`,
  HOOKS_SECRET_KEYS: randomBytes(16).toString("hex"),
  HOOKS_PUBLIC_URL: publicUrl,
  PORT,
};
/** Every container that was launched, for the logs of a failed run. */
export const containers = [];

export async function docker(...args) {
  const { stdout, stderr } = await promisify(execFile)("docker", args.map(String), {
    maxBuffer: 1 << 26,
  });
  return (stdout + stderr).trim();
}

/** Waits for something in a container, where commands and requests fail until it has started. */
export const untilWorks = (what, probe) => until(what, probe, { pause: 200, retryErrors: true });

const psql = (name, statements) =>
  docker(
    "exec",
    database,
    "psql",
    "-XAtq",
    "-h",
    "127.0.0.1",
    "-U",
    "postgres",
    name,
    ...statements.flatMap((text) => ["-c", text]),
  );
export const sql = (...statements) => psql("app", statements);

export async function startDatabase() {
  const options = [
    "--name",
    database,
    "--network",
    NETWORK,
    "-e",
    "POSTGRES_PASSWORD=root",
    "-e",
    "POSTGRES_INITDB_ARGS=--no-sync",
  ];
  await docker("run", "--detach", ...options, "postgres:17");
  await untilWorks("PostgreSQL", () => psql("postgres", ["select 1"]));
  await psql("postgres", [
    "create role app login password 'password-of-app' connection limit 20",
    "create database app owner app",
  ]);
}

export class Container {
  constructor() {
    containers.push(this);
    this.name = `${NETWORK}-${containers.length}`;
  }

  /** `changes` replace the usual variables. `options` are those of `docker run`, and `args` those of the image. */
  static async launch(changes = {}, options = [], args = []) {
    const container = new Container();
    const environment = Object.entries({ ...variables, ...changes }).flatMap(([name, value]) => [
      "-e",
      `${name}=${value}`,
    ]);
    const limits = [
      "--memory=512m",
      "--memory-swap=512m",
      "--read-only",
      "--cap-drop=ALL",
      "--security-opt=no-new-privileges",
    ];
    await docker(
      "run",
      "--detach",
      "--name",
      container.name,
      "--network",
      NETWORK,
      ...limits,
      ...environment,
      ...options,
      IMAGE,
      ...args,
    );
    return container;
  }

  /** Launches a container, and waits until it is healthy. */
  static async start(changes, options) {
    const container = await Container.launch(changes, options);
    container.address = await container.inspect(
      "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}",
    );
    container.url = `http://${container.address}:${PORT}`;
    await untilWorks(
      "the health check",
      async () => (await container.isHealthy()) || !(await container.isRunning()),
    );
    assert.ok(await container.isRunning(), "the container has ended");
    return container;
  }

  /** Launches a container that must fail, and returns its errors. */
  static async errors(changes, options) {
    const container = await Container.launch(changes, options);
    assert.notEqual(await container.exitCode(), 0);
    return (await container.log()).split("\n").filter((line) => !line.startsWith("note: "));
  }

  inspect = (format) => docker("inspect", "--format", format, this.name);
  log = () => docker("logs", this.name);
  shell = (command) => docker("exec", this.name, "bash", "-c", command);
  isRunning = async () => (await this.inspect("{{.State.Running}}")) === "true";
  isHealthy = () =>
    fetch(`${this.url}/ingest/_healthz`, { signal: AbortSignal.timeout(10_000) }).then(
      ({ ok }) => ok,
      () => false,
    );
  terminate = () => docker("kill", "--signal=TERM", this.name);

  async exitCode() {
    await untilWorks("the container's end", async () => !(await this.isRunning()));
    return Number(await this.inspect("{{.State.ExitCode}}"));
  }

  async stop() {
    await this.terminate();
    assert.equal(await this.exitCode(), 0);
  }

  /** The process id of each service. */
  async processes() {
    const list = await this.shell(
      "cd /dev/shm/*/services && for name in *; do echo $name $(s6-svstat -p $name); done",
    );
    return Object.fromEntries(list.split("\n").map((line) => line.split(" ")));
  }

  memory = () => docker("stats", "--no-stream", "--format", "{{.MemUsage}}", this.name);
}
