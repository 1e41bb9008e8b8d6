// Working through events beside their list.
import { expect } from "@playwright/test";
import { isLive, see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { checkView, markPage, openLive, rows } from "./support/pages.mjs";
import {
  ADDRESS,
  deliverProviderEvents,
  pullRequest,
  sendCharges,
  sendProviderEvents,
} from "./support/samples.mjs";
import { clickOnScreen, expectOnScreen } from "./support/users.mjs";

/** Waits until the page shows this event, has its address, and marks its row. */
async function shows(page, name) {
  await expect(
    page.locator("#event:not([aria-busy]) header").getByText(name, { exact: true }),
  ).toBeVisible();
  await expect(page.locator(`.row > [aria-current][title^="${name},"]`)).toBeVisible();
  await page.waitForURL((url) => url.pathname === `/events/${name}`);
}

test("a search and two clicks lead from an e-mail address to the retry of its delivery", async ({
  page,
  relay,
  newReceiver,
}) => {
  await deliverProviderEvents(relay, {
    ci: await newReceiver(200),
    accounting: await newReceiver(200),
  });
  await page.goto("/events?source=github&state=delivered");
  await expect(rows(page)).toHaveCount(6);
  await page.goto("/events?source=stripe&state=delivered");
  await expect(rows(page)).toHaveCount(5);
  await page.goto("/events?source=stripe&state=failures");
  await expect(rows(page)).toHaveText([/503 · given up/]);

  await openLive(page, "/events/stripe/5");
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    await checkView(page, `event-${colorScheme}`);
  }

  await page.goto("/events");
  const box = page.getByRole("searchbox");
  await expectOnScreen(box);
  await box.fill(ADDRESS);
  await box.press("Enter");
  await page.waitForURL(/q=customer/);
  await expect(rows(page)).toHaveCount(2);

  await clickOnScreen(rows(page).filter({ hasText: /cus_123.*accounting · 503 25.99 EUR/ }));
  await expectOnScreen(page.getByText("Not delivered to accounting"));
  await clickOnScreen(page.getByRole("button", { name: "Retry now" }));
  await see(page, "Retry started.");
  await expect(
    page.locator("#result").getByRole("link", { name: "Delivered to accounting" }),
  ).toBeVisible();
  await expect(page.locator("#event-stripe-5 .result", { hasText: "Delivered" })).toBeVisible();
  await expect(rows(page), "the list keeps the search").toHaveCount(2);
});

test("j, k and the back button move through the list beside an event, without a page load", async ({
  page,
  relay,
  newReceiver,
}) => {
  await relay.sendMany(60, "billing", "filler");
  await deliverProviderEvents(relay, {
    ci: await newReceiver(200),
    accounting: await newReceiver(200),
  });
  await openLive(page, "/events/stripe/6");
  const expectSamePage = await markPage(page);

  await page.keyboard.press("j");
  await shows(page, "github/6");
  await page.keyboard.press("j");
  await shows(page, "stripe/5");
  await page.keyboard.press("3");
  await page.waitForURL(/tab=headers/);
  await page.keyboard.press("k");
  await shows(page, "github/6");
  await expect(page.locator("#body").getByText("x-github-event")).toBeVisible();

  await page.goBack();
  await shows(page, "stripe/5");
  await page.goBack();
  await expect(page.locator("#body").getByText(ADDRESS)).toBeVisible();
  await page.goBack();
  await shows(page, "github/6");
  await expect(page).toHaveTitle("issue_comment created · Events · hooks");
  await page.goForward();
  await shows(page, "stripe/5");

  await relay.send("github", "pull_request", pullRequest("closed", 12));
  await page.getByRole("link", { name: "1 new event" }).click();
  await rows(page).getByText("pull_request closed").click();
  await shows(page, "github/7");
  await expect(page.getByRole("button", { name: "Copy the payload" }).first()).toBeVisible();

  // After the last row, the list continues.
  const last = await rows(page).last().getAttribute("href");
  await rows(page).last().click();
  await shows(page, last.replace("/events/", ""));
  const next = await page.locator("[data-key=j]").getAttribute("href");
  await page.keyboard.press("j");
  await shows(page, next.replace("/events/", ""));
  await isLive(page);
  await page.keyboard.press("Escape");
  await page.waitForURL((url) => url.pathname === "/events");
  await expect(page.locator("#event")).toHaveCount(0);
  await page.goBack();
  await shows(page, next.replace("/events/", ""));
  await expectSamePage();
});

test("the list is beside an event without scripts, too", async ({ relay, newPage }) => {
  await sendProviderEvents(relay);
  const plain = await newPage({ javaScriptEnabled: false });
  await plain.goto("/events/stripe/4?source=stripe");

  await rows(plain).getByText("charge.refunded").click();
  await expect(plain.getByRole("heading", { name: "charge.refunded", exact: true })).toBeVisible();
  await expect(rows(plain)).toHaveCount(4);
});

test("two events are compared, and the older one is one click away", async ({ page, relay }) => {
  await sendCharges(relay);
  await page.goto("/events/orders/2");

  await page.getByLabel("More actions").click();
  await page.getByRole("link", { name: "Compare with previous" }).click();
  await see(page, "compared with");
  await expect(page.locator("tr", { hasText: "amount" }).getByText("1099")).toBeVisible();
  await page.goBack();
  await rows(page).filter({ hasText: "charge.succeeded" }).nth(1).click();
  await expect(page.getByText('"ch_17"')).toBeVisible();
});
