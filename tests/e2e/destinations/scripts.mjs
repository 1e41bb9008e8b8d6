// The scripts of the guide, the signatures of transformed requests, and scripts that misbehave.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { SKIP_ALERT_DELAYS } from "../kit/alerts.mjs";
import {
  EVENTS,
  children,
  deliveries,
  hooksctl,
  send,
  sendMany,
  sql,
  subscribe,
  untilUnsendable,
  workerPid,
  write,
} from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { Webhook } from "standardwebhooks";
import { until } from "../kit/until.mjs";

const documented = (name) => [
  "--transform",
  fileURLToPath(new URL(`../../../docs/transformations/${name}.js`, import.meta.url)),
];
export const script = (name, body) => [
  "--transform",
  write(`${name}.js`, `function handler(webhook) { ${body}; return webhook; }`),
];

export async function incidentBecomesAnAlertAndIsResolved({ alertmanager }) {
  let status = 503;
  const [shop, discord] = [await receiver(() => [status]), await receiver()];
  const only = ["--where", "body.subscription=shop"];
  await subscribe(
    "alertmanager",
    "hooks.system",
    `${alertmanager}/api/v2/alerts`,
    "--ordered",
    ...documented("alertmanager"),
  );
  await subscribe(
    "discord",
    "hooks.system",
    `${discord.url}/discord`,
    ...only,
    ...documented("discord"),
  );
  await subscribe("shop", "billing", shop.url);
  await hooksctl("send", "billing");
  // An incident begins after five minutes of failures.
  await until("the first failure", () =>
    sql(`update subscription_cursors set failing_since = failing_since - interval '10 minutes'
    where failing_since is not null and subscription_id = (select id from subscriptions where name = 'shop') returning 1`),
  );

  const active = async () => {
    await sql(SKIP_ALERT_DELAYS);
    const response = await fetch(`${alertmanager}/api/v2/alerts?filter=subscription=shop`);
    return (await response.json())[0];
  };
  const alert = await until("the alert", active);
  assert.deepEqual(alert.labels, {
    alertname: "problem.opened",
    job: "hooks",
    kind: "failing",
    source: "billing",
    subject: "shop",
    subscription: "shop",
  });
  assert.match(alert.annotations.summary, /fails with \d+ at subscription shop/);
  assert(
    Date.parse(alert.endsAt) > Date.now() + 24 * 3600_000,
    "the alert outlasts Alertmanager's resolve_timeout",
  );
  const [message] = await discord.untilAccepted("/discord", 1);
  assert.deepEqual(JSON.parse(message.body), {
    content: alert.annotations.summary,
    allowed_mentions: { parse: [] },
  });

  status = 200;
  await hooksctl("send", "billing");
  await until("the alert to be resolved", async () => !(await active()));
}

export async function pushBecomesASlackMessage() {
  const slack = await receiver();
  await subscribe("slack", "github", `${slack.url}/slack`, ...documented("slack"));
  await send("github", "{}", { "x-github-event": "ping" });
  await send(
    "github",
    JSON.stringify({
      ref: "refs/heads/main",
      compare: "https://github.com/example/shop/compare/1...2",
      repository: { full_name: "example/shop" },
      sender: { login: "octocat" },
      commits: [{ message: "Escape <!channel> & more\n\nDetails" }],
    }),
  );
  const [message] = await slack.untilAccepted("/slack", 1);
  assert.deepEqual(JSON.parse(message.body), {
    text: "octocat pushed to <https://github.com/example/shop/compare/1...2|example/shop:main>\n• Escape &lt;!channel&gt; &amp; more",
  });
  await until(
    "the ping to be cancelled",
    async () => (await deliveries("slack", "--state", "cancelled")).length === 1,
  );
  assert.equal(slack.requests.length, 1);
}

export async function transformedRequestsVerify() {
  const app = await receiver();
  const wrap = script("wrap", "webhook.payload = { größe: webhook.payload.n }");
  const verifier = new Webhook(
    await subscribe(
      "signed",
      "signed",
      `${app.url}/signed`,
      "--signing",
      "standard_webhooks",
      ...wrap,
    ),
  );
  await sendMany("signed", EVENTS);
  const requests = await app.untilAccepted("/signed", EVENTS);
  const numbers = requests.map(({ body, headers }) => verifier.verify(body, headers).größe);
  assert.deepEqual(
    numbers.sort((a, b) => a - b),
    [...Array(EVENTS).keys()],
  );
  assert(
    requests.every(({ headers }) => !headers["x-hub-signature-256"]),
    "the provider's signature is removed",
  );
  assert.throws(() => verifier.verify('{"n":0}', requests[0].headers));
}

export async function hostileScriptsStopNoOtherSubscription() {
  const app = await receiver();
  const hostile = {
    loop: "for (;;) {}",
    memory: "for (const all = []; ; ) all.push(new Uint8Array(1 << 20).fill(1))",
    uninterruptible: 'Array(2 ** 32 - 1).join("")',
  };
  for (const [name, body] of Object.entries(hostile))
    await subscribe(name, "hostile", `${app.url}/hostile`, ...script(name, body));
  await subscribe("plain", "hostile", `${app.url}/plain`);
  await subscribe(
    "tame",
    "hostile",
    `${app.url}/tame`,
    ...script("tame", "webhook.payload = { tame: true }"),
  );
  const worker = await workerPid();
  const untilOthersHave = (count) =>
    Promise.all([app.untilAccepted("/plain", count), app.untilAccepted("/tame", count)]);

  await send("hostile");
  for (const name of Object.keys(hostile)) await untilUnsendable(name, 1);
  await untilOthersHave(1);
  await send("hostile");
  await until("a child to kill", async () => (await children(worker)).filter(kill).length > 0);
  await sendMany("hostile", 3);
  await untilOthersHave(5);

  assert.equal(await workerPid(), worker);
  assert(
    !app.requests.some((request) => request.url === "/hostile"),
    "a failed script sends nothing",
  );
  assert(
    app.requests.every((request) => request.url !== "/tame" || request.body === '{"tame":true}'),
  );
  for (const name of Object.keys(hostile)) await hooksctl("subscriptions", "pause", name);
}

/** Returns false if the process has already ended. */
function kill(pid) {
  try {
    return process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}
