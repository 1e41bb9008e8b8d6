// Unchanged handlers are down for longer than their SDKs' tolerance, and afterwards accept every event without any command.
// Events arrive with signatures that expire within seconds, and the other times are moved in the database.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { App, HTTPReceiver, LogLevel } from "@slack/bolt";
import Stripe from "stripe";
import { SKIP_ALERT_DELAYS } from "../kit/alerts.mjs";
import { until } from "../kit/until.mjs";

const [hooksctl, folder] = process.argv.slice(2);
const EVENTS = 20;
/** Seconds: what both SDKs and ingest allow, and how much of it is left when an event arrives. */
const [TOLERANCE, LEFT] = [300, 8];

const urls = Object.fromEntries(
  readFileSync(`${folder}/.hooks/urls`, "utf8")
    .split("\n")
    .map((line) => line.split(" ")),
);
const run = async (program, args) =>
  (await promisify(execFile)(program, args, { cwd: folder })).stdout.trim();
const sql = (statement) =>
  run("psql", [urls.database, "-XAtq", "-c", "set search_path = hooks_relay", "-c", statement]);
const now = () => Math.floor(Date.now() / 1000);

const secrets = { stripe: "whsec_first_of_stripe", slack: "first-secret-of-slack" };
const accepted = new Set();

/** A deployment of both handlers, with the current secrets. */
function deploy() {
  const stripeSecret = secrets.stripe;
  const receiver = new HTTPReceiver({
    signingSecret: secrets.slack,
    endpoints: "/slack",
    logLevel: LogLevel.ERROR,
  });
  const slack = new App({
    receiver,
    authorize: async () => ({ botId: "B1" }),
    logLevel: LogLevel.ERROR,
  });
  slack.event("reaction_added", async ({ body }) => accepted.add(body.event_id));
  return {
    "/slack": receiver.requestListener,
    "/stripe": async (request, response) => {
      try {
        accepted.add(
          Stripe.webhooks.constructEvent(
            await text(request),
            request.headers["stripe-signature"],
            stripeSecret,
          ).id,
        );
        response.end();
      } catch (error) {
        response.writeHead(400).end(error.message);
      }
    },
  };
}

let handlers = deploy();
const chat = [];
const server = createServer(async (request, response) => {
  if (request.url === "/chat") response.end(String(chat.push(JSON.parse(await text(request)))));
  else if (handlers && request.method === "OPTIONS") response.writeHead(405).end();
  else if (handlers) handlers[request.url](request, response);
  else response.writeHead(502).end();
}).listen(0, "127.0.0.1");
await once(server, "listening");
const base = `http://127.0.0.1:${server.address().port}`;

function signed(source, id, timestamp) {
  if (source === "stripe") {
    const body = JSON.stringify({ id, object: "event", type: "invoice.paid" }, null, 2);
    const signature = Stripe.webhooks.generateTestHeaderString({
      payload: body,
      secret: secrets.stripe,
      timestamp,
    });
    return {
      method: "POST",
      body,
      headers: { "content-type": "application/json", "stripe-signature": signature },
    };
  }
  const body = JSON.stringify({
    type: "event_callback",
    team_id: "T1",
    event_id: id,
    event: { type: "reaction_added", user: "U1" },
  });
  const signature = createHmac("sha256", secrets.slack)
    .update(`v0:${timestamp}:${body}`)
    .digest("hex");
  const headers = {
    "x-slack-request-timestamp": timestamp,
    "x-slack-signature": `v0=${signature}`,
  };
  return { method: "POST", body, headers: { "content-type": "application/json", ...headers } };
}

const sources = Object.keys(secrets);
const told = (type) =>
  chat
    .filter((message) => message.type === `problem.${type}` && message.data.kind === "failing")
    .map((message) => message.subscription)
    .sort();

async function outage(name, meanwhile) {
  handlers = undefined;
  chat.length = 0;
  const ids = [];
  let last;
  for (let n = 0; n < EVENTS; n++) {
    for (const source of sources) {
      ids.push(`evt_${name}_${source}_${n}`);
      last = now() - TOLERANCE + LEFT;
      assert.equal(
        (await fetch(`${urls.ingest}/ingest/${source}`, signed(source, ids.at(-1), last))).status,
        200,
      );
    }
  }
  const failing = "select count(*) from subscription_cursors where failing_since is not null";
  await until("the first failures", async () => (await sql(failing)) === "2");
  await sql(
    "update subscription_cursors set failing_since = failing_since - interval '10 minutes'",
  );
  await until("the alerts", () => told("opened").length === 2);
  await meanwhile();
  await until("the signatures to expire", () => now() > last + TOLERANCE + 1);
  // All retries are now hours away, except for the next one of each subscription.
  const waiting =
    "select count(*) from deliveries where state = 'pending' and attempts > 0 and next_attempt_at > now() + interval '1 hour'";
  await until("all deliveries to wait", async () => {
    await sql(
      "update deliveries set next_attempt_at = now() + interval '6 hours' where state = 'pending' and attempts > 0",
    );
    return (await sql(waiting)) === String(ids.length);
  });
  handlers = deploy();
  for (const source of sources) {
    const direct = await fetch(`${base}/${source}`, signed(source, "evt_direct", last));
    assert(direct.status >= 400, `the SDK of ${source} must reject a signature of this age`);
  }
  await sql(`update deliveries set next_attempt_at = now()
    where id in (select min(id) from deliveries where state = 'pending' group by subscription_id)`);
  await until("every event to be accepted", () => ids.every((id) => accepted.has(id)));
  await until("the all-clear", async () => {
    await sql(SKIP_ALERT_DELAYS);
    return told("ended").length === 2;
  });
  assert.deepEqual(
    [told("opened"), told("ended"), chat.length],
    [["slack", "stripe"], ["slack", "stripe"], 4],
  );
  assert.equal(await sql("select count(*) from attempts where status between 400 and 499"), "0");
  console.log(
    `${name}: ${ids.length} events were accepted\n${chat.map((message) => `  ${message.text}`).join("\n")}`,
  );
}

async function rotate() {
  const handedOver = () =>
    sql("select string_agg(md5(for_renewal), ' ' order by source) from source_secrets");
  const before = (await handedOver()).split(" ");
  writeFileSync(
    `${folder}/hooks.yaml`,
    readFileSync(`${folder}/hooks.yaml`, "utf8").replaceAll("first", "second"),
  );
  for (const source of sources) secrets[source] = secrets[source].replace("first", "second");
  await until("ingest to apply the new secrets", async () => {
    const after = await handedOver();
    return before.every((hash) => !after.includes(hash));
  });
}

for (const source of sources)
  await run(hooksctl, ["subscriptions", "add", source, `${base}/${source}`, "--name", source]);
await run(hooksctl, ["subscriptions", "add", "hooks.system", `${base}/chat`]);
assert.match(await run(hooksctl, ["subscriptions", "test", "stripe"]), /200 OK/);
await outage("outage", async () => {});
await outage("rotation", rotate);
server.close();
server.closeAllConnections();
