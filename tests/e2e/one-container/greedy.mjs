// A client with a valid token that opens far too much, and reads nothing.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import http from "node:http";
import { PATIENCE_MS } from "../kit/until.mjs";
import { publicUrl, untilWorks } from "./platform.mjs";
import { send } from "./traffic.mjs";

const EVENT_STREAM = "text/event-stream";
/** Two tokens that may read the source `github`. */
export const tokens = { greedy: "hk_greedy", other: "hk_other" };

/** Sends a GET, and returns its response without reading the body. */
function get(url, token, accept = "*/*") {
  const headers = {
    Host: new URL(publicUrl).host,
    Authorization: `Bearer ${token}`,
    Accept: accept,
  };
  // A changing cookie must not make one token count as several clients.
  if (url.includes("/subscribe/"))
    headers.Cookie = `hooks_session=${randomBytes(8).toString("hex")}`;
  const options = { agent: false, headers, signal: AbortSignal.timeout(PATIENCE_MS) };
  return new Promise((resolve, reject) => http.get(url, options, resolve).on("error", reject));
}

const flood = (count, url, accept) =>
  Promise.all(Array.from({ length: count }, () => get(url, tokens.greedy, accept)));
const statuses = (responses) => new Set(responses.map((response) => response.statusCode));

/** Waits until a response has this many bytes. It retries, because a flood can keep the database connections busy. */
function read(url, token, bytes) {
  return untilWorks(url, async () => {
    const response = await get(url, token);
    let received = 0;
    for await (const chunk of response) {
      received += chunk.length;
      if (received >= bytes) return response.statusCode === 200;
    }
  });
}

async function sendWebhooks(relay) {
  for (let index = 0; index < 40; index += 1) assert.equal((await send(relay.url)).status, 200);
}

/** Opens more streams than nginx has connections for. */
export async function floodWithStreams(relay) {
  const stream = `${relay.url}/subscribe/github?since=latest&notices=1`;
  const liveList = `${relay.url}/api/events/live`;

  const [streams] = await Promise.all([flood(1600, stream, EVENT_STREAM), sendWebhooks(relay)]);
  assert.deepEqual(statuses(streams), new Set([200]));
  const liveLists = await flood(300, liveList);
  assert.deepEqual(statuses(liveLists), new Set([200, 503]));

  await sendWebhooks(relay);
  for (const url of [stream, liveList]) await read(url, tokens.other, 1);
  assert.match(await relay.log(), /limit of open streams/);

  for (const response of [...streams, ...liveLists]) response.destroy();
}

/** Leaves streams and downloads of large events unread. `last` is the newest sequence so far. */
export async function stallStreamsAndDownloads(relay, last) {
  const large = 4 << 20;
  for (const bytes of [2, large, ...Array(8).fill(740_000)]) {
    assert.equal((await send(relay.url, { body: randomBytes(bytes) })).status, 200);
  }
  const stream = `${relay.url}/subscribe/github?since=${last + 2}`;
  const smallBody = `${relay.url}/subscribe/github/events/${last + 1}/body`;
  const largeBody = `${relay.url}/subscribe/github/events/${last + 2}/body`;

  const unread = [...(await flood(200, stream, EVENT_STREAM)), ...(await flood(40, largeBody))];

  await sendWebhooks(relay);
  assert.equal((await get(smallBody, tokens.greedy)).resume().statusCode, 200);
  await read(largeBody, tokens.other, large);
  await read(stream, tokens.other, 8 * 740_000);
  await untilWorks("the warning", async () =>
    (await relay.log()).includes("limit of memory for streams"),
  );

  for (const response of unread) response.destroy();
}
