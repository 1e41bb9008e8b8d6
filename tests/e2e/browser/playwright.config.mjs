import { defineConfig } from "@playwright/test";
import { launchOptions } from "../kit/browser.mjs";
import { DESKTOP } from "./support/pages.mjs";

/** Only a failing test waits this long for one thing, even on a busy machine. */
const WAIT_MS = 60_000;
const pictures = process.env.HOOKS_PICTURES;

export default defineConfig({
  testMatch: pictures ? `pictures/${pictures}.mjs` : "*.spec.mjs",
  globalSetup: "./support/database.mjs",
  outputDir: "results",
  reporter: "list",
  forbidOnly: Boolean(process.env.CI),

  fullyParallel: true,
  workers: 2,
  // A flaky test is a bug, which a retry would hide.
  retries: 0,
  // If every page is broken, the remaining tests would each wait in vain.
  maxFailures: 10,
  timeout: 10 * WAIT_MS,
  expect: { timeout: WAIT_MS },

  use: {
    launchOptions,
    viewport: DESKTOP,
    actionTimeout: WAIT_MS,
    navigationTimeout: WAIT_MS,
    screenshot: "only-on-failure",
    // Copying the DOM at every step costs much CPU time in the tests that pass. `--trace on` does it.
    trace: { mode: "retain-on-failure", screenshots: false, snapshots: false },
  },
});
