// Waiting for a condition. This module needs no relay and no package, so every suite can use it.
import { setTimeout as sleep } from "node:timers/promises";

/** Only a failing run waits this long. */
export const PATIENCE_MS = 120_000;

/** The condition was not met in time. */
export class Timeout extends Error {}

/**
 * Waits until `probe` returns a truthy value, and returns that. `patience` and `pause` are in milliseconds.
 *
 * An error of the probe ends the wait. With `retryErrors`, it counts as "not yet" instead.
 */
export async function until(what, probe, options = {}) {
  const { patience = PATIENCE_MS, pause = 100, retryErrors = false } = options;
  const deadline = Date.now() + patience;
  let cause;

  while (Date.now() < deadline) {
    try {
      const value = await probe();
      if (value) return value;
    } catch (error) {
      if (!retryErrors) throw error;
      cause = error;
    }
    await sleep(pause);
  }
  throw new Timeout(`timed out waiting for ${what}`, { cause });
}
