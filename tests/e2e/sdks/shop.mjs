// A shop's server with four worker processes. Its Stripe handler reads a customer, and inserts it if it is missing.
// The request's path names the shop. The server sends its port to the parent process, and ends with it.
import cluster from "node:cluster";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import Stripe from "stripe";
import { sql } from "../kit/relay.mjs";

async function handle(request, response) {
  const event = Stripe.webhooks.constructEvent(
    await text(request),
    request.headers["stripe-signature"],
    "whsec_of_checkout",
  );
  const [shop, customer] = [
    request.url.slice(1),
    event.data.object.customer ?? event.data.object.id,
  ];
  if (!(await sql(`select id from shop.customers where shop = '${shop}' and id = '${customer}'`))) {
    // Stands for a call of stripe.customers.retrieve().
    await sleep(200);
    await sql(
      `insert into shop.customers values ('${shop}', '${customer}', ${cluster.worker.id}, '${event.type}')`,
    );
  }
  response.end();
}

if (cluster.isPrimary) {
  process.on("disconnect", () => process.exit());
  const [[{ port }]] = await Promise.all(
    Array.from({ length: 4 }, () => once(cluster.fork(), "listening")),
  );
  process.send(port);
} else {
  createServer(handle).listen(0, "127.0.0.1");
}
