// Requests and events that contain markup.
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { reloadUntil, rows, tab } from "./support/pages.mjs";
import { sendForgery, sendMarkup } from "./support/samples.mjs";

test("a rejected request is shown with an explanation", async ({ page, relay }) => {
  expect(await sendForgery(relay)).toBe(401);
  await reloadUntil(page, "/rejected", page.locator("tbody td.lead a"));

  await page.goto("/events");
  await tab(page, "Rejected").click();
  await page
    .getByRole("link", { name: /^\d+ requests?$/ })
    .first()
    .click();
  await see(page, "Show all causes");
  await page.locator("tbody td.lead a").first().click();
  await see(page, "What to do");
  await expect(page.locator('img[src="x"]')).toHaveCount(0);
});

test("untrusted markup is shown as text", async ({ page, relay }) => {
  await sendMarkup(relay);
  await page.goto("/events");
  await see(page, "onerror");
  await rows(page).first().click();
  await see(page, "Signature verified");
  await expect(page.locator('img[src="x"]')).toHaveCount(0);
  await expect(page.locator("main script")).toHaveCount(0);
  await page.getByRole("link", { name: "Hex", exact: true }).click();
  await see(page, "00000000");
});
