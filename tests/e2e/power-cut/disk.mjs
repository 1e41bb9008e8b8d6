// A disk that can lose its power. Killing a process is not enough, because the kernel still writes what it was given.
// It uses XFS, which reliably loses a file that was renamed without a sync. It tears no sectors.
import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { path, run } from "../kit/relay.mjs";

export const MOUNT_POINT = path("disk");
const IMAGE = path("disk.img");
const SHUT_DOWN = fileURLToPath(new URL("shut_down.py", import.meta.url));

const mount = () => run("mount", ["-o", "loop", IMAGE, MOUNT_POINT]);
export const sync = () => run("sync", ["--file-system", MOUNT_POINT]);

export async function create() {
  await run("truncate", ["--size=1G", IMAGE]);
  await run("mkfs.xfs", ["-q", IMAGE]);
  mkdirSync(MOUNT_POINT);
  await mount();
}

/** No process may use the disk any longer. */
export async function loseUnsyncedWrites() {
  await run("python3", [SHUT_DOWN, MOUNT_POINT, IMAGE]);
  await run("umount", [MOUNT_POINT]);
  await mount();
}
