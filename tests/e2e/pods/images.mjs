// Builds images without a registry. Each has one program, its libraries, `sleep`, and the settings of deploy/Dockerfile.
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { shipped } from "../deploy/common.mjs";
import { path, program, run, write } from "../kit/relay.mjs";

export const PAUSE_IMAGE = "registry.example.com/pause:1";
/** Two names of the same build. */
export const TAGS = { installed: "1", updated: "2" };
const TARGETS = ["ingest", "subscribe", "push-worker", "inspector", "hooksctl"];

function settingsOf(target) {
  const stages = readFileSync(shipped("Dockerfile"), "utf8").split(/^FROM .* AS /m);
  const instructions = stages
    .filter((stage) => stage.startsWith("runtime\n") || stage.startsWith(`${target}\n`))
    .join("");
  const values = (name) =>
    [...instructions.matchAll(new RegExp(`^${name} (.*)`, "gm"))].map((match) => match[1]);
  return {
    User: values("USER").at(-1),
    WorkingDir: values("WORKDIR").at(-1),
    Env: ["PATH=/usr/local/bin:/bin", ...values("ENV").flatMap((line) => line.split(" "))],
    Entrypoint: JSON.parse(values("ENTRYPOINT").at(-1)),
  };
}

/** Imports an image of one layer, in the format of `docker save`. */
async function importImage(names, config, file) {
  const libraries = new Set((await run("ldd", [file, "/bin/sleep"])).match(/\/\S+(?= \(0x)/g));
  mkdirSync(path("image/root/usr/local/bin"), { recursive: true });
  await run("cp", [
    "--dereference",
    "--parents",
    ...libraries,
    "/bin/sleep",
    "/etc/ssl/certs/ca-certificates.crt",
    "image/root",
  ]);
  await run("install", [file, "image/root/usr/local/bin"]);
  await run("tar", ["-cf", "image/layer.tar", "-C", "image/root", "."]);

  const [digest] = (await run("openssl", ["sha256", "-r", "image/layer.tar"])).split(" ");
  const rootfs = { type: "layers", diff_ids: [`sha256:${digest}`] };
  write(
    "image/config.json",
    JSON.stringify({
      os: "linux",
      architecture: process.arch.replace("x64", "amd64"),
      config,
      rootfs,
    }),
  );
  write(
    "image/manifest.json",
    JSON.stringify([{ Config: "config.json", RepoTags: names, Layers: ["layer.tar"] }]),
  );

  await run("tar", [
    "-cf",
    "image/image.tar",
    "-C",
    "image",
    "manifest.json",
    "config.json",
    "layer.tar",
  ]);
  await run("ctr", ["-n", "k8s.io", "images", "import", "image/image.tar"]);
  rmSync(path("image"), { recursive: true });
}

export async function importImages() {
  await importImage([PAUSE_IMAGE], { Entrypoint: ["/bin/sleep", "infinity"] }, "/bin/sleep");

  for (const target of TARGETS) {
    const names = Object.values(TAGS).map((tag) => `registry.example.com/hooks-${target}:${tag}`);
    const settings = settingsOf(target);
    await importImage(names, settings, `${dirname(program)}/${settings.Entrypoint[0]}`);
  }
}
