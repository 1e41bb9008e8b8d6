// Each scenario cuts the power once. It gets the `server` to connect to, a `token` that may publish, and `weaken`, which changes
// the database's settings. It calls `weaken` only after some work, so that the services' sessions are already open.
//
// A synchronous commit also saves all earlier ones, and so hides a weak one. That is why most scenarios start few services, and
// cut the power right after one kind of write.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { assertStored, missing, publish, readLog, sendWebhook } from "./events.mjs";
import { cutPower, database, hooksctl, startForward, startServices } from "./machine.mjs";

/** How many events each sender has accepted in each phase. */
const EVENTS = 20;
/** Milliseconds between a sender's events under traffic. A debug build keeps up with two such senders. */
const PAUSE = 40;

async function sendSeveral(send) {
  const accepted = [];
  while (accepted.length < EVENTS) accepted.push(await send());
  return accepted;
}

/** Calls each sender again and again, and records the accepted events. */
function startTraffic(senders) {
  const accepted = senders.map(() => []);
  let isStopped = false;
  const loops = senders.map(async (send, index) => {
    while (!isStopped) {
      const event = await send().catch(() => undefined);
      if (event) accepted[index].push(event);
      await sleep(PAUSE);
    }
  });

  return {
    untilMoreAreAccepted() {
      const goals = accepted.map((events) => events.length + EVENTS);
      return until("more events of each sender", () =>
        accepted.every((events, index) => events.length >= goals[index]),
      );
    },
    async stop() {
      isStopped = true;
      await Promise.all(loops);
      return accepted.flat();
    },
  };
}

/** Pushes new events of `sources` to `url` while `action` runs, which must leave the inspector running. */
async function withSubscriptions(sources, url, action) {
  const prefix = `to-${new URL(url).port}`;
  for (const source of sources)
    await hooksctl(["subscriptions", "add", source, url, `--name=${prefix}-${source}`]);
  await action();
  for (const source of sources)
    await hooksctl(["subscriptions", "rm", `${prefix}-${source}`, "--yes"]);
}

const receivedBy = (destination) =>
  destination.requests.map(({ headers, body }) => ({
    source: headers["x-hooks-source"],
    sequence: Number(headers["x-hooks-sequence"]),
    id: headers["x-hooks-event-id"],
    body,
  }));

/** Every accepted event is stored once and delivered, and keeps the number and the id that anybody has seen. */
export async function trafficIsStoredOnceAndDelivered({ server, weaken, token }) {
  await startServices(server);
  const destination = await receiver();

  await withSubscriptions(["github", "shop"], destination.url, async () => {
    const traffic = startTraffic([sendWebhook, () => publish(token)]);
    let accepted;
    try {
      await traffic.untilMoreAreAccepted();
      await until("a delivery", () => destination.requests.length > 0);
      await weaken();
      await traffic.untilMoreAreAccepted();

      await cutPower();
      await startServices(server);
      // These events would reuse the numbers of lost ones.
      await traffic.untilMoreAreAccepted();
    } finally {
      accepted = await traffic.stop();
    }

    await assertStored(accepted);
    await assertNothingIsStoredTwice();

    await until("all deliveries", () => missing(accepted, receivedBy(destination)).length === 0);
    await assertStored(receivedBy(destination), "delivered events");
  });
}

async function assertNothingIsStoredTwice() {
  for (const columns of ["source, sequence", "body_sha256"]) {
    const repeated = await database.sql(`select ${columns} from hooks_relay.events
      where source in ('github', 'shop') and erased_at is null group by ${columns} having count(*) > 1`);
    assert.equal(repeated, "", `several events have the same ${columns}: ${repeated}`);
  }
}

/** Runs only ingest, and cuts the power right after `sendAll`. Returns the events that it has sent last. */
async function cutAfter({ server, weaken }, sendAll) {
  await startServices(server, ["ingest"]);
  await sendAll();
  await weaken();

  const accepted = await sendAll();
  await cutPower();
  return accepted;
}

export async function webhooksStay(setup) {
  await assertStored(await cutAfter(setup, () => sendSeveral(sendWebhook)));
}

export async function publishedEventsStay(setup) {
  await assertStored(await cutAfter(setup, () => sendSeveral(() => publish(setup.token))));
}

/** If a claim were lost, another worker could send the event again while this request is still open. */
export async function claimStays({ server, weaken }) {
  await startServices(server, ["ingest", "inspector", "push-worker"]);
  let respond = () => [200];
  const destination = await receiver((request) => respond(request));

  await withSubscriptions(["github"], destination.url, async () => {
    await sendSeveral(sendWebhook);
    await destination.untilAccepted("/", EVENTS);
    await weaken();

    // Without a response, the worker has no result to commit after the claim.
    const open = [];
    respond = (request) => new Promise(() => open.push(request));
    const { body } = await sendWebhook();
    const { headers } = await until("the request", () =>
      open.find((request) => request.body === body),
    );
    await cutPower();

    const claimed =
      await database.sql(`select bool_or(state = 'processing' or attempts > 0) from hooks_relay.deliveries
      where source = 'github' and sequence = ${headers["x-hooks-sequence"]}`);
    assert.equal(claimed, "t", "the claim of a sent request is lost");
    await startServices(server, ["inspector"]);
  });
}

export async function tokenStaysRevoked({ server, weaken }) {
  await startServices(server, ["ingest", "inspector"]);
  const { id, plaintext } = JSON.parse(
    await hooksctl(["tokens", "add", "--kind=publish", "--scope=shop", "--json"]),
  );
  await publish(plaintext);
  // Otherwise the cut could remove the whole token, which would look the same.
  await database.sql("checkpoint");
  await weaken();

  await hooksctl(["tokens", "revoke", id]);
  await cutPower();

  await startServices(server, ["ingest"]);
  await assert.rejects(publish(plaintext), /401/, "the revoked token works again");
}

export async function eventStaysErased({ server, weaken, token }) {
  await startServices(server, ["ingest", "inspector"]);
  const first = await publish(token);
  const second = await publish(token);
  const erase = ({ sequence }) => hooksctl(["events", "erase", `shop/${sequence}`, "--yes"]);
  await erase(first);
  await weaken();

  await erase(second);
  await cutPower();

  await assertStored([{ ...second, body: "" }], "erasures");
}

/** Without its cursor, `forward` would start with new events. */
export async function forwardSkipsNothing({ server }) {
  await startServices(server, ["ingest", "subscribe"]);
  const destination = await receiver();
  async function untilForwarding(forward) {
    const sent = [];
    await until("a new event to be forwarded", async () => {
      assert.equal(forward.exitCode, null, "forward has exited");
      sent.push(await sendWebhook());
      return missing(sent, destination.requests).length < sent.length;
    });
  }

  await untilForwarding(startForward("github", destination.url));
  const before = await sendSeveral(sendWebhook);
  await cutPower();

  await startServices(server, ["ingest", "subscribe"]);
  const meanwhile = await sendSeveral(sendWebhook);
  await untilForwarding(startForward("github", destination.url));

  const skipped = missing([...before, ...meanwhile], destination.requests);
  assert(skipped.length === 0, `forward has skipped ${skipped.length} events`);
}

/** The control. If it loses nothing, the cut drops no writes, and the other scenarios prove nothing. */
export async function webhooksAreLost(setup) {
  const accepted = await cutAfter(setup, () => sendSeveral(sendWebhook));

  const lost = missing(accepted, await readLog());
  console.log(`        the control has lost ${lost.length} of ${accepted.length} events`);
  assert(lost.length > 0, "the power cut has no effect");
}
