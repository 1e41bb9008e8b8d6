// An open page that gets no news says so.
import assert from "node:assert/strict";
import { go, isLive, see } from "./browser.mjs";
import { until } from "./relay.mjs";

/** How often the overview and the tab Failed refresh themselves. */
const REFRESH_MS = 15_000;
/** A live list reconnects after twice this silence, but not after once. */
const SILENCE_MS = 30_000;

const neverRespond = () => {};

export default async function stale({ admin, step }) {
  for (const check of [overview, liveList, failedList]) {
    // `newPage` would report the failed requests as errors.
    const storageState = await admin.context().storageState();
    const context = await admin.context().browser().newContext({ storageState });
    const on = await context.newPage();
    await on.clock.install();
    await check(on, step);
    await context.close();
  }
}

async function overview(on, step) {
  await go(on, "/");
  await on.waitForLoadState();
  const note = on.getByRole("alert").filter({ hasText: "has not been updated since" });

  const failures = {
    "gets an error": (route) => route.fulfill({ status: 503 }),
    "is refused": (route) => route.abort("connectionrefused"),
    hangs: () => on.clock.fastForward(60_000),
  };
  for (const [name, fail] of Object.entries(failures)) {
    await on.route(on.url(), fail);
    await on.clock.fastForward(REFRESH_MS);
    assert.match(await note.innerText(), /since .*\d:\d\d/);

    await on.unrouteAll();
    await on.clock.fastForward(REFRESH_MS);
    await note.waitFor({ state: "detached" });
    step(`a page whose refresh ${name} says so, until one succeeds`);
  }
}

/** From now on, the page's time passes only when the test says so. */
const stopClock = (on) => on.clock.pauseAt(Date.now() + 600_000);

// Runs in the page.
function countHeartbeats() {
  window.heartbeats = 0;
  window.EventSource = class extends EventSource {
    constructor(url) {
      super(url);
      this.addEventListener("heartbeat", () => {
        window.heartbeats += 1;
      });
    }
  };
}

async function liveList(on, step) {
  const heartbeats = () => on.evaluate(() => window.heartbeats);
  await on.addInitScript(countHeartbeats);
  await stopClock(on);
  await go(on, "/events?q=nothing-has-this");
  await until("the first heartbeat", heartbeats, 60);

  await on.route("**/events/live*", neverRespond);
  await on.clock.fastForward(SILENCE_MS);
  const before = await heartbeats();
  await until("another heartbeat", async () => (await heartbeats()) > before, 60);
  await on.clock.fastForward(SILENCE_MS);
  await isLive(on);
  step("heartbeats keep a list without new events live");

  await on.clock.fastForward(2 * SILENCE_MS);
  await see(on, "Reconnecting…");
  await on.unrouteAll();
  await on.clock.fastForward(2 * SILENCE_MS);
  await isLive(on);
  step("a list whose stream falls silent says so, and reconnects");
}

async function failedList(on, step) {
  await stopClock(on);
  await go(on, "/events?push=failed");
  await isLive(on);

  await on.route(/counts=1/, neverRespond);
  await on.clock.runFor(2 * REFRESH_MS + 1);
  await see(on, "Reconnecting…");
  await on.locator("#live-state").click();
  await see(on, "Paused");
  await on.locator("#live-state").click();
  await see(on, "Reconnecting…");

  await on.unrouteAll();
  await on.clock.fastForward(REFRESH_MS);
  await isLive(on);
  step("Failed is not live while its refresh hangs, even after a pause");
}
