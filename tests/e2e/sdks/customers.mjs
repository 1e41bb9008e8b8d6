// The events of a checkout make the handler of shop.mjs create its customer several times, unless the subscription has the
// ordering key from Stripe's page.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import Stripe from "stripe";
import { hooksctl, post, sql, subscribe, urls } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";

const CUSTOMERS = 8;
const presets = JSON.parse(readFileSync("../../../shared/libs/verify/src/presets.json", "utf8"));

async function checkout(customer) {
  const objects = {
    "customer.created": { object: "customer", id: customer },
    "customer.subscription.created": { object: "subscription", id: `sub_${customer}`, customer },
    "checkout.session.completed": { object: "checkout.session", id: `cs_${customer}`, customer },
  };
  for (const [type, object] of Object.entries(objects)) {
    const payload = JSON.stringify(
      { id: `evt_${object.id}`, object: "event", type, data: { object } },
      null,
      2,
    );
    const signature = Stripe.webhooks.generateTestHeaderString({
      payload,
      secret: "whsec_of_checkout",
    });
    const headers = { "content-type": "application/json", "stripe-signature": signature };
    assert.equal(await post(urls.ingest, "/ingest/checkout", payload, headers), 200);
  }
}

/** Delivers all checkouts to a new subscription. Returns the type of the event that inserted each row. */
async function insertsOf(shop, flags) {
  await subscribe(shop, "checkout", `http://127.0.0.1:${port}/${shop}`, ...flags);
  for (let n = 0; n < CUSTOMERS; n++) await checkout(`cus_${shop}${n}`);
  const delivered = `select count(*) from deliveries d join subscriptions s on s.id = d.subscription_id
    where s.name = '${shop}' and d.state = 'delivered'`;
  await until(
    `the deliveries of ${shop}`,
    async () => Number(await sql(delivered)) === 3 * CUSTOMERS,
  );
  await hooksctl("subscriptions", "pause", shop);
  const rows = JSON.parse(
    await sql(`select json_agg(c) from shop.customers c where shop = '${shop}'`),
  );
  const distinct = (column) => new Set(rows.map((row) => row[column])).size;
  console.log(
    `${shop}: ${distinct("worker")} workers inserted ${rows.length} rows for ${distinct("id")} customers`,
  );
  assert.equal(distinct("id"), CUSTOMERS);
  return rows.map((row) => row.event);
}

await sql("create schema shop create table customers (shop text, id text, worker int, event text)");
const server = fork("shop.mjs", process.argv.slice(2));
const [port] = await once(server, "message");
assert(
  (await insertsOf("unordered", [])).length > CUSTOMERS,
  "expected duplicate customers without a key",
);
const key = presets.stripe.setup.ordering.fields.flatMap((field) => ["--ordering-key", field]);
assert.deepEqual(await insertsOf("keyed", key), Array(CUSTOMERS).fill("customer.created"));
server.disconnect();
