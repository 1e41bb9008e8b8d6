// What the failing events have in common: at its cause, as a link, and in a payload.
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test as base } from "./support/fixtures.mjs";
import { WIDE, cause, checkView, rows, switchToPhone } from "./support/pages.mjs";
import { invoice } from "./support/samples.mjs";

const MESSAGE = "All 12 events that failed with 500 have data.object.currency = jpy.";

const test = base.extend({
  /** A subscription that has tried 90 invoices. Its handler can't deal with yen, and rejects two others. */
  exchange: async ({ relay, newReceiver }, use) => {
    const ledger = await newReceiver((body) => {
      if (body.includes("jpy")) return 500;
      return /cus_(13|50)"/.test(body) ? 422 : 200;
    });
    ledger.text = "TypeError: Cannot read properties of undefined (reading 'rate')";
    const flags = ["--recorded-response-bytes", "1024", "--retry", "1h"];
    const id = await relay.subscribe("exchange", "billing", ledger.url, ...flags);

    const inYen = [];
    for (let n = 0; n < 90; n += 1) {
      const currency = n % 8 === 1 ? "jpy" : ["eur", "usd"][n % 2];
      const object = invoice(`cus_${n}`, 900 + ((n * 1700) % 9000), currency);
      await relay.send("billing", n % 3 ? "payout.paid" : "payout.created", { data: { object } });
      if (currency === "jpy") inYen.push(object.customer);
    }

    const tried = "select count(*) from deliveries where attempts > 0 and state <> 'processing'";
    await expect.poll(() => relay.sql(tried), "every invoice is tried").toBe("90");
    await use({ id, inYen });
  },
});
test.use({ viewport: WIDE });

test("a finding comes after its page, stands at its cause, and outlasts a refresh", async ({
  page,
  exchange,
}) => {
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await page.route("**/findings", (route) => released.then(() => route.continue()));
  await page.goto("/subscriptions");
  await page.locator("a.target", { hasText: "exchange" }).click();
  await expect(cause(page, 500, 12)).toBeVisible();
  release();
  await expect(page.locator('.cause:has-text("500") + li')).toContainText(MESSAGE);
  await expect(page.locator(".finding")).toHaveCount(1);
  await checkView(page, "finding-subscription");

  await page.waitForResponse(`/subscriptions/${exchange.id}`);
  await see(page, MESSAGE);
});

test("a finding marks its field in the payloads that have the value, and lists their events", async ({
  page,
  exchange,
}) => {
  const failed = `/events?subscription=${exchange.id}&state=failures`;
  await page.goto(failed);
  await see(page, MESSAGE);
  await rows(page).first().click();
  await expect(page.locator(".suspect", { hasText: '"currency": "jpy"' })).toBeVisible();
  await checkView(page, "finding");

  await rows(page).filter({ hasText: "422" }).first().click();
  await see(page, "It responded with 422");
  await expect(page.locator(".suspect")).toHaveCount(0);

  await page.getByRole("link", { name: "Show these events" }).click();
  await page.waitForURL(/q=/);
  await see(page, MESSAGE);
  const listed = [];
  for (const row of await rows(page).all()) {
    await row.click();
    await page.waitForURL(new URL(await row.getAttribute("href"), page.url()).href);
    await expect(page.locator(".suspect")).toBeVisible();
    listed.unshift((await page.locator("#body").textContent()).match(/"(cus_\d+)"/)[1]);
  }
  expect(listed).toEqual(exchange.inYen);

  await switchToPhone(page);
  await page.goto(failed);
  await see(page, MESSAGE);
  await checkView(page, "finding-phone");
});

test("without scripts, a link leads to the findings", async ({ exchange, newPage }) => {
  const plain = await newPage({ javaScriptEnabled: false });
  await plain.goto(`/subscriptions/${exchange.id}`);
  await plain.getByRole("link", { name: "What do the failed events have in common?" }).click();
  await see(plain, MESSAGE);
});

test("each bug behind one status has its finding beneath its error", async ({
  page,
  relay,
  newReceiver,
}) => {
  const shop = await newReceiver((body) => (/jpy|gift/.test(body) ? 500 : 200));
  shop.text = (body) =>
    `LookupError at /webhooks/: no ${body.includes("jpy") ? "exchange rate" : "price list"}`;
  const flags = ["--recorded-response-bytes", "1024", "--retry", "none"];
  const id = await relay.subscribe("shop", "orders", shop.url, ...flags);

  for (let n = 0; n < 96; n += 1) {
    const currency = n % 8 === 1 ? "jpy" : "eur";
    const plan = n % 8 === 5 ? "gift" : "basic";
    await relay.send("orders", "order.paid", { id: `order_${n}`, currency, plan });
  }
  await relay.untilDeliveries(24, "failed");
  await relay.untilDeliveries(72, "delivered");

  await page.goto(`/subscriptions/${id}`);
  const beneath = (error) => page.locator(`.cause:has-text("${error}") + li`);
  await expect(beneath("no exchange rate")).toContainText("currency = jpy");
  await expect(beneath("no price list")).toContainText("plan = gift");

  await page.goto(`/events?subscription=${id}&state=failures`);
  await expect(page.locator(".finding")).toHaveCount(1);

  await switchToPhone(page);
  await page.getByText("no price list").click();
  await expect(rows(page)).toHaveCount(12);
  await expect(beneath("no price list")).toContainText("plan = gift");
  await expect(page.locator(".finding")).toHaveCount(1);
  await checkView(page, "error-groups-phone");
});
