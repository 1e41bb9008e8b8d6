import { describe, it } from "node:test";
import advice from "./advice.mjs";
import backlogs from "./backlogs.mjs";
import deliveries from "./deliveries.mjs";
import developing from "./developing.mjs";
import errors from "./errors.mjs";
import testing from "./testing.mjs";

// The two backlogs mostly sleep, so they start first, and the other tests pass them three at a time.
describe("applications", { concurrency: 5 }, () => {
  const tests = { ...backlogs, ...deliveries, ...advice, ...errors, ...developing, ...testing };
  for (const [name, test] of Object.entries(tests)) it(name, test);
});
