// Starts the applications in the folders next to this file. Each has one function `process`, which works for
// WORK_SECONDS and then appends the event's id to the file PROCESSED. With BUGS, it fails for the ids of errors.mjs.
import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { lines, path, read, write } from "../kit/relay.mjs";
import { start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { SECRET } from "./providers.mjs";

/** `generate` writes a project with the default settings. Our files are copied over it before `migrate` runs. */
const FRAMEWORKS = {
  rails: {
    generate:
      "/usr/bin/rails new . --skip-bundle --skip-git --skip-javascript --skip-sprockets " +
      "--skip-asset-pipeline --skip-bootsnap --skip-spring --skip-listen",
    migrate: "/usr/bin/ruby bin/rails railties:install:migrations db:migrate",
    serve: "/usr/bin/ruby bin/rails server --binding 127.0.0.1 --port $PORT",
  },
  django: {
    generate: "django-admin startproject shop .",
    migrate: "python manage.py migrate --run-syncdb --settings shop.local_settings",
    serve: "python manage.py runserver $PORT --settings shop.local_settings",
  },
  flask: { serve: "gunicorn --bind 127.0.0.1:$PORT shop:app" },
  express: { serve: "node shop.mjs" },
  php: { serve: "/usr/bin/php -S 127.0.0.1:$PORT" },
};

// Debug pages list the environment, so the applications inherit only what they need.
const ENVIRONMENT = {
  PATH: process.env.PATH,
  LANG: "C.UTF-8",
  SECRET,
  MAILGUN_INGRESS_SIGNING_KEY: SECRET,
  WORK_SECONDS: 0,
  PROCESSED: "/dev/null",
};

const beside = (name) => fileURLToPath(new URL(name, import.meta.url));
symlinkSync(beside("node_modules"), path("node_modules"));

// Django and gunicorn start more processes, so each server has its own process group.
const servers = new Set();
const kill = (server) => process.kill(-server.pid, "SIGKILL");
process.prependListener("exit", () => servers.forEach(kill));

async function isFree(port) {
  const server = createServer().listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch {
    return false;
  }
  await once(server.close(), "close");
  return true;
}

// These are below the ports that Linux hands out, which anybody could get while an application starts or is down.
let nextPort = 11_000 + (process.pid % 40) * 100;

async function takePort() {
  const port = nextPort++;
  return (await isFree(port)) ? port : takePort();
}

/** Creates a framework's project, and returns its folder. */
async function createProject(framework) {
  const { generate, migrate } = FRAMEWORKS[framework];
  const cwd = path(`${framework}_shop`);
  const env = { ...ENVIRONMENT, HOME: path("") };
  const shell = (command) => promisify(execFile)("sh", ["-c", command], { cwd, env });

  mkdirSync(cwd);
  if (generate) await shell(generate);
  cpSync(beside(framework), cwd, { recursive: true });
  if (migrate) await shell(migrate);
  return cwd;
}

class Application {
  #server;

  constructor(framework, name, port, variables) {
    Object.assign(this, { framework, name, port, variables });
  }

  url(route, host = "127.0.0.1") {
    return `http://${host}:${this.port}${route}`;
  }

  /** Starts the server, by default with the environment variables that it had at first. */
  async start(variables = this.variables) {
    const cwd = path(this.name);
    const own = { HOME: cwd, PORT: this.port, PROCESSED: `${cwd}.processed` };
    const options = { cwd, env: { ...ENVIRONMENT, ...own, ...variables }, detached: true };
    const command = `exec ${FRAMEWORKS[this.framework].serve}`;

    const server = await start(this.name, this.port, "sh", ["-c", command], options);
    servers.add(server);
    server.on("exit", () => servers.delete(server));
    this.#server = server;

    // gunicorn listens before it has loaded the application.
    await fetch(this.url("/robots.txt"), { method: "HEAD", redirect: "manual" });
  }

  async stop() {
    if (!servers.has(this.#server)) return;
    kill(this.#server);
    await once(this.#server, "exit");
    await until(`${this.name} to release its port`, () => isFree(this.port));
  }

  async restart(variables) {
    await this.stop();
    await this.start(variables);
  }

  log() {
    return read(`${this.name}.log`);
  }

  /** The ids of the processed events. An event that has run twice appears twice. */
  processed() {
    return lines(read(`${this.name}.processed`));
  }

  /** Waits until all `events` have been processed. */
  async untilProcessed(events) {
    await until(`${this.name} to process ${events.length} events`, () => {
      const processed = this.processed();
      return events.every(({ id }) => processed.includes(id));
    });
  }
}

const projects = {};
let copies = 0;

/** Starts a new copy of an application with these environment variables, and stops it after the test `t`. */
export async function application(t, framework, variables = {}) {
  const name = `${framework}-${++copies}`;
  projects[framework] ??= createProject(framework);
  cpSync(await projects[framework], path(name), { recursive: true });
  write(`${name}.processed`, "");

  const app = new Application(framework, name, await takePort(), variables);
  t.after(() => app.stop());
  await app.start();
  return app;
}
