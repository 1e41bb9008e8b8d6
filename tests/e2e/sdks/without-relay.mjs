// Four official SDKs accept samples, and exports that are a month old. Both are sent from an empty folder, without settings.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { verify } from "@octokit/webhooks-methods";
import { verifySlackRequest } from "@slack/bolt";
import { Webhook } from "standardwebhooks";
import Stripe from "stripe";
import { hooksctl, lines, program, write } from "../kit/relay.mjs";

const newSecret = () => `whsec_${randomBytes(24).toString("base64")}`;
const secret = newSecret();
const monthAgo = new Date(Date.now() - 31 * 86_400_000);
const timestamp = Math.floor(monthAgo / 1000);

/** For each preset: its source, the SDK's check, and the headers that the provider would have sent a month ago. */
const providers = {
  stripe: {
    source: "stripe",
    check: (body, headers) =>
      Stripe.webhooks.constructEvent(body, headers["stripe-signature"], secret),
    oldHeaders: ({ body }) => ({
      "stripe-signature": Stripe.webhooks.generateTestHeaderString({
        payload: body,
        secret,
        timestamp,
      }),
    }),
  },
  github: {
    source: "orders",
    check: async (body, headers) =>
      assert(await verify(secret, body, headers["x-hub-signature-256"])),
    // GitHub signs no time. The exported signature fails because the handler has another secret.
    oldHeaders: () => ({}),
  },
  slack: {
    source: "slack",
    check: (body, headers) => verifySlackRequest({ signingSecret: secret, body, headers }),
    oldHeaders: ({ body }) => ({
      "x-slack-request-timestamp": String(timestamp),
      "x-slack-signature": `v0=${createHmac("sha256", secret).update(`v0:${timestamp}:${body}`).digest("hex")}`,
    }),
  },
  standard_webhooks: {
    source: "standard",
    check: (body, headers) => new Webhook(secret).verify(body, headers),
    oldHeaders: ({ body, provider_id }) => ({
      "webhook-timestamp": String(timestamp),
      "webhook-signature": new Webhook(secret).sign(provider_id, monthAgo, body),
    }),
  },
};

const accepted = [];
const server = createServer(async (request, response) => {
  try {
    const body = await text(request);
    await providers[request.url.slice(1)].check(body, request.headers);
    accepted.push(body);
    response.end();
  } catch (error) {
    response.writeHead(400).end(error.message);
  }
}).listen(0, "127.0.0.1");
await once(server, "listening");

/** The last events of a real export, moved back by a month. */
async function oldExport({ source, oldHeaders }) {
  await hooksctl("send", source, "--count", "2");
  return lines(await hooksctl("events", "export", source, "--since", "1d"))
    .slice(-2)
    .map((line) => {
      const event = JSON.parse(line);
      const old = oldHeaders(event);
      const headers = event.headers.map(([name, value]) => [
        name,
        old[name.toLowerCase()] ?? value,
      ]);
      return {
        ...event,
        headers,
        received_at: monthAgo,
        provider_timestamp: event.provider_timestamp && monthAgo,
      };
    });
}

const empty = mkdtempSync(`${tmpdir()}/hooks-empty-`);
for (const [preset, provider] of Object.entries(providers)) {
  const to = `http://127.0.0.1:${server.address().port}/${preset}`;
  const alone = (...args) =>
    promisify(execFile)(program, [...args, "--to", to], {
      cwd: empty,
      env: { HOME: empty, SECRET: secret },
    });

  await assert.rejects(alone("send", preset, "--secret-file", write("key", newSecret())), {
    code: 1,
  });
  await alone("send", preset, "--secret-file", write("key", secret));
  assert.equal(accepted.splice(0).length, 1);

  const events = await oldExport(provider);
  const file = write("old.jsonl", events.map((event) => JSON.stringify(event)).join("\n"));
  await assert.rejects(alone("replay", "--file", file), { code: 1, stderr: /2 not accepted/ });
  await alone("replay", "--file", file, "--sign-with", `${preset}:env:SECRET`);
  assert.deepEqual(
    accepted.splice(0),
    events.map((event) => event.body),
  );
  console.log(`${preset}: the SDK accepted a sample and an old export`);
}
rmSync(empty, { recursive: true });
server.close();
server.closeAllConnections();
