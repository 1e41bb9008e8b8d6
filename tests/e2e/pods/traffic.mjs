// A provider that never retries, and the receiver of its events.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { githubHeaders } from "../deploy/common.mjs";
import { until } from "../kit/until.mjs";
import { GATEWAY } from "./node.mjs";

/** Milliseconds between two webhooks. */
const INTERVAL = 200;
/** Options of `until`. Pods start slowly on a busy machine, and each look at them starts kubectl. */
export const SLOW = { patience: 480_000, pause: 2000 };

export class Traffic {
  sent = [];
  #received = new Set();
  #send;

  /** `send` sends a request to the ingress controller. */
  constructor(send) {
    this.#send = send;
  }

  /** Starts the receiver, and adds its subscription through the API. */
  async subscribe(token) {
    const receiver = createServer(async (request, response) => {
      this.#received.add(await text(request).catch(String));
      response.end();
    });
    await once(receiver.listen(3000, GATEWAY), "listening");

    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    await until(
      "the inspector behind Traefik",
      async () => (await this.#status("/api/subscriptions", headers)) === 200,
    );
    await until(
      "ingest behind Traefik",
      async () => (await this.#status("/ingest/github", {}, "{}")) === 401,
    );

    const subscription = { name: "shop", source: "github", url: `http://${GATEWAY}:3000/` };
    const response = await this.#send("/api/subscriptions", headers, JSON.stringify(subscription));
    assert.equal(response.statusCode, 201, await text(response));
  }

  /** Sends webhooks during `action`. Each must get one of the `allowed` statuses, and reach the receiver unchanged. */
  async during(action, allowed = [200]) {
    const responses = [];
    const timer = setInterval(() => responses.push(this.#sendWebhook()), INTERVAL);
    await action().finally(() => clearInterval(timer));

    const statuses = await Promise.all(responses);
    assert.deepEqual(
      statuses.filter((status) => !allowed.includes(status)),
      [],
    );
    await until(
      "every webhook to be delivered",
      () => this.sent.every((body) => this.#received.has(body)),
      SLOW,
    );
  }

  #sendWebhook() {
    const body = `{"n":  ${this.sent.length}}`;
    this.sent.push(body);
    return this.#status("/ingest/github", githubHeaders(body), body);
  }

  /** The status of the response, or the error as text. */
  #status(...request) {
    return this.#send(...request).then((response) => response.resume().statusCode, String);
  }
}
