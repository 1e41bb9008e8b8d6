// Pushes stored events to a receiver of its own, rotates the signing secret and reads the deliveries.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as inspector from "./typescript/inspector";
import * as subscribe from "./typescript/subscribe";

async function main([adminToken, subscribeUrl, listenerToken]: string[]) {
  // The API description contains the address of the inspector that served it.
  const operator = new inspector.Configuration({ accessToken: adminToken });
  const subscriptions = new inspector.SubscriptionsApi(operator);
  const deliveries = new inspector.DeliveriesApi(operator);
  const listener = new subscribe.Configuration({
    basePath: subscribeUrl,
    accessToken: listenerToken,
  });
  const log = new subscribe.EventsApi(listener);

  let received = 0;
  const receiver = createServer((request, response) => {
    request.resume().on("end", () => {
      received += 1;
      response.writeHead(204).end();
    });
  });
  await new Promise<void>((ready) => receiver.listen(0, "127.0.0.1", ready));
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;

  const request = {
    idempotencyKey: "typescript-1",
    newSubscription: { name: "typescript", source: "orders", url, start: 0 },
  };
  const created = await subscriptions.createSubscription(request);
  const again = await subscriptions.createSubscription(request);
  assert.equal(created.id, again.id, "a repeated request creates nothing");

  const rotated = await subscriptions.rotateSubscriptionSecret({
    id: created.id,
    rotateSecretRequest: { overlapSeconds: 60 },
  });
  assert.notEqual(rotated.signingSecret, created.signingSecret);

  const { items: events } = await log.listEvents({ source: "orders", limit: 500 });
  const end = Date.now() + 30_000;
  let delivered: inspector.Delivery[] = [];
  while (delivered.length < events.length) {
    assert(Date.now() < end, `${delivered.length} of ${events.length} events were delivered`);
    await new Promise((done) => setTimeout(done, 100));
    ({ items: delivered } = await deliveries.listDeliveries({
      subscription: created.id,
      state: "delivered",
    }));
  }
  assert(received >= events.length && events.length > 0);

  const event = await log.getEvent({ source: "orders", sequence: delivered[0].sequence });
  assert(event.deliveries?.some(({ id }) => delivered.some((delivery) => delivery.id === id)));
  console.log(`${delivered.length} events delivered`);
  receiver.closeAllConnections();
  receiver.close();
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
