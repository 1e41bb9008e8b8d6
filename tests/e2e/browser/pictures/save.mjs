import { join } from "node:path";
import { run } from "../support/database.mjs";

const root = join(import.meta.dirname, "../../../..");

/** Saves the window with at most 256 colours, which makes the file much smaller. */
export async function save(page, folder, name) {
  const path = join(root, folder, `${name}.png`);
  await page.waitForLoadState();
  await page.screenshot({ path });
  await run("pngquant", ["--force", "--strip", "--nofs", "--output", path, path]);
}
