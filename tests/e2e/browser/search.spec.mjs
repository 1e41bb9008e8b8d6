// Searching events, and the completions of the search box.
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { checkView, rows } from "./support/pages.mjs";
import { sendCharges, sendOrder, sendProviderEvents } from "./support/samples.mjs";

const openSearch = (page, query) => page.goto(`/events?q=${encodeURIComponent(query)}`);

async function search(page, text) {
  await page.getByRole("searchbox").fill(text);
  await page.keyboard.press("Enter");
}

test("search finds events by body, header, id and a clicked value, and explains invalid queries", async ({
  page,
  relay,
}) => {
  await sendCharges(relay);
  await sendOrder(relay);

  await openSearch(page, "data.id = o-live");
  await expect(rows(page)).toHaveCount(1);
  await openSearch(page, "data.list[].id = 7 and header.x-github-event = arrived_live");
  await expect(rows(page)).toHaveCount(1);
  await openSearch(page, "data.id = nobody");
  await expect(rows(page)).toHaveCount(0);
  await see(page, "No events match");

  await search(page, "a=1 or b=2");
  await expect(page.getByRole("alert")).toBeVisible();

  await page.goto("/events");
  await search(page, relay.lastId);
  await see(page, "1 matching event");
  await see(page, "arrived_live");
  await expect(rows(page)).toHaveCount(1);

  await rows(page).first().click();
  await page.locator("#body").getByText('"o-live"').click();
  await page.getByRole("link", { name: "Find events" }).click();
  await page.waitForURL(/q=data\.id%3Do-live/);
  await expect(rows(page)).toHaveCount(1);
});

test("the search box completes types and fields, and the list is exported with its search", async ({
  page,
  relay,
}) => {
  await sendProviderEvents(relay);
  await page.goto("/events?source=stripe");
  const box = page.getByRole("searchbox");
  await box.fill("invoice.p");
  await expect(page.getByRole("option", { name: "type=invoice.paid" })).toBeVisible();
  await box.press("ArrowDown");
  await box.press("Enter");
  await expect(box).toHaveValue("type=invoice.paid");

  await box.fill("type=invoice.paid curr");
  const field = page.getByRole("option", { name: "body.data.object.currency" });
  await expect(field).toBeVisible();
  await checkView(page, "events-completions");

  await field.click();
  await page.keyboard.type("=jpy");
  await box.press("Enter");
  await page.waitForURL(/jpy/);
  await expect(rows(page).locator(".about")).toHaveText(["cus_131"]);

  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("link", { name: "Export" }).click(),
  ]);
  const chunks = await (await download.createReadStream()).toArray();
  const lines = Buffer.concat(chunks).toString().trim().split("\n");
  expect(lines.map((line) => JSON.parse(line).sequence)).toEqual([4]);
});

test("a search that has found a few events goes on by itself until it has checked them all", async ({
  page,
  relay,
}) => {
  // No index helps with a comparison, and one request checks 2,000 events.
  await relay.send("github", "order", { qty: 100, name: "Jürgen Müller" });
  for (let round = 0; round < 21; round += 1) await relay.sendMany(100, "github", "push");
  await relay.send("github", "order", { qty: 200, name: "ANNA MÜLLER" });

  await openSearch(page, "qty>99");
  await expect(rows(page)).toHaveCount(2);
  await expect(page.locator("#searched-to")).toHaveCount(0);
  await expect(page.locator("#older")).toBeHidden();
  await checkView(page, "search-continued");
  await rows(page).last().click();
  await see(page, "Jürgen Müller");

  await openSearch(page, "müller");
  await expect(rows(page)).toHaveCount(2);
});

test("the period takes times as people type them", async ({ newPage, relay }) => {
  await sendOrder(relay);
  const page = await newPage({ timezoneId: "Asia/Tokyo" });
  await page.goto("/events");

  await page.getByText("Period").click();
  await page.getByLabel("From").fill("yesterday");
  await checkView(page, "period-typed");
  await page.keyboard.press("Enter");

  await page.waitForURL(/from=[\d-]+T15%3A00%3A00Z$/);
  await expect(rows(page)).toHaveCount(1);
});
