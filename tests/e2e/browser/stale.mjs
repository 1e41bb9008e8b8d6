// An open page whose refresh fails says since when it is not current.
import assert from "node:assert/strict";
import { go } from "./browser.mjs";

/** How often the overview refreshes itself. */
const REFRESH_MS = 15_000;

export default async function stale({ admin, step }) {
  // `newPage` would report the failed requests as errors.
  const storageState = await admin.context().storageState();
  const context = await admin.context().browser().newContext({ storageState });
  const on = await context.newPage();
  await on.clock.install();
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
  await context.close();
}
