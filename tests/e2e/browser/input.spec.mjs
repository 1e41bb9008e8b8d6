// The pages without scripts, without a mouse, and with shortcuts.
import { expect } from "@playwright/test";
import { password, press, see, signIn } from "../kit/browser.mjs";
import { SIGNED_OUT, test } from "./support/fixtures.mjs";
import { button, checkView, link, rows, tab, ticks } from "./support/pages.mjs";
import { sendCharges, sendOrder } from "./support/samples.mjs";
import { pressKeys, tabAndPress } from "./support/users.mjs";

test("signing in, filtering, reading and replaying work without scripts", async ({
  relay,
  newPage,
  newMember,
}) => {
  await newMember("bob", "orders");
  await sendCharges(relay);
  await sendOrder(relay);

  const plain = await newPage({ javaScriptEnabled: false, storageState: SIGNED_OUT });
  await plain.goto("/events?source=orders&q=arrived_live");
  await signIn(plain, "bob@example.com");
  await see(plain, "arrived_live");
  await expect(rows(plain)).toHaveCount(1);
  await rows(plain).first().click();
  await plain.locator("#replay").click();
  await press(plain, "Replay event");
  await see(plain, "Replay started");
});

test("Tab and Enter are enough to sign in, retry a failed event, and pause a subscription", async ({
  page,
  relay,
  warehouse,
}) => {
  await sendOrder(relay);
  await relay.untilDeliveries(1, "failed");
  await page.context().clearCookies();

  await page.goto("/");
  // Browsers apply `autofocus` when they first draw the page, which can be after it has loaded.
  await expect(page.locator('input[name="email"]:focus')).toBeVisible();
  await page.keyboard.type("ada@example.com");
  await page.keyboard.press("Tab");
  await page.keyboard.type(password);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "Overview" })).toBeVisible();

  await tabAndPress(link(page, "Events"));
  await page.waitForURL("**/events");
  await tabAndPress(tab(page, "Failures"));
  await page.waitForURL(/state=failures/);
  await tabAndPress(rows(page));
  await see(page, "Payload");
  await tabAndPress(button(page, "Retry now"));
  await see(page, "Retry started.");

  await relay.untilDeliveries(1, "failed");
  await page.goto("/events?state=failures");
  await expect(rows(page)).toContainText("given up");
  await tabAndPress(ticks(page), "Space");
  await tabAndPress(button(page, "Retry selected…"));
  await expect(button(page, "Retry 1 delivery")).toBeFocused();
  await page.keyboard.press("Enter");
  await see(page, "1 of 1 delivery to warehouse failed again");

  await tabAndPress(link(page, "Subscriptions"));
  await page.waitForURL("/subscriptions");
  await tabAndPress(link(page, /^warehouse /));
  await page.waitForURL(`/subscriptions/${warehouse.id}`);
  await tabAndPress(button(page, "Pause"));
  await see(page, "Paused.");
  await tabAndPress(button(page, "Resume"));
  await see(page, "Resumed.");
});

test("the keyboard skips to the content, searches, and opens an event's replay, with a visible focus", async ({
  page,
  relay,
  warehouse,
}) => {
  warehouse.status = 200;
  await sendOrder(relay);
  await sendCharges(relay);
  await page.goto("/events");

  const focused = page.locator(":focus");
  const frame = page.locator(".search");
  const unfocusedShadow = await frame.evaluate((element) => getComputedStyle(element).boxShadow);
  await pressKeys(page, "Tab");
  await expect(focused).toHaveText("Skip to content");
  await pressKeys(page, "Enter", "Tab");
  await expect(focused).toHaveAttribute("name", "q");
  await expect(frame).not.toHaveCSS("box-shadow", unfocusedShadow);

  // In a field, j is a letter and not a shortcut.
  await page.keyboard.type("jarrived_live");
  await pressKeys(page, "Home", "Delete", "Enter");
  await page.waitForURL(/q=arrived_live/);
  await pressKeys(page, "j");
  await expect(focused).toContainText("arrived_live");

  await pressKeys(page, "x");
  await see(page, "1 selected");
  await pressKeys(page, "Enter");
  await see(page, "Payload");
  await pressKeys(page, "r");
  await expect(focused).toHaveAttribute("name", "to");
});

test("shortcuts lead through events and pages, and can be turned off", async ({
  page,
  relay,
  warehouse,
}) => {
  warehouse.status = 500;
  await sendCharges(relay);
  await relay.untilDeliveries(2, "failed");

  await page.goto("/events?state=failures");
  const [first, second] = await rows(page).evaluateAll((links) =>
    links.map((link) => link.getAttribute("href")),
  );
  await page.goto(first);
  await pressKeys(page, "j");
  await page.waitForURL(`**${second}`);
  await pressKeys(page, "k");
  await page.waitForURL(`**${first}`);
  await pressKeys(page, "g", "d");
  await page.waitForURL("**/events?state=failures");

  await pressKeys(page, "?");
  await expect(page.getByRole("dialog")).toBeVisible();
  await checkView(page, "shortcuts");

  await press(page, "Turn shortcuts off");
  await pressKeys(page, "Escape", "g", "e");
  await expect(page).toHaveURL("/events?state=failures");

  await page.locator(".avatar").click();
  await press(page, "Keyboard shortcuts");
  await press(page, "Turn shortcuts on");
  await pressKeys(page, "Escape", "g", "e");
  await page.waitForURL("**/events");
});

test("the key t retries only the delivery of the open row", async ({
  page,
  relay,
  warehouse,
  newReceiver,
}) => {
  const shop = await newReceiver(503);
  await relay.subscribe("shop", "orders", shop.url);
  await sendOrder(relay);
  await relay.untilDeliveries(2, "failed");
  await relay.run("subscriptions", "pause", "warehouse");
  shop.status = 200;

  const openRow = async (name) => {
    await page.goto("/events?state=failures");
    await rows(page).filter({ hasText: name }).click();
    await page.waitForURL(/recipient=/);
  };

  const expectNoRetry = async () => {
    const submitted = await page.evaluateHandle(() => {
      const actions = [];
      document.addEventListener("submit", (event) => {
        event.preventDefault();
        actions.push(event.target.action);
      });
      return actions;
    });
    await pressKeys(page, "t");
    expect(await submitted.jsonValue()).toEqual([]);
  };

  // A paused subscription offers no retry, so the only such button of the event is the shop's.
  await openRow("warehouse");
  await expectNoRetry();
  await page.goto("/events/orders/1");
  await expectNoRetry();

  await openRow("shop");
  await pressKeys(page, "t");
  await see(page, "Delivered to shop");
  expect(shop.bodies).toHaveLength(3);
  expect(warehouse.bodies).toHaveLength(2);
});
