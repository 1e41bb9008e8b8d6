// Creating a subscription, its page and its settings.
import { expect } from "@playwright/test";
import { press, see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import {
  WIDE,
  button,
  checkView,
  expectAudited,
  link,
  switchToPhone,
  unfold,
} from "./support/pages.mjs";
import { sendOrder } from "./support/samples.mjs";
import { clickOnScreen, expectOnScreen } from "./support/users.mjs";

test.use({ viewport: WIDE });

const SCRIPT = `function handler(webhook) {
  console.log('type', webhook.eventType);
  webhook.payload = {text: \`New: \${webhook.eventType}\`};
  return webhook;
}`;

const pageLink = (page, name) => page.getByRole("main").getByRole("link", { name, exact: true });
const errorAt = (field) => field.page().locator(".field", { has: field }).getByRole("alert");

test("a subscription is created, and its secret is shown only once", async ({
  page,
  relay,
  newReceiver,
}) => {
  const receiver = await newReceiver(200);
  await sendOrder(relay);
  await page.goto("/subscriptions/new");
  await page.getByLabel("From").selectOption("orders");
  await page.getByLabel("To this URL").fill(receiver.url);
  await unfold(page, "More options");
  await page.getByLabel("Name", { exact: true }).fill("warehouse");
  await press(page, "Create subscription");
  const secret = await page.locator("#secret").textContent();
  expect(secret).toMatch(/^whsec_/);
  await checkView(page, "secret");

  await page.goto("/subscriptions");
  await page.getByRole("link", { name: "warehouse" }).click();
  await expect(page.getByRole("heading", { name: "warehouse" })).toBeVisible();
  expect(await page.content()).not.toContain(secret);
  await expectAudited(page, "subscription.create");
});

test("cancelling a test asks, and keeps the secret on the page", async ({
  page,
  relay,
  newReceiver,
}) => {
  const receiver = await newReceiver(500);
  await sendOrder(relay);
  await page.goto("/subscriptions/new?source=orders");
  await page.getByLabel("To this URL").fill(receiver.url);
  await press(page, "Create subscription");
  const secret = await page.locator("#secret").textContent();
  await press(page, "Deliver this event");
  await relay.untilDeliveries(1, "failed");

  await pageLink(page, "Cancel…").click();
  await page.locator("dialog button.danger").click();
  await relay.untilDeliveries(1, "cancelled");
  await expect(page.getByRole("dialog")).toBeHidden();
  await expect(page.locator("#secret")).toHaveText(secret);
});

test("a new signing secret and deleting both ask first", async ({ page, warehouse }) => {
  await page.goto(`/subscriptions/${warehouse.id}/settings`);
  await pageLink(page, "Rotate…").click();
  await press(page, "Rotate secret");
  await expect(page.locator("#secret")).toContainText("whsec_");

  await page.goto(`/subscriptions/${warehouse.id}/settings`);
  await pageLink(page, "Delete…").click();
  await see(page, "Delete the subscription warehouse?");
  await checkView(page, "subscription-delete");
  await press(page, "Delete warehouse");
  await page.waitForURL((url) => url.pathname === "/subscriptions");
  await expectAudited(page, "subscription.rotate_secret", "subscription.delete");
});

test("the form tries a filter on recent events", async ({ page, relay, warehouse }) => {
  await relay.send("orders", "push", { data: { id: "o-1" } });
  await sendOrder(relay);
  await page.goto(`/subscriptions/${warehouse.id}/settings`);

  await page.getByLabel("Only if").fill("data.id=o-1");
  await see(page, "excluded by");
  await checkView(page, "filter-trial");
});

test("the retry schedule is changed in five actions without scrolling, and applies", async ({
  page,
  relay,
  warehouse,
}) => {
  const schedule = page.getByLabel("Retry schedule");
  await page.goto("/subscriptions");
  await link(page, /^warehouse /).click();
  await clickOnScreen(pageLink(page, "Settings"));
  await clickOnScreen(page.getByText("Retries and failures"));
  await expectOnScreen(schedule);
  await schedule.fill("100ms, 200ms");
  await clickOnScreen(button(page, "Save"));
  await see(page, "Saved.");

  await relay.send("orders", "invoice.paid", { id: "in_1042", amount: 2599, currency: "eur" });
  await expect.poll(() => warehouse.bodies, "three attempts instead of two").toHaveLength(3);

  await pageLink(page, "warehouse").click();
  await see(page, "3 attempts over about 300 ms");
  await checkView(page, "subscription-overview");

  await clickOnScreen(pageLink(page, "Events"));
  await page.waitForURL(/events\?subscription=/);
  await expectOnScreen(page.getByRole("link", { name: "invoice.paid" }));
});

test("mistakes stand at their fields, the input stays, and the corrected form is saved", async ({
  page,
  warehouse,
}) => {
  const schedule = page.getByLabel("Retry schedule");
  const concurrent = page.getByLabel("Concurrent requests");
  await page.goto(`/subscriptions/${warehouse.id}/settings`);
  await unfold(page, "Speed and order");
  await unfold(page, "Retries and failures");
  await concurrent.fill("many");
  await schedule.fill("5s, soon");
  await press(page, "Save");

  await expectOnScreen(
    errorAt(concurrent).getByText("Concurrent requests must be from 1 to 1000."),
  );
  await expectOnScreen(errorAt(schedule).getByText("Retry schedule: soon is not a duration"));
  await expect(concurrent).toHaveValue("many");
  await expect(schedule).toHaveValue("5s, soon");
  await expect(concurrent).toBeFocused();
  await checkView(page, "subscription-errors");

  await concurrent.fill("256");
  await schedule.fill("100ms, 200ms");
  await page.getByLabel(/^Debounce/).fill("30s");
  await press(page, "Save");
  await pageLink(page, "warehouse").click();
  await see(page, "Waits 30 s, then sends the newest event.");

  await switchToPhone(page);
  await pageLink(page, "Settings").click();
  await unfold(page, "Retries and failures");
  await schedule.fill("5");
  await schedule.press("Enter");
  await expect(errorAt(schedule)).toBeVisible();
  await checkView(page, "subscription-errors-phone");
});

async function enterHeaderAndScript(page, subscription) {
  await page.goto(`/subscriptions/${subscription.id}/settings`);
  await unfold(page, "Headers");
  await page.getByLabel("Names and values").fill("X-Api-Key: k3y-of-the-warehouse");
  await unfold(page, "Transformation");
  await page.getByLabel("Script", { exact: true }).fill(SCRIPT);
}

test("a script is previewed in a new tab if the browser runs no scripts", async ({
  relay,
  warehouse,
  newPage,
}) => {
  await sendOrder(relay);
  const plain = await newPage({ javaScriptEnabled: false });
  await enterHeaderAndScript(plain, warehouse);

  const [preview] = await Promise.all([
    plain.context().waitForEvent("page"),
    press(plain, "Preview script"),
  ]);
  await see(preview, '{"text":"New: ');
});

test("a header and a script are entered, previewed and saved", async ({
  page,
  relay,
  warehouse,
}) => {
  await sendOrder(relay);
  await page.setViewportSize({ width: 1280, height: 1400 });
  await enterHeaderAndScript(page, warehouse);
  await press(page, "Preview script");
  await see(page, '{"text":"New: ');
  await checkView(page, "script-preview");

  await page.setViewportSize({ width: 390, height: 1400 });
  await page.locator("#script-preview").scrollIntoViewIfNeeded();
  await checkView(page, "script-preview-phone");

  await press(page, "Save");
  await see(page, "Saved");
  await expect(page.getByLabel("Names and values")).toHaveValue("X-Api-Key: ***\n");
  await expect(page.getByLabel("Script", { exact: true })).toHaveValue(SCRIPT);
  await page.goto(`/subscriptions/${warehouse.id}`);
  await see(page, "Headers, Transformation");
  await page.goto("/subscriptions/new");
  await unfold(page, "More options");
  for (const section of await page.locator(".sections summary").all()) await section.click();
  await checkView(page, "subscription-sections-phone");
});
