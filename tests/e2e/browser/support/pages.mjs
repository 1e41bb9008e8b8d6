// The parts of the pages, and checks that several tests make.
import { join } from "node:path";
import { expect } from "@playwright/test";
import { findings, isLive } from "../../kit/browser.mjs";

/** The window of most tests. */
export const DESKTOP = { width: 1280, height: 800 };
/** The window of a larger laptop. */
export const WIDE = { width: 1440, height: 900 };
/** The window of a phone. */
export const PHONE = { width: 390, height: 844 };

/** The link with exactly this name. */
export const link = (page, name) => page.getByRole("link", { name, exact: true });
/** The button with exactly this name. */
export const button = (page, name) => page.getByRole("button", { name, exact: true });
/** Opens the fold whose summary begins with this title. */
export const unfold = (page, title) =>
  page.locator("summary", { hasText: new RegExp(`^\\s*${title}`) }).click();
/** Links to events in the list. */
export const rows = (page) => page.locator(".row > a");
/** The checkboxes of the rows. */
export const ticks = (page) => page.locator(".row > input");
/** A tab of the list, whose name can end with a count. */
export const tab = (page, name) =>
  page.getByRole("navigation", { name: "State" }).getByRole("link", { name });

/** Opens a path, and returns its status. */
export async function statusOf(page, path) {
  const response = await page.goto(path);
  return response.status();
}

/** Opens a list, and waits until it follows new events. */
export async function openLive(page, path) {
  await page.goto(path);
  await isLive(page);
}

/** Opens a path again and again until it has an element, for what an open page does not show by itself. */
export async function reloadUntil(page, path, locator) {
  const count = async () => {
    await page.goto(path);
    return locator.count();
  };
  await expect.poll(count, `${path} has ${locator}`).toBeGreaterThan(0);
}

/** Marks the open page. Returns a function that checks that no page has been loaded since. */
export async function markPage(page) {
  await page.evaluate(() => (window.isMarked = true));
  return async () =>
    expect(await page.evaluate(() => window.isMarked), "the page was not loaded again").toBe(true);
}

/** Checks that the audit log has each of these actions. */
export async function expectAudited(page, ...actions) {
  for (const action of actions) {
    await page.goto(`/audit?action=${action}`);
    await expect(page.locator(`tbody [title^="${action}"]`).first()).toBeAttached();
  }
}

/** Saves a screenshot if HOOKS_SHOTS names a folder. */
export async function saveShot(page, name, options) {
  const folder = process.env.HOOKS_SHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${name}.png`), ...options });
}

/** Lets axe check a view that exists only in the middle of a task. `name` is that of its screenshot. */
export async function checkView(page, name) {
  await page.waitForLoadState();
  await saveShot(page, name);
  expect(await findings(page), `axe finds nothing in ${name}`).toEqual([]);
}

/** Turns the window into that of a phone with the dark theme. */
export async function switchToPhone(page) {
  await page.setViewportSize(PHONE);
  await page.emulateMedia({ colorScheme: "dark" });
}

/** Runs inside a page, and keeps the milliseconds of its longest task from now on in `window.longestTask`. */
export function recordLongestTask() {
  window.longestTask = 0;
  new PerformanceObserver((tasks) => {
    for (const { duration } of tasks.getEntries())
      window.longestTask = Math.max(window.longestTask, duration);
  }).observe({ type: "longtask" });
}

/** The link of the cause that has this status and this many failures. */
export const cause = (page, status, count) =>
  page.locator(".cause > a.line", { hasText: new RegExp(`^${status} .* ${count}$`) });
