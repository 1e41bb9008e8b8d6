// The tools, as agents use them.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Client as FormerClient } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport as FormerTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { deliveries, hooksctl, post, run, send, subscribe, urls } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { command, connect, content, identity } from "./agent.mjs";

async function callAll(client, calls) {
  const [{ tools }, results] = [await client.listTools(), []];
  for (const [name, args] of calls) results.push(await client.callTool({ name, arguments: args }));
  await client.close();
  return { tools, results };
}

/** Each lists the tools and makes the calls. */
const CLIENTS = {
  "@modelcontextprotocol/client": async (options, calls) =>
    callAll((await connect(options)).client, calls),
  async "@modelcontextprotocol/sdk"(options, calls) {
    const client = new FormerClient(identity);
    await client.connect(new FormerTransport(command(...options)));
    return callAll(client, calls);
  },
  async mcp(options, calls) {
    const script = fileURLToPath(new URL("call.py", import.meta.url));
    return JSON.parse(
      await run(process.env.PYTHON, [
        script,
        JSON.stringify(command(...options)),
        JSON.stringify(calls),
      ]),
    );
  },
};

export async function everyClientCallsEveryTool() {
  const handler = await receiver(() => [200, "thanks"]);
  await subscribe("orders-app", "orders", `${handler.url}/app`, "--after", "0");
  await until(
    "three deliveries",
    async () => (await deliveries("orders-app", "--state", "delivered")).length === 3,
  );
  assert.equal(await post(urls.ingest, "/ingest/orders", "{}"), 401);
  await untilRejected("orders");
  const cases = [
    [
      "list_sources",
      { prefix: "ord" },
      (result) => result.sources,
      [{ name: "orders", newest_sequence: 3 }],
    ],
    [
      "list_events",
      { source: "orders", search: "evt-2" },
      (result) => result.events.map(({ event }) => event),
      ["orders/2"],
    ],
    [
      "get_event",
      { event: "orders/1", pointer: "/data/id" },
      (result) => result.untrusted.body,
      '"evt-1"',
    ],
    ["wait_for_event", { source: "orders", after: 2 }, (result) => result.event.event, "orders/3"],
    [
      "list_deliveries",
      { subscription: "orders-app", state: "delivered", limit: 1 },
      (result) => result.deliveries[0].last_status,
      200,
    ],
    [
      "explain_event",
      { event: "orders/1" },
      (result) => result.deliveries[0].last_attempts[0].status,
      200,
    ],
    ["explain_rejection", { source: "orders" }, (result) => result.status, 401],
    ["list_problems", { source: "orders" }, (result) => result.has_more, false],
    [
      "get_report",
      { subscription: "orders-app", by: "type" },
      (result) => result.subscriptions[0].outcomes,
      { delivered: 3 },
    ],
    ["replay_event", { event: "orders/1" }, (result) => result.untrusted.response, "thanks"],
  ];
  const calls = cases.map(([name, args]) => [name, args]);
  for (const [client, use] of Object.entries(CLIENTS)) {
    const { tools, results } = await use(
      ["--to", handler.url],
      [...calls, ["get_event", { event: "orders" }]],
    );
    assert.deepEqual(
      tools.map(({ name }) => name),
      calls.map(([name]) => name),
      client,
    );
    for (const { name, description, inputSchema, annotations } of tools) {
      assert(description && inputSchema.additionalProperties === false, name);
      assert.equal(annotations.readOnlyHint, name !== "replay_event");
      for (const property of Object.values(inputSchema.properties)) {
        assert(
          property.description && ["string", "integer", "boolean"].includes(property.type),
          JSON.stringify(property),
        );
      }
    }
    cases.forEach(([name, , pick, expected], n) =>
      assert.deepEqual(pick(content(results[n])), expected, `${client}: ${name}`),
    );
    assert(
      results.at(-1).isError && results.at(-1).content[0].text.includes("such as demo/2"),
      client,
    );
  }
}

/** Ingest stores a rejected request after it has responded. */
export function untilRejected(source) {
  const explain = () =>
    hooksctl("sources", "explain", source, "--json").catch((error) => error.stdout);
  return until(`a rejected request of ${source}`, explain);
}

const stripeSignature = (secret, time, body) =>
  createHmac("sha256", secret).update(`${time}.${body}`).digest("hex");

export async function agentDebugsAHandler() {
  const body = '{"id": "evt_1", "type": "invoice.paid"}';
  const trigger = (secret) => {
    const time = Math.floor(Date.now() / 1000);
    return post(urls.ingest, "/ingest/stripe", body, {
      "stripe-signature": `t=${time},v1=${stripeSignature(secret, time, body)}`,
    });
  };
  let isFixed = false;
  const handler = await receiver((request) => {
    const { t, v1 } = Object.fromEntries(
      request.headers["stripe-signature"].split(",").map((pair) => pair.split("=")),
    );
    if (v1 !== stripeSignature("whsec_of_the_provider", t, request.body)) return [400];
    return isFixed ? [200] : [500, "TypeError: invoice is undefined"];
  });
  const { client, call, newest } = await connect(["--to", handler.url, "--sign-with", "auto"]);
  const after = await newest("stripe");

  assert.equal(await trigger("whsec_of_another_account"), 401);
  assert.deepEqual(await call("wait_for_event", { source: "stripe", after, timeout_seconds: 1 }), {
    event: null,
    next_after: after,
    truncated: false,
  });
  await untilRejected("stripe");
  const rejection = await call("explain_rejection", { source: "stripe" });
  assert.equal(rejection.verdict, "bad_signature");
  assert.match(rejection.untrusted.reasons.join(), /secret/);
  assert(!JSON.stringify(rejection).includes("invoice.paid"), "the body is left out");

  const waiting = call("wait_for_event", {
    source: "stripe",
    after,
    search: "type=invoice.paid",
    timeout_seconds: 50,
  });
  assert((await trigger("whsec_of_the_provider")) < 300);
  const { event } = await waiting;
  assert.equal(event.untrusted.body, body);

  const failed = await call("replay_event", { event: event.event });
  assert.deepEqual(
    [failed.status, failed.untrusted.response],
    [500, "TypeError: invoice is undefined"],
  );
  isFixed = true;
  assert.equal((await call("replay_event", { event: event.event })).status, 200);
  assert.deepEqual(
    handler.requests.map((request) => [request.status, request.body]),
    [
      [500, body],
      [200, body],
    ],
  );
  await client.close();
}

export async function explanationNamesFailingExcludingAndPausedSubscriptions() {
  const handler = await receiver(() => [500, "out of stock"]);
  await subscribe(
    "failing",
    "github",
    handler.url,
    "--retry",
    "none",
    "--recorded-response-bytes",
    "512",
  );
  await subscribe("large", "github", handler.url, "--where", "amount>=1000");
  await subscribe("paused", "github", handler.url);
  await hooksctl("subscriptions", "pause", "paused");
  const { client, call, newest } = await connect();
  // Too large to be part of the inspector's response, so that the filter needs a second read.
  await send("github", JSON.stringify({ padding: "x".repeat(1 << 20), amount: 5 }));
  await until(
    "a failed delivery",
    async () => (await deliveries("failing", "--state", "given-up")).length,
  );
  const explained = await call("explain_event", { event: `github/${await newest("github")}` });
  assert.deepEqual(explained.excluded, [
    { subscription: "large", condition: 'body.amount: {"$gte":1000}' },
  ]);
  assert.deepEqual(explained.behind, [{ subscription: "paused", state: "paused" }]);
  const [
    {
      subscription,
      last_attempts: [attempt],
      untrusted,
    },
  ] = explained.deliveries;
  assert.deepEqual(
    [subscription, attempt.status, attempt.untrusted.response],
    ["failing", 500, "out of stock"],
  );
  assert.match(untrusted.status_message, /Given up after 1 attempt/);
  for (const name of ["failing", "large", "paused"])
    await hooksctl("subscriptions", "rm", name, "--yes");
  await client.close();
}

export async function replayReachesOnlySubscriptionsThatTheEventIsMeantFor() {
  const handler = await receiver(() => [200]);
  await subscribe("other-source", "brief", handler.url);
  await subscribe("other-customer", "github", handler.url, "--where", "customer=b");
  await subscribe("own-customer", "github", handler.url, "--where", "customer=a");
  await send("github", '{"customer": "a"}');
  await until(
    "a delivery",
    async () => (await deliveries("own-customer", "--state", "delivered")).length,
  );
  const { client, newest } = await connect(["--allow-replay"]);
  const event = `github/${await newest("github")}`;
  const replay = (subscription) =>
    client.callTool({ name: "replay_event", arguments: { event, subscription } });
  for (const [name, reason] of [
    ["other-source", /not a subscription of the source github/],
    ["other-customer", /excludes this event/],
  ]) {
    assert.match((await replay(name)).content[0].text, reason);
    assert.deepEqual(await deliveries(name), []);
  }
  assert(content(await replay("own-customer")).delivery);
  for (const name of ["other-source", "other-customer", "own-customer"])
    await hooksctl("subscriptions", "rm", name, "--yes");
  await client.close();
}
