// Causes two outages under traffic, prints their figures, and then reports every failed check.
import { existsSync } from "node:fs";
import { lines, path, read } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { Timeout, until } from "../kit/until.mjs";
import { startCluster } from "./cluster.mjs";
import { SOURCE, startRelay } from "./services.mjs";
import { isAccepted, startTraffic } from "./traffic.mjs";

/** Milliseconds. Longer than the lease of a delivery whose claim was lost in the failover. */
const PATIENCE = 120_000;
const LOGS = ["etcd", "node-a", "node-b", "ingest-1", "ingest-2", "push-worker"];

const began = Date.now();
const failures = [];
const seconds = (milliseconds) => `${(milliseconds / 1000).toFixed(1)} s`;
const progress = (text) => console.log(`${seconds(Date.now() - began).padStart(8)}  ${text}`);

function check(condition, failure) {
  if (!condition) failures.push(failure);
}

/** Like `until`, but returns false on timeout, so that the test goes on to its other checks. */
async function eventually(probe) {
  try {
    await until("a check", probe, { patience: PATIENCE, pause: 250 });
    return true;
  } catch (error) {
    if (error instanceof Timeout) return false;
    throw error;
  }
}

/** Such as `202: 7, timeout: 3`. */
function statuses(requests) {
  const counts = new Map();
  for (const { status } of requests) counts.set(status, (counts.get(status) ?? 0) + 1);
  return [...counts].map(([status, count]) => `${status}: ${count}`).join(", ");
}

/** The stored events of a source. */
async function events(node, source) {
  const rows =
    await node.sql(`select json_build_object('id', provider_id, 'type', event_type, 'body', convert_from(body, 'UTF8'),
    'storedAt', extract(epoch from received_at) * 1000) from hooks_relay.events where source = '${source}' order by sequence`);
  return rows.map((row) => JSON.parse(row));
}

/** The `data` of the events `ingest.recovered` that were stored in this period. */
async function recoveries(node, { from, to = Infinity }) {
  return (await events(node, "hooks.system"))
    .filter(
      ({ type, storedAt }) => type === "ingest.recovered" && storedAt >= from && storedAt < to,
    )
    .map(({ body }) => JSON.parse(body).data);
}

/** For each ingest process, the time of its first 2xx to a webhook that was sent after `from`, or Infinity. */
function firstAccepted({ ingests, traffic }, from) {
  const accepted = traffic.webhooks.filter(
    (webhook) => webhook.sentAt > from && isAccepted(webhook),
  );
  return ingests.map((ingest) =>
    Math.min(
      ...accepted.filter((webhook) => webhook.ingest === ingest).map(({ endedAt }) => endedAt),
    ),
  );
}

/** Takes the leader down with `fail`, and waits until ingest works with the other node. */
async function failOver(relay, name, { leader, standby, fail }) {
  const accepts = (from) => firstAccepted(relay, from).every(Number.isFinite);
  const now = Date.now();
  await until("both ingest processes to accept webhooks", () => accepts(now));

  fail();
  const outage = { name, from: Date.now() };
  progress(`${name}: ${leader.name} is down`);
  await standby.untilWritable();
  outage.writableAt = Date.now();
  progress(`${name}: ${standby.name} accepts writes`);
  check(
    await eventually(() => accepts(outage.from)),
    `${name}: an ingest process accepted nothing while ${leader.name} was down`,
  );

  // `checkOutage` reports missing events.
  await eventually(async () => (await recoveries(standby, outage)).length >= relay.ingests.length);
  return outage;
}

async function checkOutage(relay, leader, outage) {
  const { name, from, to, writableAt } = outage;
  const failed = relay.traffic.webhooks.filter(
    (webhook) => webhook.endedAt >= from && webhook.sentAt < to && !isAccepted(webhook),
  );
  const delays = firstAccepted(relay, from).map((time) =>
    Number.isFinite(time) ? seconds(time - writableAt) : "never",
  );
  console.log(
    `${name}: no primary for ${seconds(writableAt - from)}, then the first 2xx of each ingest after ${delays.join(" and ")}`,
  );
  console.log(`${name}: ${failed.length} non-2xx (${statuses(failed)})`);
  check(
    failed.some(({ status }) => status === 503 || status === "timeout"),
    `${name}: no webhook got a 503 or timed out`,
  );

  const reports = await recoveries(leader, outage);
  const instances = new Set(reports.map(({ instance }) => instance));
  check(
    reports.length === relay.ingests.length && instances.size === reports.length,
    `${name}: expected one ingest.recovered per process, found ${reports.length} from ${instances.size} processes`,
  );
  for (const report of reports) {
    console.log(`${name}: ingest.recovered ${JSON.stringify(report)}`);
    check(
      report.dropped === 0 && report.not_held === 0,
      `${name}: ${report.instance} reports lost webhooks`,
    );
  }
}

async function checkWebhooks(webhooks, leader, destination) {
  const without = (found) => {
    const bodies = new Map(found.map(({ id, body }) => [id, body]));
    return webhooks.filter(({ id, body }) => bodies.get(id) !== body);
  };
  const delivered = () =>
    destination.requests.map(({ headers, body }) => ({ id: headers["x-github-delivery"], body }));
  await eventually(() => without(delivered()).length === 0);

  const stored = await events(leader, SOURCE);
  const failed = webhooks.filter((webhook) => !isAccepted(webhook));
  const [unstored, undelivered] = [without(stored), without(delivered())];
  console.log(
    `in all: ${webhooks.length} sent, ${failed.length} non-2xx, ${stored.length} stored, ${webhooks.length - undelivered.length} delivered`,
  );
  check(
    unstored.length === 0,
    `${unstored.length} webhooks were not stored (${statuses(unstored)})`,
  );
  check(
    undelivered.length === 0,
    `${undelivered.length} webhooks were not delivered with their body (${statuses(undelivered)})`,
  );
  const surplus = stored.length - (webhooks.length - unstored.length);
  check(surplus === 0, `${surplus} stored events are duplicates, or differ from what was sent`);
}

function checkReadiness({ ingests, traffic }) {
  for (const ingest of ingests) {
    const failed = traffic.probes.filter(
      (probe) => probe.ingest === ingest && probe.status !== 200,
    );
    if (failed.length > 0)
      failures.push(
        `${ingest.name} was not ready, first at ${seconds(failed[0].sentAt - began)} (${statuses(failed)})`,
      );
  }
}

async function main() {
  const [a, b] = await startCluster();
  const destination = await receiver();
  const ingests = await startRelay([a, b], destination.url);
  await b.untilFollowedBy(a);
  const relay = { ingests, traffic: startTraffic(ingests) };
  await destination.untilAccepted("/", 20);

  const outages = [await failOver(relay, "kill", { leader: b, standby: a, fail: () => b.kill() })];
  await b.restart();
  await a.untilFollowedBy(b);
  // The frozen node is the first host of the URL, where it delays new connections most. It stays frozen, so that the
  // push-worker has to leave it too.
  outages.push(await failOver(relay, "freeze", { leader: a, standby: b, fail: () => a.freeze() }));
  await relay.traffic.stop();

  await checkWebhooks(relay.traffic.webhooks, b, destination);
  // An outage's period lasts until the next one, so that a late second report counts too.
  for (const [index, outage] of outages.entries())
    await checkOutage(relay, b, { ...outage, to: outages[index + 1]?.from ?? Infinity });
  checkReadiness(relay);
}

await main().catch((error) => failures.push(error.stack));
if (failures.length > 0) {
  for (const name of LOGS.filter((name) => existsSync(path(`${name}.log`)))) {
    // Patroni repeats its state in every loop.
    const log = lines(read(`${name}.log`)).filter((line) => !line.includes("no action. I am"));
    console.error(`\n--- ${name}.log\n${log.slice(-20).join("\n")}`);
  }
  console.error(`\n${failures.map((failure) => `FAILED  ${failure}`).join("\n")}`);
}
progress(failures.length > 0 ? "failed" : "ok");
process.exit(failures.length > 0 ? 1 : 0);
