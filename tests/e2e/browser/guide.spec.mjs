// The built-in guide: sidebar, diagrams, table of contents, search and folded pages.
import { expect } from "@playwright/test";
import { press } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { WIDE, checkView } from "./support/pages.mjs";
import { clickOnScreen, expectOnScreen } from "./support/users.mjs";

test.use({ viewport: WIDE });

test.describe("without scripts", () => {
  test.use({ javaScriptEnabled: false });

  test("the guide has a sidebar, diagrams and a table of contents", async ({ page }) => {
    const sidebar = page.getByRole("navigation", { name: "Documentation" });
    await page.goto("/help");
    await clickOnScreen(sidebar.getByText("How it works"));
    for (const name of ["How hooks works", "Guarantees and limits", "Ordering", "Security model"]) {
      await clickOnScreen(sidebar.getByRole("link", { name }));
      await expect(page.getByRole("heading", { name, level: 1 })).toBeVisible();
      await page.waitForLoadState();

      const diagrams = await page.locator("article img").all();
      expect(diagrams.length, name).toBeGreaterThan(0);
      for (const diagram of diagrams) {
        await expect(diagram).toHaveAttribute("alt", /./);
        expect(await diagram.evaluate((image) => image.naturalWidth), name).toBeGreaterThan(0);
      }
    }

    const name = "On your own computer";
    await clickOnScreen(page.getByRole("navigation", { name: "On this page" }).getByText(name));
    await expectOnScreen(page.getByRole("heading", { name }));
    await expectOnScreen(sidebar.locator("[aria-current=page]"));
  });

  test("a search leads to a section of a folded page, and opens only that fold", async ({
    page,
  }) => {
    await page.goto("/help");
    await page.getByLabel("Search the guide").fill("hooksctl subscriptions pause");
    await press(page, "Search");
    await clickOnScreen(
      page.getByRole("link", { name: "Commands › hooksctl subscriptions pause" }),
    );
    await page.waitForURL(/#hooksctl-subscriptions-pause$/);
    await expectOnScreen(page.getByRole("heading", { name: "hooksctl subscriptions pause" }));
    await expect(page.locator("article details[open]")).toHaveCount(1);
  });
});

test("a link to a provider opens its section", async ({ page }) => {
  await page.goto("/help/reference/providers");
  await checkView(page, "guide-providers");

  await page.getByRole("link", { name: "Stripe", exact: true }).click();
  await expectOnScreen(page.getByText("hooksctl sources add stripe --verifier stripe"));
  await expect(page.locator("article details[open]")).toHaveCount(1);
  await checkView(page, "guide-provider");
});

test("the key / searches the guide", async ({ page }) => {
  await page.goto("/help/reference/configuration#handshakes");
  await expect(page.locator("#handshakes")).toBeVisible();
  await checkView(page, "guide-folded");

  await page.keyboard.press("/");
  await page.keyboard.type("retries\n");
  await page.waitForURL(/q=retries$/);
});
