// Event 1 is delivered, and events 2 to 4 arrive during an outage of the network. The first request
// for event 2 times out, and must not reach the receiver when the network returns.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  folder,
  path,
  program,
  retryDeliveries,
  run,
  send,
  sql,
  subscribe,
} from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import * as network from "./network.mjs";

/**
 * Linux repeats a lost packet after about 26 and 53 seconds. The outage ends in between, so that
 * the newer events can overtake the old request.
 */
const OUTAGE_MS = 35_000;
const KEY_FILE = path("receiver.key");
const CERTIFICATE_FILE = path("receiver.pem");

/** Each sender has its own port, and so its own connection. */
const SUBSCRIPTIONS = [
  { name: "keyed", port: 8001, flags: ["--ordering-key=customer"], expected: [1, 2, 3, 4] },
  { name: "ordered", port: 8002, flags: ["--ordered"], expected: [1, 2, 3, 4] },
  { name: "latest", port: 8003, flags: ["--debounce=1s"], expected: [1, 4] },
  {
    name: "tls",
    port: 8443,
    flags: ["--ordered", `--cacert=${CERTIFICATE_FILE}`],
    expected: [1, 2, 3, 4],
  },
];
/** `forward` reports an event that has timed out, and goes on. */
const FORWARD = { name: "forward", port: 8004, expected: [1, 3, 4] };
const SENDERS = [...SUBSCRIPTIONS, FORWARD];

/** The numbers of the events at each port, in the order of their arrival. */
const arrivals = new Map(SENDERS.map(({ port }) => [port, []]));

const urlOf = (port) => `${port === 8443 ? "https" : "http"}://${network.REMOTE_ADDRESS}:${port}/`;
const sendEvent = () => send("shop", JSON.stringify({ customer: "ada" }));
const untilAllHave = (sequence) =>
  until(`event ${sequence} everywhere`, () =>
    SENDERS.every(({ port }) => arrivals.get(port).includes(sequence)),
  );

function startProcess(command, args) {
  const child = spawn(command, args, { cwd: folder, stdio: ["ignore", "pipe", "inherit"] });
  process.on("exit", () => child.kill("SIGKILL"));
  return createInterface(child.stdout);
}

async function startReceiver() {
  await run("openssl", [
    ...["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=receiver"],
    ...["-addext", `subjectAltName=IP:${network.REMOTE_ADDRESS}`],
    ...["-keyout", KEY_FILE, "-out", CERTIFICATE_FILE],
  ]);

  const script = new URL("receiver.mjs", import.meta.url).pathname;
  const receiver = [process.execPath, script, KEY_FILE, CERTIFICATE_FILE, ...arrivals.keys()];
  const output = startProcess("ip", ["netns", "exec", network.NAMESPACE, ...receiver]);

  let isReady = false;
  output.on("line", (line) => {
    const [port, sequence] = line.split(" ").map(Number);
    arrivals.get(port)?.push(sequence);
    isReady ||= line === "ready";
  });
  await until("the receiver", () => isReady);
}

async function startSenders() {
  for (const { name, port, flags } of SUBSCRIPTIONS) {
    await subscribe(name, "shop", urlOf(port), ...flags);
  }
  startProcess(program, ["forward", "shop", "--after=0", "--to", urlOf(FORWARD.port)]);
}

async function sendDuringOutage() {
  network.dropPackets();
  const outage = sleep(OUTAGE_MS);

  // Only a reused connection takes a request now, because no new one can be opened.
  await sendEvent();
  await until("event 2 to be sent", () => network.unacknowledgedRequests() === SENDERS.length);
  await sendEvent();
  await sendEvent();

  await outage;
  network.passPackets();
}

/** A retry by the schedule could come after the kernel's, and would then hide it. */
async function retryUntilNothingIsPending() {
  const open = "select count(*) from deliveries where state in ('pending', 'processing')";

  await until("all deliveries", async () => {
    await Promise.all(SUBSCRIPTIONS.map(({ name }) => retryDeliveries(name)));
    return (await sql(open)) === "0";
  });
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
network.connect();
await startReceiver();
await startSenders();

await sendEvent();
await untilAllHave(1);
await sendDuringOutage();

await retryUntilNothingIsPending();
await untilAllHave(4);
await until("the kernel to have nothing left", () => network.unacknowledgedRequests() === 0);

// The receiver reports in order, so whatever it got before this event is known afterwards.
await sendEvent();
await untilAllHave(5);

assert.deepEqual(
  SENDERS.map(({ name, port }) => `${name}: ${arrivals.get(port)}`),
  SENDERS.map(({ name, expected }) => `${name}: ${[...expected, 5]}`),
);
console.log("ok      no request arrived after a newer one");
process.exit(0);
