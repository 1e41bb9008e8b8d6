// The relay of one test. Its services start as under `hooksctl dev`, which itself would need either a PostgreSQL for each
// test, or one role for all services, so that no test would notice a missing grant.
import { spawn } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { until } from "../../kit/until.mjs";
import { ADMIN_TOKEN, TEMPLATE, databaseUrl, psql, roleUrls, run } from "./database.mjs";

/** The secret of the source `stripe`. */
export const STRIPE_SECRET = "whsec_walkSecretOfStripe0123456789";

/** The usual hooks.yaml. A delivery is given up after two attempts. */
export const CONFIGURATION = `
sources:
  orders: {verifier: github, secret: walk-secret-of-orders}
  billing: {verifier: github, secret: walk-secret-of-billing}
  github: {verifier: github, secret: walk-secret-of-github}
  stripe: {verifier: stripe, secret: ${STRIPE_SECRET}}
push:
  allow_destinations: [loopback]
  retry: {schedule: [1s]}
`;

const sign = (secret, content) => createHmac("sha256", secret).update(content).digest("hex");

async function post(url, body, headers) {
  const response = await fetch(url, {
    method: "POST",
    body,
    headers: { "Content-Type": "application/json", ...headers },
  });
  await response.arrayBuffer();
  return response.status;
}

/** Four real services with a database of their own. */
export class Relay {
  /** The addresses of the services, by name. */
  urls = {};
  /** The output of all processes. */
  log = "";
  /** The provider's id of the last event of `send`. */
  lastId;

  #sent = 0;
  #children = [];
  /** A proxy that hangs up, so that recovery reaches no real provider. */
  #proxy = createServer((socket) => socket.destroy());
  #folder = mkdtempSync(join(tmpdir(), "hooks-browser-"));
  #database = `test_${randomBytes(8).toString("hex")}`;

  /** Starts the services with this hooks.yaml, and waits until they are ready. */
  async start(configuration) {
    const devFolder = join(this.#folder, ".hooks");
    mkdirSync(devFolder, { mode: 0o700 });
    this.#write("hooks.yaml", configuration);
    await psql(
      "postgres",
      `create database ${this.#database} template ${TEMPLATE} strategy file_copy`,
    );

    await once(this.#proxy.listen(0, "127.0.0.1"), "listening");

    const variables = {
      ...roleUrls(this.#database),
      HTTPS_PROXY: `http://127.0.0.1:${this.#proxy.address().port}`,
      NO_PROXY: "",
      HOOKS_DEV_FOLDER: devFolder,
      HOOKS_SECRET_KEYS: `test:${randomBytes(32).toString("base64")}`,
    };
    await Promise.all(
      ["ingest", "subscribe", "push-worker"].map((name) => this.#startService(name, variables)),
    );
    await this.#startService("inspector", {
      ...variables,
      HOOKS_DEV_INGEST_URL: this.urls.ingest,
      HOOKS_DEV_SUBSCRIBE_URL: this.urls.subscribe,
    });

    // hooksctl finds the relay through these files.
    const urls = Object.entries({ ...this.urls, database: databaseUrl(this.#database) });
    this.#write(".hooks/urls", urls.map(([name, url]) => `${name} ${url}\n`).join(""));
    this.#write(".hooks/tokens", `admin ${ADMIN_TOKEN}\n`);
  }

  /** Kills all processes, and deletes their data. */
  async stop() {
    for (const child of this.#children) {
      if (child.kill("SIGKILL")) await once(child, "exit");
    }
    this.#proxy.close();
    await psql("postgres", `drop database if exists ${this.#database} with (force)`);
    rmSync(this.#folder, { recursive: true });
  }

  /** Runs hooksctl, and returns its output. */
  run(...args) {
    const env = {
      ...process.env,
      HOOKS_DATABASE_URL: databaseUrl(this.#database),
      HOOKS_INSPECTOR: this.urls.inspector,
    };
    return run("hooksctl", args, { cwd: this.#folder, env });
  }

  /** Runs SQL as the database's owner, for example to create history that a short test cannot have. */
  sql(statement) {
    return psql(this.#database, statement);
  }

  /** Adds a subscription, and returns its id. */
  async subscribe(name, source, url, ...flags) {
    await this.run("subscriptions", "add", source, url, "--name", name, ...flags);
    return this.sql(`select id from subscriptions where name = '${name}'`);
  }

  /** Starts `hooksctl forward` with a token of the user who has this e-mail address. */
  async forward(email, source, url, ...flags) {
    const token = await this.run("tokens", "add", `--scope=${source}`, `--name=${email}`, "--json");
    await this.sql(`update tokens set owner_id = (select id from users where email = '${email}')
      where name = '${email}'`);

    const args = ["forward", source, "--to", url, "--after", "latest", ...flags];
    this.#spawn("hooksctl", args, {
      HOOKS_TOKEN: JSON.parse(token).plaintext,
      HOOKS_SERVER: this.urls.subscribe,
    });
  }

  /** Waits until exactly `count` of all deliveries are in a state, such as `failed`. */
  async untilDeliveries(count, state) {
    const counted = () => this.sql(`select count(*) from deliveries where state = '${state}'`);
    await expect
      .poll(counted, { message: `${state} deliveries`, intervals: [250] })
      .toBe(String(count));
  }

  /** Sends an event with GitHub's signature, and returns the status. */
  send(source, type, body = {}, headers = {}) {
    const isEncoded = Buffer.isBuffer(body) || typeof body === "string";
    const content = isEncoded ? body : JSON.stringify(body);
    this.#sent += 1;
    this.lastId = `walk-${this.#sent}`;

    return post(`${this.urls.ingest}/ingest/${source}`, content, {
      "X-GitHub-Event": type,
      "X-GitHub-Delivery": this.lastId,
      "X-Hub-Signature-256": `sha256=${sign(`walk-secret-of-${source}`, content)}`,
      ...headers,
    });
  }

  /** Sends `count` events with different bodies at once. All must be accepted. */
  async sendMany(count, source, type) {
    const sendOne = () => this.send(source, type, { id: this.#sent });
    const statuses = await Promise.all(Array.from({ length: count }, sendOne));
    expect(statuses.filter((status) => status >= 300)).toEqual([]);
  }

  /** Sends an event with Stripe's signature, by default to the source `stripe`. Returns the status. */
  sendAsStripe({
    url = `${this.urls.ingest}/ingest/stripe`,
    secret = STRIPE_SECRET,
    event = { type: "invoice.paid" },
  }) {
    this.#sent += 1;
    const body = JSON.stringify({ id: `evt_walk_${this.#sent}`, ...event });
    const time = Math.floor(Date.now() / 1000);
    const signature = sign(secret, `${time}.${body}`);
    return post(url, body, { "Stripe-Signature": `t=${time},v1=${signature}` });
  }

  #write(name, content) {
    writeFileSync(join(this.#folder, name), content, { mode: 0o600 });
  }

  #spawn(program, args, variables) {
    const env = { ...process.env, ...variables };
    const child = spawn(program, args, {
      cwd: this.#folder,
      env,
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const output of [child.stdout, child.stderr])
      output.on("data", (data) => (this.log += data));
    this.#children.push(child);
    return child;
  }

  async #startService(name, variables) {
    const args = ["--config=hooks.yaml", "--listen=127.0.0.1:0", "--admin-listen=127.0.0.1:0"];
    const child = this.#spawn(`hooks-${name}`, args, variables);

    const announcement = new RegExp(`${name} listening address=\\S+:(\\d+) admin=(\\S+)\\s`);
    const [, port, admin] = await until(`${name} to listen`, () => {
      if (child.exitCode !== null) throw new Error(`${name} has exited:\n${this.log}`);
      return this.log.match(announcement);
    });

    await until(`${name} to be ready`, async () => (await fetch(`http://${admin}/readyz`)).ok);
    this.urls[name] = `http://localhost:${port}`;
  }
}
