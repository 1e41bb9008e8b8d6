// The guide "Test your handler": choose cases from real traffic, and replay them to a handler with a bug.
import assert from "node:assert/strict";
import { lines, path, read } from "../kit/relay.mjs";
import { application } from "./applications.mjs";
import { SECRET, stripe } from "./providers.mjs";
import { addSource, printed, terminal } from "./sources.mjs";

const EVENTS = 2000;
const WITHOUT_ADDRESS = 1234;

function invoice(number) {
  const address = { country: "DE", postal_code: String(10_000 + number) };
  return {
    id: `in_${number}`,
    amount_paid: number * 7,
    currency: number % 300 === 0 ? "chf" : "eur",
    customer_address: number === WITHOUT_ADDRESS ? null : address,
  };
}

async function sendInvoice(source, number) {
  const time = Math.floor(Date.now() / 1000);
  const data = { object: invoice(number) };
  const request = stripe.request({ id: `evt_${number}`, time, secret: SECRET, data });

  const response = await fetch(source.url, { method: "POST", ...request });
  assert(response.ok, await response.text());
}

async function testRareCrash(t) {
  const app = await application(t, "express", { TAXES: 1 });
  const source = await addSource(stripe);
  for (let number = 1; number <= EVENTS; number++) await sendInvoice(source, number);

  const file = path("cases.jsonl");
  const exported = await terminal("events", "export", source.name, "--distinct", "-o", file);
  const kept = lines(read("cases.jsonl")).map((line) => JSON.parse(line).sequence);
  assert.deepEqual(kept, [1, 300, WITHOUT_ADDRESS]);
  assert.match(exported, /Kept 3 of 2,000 events \(1 type/);

  const signing = ["--sign-with", `stripe:${SECRET}`];
  const replay = terminal("replay", "--file", file, "--to", app.url("/stripe"), ...signing);
  const failure = await replay.then(assert.fail, (error) => error);

  assert.equal(failure.code, 1);
  assert.match(printed(failure), /TypeError: Cannot read properties of null \(reading 'country'\)/);
  assert.deepEqual(app.processed(), ["evt_1", "evt_300"]);
  t.diagnostic(`\n${exported}\n${failure.stdout}${failure.stderr}`);
}

export default {
  "a distinct export has the one event among 2,000 that crashes Express": testRareCrash,
};
