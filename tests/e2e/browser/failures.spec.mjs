// Why deliveries fail, retrying those with one cause, and deliveries beside their list.
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test as base } from "./support/fixtures.mjs";
import { WIDE, cause, checkView, link, markPage, rows, switchToPhone } from "./support/pages.mjs";
import { sendOrder } from "./support/samples.mjs";
import { clickOnScreen, expectOnScreen } from "./support/users.mjs";

const headline = "TypeError: Cannot read properties of undefined (reading 'customer')";
const crash = JSON.stringify({
  error: headline,
  stack: "at bookInvoice (/srv/ledger/src/webhooks/invoices.js:42:18)",
});

/** How often the tabs Failures and Waiting, and an event without open deliveries, are refreshed. */
const REFRESH_MS = 15_000;

const test = base.extend({
  /** The receiver of `bookkeeping`. Three deliveries have failed with 500 and two with 422, but now it works. */
  ledger: async ({ relay, newReceiver }, use) => {
    const ledger = await newReceiver(500);
    ledger.text = crash;
    ledger.id = await relay.subscribe(
      "bookkeeping",
      "billing",
      ledger.url,
      "--recorded-response-bytes",
      "1024",
    );
    await relay.sendMany(3, "billing", "ledger.booked");
    await relay.untilDeliveries(3, "failed");

    Object.assign(ledger, { status: 422, text: '{"error":"unknown currency"}' });
    await relay.sendMany(2, "billing", "ledger.booked");
    await relay.untilDeliveries(5, "failed");

    Object.assign(ledger, { status: 200, text: "" });
    await use(ledger);
  },
});
test.use({ viewport: WIDE });

async function checkBothSizes(page, name) {
  await checkView(page, name);
  await switchToPhone(page);
  await checkView(page, `${name}-phone`);
  await page.setViewportSize(WIDE);
  await page.emulateMedia({ colorScheme: "light" });
}

test("failures are grouped by cause, and are retried by a key or by their cause", async ({
  page,
  ledger,
}) => {
  const overview = `/subscriptions/${ledger.id}`;

  await test.step("a cause has its error, and equal attempts share a line", async () => {
    await page.goto(overview);
    await see(page, "5 failures");
    await expect(cause(page, 422, 2)).toBeVisible();
    await expectOnScreen(page.getByText(headline, { exact: true }));
    await checkBothSizes(page, "failures");

    await clickOnScreen(cause(page, 500, 3));
    await see(page, "Cause 500");
    await checkView(page, "failures-list");

    await clickOnScreen(rows(page).first());
    const result = page.locator("#result");
    await expectOnScreen(result.getByText(headline, { exact: true }));
    await clickOnScreen(result.getByText("Show all"));
    await expectOnScreen(result.getByText(crash));
    await result.getByText("Show all").click();

    await page.keyboard.press("2");
    await expectOnScreen(page.locator("#timeline").getByText("× 2"));
    await expect(rows(page)).toHaveCount(3);
    await checkBothSizes(page, "failures-delivery");
  });

  await test.step("failures open beside their list, and a key retries one", async () => {
    const expectSamePage = await markPage(page);
    const second = await rows(page).nth(1).getAttribute("href");
    await page.keyboard.press("j");
    await page.waitForURL((url) => url.pathname + url.search === `${second}&tab=deliveries`);
    await expectSamePage();

    await page.keyboard.press("t");
    await see(page, "Retry started.");
    await expect(rows(page), "the list keeps its filter").toHaveCount(2);
    await page.keyboard.press("j");
    await see(page, "Not delivered to bookkeeping");
    await checkView(page, "failures-event");
  });

  await test.step("the deliveries with one cause are retried in two clicks", async () => {
    await clickOnScreen(link(page, /^Retry the 2 with the cause 500 · TypeError/));
    await clickOnScreen(page.getByRole("button", { name: "Retry 2 deliveries" }));
    await see(page, "All 2 were delivered to bookkeeping");
    await page.goto(overview);
    await expect(cause(page, 422, 2)).toBeVisible();
    await expect(page.locator(".cause")).toHaveCount(1);
    await expect.poll(() => ledger.bodies).toHaveLength(13);
  });
});

test("rows stay in place while they are in use, and the list says that it has changed", async ({
  page,
  relay,
  ledger,
}) => {
  const refresh = link(page, "This list has changed. Refresh it");
  await page.clock.install();
  await page.goto(`/subscriptions/${ledger.id}`);

  await test.step("an open event holds the rows", async () => {
    await clickOnScreen(cause(page, 422, 2));
    await see(page, "Cause 422");
    await clickOnScreen(rows(page).first());
    await see(page, "Not delivered to bookkeeping");

    const event = new URL(page.url()).pathname.replace("/events/", "");
    await relay.run("deliveries", "retry", event, "--subscription", "bookkeeping");
    await relay.untilDeliveries(1, "delivered");
    await page.clock.fastForward(REFRESH_MS);
    await expect(rows(page).first().getByText("Delivered: delivered")).toBeVisible();
    await expect(refresh).toBeVisible();
    await expect(rows(page)).toHaveCount(2);
    await checkBothSizes(page, "failures-repaired");
  });

  await test.step("refreshing the list leaves the event open", async () => {
    await clickOnScreen(refresh);
    await expect(link(page, "Retry the 1 with the cause 422 · unknown currency")).toBeVisible();
    await expect(rows(page)).toHaveCount(1);
    await expect(refresh).toBeHidden();
    await see(page, "Delivered to bookkeeping");
  });

  await test.step("the keyboard holds the rows until it has left them", async () => {
    await clickOnScreen(rows(page).first());
    await see(page, "Not delivered to bookkeeping");
    await page.locator("nav.main").hover();
    await page.keyboard.press("Escape");
    Object.assign(ledger, { status: 422, text: '{"error":"unknown currency"}' });
    await relay.send("billing", "ledger.booked", { id: "in_422_later" });
    await relay.untilDeliveries(5, "failed");
    expect(ledger.bodies).toHaveLength(13);
    await page.clock.fastForward(REFRESH_MS);
    await expect(refresh).toBeVisible();

    await page.evaluate(() => document.activeElement.blur());
    await page.clock.fastForward(REFRESH_MS);
    await expect(rows(page)).toHaveCount(2);
  });
});

test("an empty list gets its first row although an event is open", async ({
  page,
  relay,
  warehouse,
}) => {
  warehouse.status = 200;
  await sendOrder(relay);
  await relay.untilDeliveries(1, "delivered");
  await page.clock.install();
  await page.goto(`/events/orders/1?subscription=${warehouse.id}&state=waiting`);
  await expect(rows(page)).toHaveCount(0);

  await relay.run("subscriptions", "pause", "warehouse");
  await relay.send("orders", "ledger.late");
  await page.clock.fastForward(REFRESH_MS);
  await expect(rows(page)).toBeVisible();

  await relay.run("subscriptions", "resume", "warehouse");
  await expect.poll(() => warehouse.bodies).toHaveLength(2);
});

test("a search in Failures is not repeated, so it does not claim to be live", async ({
  page,
  relay,
  warehouse,
}) => {
  warehouse.status = 500;
  await relay.send("orders", "ledger.booked");
  await relay.untilDeliveries(1, "failed");

  await page.goto("/events?state=failures&type=ledger.booked");
  await expect(rows(page)).toHaveCount(1);
  await expect(page.locator("#live-state")).toHaveCount(0);
});
