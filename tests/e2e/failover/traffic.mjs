// Sends webhooks as GitHub does, and probes readiness as Kubernetes does.
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { SECRET, SOURCE } from "./services.mjs";

/** GitHub's time limit, in milliseconds. */
const TIMEOUT = 10_000;

/** Sends one request on a new connection. Returns the status, `timeout`, or the code of an error. */
async function statusOf(url, options = {}, body = undefined) {
  const signal = AbortSignal.timeout(TIMEOUT);
  try {
    const [response] = await once(
      request(url, { ...options, agent: false, signal }).end(body),
      "response",
    );
    response.resume();
    return response.statusCode;
  } catch (error) {
    return signal.aborted ? "timeout" : error.code;
  }
}

export const isAccepted = ({ status }) => status >= 200 && status < 300;

/**
 * Sends ten webhooks per second to the ingest processes in turn, and never retries.
 * Each entry of `webhooks` and `probes` gets its `status` when its request ends.
 */
export function startTraffic(ingests) {
  const [webhooks, probes, requests] = [[], [], []];

  async function record(list, entry, status) {
    list.push(Object.assign(entry, { sentAt: Date.now() }));
    entry.status = await status;
    entry.endedAt = Date.now();
  }

  function send() {
    const ingest = ingests[webhooks.length % ingests.length];
    const id = randomUUID();
    const body = JSON.stringify({ n: webhooks.length, id });
    const headers = {
      "content-type": "application/json",
      "x-github-event": "push",
      "x-github-delivery": id,
      "x-hub-signature-256": `sha256=${createHmac("sha256", SECRET).update(body).digest("hex")}`,
    };
    requests.push(
      record(
        webhooks,
        { ingest, id, body },
        statusOf(`${ingest.url}/ingest/${SOURCE}`, { method: "POST", headers }, body),
      ),
    );
  }

  function probe() {
    for (const ingest of ingests)
      requests.push(record(probes, { ingest }, statusOf(ingest.readyz)));
  }

  const timers = [setInterval(send, 100), setInterval(probe, 500)];
  return {
    webhooks,
    probes,
    /** Also waits for the open requests. */
    async stop() {
      timers.forEach(clearInterval);
      await Promise.all(requests);
    },
  };
}
