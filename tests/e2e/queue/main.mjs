// The steps share one stream. After each, it must hold every accepted event once, unchanged.
import assert from "node:assert/strict";
import { createHash, randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, renameSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { hooksctl, lines, path, post, read, run, send, sql, write } from "../kit/relay.mjs";
import { step } from "../kit/step.mjs";
import { until } from "../kit/until.mjs";
import * as guide from "./guide.mjs";

const MIB = 1024 * 1024;
/** Milliseconds. On a busy machine, a delivery may need its third retry, after 2.6 minutes. */
const RETRY_PATIENCE = 300_000;
/** The push-worker lengthens a wait between attempts by at most this factor. */
const MAX_JITTER = 1.1;
/** Milliseconds between the events of the traffic. It only limits their rate. */
const TRAFFIC_PAUSE = 50;
/** The events that traffic adds before and after a fault. */
const EVENTS_AROUND_FAULT = 20;

/** The SHA-256 of each body that ingest has accepted, by the provider's id. */
const accepted = new Map();
let broker;

const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");
const parseLines = (text) => lines(text).map((line) => JSON.parse(line));
const storedEvents = async () =>
  parseLines(await hooksctl("events", "list", "demo", "--limit", "100000", "--json"));

/** Sends an event, and remembers it. */
async function sendEvent(body, headers = {}) {
  const providerId = randomUUID();
  await send("demo", body, { "x-github-delivery": providerId, ...headers });
  accepted.set(providerId, sha256(body));
}

const count = async (rows) => Number(await sql(`select count(*) from ${rows}`));
const countDelivered = () => count("deliveries where state = 'delivered'");
const countResponses = (status) => count(`attempts where status = ${status}`);

async function readStream() {
  const script = fileURLToPath(new URL("read_stream.py", import.meta.url));
  return JSON.parse(await run("python", [script, `nats://127.0.0.1:${guide.brokerPort}`]));
}

function untilAllAreDelivered() {
  return until("all deliveries", async () => (await countDelivered()) === accepted.size, {
    patience: RETRY_PATIENCE,
    pause: 500,
  });
}

async function assertEachEventIsInTheStreamOnce() {
  await untilAllAreDelivered();

  const events = await storedEvents();
  const expected = events.map((event) => `${event.event_id} ${accepted.get(event.provider_id)}`);
  const { messages } = await readStream();
  const found = messages.map((message) => `${message.headers["Nats-Msg-Id"]} ${message.sha256}`);

  assert.equal(found.length, accepted.size, "the number of messages");
  assert.deepEqual(found.sort(), expected.sort());
}

async function killBroker() {
  broker.kill("SIGKILL");
  await once(broker, "exit");
}

/** Calls `cause`, waits for a 503 from the receiver, and calls `repair`. Events arrive all the while. */
async function outageUnderTraffic(cause, repair) {
  let isRunning = true;
  async function sendUntilStopped() {
    while (isRunning) {
      await sendEvent(randomBytes(2000));
      await sleep(TRAFFIC_PAUSE);
    }
  }
  const traffic = sendUntilStopped();

  const deliveredBefore = await countDelivered();
  await until(
    "deliveries before the fault",
    async () => (await countDelivered()) >= deliveredBefore + EVENTS_AROUND_FAULT,
  );

  const failuresBefore = await countResponses(503);
  await cause();
  await until("a 503 from the receiver", async () => (await countResponses(503)) > failuresBefore);
  await repair();

  const acceptedBefore = accepted.size;
  await until(
    "events after the fault",
    () => accepted.size >= acceptedBefore + EVENTS_AROUND_FAULT,
  );
  isRunning = false;
  await traffic;
}

async function firstEventIsConfirmed() {
  guide.copyFiles();
  await guide.subscribe();
  broker = await guide.startBroker();
  await guide.startReceiver();

  await guide.follow("hooksctl send");

  const [event] = await storedEvents();
  accepted.set(event.provider_id, event.body_sha256);
  await assertEachEventIsInTheStreamOnce();
  assert(read("uvicorn.log").includes(`confirmed ${event.event_id} as message 1`));
}

async function idsAreRememberedLongerThanTheDefaultRetries() {
  const reference = guide.document("reference/configuration.md");
  const [, schedule] = reference.match(/^\| `retry` .*?`\{schedule: \[(.*?)\]/m);
  const secondsPer = { s: 1, m: 60, h: 3600, d: 86400 };
  const waits = schedule.split(", ").map((wait) => parseInt(wait) * secondsPer[wait.at(-1)]);
  const longest = waits.reduce((sum, wait) => sum + wait) * MAX_JITTER;

  const { duplicateWindow } = await readStream();

  assert(duplicateWindow > longest, `${duplicateWindow} s do not cover ${longest} s of retries`);
}

async function bodiesKeepTheirBytes() {
  const json = '{ "item" :  "thé",\r\n\r\n"price": 1.50 }\n';
  const compressed = gzipSync(json);

  // Equal bodies are two events. The last body needs more than the default `max_payload` of NATS.
  for (const body of [json, json, "", randomBytes(MIB)]) await sendEvent(body);
  await sendEvent(compressed, { "content-encoding": "gzip" });

  await assertEachEventIsInTheStreamOnce();
  const { messages } = await readStream();
  const { headers } = messages.find((message) => message.sha256 === sha256(compressed));
  assert.equal(headers["Content-Type"], "application/json");
  assert.equal(headers["Content-Encoding"], "gzip");
  assert.equal(headers["X-Hooks-Source"], "demo");
  assert.equal(headers["X-Hooks-Event-Type"], "push");
}

async function forgeryIsRejected() {
  const status = await post(`http://127.0.0.1:${guide.receiverPort}`, "/webhooks", "{}", {
    "webhook-id": "evt_forged",
    "webhook-timestamp": Math.floor(Date.now() / 1000),
    "webhook-signature": `v1,${randomBytes(32).toString("base64")}`,
  });

  assert.equal(status, 401);
  await assertEachEventIsInTheStreamOnce();
}

async function brokerIsKilled() {
  await outageUnderTraffic(killBroker, async () => {
    broker = await guide.startBroker();
  });

  await assertEachEventIsInTheStreamOnce();
}

/** The broker stores what it has not confirmed in time, so the retries are duplicates. */
async function brokerHangsAndContinues() {
  await outageUnderTraffic(
    () => broker.kill("SIGSTOP"),
    () => broker.kill("SIGCONT"),
  );

  await assertEachEventIsInTheStreamOnce();
}

/** The broker never reads what it was sent, so only the retries can store it. */
async function brokerHangsAndIsKilled() {
  await outageUnderTraffic(
    () => broker.kill("SIGSTOP"),
    async () => {
      await killBroker();
      broker = await guide.startBroker();
    },
  );

  await assertEachEventIsInTheStreamOnce();
}

/** Restarts the broker, and waits until the receiver has connected again. */
async function restartBroker(whileStopped) {
  await killBroker();
  whileStopped();
  broker = await guide.startBroker();

  await sendEvent("{}");
  await untilAllAreDelivered();
}

/** An older copy of the broker's files stands in for a power cut. */
async function replayAddsOnlyLostMessages() {
  await restartBroker(() => cpSync(path("nats-data"), path("older"), { recursive: true }));
  await restartBroker(() => {
    rmSync(path("nats-data"), { recursive: true });
    renameSync(path("older"), path("nats-data"));
  });
  const { messages } = await readStream();
  assert.equal(messages.length, accepted.size - 1);

  await guide.follow("hooksctl replay");

  await assertEachEventIsInTheStreamOnce();
}

async function largeEventWaitsForAHigherLimit() {
  // Only its headers make this message too large.
  await sendEvent(randomBytes(2 * MIB));
  await until("a 413 from the receiver", () => countResponses(413));

  await sendEvent("{}");
  await until("the event after it", async () => (await countDelivered()) === accepted.size - 1);

  write("nats.conf", read("nats.conf").replace("max_payload: 2MB", "max_payload: 4MB"));
  await killBroker();
  broker = await guide.startBroker();

  // The receiver learns the new limit when it connects again.
  await sendEvent("{}");
  await until("the receiver to connect", async () => (await countDelivered()) >= accepted.size - 1);

  await guide.follow("hooksctl deliveries retry");

  await assertEachEventIsInTheStreamOnce();
}

try {
  await step(firstEventIsConfirmed);
  await step(idsAreRememberedLongerThanTheDefaultRetries);
  await step(bodiesKeepTheirBytes);
  await step(forgeryIsRejected);
  await step(brokerIsKilled);
  await step(brokerHangsAndContinues);
  await step(brokerHangsAndIsKilled);
  await step(replayAddsOnlyLostMessages);
  await step(largeEventWaitsForAHigherLimit);
  assert.deepEqual([...guide.unusedCommands], [], "the guide has commands that no step runs");
} catch (error) {
  console.error(error.stack);
  console.error(await run("sh", ["-c", "tail -n 15 log *.log"]));
  process.exit(1);
}

console.log(
  `${accepted.size} events are in the stream once, after ${await countResponses(503)} responses of 503`,
);
process.exit(0);
