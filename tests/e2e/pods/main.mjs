// Installs hooks with the commands of the guide to Kubernetes, and operates it under traffic. Each step needs the earlier ones.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  certificate,
  commandsOf,
  followGuide,
  get,
  installPreviousChart,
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
const UPGRADE = commandsOf("Change hooks.yaml, and upgrade");

const edit = (name, from, to) => write(name, read(name).replaceAll(from, to));
const append = (name, line) => write(name, `${read(name)}${line}\n`);
const upgrade = () => shell(UPGRADE);
const componentOf = (pod) => pod.metadata.labels["app.kubernetes.io/component"];
const podsOf = async (component) =>
  (await get("pods")).filter((pod) => componentOf(pod) === component);
const servicePods = async () =>
  (await get("pods")).filter((pod) => pod.spec.restartPolicy === "Always");
const containerOf = (pod) => pod.status.containerStatuses?.[0] ?? {};
const namesOf = (objects) => objects.map((object) => object.metadata.name);
const jobsAndConfigMaps = async () => namesOf(await get("jobs,configmaps"));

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

async function migrationRunsAgainAfterItHasGivenUp() {
  const before = await jobsAndConfigMaps();

  // Twenty retries would take more than an hour.
  const [job] = namesOf(await get("jobs"));
  await kubectl("patch", "job", job, "-p", '{"spec": {"backoffLimit": 0}}');
  await kubectl("wait", "--for=condition=Failed", "--timeout=8m", `job/${job}`);

  await sql("alter role hooks createrole");
  await followGuide("Run the migration again");
  await shell(UPGRADE.replace("--set-file config=hooks.yaml", ""));
  await untilSettled({ workers: 2 });
  assert.deepEqual(await jobsAndConfigMaps(), before);
}

async function previousChartRunsWithASource() {
  await shell("helm uninstall hooks -n hooks --wait");
  await kubectl(
    "create",
    "secret",
    "generic",
    "hooks-providers",
    `--from-literal=github=${SECRET}`,
  );
  append("values.yaml", "providerSecret: hooks-providers");

  cpSync(shipped("helm/hooks.yaml"), path("hooks.yaml"));
  edit("hooks.yaml", /^# (sources:|  )/gm, "$1");
  edit("hooks.yaml", /# allow_destinations: .*/g, `allow_destinations: [${GATEWAY}/32]`);
  await installPreviousChart("--set-file config=hooks.yaml");
  await untilSettled({ workers: 2 });
}

async function upgradeFromThePreviousChart() {
  await upgrade();
  await untilSettled({ workers: 2 });
}

/** The database already has the new schema, so this checks only that Helm creates the pods again. */
async function allPodsStopForAConversion() {
  const before = namesOf(await servicePods());
  await followGuide("Upgrade from 1.2.0");
  await untilSettled({ workers: 4 });

  const survivors = namesOf(await servicePods()).filter((name) => before.includes(name));
  assert.deepEqual(survivors, []);
}

/** Runs `failingUpgrade` with a typo in hooks.yaml, which must neither replace a pod nor leave anything behind. */
async function withTypo(failingUpgrade) {
  const pods = namesOf(await servicePods());
  const objects = await jobsAndConfigMaps();

  edit("hooks.yaml", "public_url:", "pubilc_url:");
  await failingUpgrade();
  edit("hooks.yaml", "pubilc_url:", "public_url:");

  await untilSettled({ workers: 2 });
  assert.deepEqual(namesOf(await servicePods()), pods);
  assert.deepEqual(await jobsAndConfigMaps(), objects);
}

async function typoIsRolledBackAfterTheTimeout() {
  const impatient = UPGRADE.replace("10m", "90s");
  await withTypo(() => assert.rejects(shell(impatient), /has been rolled back/));
}

async function typoIsRolledBackOnCtrlC() {
  const logsNameTheTypo = async () =>
    /pubilc_url/.test(await followGuide("If an upgrade fails").catch(String));

  await withTypo(async () => {
    const failure = shell(`echo $$ > helm.pid; exec ${UPGRADE}`).catch(String);
    await until("the logs to name the typo", logsNameTheTypo, SLOW);

    process.kill(Number(read("helm.pid")), "SIGINT");
    assert.match(await failure, /has been rolled back.*context canceled/s);
  });
}

async function deletedIngestPodIsReplaced() {
  const [name] = namesOf(await podsOf("ingest"));
  await kubectl("delete", "pod", name);
  await untilSettled({ workers: 2 });
}

async function leftoversOfAnUpgradeWithoutRollbackAreRemoved() {
  const before = await jobsAndConfigMaps();
  const options = "-n hooks -f values.yaml --set config=invalid --wait --timeout 5s";
  await assert.rejects(shell(`helm upgrade hooks deploy/helm ${options}`), /UPGRADE FAILED/);

  await followGuide("Run the migration again");
  await upgrade();
  assert.match(await followGuide("Remove unused ConfigMaps"), /deleted/);

  await untilSettled({ workers: 2 });
  assert.deepEqual(await jobsAndConfigMaps(), before);
}

const secretValue = async (name) =>
  atob(await kubectl("get", "secret", "hooks", "-o", `jsonpath={.data.${name}}`));

async function workersScaleToFour() {
  append("values.yaml", "pushWorker: {replicaCount: 4}");
  await upgrade();
  await untilSettled({ workers: 4 });
}

async function updateReplacesEveryPod() {
  // The new pods also get a new encryption key, and a user whom the images don't know, as on OpenShift.
  const keys = `k2:${randomBytes(32).toString("base64")},${await secretValue("keys")}`;
  await kubectl("patch", "secret", "hooks", "-p", JSON.stringify({ stringData: { keys } }));
  append(
    "values.yaml",
    "securityContext: {runAsUser: 1000680000, runAsGroup: null, fsGroup: null}",
  );
  append("values.yaml", "serviceAccount: {create: true}");

  edit("values.yaml", `tag: "${TAGS.installed}"`, `tag: "${TAGS.updated}"`);
  await upgrade();
  await untilSettled({ workers: 4 });

  for (const pod of await servicePods())
    assert(pod.spec.containers[0].image.endsWith(`:${TAGS.updated}`), pod.metadata.name);
}

async function jobEncryptsSecretsWithTheNewKey() {
  assert.match(await followGuide("Rotate the encryption key"), /^1 encrypted again/m);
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
  await step(migrationRunsAgainAfterItHasGivenUp);
  await step(previousChartRunsWithASource);

  const traffic = new Traffic(await startTraefik());
  await traffic.subscribe(await secretValue("bootstrap_token"));
  await traffic.during(() => step(upgradeFromThePreviousChart));
  await traffic.during(() => step(typoIsRolledBackAfterTheTimeout));
  await traffic.during(() => step(deletedIngestPodIsReplaced));
  await traffic.during(() => step(typoIsRolledBackOnCtrlC));
  await traffic.during(() => step(leftoversOfAnUpgradeWithoutRollbackAreRemoved));
  await traffic.during(() => step(workersScaleToFour));
  await traffic.during(() => step(updateReplacesEveryPod));
  await traffic.during(() => step(jobEncryptsSecretsWithTheNewKey));
  await traffic.during(() => step(evictionDuringOutageLosesNothing), [200, 503]);
  await step(allPodsStopForAConversion);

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
