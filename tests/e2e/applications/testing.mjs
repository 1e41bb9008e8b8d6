// The guide "Test your handler": export events, and replay them to a handler with a bug.
import assert from "node:assert/strict";
import { path } from "../kit/relay.mjs";
import { application } from "./applications.mjs";
import { SECRET, stripe } from "./providers.mjs";
import { addSource, printed, terminal } from "./sources.mjs";

const EVENTS = 3;
const WITHOUT_ADDRESS = 2;

function invoice(number) {
  const address = { country: "DE", postal_code: String(10_000 + number) };
  return {
    id: `in_${number}`,
    amount_paid: number * 7,
    currency: "eur",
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

async function testReplayOfExport(t) {
  const app = await application(t, "express", { TAXES: 1 });
  const source = await addSource(stripe);
  for (let number = 1; number <= EVENTS; number++) await sendInvoice(source, number);

  const file = path("cases.jsonl");
  const exported = await terminal("events", "export", source.name, "-o", file);

  const signing = ["--sign-with", `stripe:${SECRET}`];
  const replay = terminal("replay", "--file", file, "--to", app.url("/stripe"), ...signing);
  const failure = await replay.then(assert.fail, (error) => error);

  assert.equal(failure.code, 1);
  assert.match(printed(failure), /TypeError: Cannot read properties of null \(reading 'country'\)/);
  assert.deepEqual(app.processed(), ["evt_1", "evt_3"]);
  t.diagnostic(`\n${exported}\n${failure.stdout}${failure.stderr}`);
}

export default {
  "a replayed export shows the event that crashes Express": testReplayOfExport,
};
