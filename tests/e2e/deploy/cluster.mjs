// Kubernetes' API server and Traefik. `kubectl` and Helm reach only this server, whatever the user has configured.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, readFileSync } from "node:fs";
import { request } from "node:https";
import { path, read, run, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { shipped } from "./common.mjs";

const HOST = "hooks.example.com";
export const [certificate, key] = [path("tls.crt"), path("tls.key")];

export const kubectl = (...args) =>
  run("kubectl", [
    `--kubeconfig=${path("kubeconfig")}`,
    `--cache-dir=${path("kubectl")}`,
    "-n",
    "hooks",
    ...args,
  ]);
/** Runs shell commands that use `kubectl` and `helm`. */
export const shell = (commands) =>
  run("env", [`HOME=${path("home")}`, `KUBECONFIG=${path("kubeconfig")}`, "sh", "-ec", commands]);

export const guide = readFileSync(shipped("../docs/operate/kubernetes.md"), "utf8");
/** The first commands below a heading of the guide. */
export const commandsOf = (heading) =>
  guide.split(`## ${heading}\n`)[1].match(/```sh\n(.*?)```/s)[1];
export const followGuide = (heading) => shell(commandsOf(heading));

/** Installs the previous release's chart, with values.yaml and more options for Helm. */
export async function installPreviousChart(options = "") {
  const commit = await run(shipped("../.ci/release"), ["previous"]);
  const archive = [
    "archive",
    "--prefix=hooks/",
    "-o",
    path("previous.tgz"),
    `${commit}:deploy/helm`,
  ];
  await run("git", ["-C", shipped(".."), ...archive]);
  await shell(`helm install hooks previous.tgz -n hooks -f values.yaml ${options}`);
}

/** Puts the chart, the example's values and the database's password where the guide's commands expect them. */
export function prepareFolder(password) {
  cpSync(shipped("helm"), path("deploy/helm"), { recursive: true });
  cpSync(shipped("helm/examples/values.yaml"), path("values.yaml"));
  write("database-password", `${password}\n`);
}

export const get = async (kinds) => JSON.parse(await kubectl("get", kinds, "-o", "json")).items;
export const create = (items, ...flags) =>
  kubectl(
    "create",
    "-f",
    write("objects.json", JSON.stringify({ apiVersion: "v1", kind: "List", items })),
    ...flags,
  );

export async function startApiServer() {
  await run("openssl", [
    "req",
    "-x509",
    "-newkey",
    "rsa:2048",
    "-nodes",
    "-subj",
    "/CN=test",
    "-addext",
    `subjectAltName=IP:127.0.0.1,DNS:${HOST}`,
    "-out",
    certificate,
    "-keyout",
    key,
  ]);
  const [etcdPort, port] = await Promise.all([freePort(), freePort()]);
  const [etcd, token] = [`http://127.0.0.1:${etcdPort}`, randomUUID()];
  await start("etcd", etcdPort, "etcd", [
    `--data-dir=${path("etcd")}`,
    "--unsafe-no-fsync",
    `--listen-client-urls=${etcd}`,
    `--advertise-client-urls=${etcd}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ]);
  await start("kube-apiserver", port, "kube-apiserver", [
    `--etcd-servers=${etcd}`,
    "--bind-address=127.0.0.1",
    `--secure-port=${port}`,
    "--advertise-address=192.0.2.1",
    `--tls-cert-file=${certificate}`,
    `--tls-private-key-file=${key}`,
    `--token-auth-file=${write("users.csv", `${token},admin,1`)}`,
    "--kubelet-preferred-address-types=InternalIP",
    "--service-account-issuer=test",
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
  ]);
  write(
    "kubeconfig",
    JSON.stringify({
      clusters: [
        {
          name: "test",
          cluster: { server: `https://127.0.0.1:${port}`, "certificate-authority": certificate },
        },
      ],
      users: [{ name: "test", user: { token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      "current-context": "test",
    }),
  );
  await until("the API server to be ready", () =>
    kubectl("get", "--raw", "/readyz").catch(() => false),
  );
}

/** Starts the ingress controller. Returns a function that sends it a request. */
export async function startTraefik() {
  await create([
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "IngressClass",
      metadata: { name: "traefik" },
      spec: { controller: "traefik.io/ingress-controller" },
    },
  ]);
  const port = await freePort();
  const flags = [
    `--entrypoints.websecure.address=127.0.0.1:${port}`,
    "--providers.kubernetesingress",
    "--global.checknewversion=false",
  ];
  await start("traefik", port, "traefik", flags, {
    env: { PATH: process.env.PATH, KUBECONFIG: path("kubeconfig") },
  });
  return async (target, headers, body) => {
    const options = {
      host: "127.0.0.1",
      port,
      path: target,
      method: body ? "POST" : "GET",
      ca: read("tls.crt"),
      agent: false,
    };
    return (
      await once(request({ ...options, headers: { host: HOST, ...headers } }).end(body), "response")
    )[0];
  };
}
