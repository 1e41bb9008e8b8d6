// Follows the guide to Kubernetes with a real API server and ingress controller. Only ../pods has a node.
import assert from "node:assert/strict";
import { run, urls, write } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import {
  certificate,
  create,
  followGuide,
  get,
  guide,
  installPreviousChart,
  key,
  kubectl,
  prepareFolder,
  shell,
  startApiServer,
  startTraefik,
} from "./cluster.mjs";
import { CONNECTIONS, connectionLimits, githubHeaders, SPARE_CONNECTIONS, sum } from "./common.mjs";

/** Fails for deprecated APIs, too. */
const STRICT = ["--validate=strict", "--warnings-as-errors"];

/** The namespace's security standard is enforced only for pods, not for their templates. */
async function podsAreAdmitted(workloads) {
  await kubectl("create", "serviceaccount", "default");
  const pods = workloads.map(({ metadata: { name }, spec }) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: spec.template.spec,
  }));
  await create(pods, "--dry-run=server", ...STRICT);
  await assert.rejects(
    create([{ ...pods[0], spec: { ...pods[0].spec, hostPID: true } }], "--dry-run=server"),
    /violates PodSecurity/,
  );
}

/** A changed hooks.yaml rolls out all Deployments at once, perhaps while the autoscaler is at its maximum. */
async function connectionsFit(workloads) {
  const limits = await connectionLimits(urls.database);
  const scalers = (await get("horizontalpodautoscalers")).map(({ spec }) => spec);
  const total = (pods) =>
    sum(
      workloads.map(({ metadata, spec }) => {
        const name = metadata.labels["app.kubernetes.io/component"];
        const replicas =
          scalers.find(({ scaleTargetRef }) => scaleTargetRef.name === metadata.name)
            ?.maxReplicas ??
          spec.replicas ??
          1;
        return (
          limits[name] *
          pods({ name, replicas, surge: spec.strategy?.rollingUpdate?.maxSurge ?? 0 })
        );
      }),
    );
  const rollout = total(({ replicas, surge }) => replicas + surge);
  assert(rollout + SPARE_CONNECTIONS <= CONNECTIONS, `a rollout may open ${rollout} connections`);
  // `maxSurge` does not count terminating pods, so all old pods of a service may still run beside all new ones.
  const overlap = total(({ name, replicas, surge }) =>
    surge && name !== "ingest" ? 2 * replicas : replicas,
  );
  assert(
    overlap <= CONNECTIONS,
    `terminating pods may take ${overlap - CONNECTIONS} of ingest's connections`,
  );
}

/** Puts the relay behind the Services, in place of pods. */
async function createEndpoints() {
  await create(
    ["ingest", "subscribe", "inspector"].map((name) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name, labels: { "kubernetes.io/service-name": `hooks-${name}` } },
      // The type IPv4 excludes loopback addresses.
      addressType: "FQDN",
      endpoints: [{ addresses: ["127.0.0.1"], conditions: { ready: true, serving: true } }],
      ports: [{ name: "http", port: Number(new URL(urls[name]).port) }],
    })),
  );
}

async function ingressServesAllServices() {
  await kubectl("create", "secret", "tls", "hooks-tls", `--cert=${certificate}`, `--key=${key}`);
  await createEndpoints();
  const send = await startTraefik();
  const bearer = (token) => ({ authorization: `Bearer ${token}` });
  await until("the inspector behind Traefik", () =>
    send("/api/subscriptions", bearer(process.env.ADMIN_TOKEN)).then(
      ({ statusCode }) => statusCode === 200,
      () => false,
    ),
  );
  assert.equal((await send("/metrics")).statusCode, 404);

  const stream = await send("/subscribe/github", bearer(process.env.LISTENER_TOKEN));
  assert.equal(stream.statusCode, 200);
  let received = "";
  stream.on("data", (chunk) => (received += chunk));
  const headers = githubHeaders("{}");
  assert.equal((await send("/ingest/github/a%2Fb", headers, "{}")).statusCode, 200);
  await until(
    "the event in the open stream",
    () => received.includes(headers["x-github-delivery"]) && received.includes("a%2Fb"),
  );
  stream.destroy();

  // Only ingest limits bodies. GitHub's preset allows 25 MiB.
  const largest = "x".repeat(25 << 20);
  assert.equal((await send("/ingest/github", githubHeaders(largest), largest)).statusCode, 200);
  assert.equal(
    (await send("/ingest/github", { "transfer-encoding": "chunked" }, `${largest}x`)).statusCode,
    413,
  );
  const rejected = "select verdict from hooks_relay.rejected_requests";
  await until("the rejected request", async () =>
    (await run("psql", [urls.database, "-XAtc", rejected])).includes("too_large"),
  );
}

/** Renders the chart with these options, and has the API server check the objects. */
async function checkRendered(options) {
  await shell(`helm template hooks ${options} > all.yaml`);
  await kubectl(
    "apply",
    "--server-side",
    "--force-conflicts",
    "--dry-run=server",
    "-f",
    "all.yaml",
    ...STRICT,
  );
}

async function valuesOfTheGuideAreAccepted(options) {
  const examples = [...guide.matchAll(/```yaml\n# values.yaml\n(.*?)```/gs)];
  assert(examples.length > 0);
  for (const [, values] of examples)
    await checkRendered(`${options} -f ${write("example.yaml", values)}`);
}

/** With `--reuse-values`, the new chart doesn't get the defaults of its new values. */
async function previousValuesKeepTheirMeaning() {
  const contexts = async () =>
    (await get("deployments")).map(({ spec }) => spec.template.spec.securityContext);
  await installPreviousChart();
  const before = await contexts();

  for (const values of ["--reuse-values", "-f values.yaml"]) {
    await shell(`helm upgrade hooks deploy/helm -n hooks ${values}`);
    assert.deepEqual(await contexts(), before);
  }
  await shell("helm uninstall hooks -n hooks");
}

export async function kubernetesAcceptsTheChart() {
  await startApiServer();
  prepareFolder("unused");
  await followGuide("Create the Secret");
  await previousValuesKeepTheirMeaning();
  assert.match(await followGuide("Install the chart"), /only from:\s+- the namespace traefik/);

  const everything =
    "deploy/helm -n hooks -f values.yaml --set pushWorker.autoscaling.enabled=true";
  await checkRendered(everything);
  await valuesOfTheGuideAreAccepted(everything);

  // A Job can't be changed, so these fail unless it gets another name.
  await shell(`helm upgrade hooks ${everything} --set image.tag=next`);
  await shell("helm rollback hooks -n hooks");
  await shell(`helm upgrade hooks ${everything} --set-file config=deploy/helm/hooks.yaml`);
  await assert.rejects(shell(`helm upgrade hooks ${everything}`), /has its own hooks.yaml/);

  const workloads = await get("deployments,jobs");
  await podsAreAdmitted(workloads);
  await connectionsFit(workloads);
  await ingressServesAllServices();
}
