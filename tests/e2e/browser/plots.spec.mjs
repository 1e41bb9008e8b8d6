// The plot of attempts on the overview.
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { PAST_DELIVERIES } from "./support/history.mjs";
import { WIDE, checkView, rows, switchToPhone, tab } from "./support/pages.mjs";
import { sendOrder } from "./support/samples.mjs";
import { tabAndPress } from "./support/users.mjs";

// No round hour in UTC is round in this time zone.
test.use({ viewport: WIDE, timezoneId: "Asia/Kathmandu" });

test("a bar shows its numbers on hover and focus, and opens the deliveries that it counts", async ({
  page,
  relay,
  newReceiver,
}) => {
  const receiver = await newReceiver(200);
  await relay.subscribe("fulfilment", "orders", receiver.url);
  await sendOrder(relay);
  await relay.untilDeliveries(1, "delivered");
  await relay.sql(PAST_DELIVERIES);

  await page.goto("/?span=day");
  const chart = page.locator("figure.chart", { hasText: "Successful attempts" });
  const times = await chart.locator(".x text").allTextContents();
  expect([...new Set(times)].sort()).toEqual(["00:00", "06:00", "12:00", "18:00"]);

  const slots = chart.locator(".slots").getByRole("link");
  const shown = () =>
    slots
      .locator("span")
      .evaluateAll((all) =>
        all
          .filter((tip) => getComputedStyle(tip).clipPath === "none")
          .map((tip) => tip.lastChild.textContent),
      );
  await slots.nth(1).hover();
  await expect.poll(shown).toEqual(["11 succeeded, 0 failed"]);
  await checkView(page, "plot-hover");

  await page.mouse.move(0, 0);
  await switchToPhone(page);
  await tabAndPress(slots.last(), "Home");
  await expect.poll(shown).toEqual(["0 succeeded, 7 failed"]);
  await checkView(page, "plot-focus-phone");

  await page.keyboard.press("Enter");
  await page.waitForURL(/\/events\?.*from=.*until=/);
  await tab(page, "Failures 7").click();
  await see(page, "7 given up");
  await expect(rows(page).getByText("no longer stored")).toHaveCount(7);
  await rows(page).first().click();
  await see(page, "The event is no longer stored");
  await checkView(page, "delivery-without-event");
});
