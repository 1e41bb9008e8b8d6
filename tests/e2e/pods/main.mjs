// Installs hooks with the commands of the guide to Kubernetes, and operates it under traffic. Each step needs the earlier ones.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  certificate,
  followGuide,
  get,
  key,
  kubectl,
  prepareFolder,
  shell,
  startTraefik,
} from "../deploy/cluster.mjs";
import { SECRET, shipped } from "../deploy/common.mjs";
import { path, read, run, write } from "../kit/relay.mjs";
import { step } from "../kit/step.mjs";
import { until } from "../kit/until.mjs";
import {
  AUTHORITY,
  crashDatabase,
  createDatabase,
  PASSWORD,
  sql,
  startDatabase,
} from "./database.mjs";
import { TAGS } from "./images.mjs";
import { GATEWAY, startNode } from "./node.mjs";
import { SLOW, Traffic } from "./traffic.mjs";

const OUTAGE_MS = 35_000;

const edit = (name, from, to) => write(name, read(name).replaceAll(from, to));
const upgrade = () => followGuide("Change hooks.yaml, and upgrade");
const componentOf = (pod) => pod.metadata.labels["app.kubernetes.io/component"];
const podsOf = async (component) =>
  (await get("pods")).filter((pod) => componentOf(pod) === component);
const servicePods = async () => (await get("pods")).filter((pod) => componentOf(pod) !== "migrate");
const containerOf = (pod) => pod.status.containerStatuses?.[0] ?? {};
const namesOf = (pods) => pods.map((pod) => pod.metadata.name);

/** Waits until the migration has succeeded, and each Deployment has only available pods of its latest version. */
function untilSettled({ workers }) {
  const replicas = {
    ingest: 2,
    subscribe: 2,
    inspector: 1,
    maintenance: 1,
    "push-worker": workers,
  };

  return until(
    "the rollout",
    async () => {
      const objects = await get("deployments,jobs,pods");
      return objects.every((object) => {
        const { kind, metadata, status } = object;
        if (kind === "Job") return status.succeeded;
        if (kind === "Pod") return !metadata.deletionTimestamp;

        const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
        return (
          status.observedGeneration === metadata.generation &&
          counts.every((count) => count === replicas[componentOf(object)])
        );
      });
    },
    SLOW,
  );
}

async function migrationRefusesAnOwnerWhoMayNotCreateRoles() {
  prepareFolder(PASSWORD);
  edit("values.yaml", "image:\n", `image:\n  tag: "${TAGS.installed}"\n`);
  edit("values.yaml", "postgres.example.com", `${GATEWAY}\n  caSecret: {name: hooks-database-ca}`);

  await followGuide("Create the Secret");
  await kubectl(
    "create",
    "secret",
    "generic",
    "hooks-database-ca",
    `--from-file=ca.crt=${AUTHORITY}`,
  );
  await kubectl("create", "secret", "tls", "hooks-tls", `--cert=${certificate}`, `--key=${key}`);
  await followGuide("Install the chart");

  const findError = () => shell("grep -r CREATEROLE /var/log/pods/*migrate*").catch(() => false);
  await until("the migration to fail", findError, SLOW);
  assert.equal(await sql("select count(*) from pg_namespace where nspname = 'hooks_relay'"), "0");
}

async function installationCompletesOnceTheOwnerMay() {
  await sql("alter role hooks createrole");
  await untilSettled({ workers: 2 });
}

async function ownConfigurationAddsASource() {
  await kubectl(
    "create",
    "secret",
    "generic",
    "hooks-providers",
    `--from-literal=github=${SECRET}`,
  );
  write("values.yaml", `${read("values.yaml")}providerSecret: hooks-providers\n`);

  cpSync(shipped("helm/hooks.yaml"), path("hooks.yaml"));
  edit("hooks.yaml", /^# (sources:|  )/gm, "$1");
  edit("hooks.yaml", /# allow_destinations: .*/g, `allow_destinations: [${GATEWAY}/32]`);
  await upgrade();
  await untilSettled({ workers: 2 });
}

async function typoReplacesNoPod() {
  const before = namesOf(await servicePods());

  edit("hooks.yaml", "public_url:", "pubilc_url:");
  await upgrade();
  await until(
    "maintenance to keep crashing",
    async () => (await podsOf("maintenance")).some((pod) => containerOf(pod).restartCount >= 2),
    SLOW,
  );

  edit("hooks.yaml", "pubilc_url:", "public_url:");
  await upgrade();
  await untilSettled({ workers: 2 });
  assert.deepEqual(namesOf(await servicePods()), before);
}

async function workersScaleToFour() {
  write("values.yaml", `${read("values.yaml")}pushWorker: {replicaCount: 4}\n`);
  await upgrade();
  await untilSettled({ workers: 4 });
}

async function updateReplacesEveryPod() {
  edit("values.yaml", `tag: "${TAGS.installed}"`, `tag: "${TAGS.updated}"`);
  await upgrade();
  await untilSettled({ workers: 4 });

  for (const pod of await servicePods())
    assert(pod.spec.containers[0].image.endsWith(`:${TAGS.updated}`), pod.metadata.name);
}

async function evictionDuringOutageLosesNothing() {
  const [
    {
      metadata: { name },
      status: { podIP },
    },
  ] = await podsOf("ingest");
  await crashDatabase();
  const outage = sleep(OUTAGE_MS);

  await until("the pod to hold webhooks", async () => {
    const metrics = await fetch(`http://${podIP}:9080/metrics`);
    return /^hooks_ingest_held_events [1-9]/m.test(await metrics.text());
  });
  const eviction = write(
    "eviction.json",
    JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name } }),
  );
  await kubectl(
    "create",
    "--raw",
    `/api/v1/namespaces/hooks/pods/${name}/eviction`,
    "-f",
    eviction,
  );

  await outage;
  await startDatabase();
  await untilSettled({ workers: 4 });

  const pods = await servicePods();
  assert(!namesOf(pods).includes(name), "the evicted pod is still there");
  assert.deepEqual(
    namesOf(pods.filter((pod) => containerOf(pod).restartCount > 0)),
    [],
    "the outage has restarted pods",
  );
}

try {
  await step(startNode);
  await step(createDatabase);
  await step(migrationRefusesAnOwnerWhoMayNotCreateRoles);
  await step(installationCompletesOnceTheOwnerMay);
  await step(ownConfigurationAddsASource);

  const traffic = new Traffic(await startTraefik());
  const token = await kubectl("get", "secret", "hooks", "-o", "jsonpath={.data.bootstrap_token}");
  await traffic.subscribe(atob(token));
  await traffic.during(() => step(typoReplacesNoPod));
  await traffic.during(() => step(workersScaleToFour));
  await traffic.during(() => step(updateReplacesEveryPod));
  await traffic.during(() => step(evictionDuringOutageLosesNothing), [200, 503]);

  assert.equal(
    Number(await sql("select count(*) from hooks_relay.events where source = 'github'")),
    traffic.sent.length,
  );
  console.log(`ok      all ${traffic.sent.length} webhooks were stored once and delivered`);
  process.exit(0);
} catch (error) {
  console.error(
    await run("sh", ["-c", "tail -n 8 *.log pg/server.log /var/log/pods/*/*/*.log | cut -c -400"]),
  );
  console.error(await kubectl("get", "nodes,pods").catch(String));
  console.error("FAILED ", error);
  process.exit(1);
}
