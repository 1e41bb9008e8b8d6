// Builds the npm packages from the archives of a release: one with the programs of each platform, and the launcher.
// Usage: node pack.mjs VERSION ARCHIVES OUT [REPOSITORY], where ARCHIVES and OUT are folders, and REPOSITORY is a URL.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

const [version, archives, out, repository] = process.argv.slice(2);

/** Node.js's names for each of Rust's targets. */
const PLATFORMS = {
  "x86_64-unknown-linux-gnu": { os: "linux", cpu: "x64", libc: "glibc" },
  "aarch64-unknown-linux-gnu": { os: "linux", cpu: "arm64", libc: "glibc" },
  "x86_64-apple-darwin": { os: "darwin", cpu: "x64" },
  "aarch64-apple-darwin": { os: "darwin", cpu: "arm64" },
  "x86_64-pc-windows-msvc": { os: "win32", cpu: "x64" },
};
/** Where an archive has the README, the licences and the notices. */
const DOCUMENTS = "share/doc/hooks";

const scratch = fs.mkdtempSync(join(tmpdir(), "hooks-npm-"));
process.on("exit", () => fs.rmSync(scratch, { recursive: true }));

/** Unpacks a target's archive, and returns the folder. Returns null if the release has none. */
function unpack(target) {
  const isZip = PLATFORMS[target].os === "win32";
  const name = isZip ? `hooksctl-${version}-${target}` : `hooks-${version}-${target}`;
  const archive = join(archives, isZip ? `${name}.zip` : `${name}.tar.gz`);
  const folder = join(scratch, name);
  if (!fs.existsSync(archive)) return null;

  if (!isZip) {
    execFileSync("tar", ["-xzf", archive, "-C", scratch]);
    return folder;
  }

  execFileSync("unzip", ["-qj", archive, "-d", join(scratch, "zip")]);
  fs.mkdirSync(join(folder, "bin"), { recursive: true });
  fs.renameSync(join(scratch, "zip/hooksctl.exe"), join(folder, "bin/hooksctl.exe"));
  fs.cpSync(join(scratch, "zip"), join(folder, DOCUMENTS), { recursive: true });
  return folder;
}

/** Packs a folder with this manifest. It has no scripts, so installing it runs nothing. */
function pack(folder, manifest) {
  const common = { version, license: "MIT OR Apache-2.0" };
  if (repository) common.repository = { type: "git", url: `git+${repository}.git` };
  const text = JSON.stringify({ ...manifest, ...common }, null, 2);
  fs.writeFileSync(join(folder, "package.json"), `${text}\n`);

  const options = ["--offline", "--loglevel=warn", "--pack-destination", resolve(out)];
  execFileSync("npm", ["pack", ...options], { cwd: folder, stdio: "inherit" });
}

fs.mkdirSync(out, { recursive: true });
const launcher = join(scratch, "launcher");
fs.mkdirSync(launcher);

// The launcher names only the packages that exist, and exactly this version of each.
const optionalDependencies = {};
for (const [target, { os, cpu, libc }] of Object.entries(PLATFORMS)) {
  const folder = unpack(target);
  if (!folder) continue;

  const name = `@hooksctl/${os}-${cpu}`;
  optionalDependencies[name] = version;
  pack(folder, {
    name,
    description: `The programs of the package hooksctl for ${os} on ${cpu}`,
    os: [os],
    cpu: [cpu],
    libc: libc && [libc],
    // Yarn would otherwise keep the programs in a zip file, from which they can't run.
    preferUnplugged: true,
  });

  for (const file of ["README.md", "LICENSE-APACHE", "LICENSE-MIT"]) {
    fs.copyFileSync(join(folder, DOCUMENTS, file), join(launcher, file));
  }
}
if (Object.keys(optionalDependencies).length === 0) {
  console.error(`error: ${archives} has no archive of version ${version}`);
  process.exit(1);
}

fs.copyFileSync(new URL("hooksctl.js", import.meta.url), join(launcher, "hooksctl.js"));
pack(launcher, {
  name: "hooksctl",
  description:
    "The command line of hooks, a webhook relay that stores webhooks in PostgreSQL and delivers them with retries",
  bin: { hooksctl: "hooksctl.js" },
  engines: { node: ">=26" },
  optionalDependencies,
});
