// A cluster of one node, inside isolate.sh. It needs no kube-proxy, because Traefik connects to the pods directly.
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { startApiServer } from "../deploy/cluster.mjs";
import { path, run, write } from "../kit/relay.mjs";
import { start } from "../kit/servers.mjs";
import { importImages, PAUSE_IMAGE } from "./images.mjs";

/** The address at which pods reach the database and the receiver. */
export const GATEWAY = "10.244.0.1";
const PORTS = { containerd: 10010, kubelet: 10248, controllers: 10257, scheduler: 10259 };
const KUBECONFIG = `--kubeconfig=${path("kubeconfig")}`;

async function createNetwork() {
  // A bridge without a fixed hardware address changes it when pods come and go.
  await run("ip", [
    "-batch",
    write(
      "network",
      `link set lo up
    link add pods address 02:00:00:00:00:01 type bridge
    address add ${GATEWAY}/24 dev pods
    link set pods up
    route add default dev pods\n`,
    ),
  ]);

  const ipam = { type: "host-local", subnet: "10.244.0.0/24", routes: [{ dst: "0.0.0.0/0" }] };
  mkdirSync(path("cni"));
  write(
    "cni/pods.conflist",
    JSON.stringify({
      cniVersion: "0.4.0",
      name: "pods",
      plugins: [{ type: "bridge", bridge: "pods", ipam }],
    }),
  );
}

async function startContainerd() {
  const configuration = write(
    "containerd.toml",
    `
    version = 2
    # It would create /opt/containerd.
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${PAUSE_IMAGE}"
    stream_server_port = "${PORTS.containerd}"
    # Root may lack CAP_SYS_RESOURCE.
    restrict_oom_score_adj = true
    # It would load a profile into the machine's kernel.
    disable_apparmor = true
    [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "${path("cni")}"\n`,
  );
  await start("containerd", PORTS.containerd, "containerd", ["--config", configuration]);
}

async function startKubelet() {
  const configuration = write(
    "kubelet.json",
    JSON.stringify({
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      cgroupDriver: "cgroupfs",
      // For `kubectl logs`. Only this test's processes are in the node's network.
      authentication: { anonymous: { enabled: true } },
      authorization: { mode: "AlwaysAllow" },
      failSwapOn: false,
      makeIPTablesUtilChains: false,
      resolvConf: "",
      volumePluginDir: path("volume-plugins"),
      // There is no registry to pull an image from again.
      imageGCHighThresholdPercent: 100,
      // The defaults need CAP_SYS_RESOURCE.
      oomScoreAdj: 0,
      maxOpenFiles: 20000,
    }),
  );
  await start("kubelet", PORTS.kubelet, "kubelet", [
    KUBECONFIG,
    `--config=${configuration}`,
    `--node-ip=${GATEWAY}`,
  ]);
}

export async function startNode() {
  assert.deepEqual(networkInterfaces(), {}, "this is not a new network namespace: use `run pods`");
  await createNetwork();
  await Promise.all([startApiServer(), startContainerd().then(importImages)]);

  const flags = [KUBECONFIG, "--leader-elect=false"];
  await Promise.all([
    start("controllers", PORTS.controllers, "kube-controller-manager", [
      ...flags,
      `--flex-volume-plugin-dir=${path("volume-plugins")}`,
    ]),
    start("scheduler", PORTS.scheduler, "kube-scheduler", flags),
    startKubelet(),
  ]);
}
