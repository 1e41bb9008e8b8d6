// Users who don't scroll, or have no mouse.
import { expect } from "@playwright/test";

/** More Tab keys than it takes to reach any element that a test wants. */
const MAX_TABS = 200;

/** Checks that an element is completely inside the window. */
export async function expectOnScreen(target) {
  const { width, height } = target.page().viewportSize();
  const fits = async () => {
    // There is no box if a refresh of the page has just replaced the element.
    const box = await target.boundingBox();
    return (
      box && box.x >= 0 && box.y >= 0 && box.x + box.width <= width && box.y + box.height <= height
    );
  };

  await expect(target).toBeVisible();
  await expect.poll(fits, `${target} is on the screen of ${width} x ${height}`).toBe(true);
}

/** Clicks an element that the user can see without scrolling. */
export async function clickOnScreen(target) {
  await expectOnScreen(target);
  await target.click();
  await target.page().waitForLoadState();
}

/** Goes to an element with the Tab key, then presses another key. */
export async function tabAndPress(target, key = "Enter") {
  const page = target.page();
  await expect(target.first()).toBeAttached();
  await page.waitForLoadState();

  const focused = target.first().and(page.locator(":focus"));
  for (let tabs = 0; tabs < MAX_TABS; tabs += 1) {
    if ((await focused.count()) > 0) return page.keyboard.press(key);
    await page.keyboard.press("Tab");
  }
  throw new Error(`${target} cannot be reached with the Tab key`);
}

/** Presses keys one after another. */
export async function pressKeys(page, ...keys) {
  for (const key of keys) await page.keyboard.press(key);
}
