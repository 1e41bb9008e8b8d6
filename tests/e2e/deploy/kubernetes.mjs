// Follows the guide to Kubernetes with a real API server and ingress controller. There is no node, so no pod starts.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { request } from "node:https";
import { path, read, run, until, urls, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { CONNECTIONS, connectionLimits, githubHeaders, shipped, SPARE_CONNECTIONS, sum } from "./common.mjs";

const HOST = "hooks.example.com";
const [certificate, key] = [path("tls.crt"), path("tls.key")];
/** Fails for deprecated APIs, too. */
const STRICT = ["--validate=strict", "--warnings-as-errors"];

const kubectl = (...args) => run("kubectl", [`--kubeconfig=${path("kubeconfig")}`, `--cache-dir=${path("kubectl")}`, "-n", "hooks", ...args]);
const get = async (kinds) => JSON.parse(await kubectl("get", kinds, "-o", "json")).items;
const create = (items, ...flags) =>
  kubectl("create", "-f", write("objects.json", JSON.stringify({ apiVersion: "v1", kind: "List", items })), ...flags);

async function startApiServer() {
  await run("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
    "-addext", `subjectAltName=IP:127.0.0.1,DNS:${HOST}`, "-out", certificate, "-keyout", key]);
  const [etcdPort, port] = await Promise.all([freePort(), freePort()]);
  const [etcd, token] = [`http://127.0.0.1:${etcdPort}`, randomUUID()];
  await start("etcd", etcdPort, "etcd", [`--data-dir=${path("etcd")}`, "--unsafe-no-fsync",
    `--listen-client-urls=${etcd}`, `--advertise-client-urls=${etcd}`, "--listen-peer-urls=http://127.0.0.1:0"]);
  await start("kube-apiserver", port, "kube-apiserver", [
    `--etcd-servers=${etcd}`, "--bind-address=127.0.0.1", `--secure-port=${port}`, "--advertise-address=192.0.2.1",
    `--tls-cert-file=${certificate}`, `--tls-private-key-file=${key}`, `--token-auth-file=${write("users.csv", `${token},admin,1`)}`,
    "--service-account-issuer=test", `--service-account-key-file=${key}`, `--service-account-signing-key-file=${key}`,
  ]);
  write("kubeconfig", JSON.stringify({
    clusters: [{ name: "test", cluster: { server: `https://127.0.0.1:${port}`, "certificate-authority": certificate } }],
    users: [{ name: "test", user: { token } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    "current-context": "test",
  }));
  await until("the API server to be ready", () => kubectl("get", "--raw", "/readyz").catch(() => false));
}

/** The namespace's security standard is enforced only for pods, not for their templates. */
async function podsAreAdmitted(workloads) {
  await kubectl("create", "serviceaccount", "default");
  const pods = workloads.map(({ metadata: { name }, spec }) => ({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec: spec.template.spec }));
  await create(pods, "--dry-run=server", ...STRICT);
  await assert.rejects(create([{ ...pods[0], spec: { ...pods[0].spec, hostPID: true } }], "--dry-run=server"), /violates PodSecurity/);
}

/** A changed hooks.yaml rolls out all Deployments at once, perhaps while the autoscaler is at its maximum. */
async function connectionsFit(workloads) {
  const limits = await connectionLimits(urls.database);
  const scalers = (await get("horizontalpodautoscalers")).map(({ spec }) => spec);
  const total = (pods) => sum(workloads.map(({ metadata, spec }) => {
    const name = metadata.labels["app.kubernetes.io/component"];
    const replicas = scalers.find(({ scaleTargetRef }) => scaleTargetRef.name === metadata.name)?.maxReplicas ?? spec.replicas ?? 1;
    return limits[name] * pods({ name, replicas, surge: spec.strategy?.rollingUpdate?.maxSurge ?? 0 });
  }));
  const rollout = total(({ replicas, surge }) => replicas + surge);
  assert(rollout + SPARE_CONNECTIONS <= CONNECTIONS, `a rollout may open ${rollout} connections`);
  // `maxSurge` does not count terminating pods, so all old pods of a service may still run beside all new ones.
  const overlap = total(({ name, replicas, surge }) => (surge && name !== "ingest" ? 2 * replicas : replicas));
  assert(overlap <= CONNECTIONS, `terminating pods may take ${overlap - CONNECTIONS} of ingest's connections`);
}

/** Starts Traefik with the relay behind the Services. Returns a function that sends it a request. */
async function startTraefik() {
  await kubectl("create", "secret", "tls", "hooks-tls", `--cert=${certificate}`, `--key=${key}`);
  await create([
    { apiVersion: "networking.k8s.io/v1", kind: "IngressClass", metadata: { name: "traefik" }, spec: { controller: "traefik.io/ingress-controller" } },
    ...["ingest", "subscribe", "inspector"].map((name) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name, labels: { "kubernetes.io/service-name": `hooks-${name}` } },
      // The type IPv4 excludes loopback addresses.
      addressType: "FQDN",
      endpoints: [{ addresses: ["127.0.0.1"], conditions: { ready: true, serving: true } }],
      ports: [{ name: "http", port: Number(new URL(urls[name]).port) }],
    })),
  ]);
  const port = await freePort();
  const flags = [`--entrypoints.websecure.address=127.0.0.1:${port}`, "--providers.kubernetesingress", "--global.checknewversion=false"];
  await start("traefik", port, "traefik", flags, { env: { PATH: process.env.PATH, KUBECONFIG: path("kubeconfig") } });
  return async (target, headers, body) => {
    const options = { host: "127.0.0.1", port, path: target, method: body ? "POST" : "GET", ca: read("tls.crt"), agent: false };
    return (await once(request({ ...options, headers: { host: HOST, ...headers } }).end(body), "response"))[0];
  };
}

async function ingressServesAllServices() {
  const send = await startTraefik();
  const bearer = (token) => ({ authorization: `Bearer ${token}` });
  await until("the inspector behind Traefik", () =>
    send("/api/push-subscriptions", bearer(process.env.ADMIN_TOKEN)).then(({ statusCode }) => statusCode === 200, () => false));
  assert.equal((await send("/metrics")).statusCode, 404);

  const stream = await send("/subscribe/github", bearer(process.env.LISTENER_TOKEN));
  assert.equal(stream.statusCode, 200);
  let received = "";
  stream.on("data", (chunk) => (received += chunk));
  const headers = githubHeaders("{}");
  assert.equal((await send("/ingest/github/a%2Fb", headers, "{}")).statusCode, 200);
  await until("the event in the open stream", () => received.includes(headers["x-github-delivery"]) && received.includes("a%2Fb"));
  stream.destroy();
}

export async function kubernetesAcceptsTheExample() {
  await startApiServer();
  // The second round is an upgrade.
  for (let round = 0; round < 2; round++) {
    await kubectl("delete", "job", "hooks-migrate", "--ignore-not-found");
    await kubectl("apply", "-k", shipped("kubernetes/example"), ...STRICT);
  }
  const workloads = await get("deployments,jobs");
  await podsAreAdmitted(workloads);
  await connectionsFit(workloads);
  await ingressServesAllServices();
}
