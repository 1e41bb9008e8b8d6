// The ways into the log. Each sends one event with a unique body, returns it once it is accepted, and throws otherwise.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { lines, send, urls } from "../kit/relay.mjs";
import { database } from "./machine.mjs";

const newBody = () => JSON.stringify({ id: randomUUID() });

export async function sendWebhook() {
  const body = newBody();
  await send("github", body);
  return { body };
}

export async function publish(token) {
  const body = newBody();
  const response = await fetch(`${urls.ingest}/publish/shop`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
    body: `{"type": "order.placed", "data": ${body}}`,
  });
  assert(response.ok, `/publish responded with ${response.status}`);

  const { id, sequence } = await response.json();
  return { body, id, sequence };
}

export async function readLog() {
  const rows =
    await database.sql(`select json_build_object('source', source, 'sequence', sequence, 'id', event_id,
    'body', convert_from(body, 'UTF8')) from hooks_relay.events where source in ('github', 'shop')`);
  return lines(rows).map((row) => JSON.parse(row));
}

/** Those of `events` that are not in `found` with all their fields. */
export function missing(events, found) {
  const matches = (event, other) =>
    Object.keys(event).every((field) => event[field] === other[field]);
  return events.filter((event) => !found.some((other) => matches(event, other)));
}

export async function assertStored(events, what = "accepted events") {
  const lost = missing(events, await readLog());
  assert(
    lost.length === 0,
    `the log lacks ${lost.length} of ${events.length} ${what}, such as ${JSON.stringify(lost[0])}`,
  );
}
