// The relay that relay.sh has started, as its users and their providers reach it.
// Node.js gets the path of hooksctl and the relay's folder as its first arguments.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { promisify } from "node:util";
import { until } from "./until.mjs";

export const [program, folder] = process.argv.slice(2);
/** Events per subscription in the large scenarios. */
export const EVENTS = Number(process.env.HOOKS_TEST_EVENTS ?? 100);

export const path = (name) => `${folder}/${name}`;
export const read = (name) => readFileSync(path(name), "utf8");
export const lines = (text) => text.split("\n").filter(Boolean);
export const urls = Object.fromEntries(lines(read(".hooks/urls")).map((line) => line.split(" ")));

/** Writes a file into the relay's folder, and returns its path. */
export function write(name, text) {
  writeFileSync(path(name), text);
  return path(name);
}

export async function run(command, args) {
  return (
    await promisify(execFile)(command, args, { cwd: folder, maxBuffer: 1 << 30 })
  ).stdout.trim();
}
export const hooksctl = (...args) => run(program, args);
export const sql = (statement) =>
  run("psql", [urls.database, "-XAtq", "-c", "set search_path = hooks_relay", "-c", statement]);

/** Adds a subscription, and returns its signing secret. */
export const subscribe = (name, source, url, ...flags) =>
  hooksctl("subscriptions", "add", source, url, "--name", name, ...flags);

/**
 * Retries a subscription's deliveries now. They may fail again, and a push-worker may claim them
 * first, before or after the command has counted them.
 */
export async function retryDeliveries(name) {
  try {
    await hooksctl("deliveries", "retry", "--subscription", name, "--yes");
  } catch (error) {
    assert.match(error.stderr, /have failed|no matching delivery|nothing was retried/);
  }
}

export async function deliveries(name, ...flags) {
  return lines(
    await hooksctl("deliveries", "list", "--subscription", name, "--json", ...flags),
  ).map((line) => JSON.parse(line));
}

/** Waits until `count` deliveries of a subscription could not be sent, and returns the reasons. */
export function untilUnsendable(name, count) {
  return until(`${count} unsendable deliveries of ${name}`, async () => {
    const reasons = lines(
      await sql(`select replace(unsent_reason, e'\\n', ' ') from deliveries d
      join subscriptions s on s.id = d.subscription_id where s.name = '${name}' and unsent_reason is not null`),
    );
    return reasons.length >= count && reasons;
  });
}

/** Posts to `target` as it is, and returns the status. `fetch` would resolve dot segments. */
export async function post(origin, target, body = "", headers = {}) {
  const [response] = await once(
    request(origin, { method: "POST", path: target, headers, agent: false }).end(body),
    "response",
  );
  response.resume();
  return response.statusCode;
}

/** Sends an event as GitHub does. `source` may have a path and a query. Returns the status. */
export async function send(source, body = "{}", headers = {}) {
  const status = await post(urls.ingest, `/ingest/${source}`, body, {
    "content-type": "application/json",
    "x-github-event": "push",
    "x-github-delivery": randomUUID(),
    "x-hub-signature-256": `sha256=${createHmac("sha256", "secret-of-the-provider").update(body).digest("hex")}`,
    ...headers,
  });
  assert(status < 300, `ingest responded to ${source} with ${status}`);
  return status;
}

/** Sends `count` events with the bodies `{"n": …}`, ten at a time. */
export async function sendMany(source, count) {
  let next = 0;
  await Promise.all(
    Array.from({ length: 10 }, async () => {
      while (next < count) await send(source, JSON.stringify({ n: next++ }));
    }),
  );
}

/** The process ids of a process's children, optionally only of those whose command line matches. */
export async function children(parent, pattern = ".") {
  return lines(await run("pgrep", ["-P", String(parent), "-f", pattern]).catch(() => "")).map(
    Number,
  );
}

export const workerPid = async () => (await children(process.env.DEV_PID, "hooks-push-worker"))[0];
