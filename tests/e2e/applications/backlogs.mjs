// Backlogs for servers that handle one request at a time, so that the others wait in the socket's queue.
import assert from "node:assert/strict";
import { application } from "./applications.mjs";
import { github, paddle } from "./providers.mjs";
import { addSource } from "./sources.mjs";

const EVENTS = 200;

/** Checks that every event has been processed when the relay has nothing left to send. Returns the number of extra runs. */
async function drain(t, app, route, provider, ...flags) {
  const source = await addSource(provider);
  await source.receive(EVENTS);
  await source.subscribe(app.url(route), "--after", "0", ...flags);
  await source.untilDeliveries(EVENTS, ({ state }) => state === "delivered", {
    patience: 540_000,
    pause: 5000,
  });

  const runs = app.processed();
  assert.equal(new Set(runs).size, EVENTS);
  t.diagnostic(`${EVENTS} events ran ${runs.length} times`);
  return runs.length - EVENTS;
}

export default {
  async "Paddle's handler on one gunicorn worker processes a whole backlog with default settings"(
    t,
  ) {
    const app = await application(t, "flask", { WORK_SECONDS: 0.7 });
    await drain(t, app, "/paddle", paddle);
  },

  // This is 8 seconds of work with the default timeout and retries, at a tenth of the scale.
  async "PHP's one thread runs few events of a backlog twice"(t) {
    const app = await application(t, "php", { WORK_SECONDS: 0.8 });
    const flags = ["--timeout", "3s", "--retry", "1s,3s,12s,1m,3m"];
    const extraRuns = await drain(t, app, "/github.php", github, ...flags);
    assert(extraRuns <= EVENTS / 4, `${extraRuns} extra runs`);
  },
};
