// Sends GitHub's published example payloads, then asks the inspector's search and subscribe's `where` the same random
// questions, and compares searches for random values with a plain scan.
// Usage: node search.mjs INGEST INSPECTOR SUBSCRIBE TOKEN [SEED]
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { createRequire } from "node:module";

const [ingest, inspector, subscribe, token, given] = process.argv.slice(2);
const examples = createRequire(import.meta.url)("@octokit/webhooks-examples");
const events = examples.flatMap(({ name, examples }) =>
  examples.map((payload) => ({ name, payload })),
);
const QUERIES = 40;

let seed = Number(given ?? 1 + Math.floor(Math.random() * 2 ** 30));
console.log(`${events.length} payloads, seed ${seed}`);
const pick = (list) => list[(seed = (seed * 48271) % 2147483647) % list.length];

for (const [number, { name, payload }] of events.entries()) {
  const body = JSON.stringify(payload);
  const signature = `sha256=${createHmac("sha256", "secret-of-billing").update(body).digest("hex")}`;
  const headers = {
    "X-GitHub-Event": name,
    "X-GitHub-Delivery": `example-${number}`,
    "X-Hub-Signature-256": signature,
  };
  assert.equal(
    (await fetch(`${ingest}/ingest/billing`, { method: "POST", headers, body })).status,
    200,
  );
}

/** The sequences on all pages of a list, sorted. */
async function sequences(base, path) {
  const found = [];
  while (path) {
    const response = await fetch(new URL(path, base), {
      headers: { Authorization: `Bearer ${token}` },
    });
    assert.equal(response.status, 200, `${path}: ${await response.clone().text()}`);
    const page = await response.json();
    found.push(...page.items.map((event) => event.sequence));
    path = page.next;
  }
  return found.sort((a, b) => a - b);
}

/** Every value of a payload that a condition can name, with its path. */
function values(value, path) {
  if (Array.isArray(value)) return value.flatMap((item) => values(item, path));
  if (value === null || typeof value !== "object")
    return /^[\x20-\x7e]{0,200}$/.test(value) ? [[path, value]] : [];
  return Object.entries(value).flatMap(([name, member]) =>
    /^\w+$/.test(name) ? values(member, `${path}.${name}`) : [],
  );
}

function condition({ name, payload }) {
  const [path, value] = pick(values(payload, "body"));
  const equal = `${path}=${JSON.stringify(value)}`;
  return pick([equal, equal, equal, `${path}?`, `type=${name}`]);
}

const merged = events.filter(({ payload }) => payload.pull_request?.merged === false).length;
for (let number = 0; number < QUERIES; number += 1) {
  const event = pick(events);
  const query =
    number === 0 ? "body.pull_request.merged=false" : `${condition(event)} ${condition(event)}`;
  const searched = await sequences(
    inspector,
    `/api/events?source=billing&limit=100&q=${encodeURIComponent(query)}`,
  );
  const filtered = await sequences(
    subscribe,
    `/subscribe/billing/events?limit=100&where=${encodeURIComponent(query)}`,
  );
  assert.deepEqual(searched, filtered, query);
  if (number === 0) assert.equal(searched.length, merged);
}
console.log(`search and where agree on ${QUERIES} queries`);

/** Bare values skip the fields whose name suggests a credential. */
const CREDENTIAL = /token|secret|password|api[-_]?key/i;

/** The text of every value of a payload that a bare value can match. */
function texts(value) {
  if (value === null || typeof value !== "object") return [String(value)];
  return Object.entries(value).flatMap(([name, member]) =>
    CREDENTIAL.test(name) ? [] : texts(member),
  );
}

// Headers have values, too, and a body's length can equal a number in another body.
const scanned = events.map(({ name, payload }) => {
  const length = String(Buffer.byteLength(JSON.stringify(payload)));
  return new Set([name, length, ...texts(payload)]);
});
const folded = scanned.map((own) => new Set([...own].map((text) => text.toUpperCase())));
// What fetch sends with every request.
const IN_HEADERS = /^(\*|\*\/\*|node|undici|cors|keep-alive)$/i;
const isUsable = (text) => text.length <= 500 && !text.includes("\0") && !IN_HEADERS.test(text);
for (let number = 0; number < QUERIES; number += 1) {
  const value = pick([...pick(scanned)].filter(isUsable));
  const query =
    /^[\w@.-]+$/.test(value) && !/^(and|or)$/i.test(value)
      ? value
      : `"${value.replace(/["\\]/g, "\\$&")}"`;
  const expected = folded.flatMap((own, index) =>
    own.has(value.toUpperCase()) ? [index + 1] : [],
  );
  const searched = await sequences(
    inspector,
    `/api/events?source=billing&limit=100&whole_values=true&q=${encodeURIComponent(query)}`,
  );
  assert.deepEqual(searched, expected, query);
  // Subscribe has no index, so each search reads all payloads.
  if (number % 8 === 0) {
    assert.deepEqual(
      await sequences(
        subscribe,
        `/subscribe/billing/events?whole_values=true&q=${encodeURIComponent(query)}`,
      ),
      expected,
      query,
    );
  }
}
console.log(`search and a scan agree on ${QUERIES} values`);
