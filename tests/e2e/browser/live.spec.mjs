// New events in an open list.
import { expect } from "@playwright/test";
import { isLive, see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { checkView, markPage, openLive, rows } from "./support/pages.mjs";
import { sendOrder, sendProviderEvents } from "./support/samples.mjs";

/** A list takes this many new rows in a second. It only counts faster events. */
const ROWS_PER_SECOND = 10;
/** The rows of a page of the list. */
const PAGE_ROWS = 50;
/** A live list does not grow beyond this. */
const MAX_ROWS = 200;

test("a new event appears without a reload, and only for users who may see it", async ({
  page,
  relay,
  newMember,
}) => {
  const bob = await newMember("bob", "orders");
  await openLive(bob, "/events");
  await openLive(page, "/events");
  const expectSamePage = await markPage(page);

  await relay.send("billing", "not_for_bob");
  await see(page, "not_for_bob");
  await sendOrder(relay);
  await see(page, "arrived_live");
  await see(bob, "arrived_live");

  await expect(bob.getByText("not_for_bob")).toHaveCount(0);
  await expectSamePage();
});

test("live rows say what happened", async ({ page, relay }) => {
  await openLive(page, "/events");
  await sendProviderEvents(relay);

  for (const title of ["pull_request opened acme/shop #12", /invoice.paid cus_131.* 3,200 JPY/])
    await expect(rows(page).filter({ hasText: title })).toBeVisible();
});

test("filters apply to live events", async ({ page, relay }) => {
  await openLive(page, `/events?q=${encodeURIComponent("body.data.kind=wanted")}`);
  await relay.send("orders", "let_in", { data: { kind: "wanted" } });
  await relay.send("orders", "kept_out", { data: { kind: "other" } });
  await relay.send("orders", "let_in_too", { data: { kind: "wanted" } });
  await see(page, "let_in_too");
  await expect(rows(page)).toHaveCount(2);
  await expect(page.getByText("kept_out")).toHaveCount(0);
});

test("the counts follow the live list, and count no event twice", async ({ page, relay }) => {
  const expectCounts = async (shown, total) => {
    await expect(page.locator(".tabs [aria-current]")).toHaveText(`All ${total}`);
    await expect(page.locator(".legend .swatch")).toHaveText(`${total} events`);
    await expect(page.locator("#shown")).toHaveText(`${shown} of ${total}`);
  };
  await relay.sendMany(60, "orders", "earlier");
  await page.clock.install();
  await openLive(page, "/events?last=1h");
  await expectCounts(PAGE_ROWS, 60);

  // Only the stream can have changed the counts.
  await page.route(/counts=1/, () => {});
  await relay.sendMany(2, "orders", "later");
  await expectCounts(PAGE_ROWS + 2, 62);
  await checkView(page, "events-counted-live");

  await page.unroute(/counts=1/);
  await page.clock.fastForward(15_000);
  await expect(page.locator(".tabs [data-counted]")).toHaveAttribute("data-counted", "62");
  await relay.send("billing", "last", {});
  await expectCounts(PAGE_ROWS + 3, 63);
});

test("the counts of a search follow its live list", async ({ page, relay }) => {
  const legend = page.locator(".legend");
  await openLive(page, "/events?type=wanted");
  await expect(legend).toHaveText("0 matching events All times");

  await relay.send("orders", "other", {});
  await relay.send("orders", "wanted", {});
  await expect(legend).toHaveText("1 matching event All times");
  await expect(page.locator(".tabs [aria-current]")).toHaveText("All 1");
  await checkView(page, "search-counted-live");
});

test("a page reconnects after a rejected stream and shows the events in between", async ({
  page,
  relay,
}) => {
  await page.route("**/events/live*", (route) => route.fulfill({ status: 429 }));
  await page.goto("/events");
  await see(page, "Reconnecting…");
  await relay.send("orders", "while_away", {});
  await page.unroute("**/events/live*");
  await isLive(page);
  await see(page, "while_away");
  await expect(page.getByText("while_away")).toHaveCount(1);
});

test("after scrolling or paging away, new events are counted instead of moving the rows", async ({
  page,
  relay,
}) => {
  await relay.sendMany(60, "billing", "filler");
  await openLive(page, "/events");
  await page.locator("#rows").evaluate((list) => list.scrollTo(0, 600));
  await relay.send("orders", "while_reading", {});
  const notice = page.getByRole("link", { name: "1 new event" });
  await expect(notice).toBeVisible();
  await expect(rows(page).getByText("while_reading")).toHaveCount(0);
  await checkView(page, "events-scrolled-away");

  await notice.click();
  await see(page, "while_reading");

  await page.getByRole("link", { name: "Older" }).click();
  await isLive(page);
  await relay.send("orders", "behind_the_page", {});
  await page.getByRole("link", { name: "1 new event" }).click();
  await see(page, "behind_the_page");
});

/** Follows the link Older to the end of the list, and returns the sequences of all rows on the way. */
async function sequencesOfAllPages(page) {
  const paths = await rows(page).evaluateAll((links) => links.map(({ pathname }) => pathname));
  const sequences = paths.map((path) => Number(path.split("/").pop()));

  const older = page.getByRole("link", { name: "Older" });
  if (await older.isHidden()) return sequences;

  await older.click();
  await page.waitForLoadState();
  return [...sequences, ...(await sequencesOfAllPages(page))];
}

test("a list that has grown to its limit and its older pages skip no event", async ({
  page,
  relay,
}) => {
  await relay.sendMany(PAGE_ROWS + 10, "orders", "earlier");
  await page.clock.install();
  await openLive(page, "/events");

  const counter = page.getByRole("link", { name: /new events/ });
  for (let listed = PAGE_ROWS; listed <= MAX_ROWS; listed += ROWS_PER_SECOND) {
    await relay.sendMany(ROWS_PER_SECOND, "orders", `after_${listed}`);
    const lastOfBatch = rows(page)
      .getByText(`after_${listed}`)
      .nth(ROWS_PER_SECOND - 1);
    await expect(lastOfBatch.or(counter)).toBeVisible();
    await page.clock.fastForward(1000);
  }
  await expect(rows(page)).toHaveCount(MAX_ROWS);

  const sequences = await sequencesOfAllPages(page);
  const [newest] = sequences;
  expect(sequences).toEqual(Array.from({ length: newest }, (_, n) => newest - n));
});
