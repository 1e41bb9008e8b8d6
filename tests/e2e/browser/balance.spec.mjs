// The balance on a subscription's page.
import { readFile } from "node:fs/promises";
import { expect } from "@playwright/test";
import { test } from "./support/fixtures.mjs";
import { checkView, link, markPage, switchToPhone } from "./support/pages.mjs";

/** The page refreshes every five seconds, and a slow count makes the balance skip some of those. */
const REFRESHED = { timeout: 60_000 };

test.use({ timezoneId: "Asia/Kathmandu" });

test("the balance follows a retry, opens the events of a number, and downloads them", async ({
  page,
  relay,
  warehouse,
}) => {
  await relay.sendMany(3, "orders", "order.paid");
  await relay.untilDeliveries(3, "failed");
  warehouse.status = 200;
  await relay.send("orders", "order.sent");
  await relay.untilDeliveries(1, "delivered");

  await page.goto(`/subscriptions/${warehouse.id}`);
  const balance = page.getByRole("region", { name: "Balance" });
  const number = (name) => balance.getByRole("link", { name });
  await expect(number(/^4\s*Received/)).toBeVisible();
  await expect(number(/^3\s*Given up/)).toBeVisible();
  await balance.scrollIntoViewIfNeeded();
  await checkView(page, "balance");

  const expectSamePage = await markPage(page);
  await relay.run("deliveries", "retry", "--subscription", "warehouse", "--yes");
  await expect(number(/^3\s*Recovered/)).toBeVisible(REFRESHED);
  await expectSamePage();

  await number(/Recovered/).click();
  await expect(page.locator("tbody tr")).toHaveText(Array(3).fill(/order\.paid.*Recovered.*503/));
  await checkView(page, "balance-events");

  const [download] = await Promise.all([
    page.waitForEvent("download"),
    link(page, "Download CSV").click(),
  ]);
  const lines = (await readFile(await download.path(), "utf8")).trim().split("\r\n");
  expect(lines.slice(1)).toEqual(Array(3).fill(expect.stringMatching(/\+05:45","warehouse"/)));

  await switchToPhone(page);
  await checkView(page, "balance-events-phone");
  await link(page, "orders/1").click();
  await page.waitForURL(/\/events\/orders\/1$/);
});
