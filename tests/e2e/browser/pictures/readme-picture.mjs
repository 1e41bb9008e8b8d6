// Makes the README's picture: the workspace with a finding. Its histogram shows an hour of real traffic, so it takes that long.
// `HOOKS_PICTURE_MINUTES=1` is enough to try a change.
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "@playwright/test";
import { isLive } from "../../kit/browser.mjs";
import { test } from "../support/fixtures.mjs";
import { rows } from "../support/pages.mjs";
import { save } from "./save.mjs";

const MINUTES = Number(process.env.HOOKS_PICTURE_MINUTES ?? 56);
const EVENTS = 900;
/** The shop opens in Japan after this many events. */
const EVENTS_WITHOUT_YEN = 450;
const STATUS_BY_TYPE = {
  "invoice.created": "draft",
  "invoice.finalized": "open",
  "invoice.paid": "paid",
};

const pick = (choices) => choices[randomInt(choices.length)];

function id(prefix, length) {
  const characters = "ABCDEFGHJKLMNPQRSTUVWXYZabcdefghjkmnpqrstuvwxyz23456789";
  return `${prefix}_${Array.from({ length }, () => pick(characters)).join("")}`;
}

function invoiceEvent(currency) {
  const [type, status] = pick(Object.entries(STATUS_BY_TYPE));
  const amount = pick([980, 2400, 4900, 12800, 29800]);
  const created = Math.floor(Date.now() / 1000);

  const invoice = {
    id: id("in", 24),
    object: "invoice",
    amount_due: amount,
    amount_paid: status === "paid" ? amount : 0,
    billing_reason: "subscription_cycle",
    currency,
    customer: id("cus", 14),
    customer_email: "accounts@example.com",
    discount: null,
    period_end: created,
    status,
    subscription: id("sub", 24),
  };
  return { id: id("evt", 24), object: "event", type, created, data: { object: invoice } };
}

async function sendInvoices(relay) {
  const meanPauseMs = (MINUTES * 60_000) / EVENTS;

  for (let n = 0; n < EVENTS; n += 1) {
    const isYen = n > EVENTS_WITHOUT_YEN && randomInt(7) === 0;
    const event = invoiceEvent(isYen ? "jpy" : pick(["eur", "usd", "gbp"]));
    await relay.sendAsStripe({ event });
    await sleep(2 * meanPauseMs * Math.random());
  }
}

test.use({ viewport: { width: 1380, height: 836 }, deviceScaleFactor: 2 });

test("the README's picture is saved", async ({ page, relay, newReceiver }) => {
  test.setTimeout(test.info().timeout + MINUTES * 60_000);

  const accounting = await newReceiver((body) => (body.includes('"jpy"') ? 500 : 200));
  accounting.text = "TypeError: Cannot read properties of undefined (reading 'rate')";
  const options = ["--recorded-response-bytes", "1024", "--retry", "5s,1h"];
  const subscription = await relay.subscribe("accounting", "stripe", accounting.url, ...options);

  const shop = await newReceiver(200);
  await relay.subscribe("shop", "stripe", shop.url);
  await sendInvoices(relay);

  await page.goto(`/events?subscription=${subscription}&state=failures`);
  await page.goto(await rows(page).nth(1).getAttribute("href"));
  await expect(page.locator(".suspect")).toBeVisible();
  await isLive(page);

  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    await save(page, ".github/images", `workspace-${colorScheme}`);
  }
});
