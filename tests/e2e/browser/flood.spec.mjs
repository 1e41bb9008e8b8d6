// The live list under a flood of events. It prints what that costs the browser.
// `HOOKS_FLOOD_SECONDS=60 run browser flood` measures a minute.
import { expect } from "@playwright/test";
import { test } from "./support/fixtures.mjs";
import { openLive, recordLongestTask, rows } from "./support/pages.mjs";

const SECONDS = Number(process.env.HOOKS_FLOOD_SECONDS ?? 3);
const EVENTS_PER_SECOND = 500;
const EVENTS_PER_BATCH = 25;

/** Sends events at a steady rate, or as fast as the relay takes them. Returns their number. */
async function send(relay) {
  const began = Date.now();
  let sent = 0;

  while (Date.now() - began < SECONDS * 1000) {
    await relay.sendMany(EVENTS_PER_BATCH, "billing", "flood");
    sent += EVENTS_PER_BATCH;

    const due = began + (sent / EVENTS_PER_SECOND) * 1000;
    await new Promise((done) => setTimeout(done, due - Date.now()));
  }
  return sent;
}

/** Reads the page's CPU time in seconds, its heap in bytes, and its number of nodes. */
async function usage(session) {
  await session.send("HeapProfiler.collectGarbage");
  const { metrics } = await session.send("Performance.getMetrics");
  const metric = (name) => metrics.find((metric) => metric.name === name).value;
  return { seconds: metric("ProcessTime"), heap: metric("JSHeapUsedSize"), nodes: metric("Nodes") };
}

test("a flood of events is counted instead of listed", async ({ page, relay }) => {
  test.setTimeout(test.info().timeout + SECONDS * 1000);
  await relay.sendMany(50, "billing", "filler");
  await openLive(page, "/events");
  await page.evaluate(recordLongestTask);

  // Playwright loads its own scripts at the first use, which must not count.
  await expect(rows(page)).toHaveCount(50);
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable");
  const rowsBefore = await rows(page).count();
  const before = await usage(session);
  const sent = await send(relay);

  const counter = page.getByRole("link", { name: /new events/i });
  await expect(counter).toBeVisible();
  const longestTask = await page.evaluate(() => window.longestTask);
  const after = await usage(session);
  const inserted = (await rows(page).count()) - rowsBefore;
  expect(inserted, "the events that became rows").toBeLessThan(sent / 2);

  await counter.click();
  await expect(rows(page).nth(49).getByText("flood")).toBeVisible();

  const cost = (((after.seconds - before.seconds) * 1000) / sent).toFixed(2);
  const heap = [before, after].map(({ heap }) => (heap / 2 ** 20).toFixed(1)).join(" to ");
  console.log(
    `${sent} events in ${SECONDS} s are counted: ${cost} ms of CPU each, longest task ` +
      `${longestTask || "below 50"} ms, heap ${heap} MiB, ${before.nodes} to ${after.nodes} nodes`,
  );
});
