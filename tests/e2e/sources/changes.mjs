// Changes reach every service before the API responds, and interrupt nothing.
import assert from "node:assert/strict";
import { EVENTS, subscribe, urls } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { change, createSource, newSecret, sendSigned } from "./api.mjs";

const ROUNDS = Math.ceil(EVENTS / 5);
/** Without NOTIFY, a round waits up to a second for the next poll. */
const CONCURRENT_ROUNDS = 5;

/** Creates sources, and sends to each ingest process as soon as the API has responded. */
async function createAndSend(prefix, second) {
  let next = 0;
  await Promise.all(
    Array.from({ length: CONCURRENT_ROUNDS }, async () => {
      while (next < ROUNDS) {
        const [name, secret] = [`${prefix}-${next++}`, newSecret()];
        await createSource(name, "github", { secret });
        const statuses = await Promise.all(
          [urls.ingest, second.url].map((origin) => sendSigned(origin, name, secret)),
        );
        assert.deepEqual(statuses, [200, 200], name);
      }
    }),
  );
}

export const newSourcesAcceptAtOnce = ({ second }) => createAndSend("notified", second);

export async function newSourcesAcceptAtOnceWithoutNotify({ second }) {
  await second.restart('listen_database_url: "off"');
  try {
    await createAndSend("polled", second);
  } finally {
    await second.restart("");
  }
}

export async function streamsAndDeliveriesContinueDuringChanges({ nginx }) {
  const application = await receiver();
  await subscribe("steady", "orders", application.url);
  const headers = { authorization: `Bearer ${process.env.LISTENER_TOKEN}` };
  const stream = await fetch(`${nginx.url}/subscribe/orders`, { headers });
  assert.equal(stream.status, 200);
  // This client never reconnects, so a closed stream misses the later events.
  let streamed = "";
  const sink = new WritableStream({ write: (text) => void (streamed += text) });
  stream.body
    .pipeThrough(new TextDecoderStream())
    .pipeTo(sink)
    .catch(() => {});

  const steps = [
    ["POST", "/sources", { name: "changing", verifier: "github", secret: newSecret() }],
    ["PATCH", "/sources/changing", { retention: "7d" }],
    ["POST", "/sources/changing/secret", { secret: newSecret() }],
    ["DELETE", "/sources/changing"],
  ];
  for (const [n, step] of steps.entries()) {
    await change(...step);
    assert.equal(await sendSigned(nginx.url, "orders", "secret-of-orders", `steady-${n}`), 200);
    await until(`event ${n} in the stream`, () => streamed.includes(`steady-${n}`));
    await until(`the delivery of event ${n}`, () =>
      application.requests.some(({ body }) => body.includes(`steady-${n}`)),
    );
  }
  assert.equal(await sendSigned(nginx.url, "changing", "any"), 404);
  const upstreams = (await nginx.untilLogged("/ingest/orders", steps.length)).map(
    ({ upstream }) => upstream,
  );
  assert.equal(new Set(upstreams).size, 2, "nginx uses both ingest processes");
}
