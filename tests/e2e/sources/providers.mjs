// Real providers send to sources that were created while the relay runs.
import assert from "node:assert/strict";
import { sql, subscribe } from "../kit/relay.mjs";
import { alertmanager, receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { createSource, setSecret } from "./api.mjs";

export async function giteaDeliversWithAGeneratedAndARotatedSecret({ gitea, nginx }) {
  const [application, webhooks] = [await receiver(), []];
  // Gitea's PATCH ignores a new secret, so each secret gets its own webhook. The query identifies it in nginx's log.
  async function addWebhook({ secret }) {
    webhooks.push({ target: `/ingest/forge?webhook=${webhooks.length}`, requests: 0 });
    await gitea.addWebhook(nginx.url + webhooks.at(-1).target, secret);
  }
  /** Returns the status that each webhook got. */
  async function openIssue(title) {
    await gitea.openIssue(title);
    return Promise.all(
      webhooks.map(
        async (webhook) =>
          (await nginx.untilLogged(webhook.target, ++webhook.requests)).at(-1).status,
      ),
    );
  }
  const untilReceived = (title) =>
    until(`the issue "${title}"`, () =>
      application.requests.some(({ body }) => JSON.parse(body).issue.title === title),
    );

  const created = await createSource("forge", "gitea", { generate_secret: true });
  await subscribe("forge", "forge", application.url);
  await addWebhook(created);
  assert.deepEqual(await openIssue("first"), [200]);
  await untilReceived("first");

  await addWebhook(await setSecret("forge", { generate_secret: true }));
  assert.deepEqual(await openIssue("during the overlap"), [200, 200]);

  await addWebhook(await setSecret("forge", { generate_secret: true, overlap_seconds: 0 }));
  assert.deepEqual(await openIssue("without an overlap"), [401, 401, 200]);

  await addWebhook(await setSecret("forge", { generate_secret: true, overlap_seconds: 2 }));
  await until(
    "the end of the overlap",
    async () => (await openIssue("near the end of the overlap"))[2] === 401,
  );
  assert.deepEqual(await openIssue("after the overlap"), [401, 401, 401, 200]);
  await untilReceived("after the overlap");
}

export async function alertmanagerRetriesUntilTheSourceHasASecret({ nginx }) {
  // The relay stores a bearer token with every event, so the search for secrets must not know this one.
  const secret = "token-of-alertmanager";
  assert.equal((await createSource("monitoring", "alertmanager")).status, "needs_secret");
  // With this `group_interval`, Alertmanager sends no second notification. Only a retry can store the event.
  const url = await alertmanager(`
    route: {receiver: relay, group_wait: 0s, group_interval: 1h}
    receivers:
      - name: relay
        webhook_configs:
          - {url: "${nginx.url}/ingest/monitoring", http_config: {authorization: {credentials: ${secret}}}}`);
  const alerts = JSON.stringify([{ labels: { alertname: "DiskFull" } }]);
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: alerts };
  await until(
    "Alertmanager to accept the alert",
    async () => (await fetch(`${url}/api/v2/alerts`, request)).ok,
  );

  const rejected = await nginx.untilLogged("/ingest/monitoring", 2);
  assert.deepEqual([...new Set(rejected.map(({ status }) => status))], [503]);
  const stored = () =>
    sql("select convert_from(body, 'UTF8') from events where source = 'monitoring'");
  assert.equal(await stored(), "");

  assert.equal((await setSecret("monitoring", { secret })).status, "active");
  assert.equal(JSON.parse(await until("the retry", stored)).alerts[0].labels.alertname, "DiskFull");
}
