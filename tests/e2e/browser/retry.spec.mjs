// What the page says between a retry and its results.
import { setTimeout as delay } from "node:timers/promises";
import { expect } from "@playwright/test";
import { press, see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { checkView, link, rows, ticks } from "./support/pages.mjs";

const FAILURES = "/events?state=failures";
const HANDLER_MS = 2000;
/** Less than the 15 seconds after which the list is refreshed anyway. */
const SOON = { timeout: 12_000 };
const SUCCESS = /has (no )?failures|No delivery is retrying|(was|were) delivered/;

test.beforeEach(async ({ relay, warehouse }) => {
  await relay.sendMany(3, "orders", "to_be_pushed");
  await relay.untilDeliveries(3, "failed");
  warehouse.status = () => delay(HANDLER_MS, 500);
});

/** Returns an array that gets every state of the list, in all pages from now on. */
async function recordStates(page) {
  const states = [];
  await page.exposeFunction("recordState", (state) => states.push(state));
  await page.addInitScript(() => {
    const observer = new MutationObserver(() => {
      const list = document.getElementById("list");
      if (list)
        window.recordState({ text: list.textContent, isGreen: list.matches(":has(.good)") });
    });
    const changes = { subtree: true, childList: true, characterData: true, attributes: true };
    observer.observe(document, changes);
  });
  return states;
}

function expectNoSuccess(states) {
  expect(states.map(({ text }) => text).join()).toContain("3 deliveries have no result yet");
  expect(states.filter(({ text, isGreen }) => isGreen || SUCCESS.test(text))).toEqual([]);
}

/** Keeps the receiver's responses back. Returns a function that sends them with a status. */
function holdResponses(receiver) {
  let respond;
  const status = new Promise((resolve) => (respond = resolve));
  receiver.status = () => status;
  return respond;
}

async function retryAll(page) {
  await link(page, "Retry all 3…").click();
  await page.getByRole("button", { name: /^Retry 3 / }).click();
}

async function retryTicked(page) {
  for (const tick of await ticks(page).all()) await tick.check();
  await press(page, "Retry selected…");
  await page.getByRole("button", { name: /^Retry 3 / }).click();
}

for (const [name, retry] of Object.entries({ all: retryAll, ticked: retryTicked })) {
  test(`a retry of ${name} deliveries that fails again never suggests success`, async ({
    page,
  }) => {
    const states = await recordStates(page);
    await page.goto(FAILURES);
    await retry(page);
    // Rows don't move under the pointer.
    await page.mouse.move(0, 0);

    const title = page.locator("#outcome h2");
    await expect(title).toHaveText("3 of 3 deliveries to warehouse failed again", SOON);
    await expect(rows(page)).toHaveCount(3);
    expectNoSuccess(states);
    await checkView(page, "retry-result");
  });
}

test("a list that doesn't know about the retry suggests no success either", async ({
  page,
  warehouse,
}) => {
  const respond = holdResponses(warehouse);
  await page.goto(FAILURES);
  await retryAll(page);
  await see(page, "Sending 3 deliveries to warehouse…");
  await page.mouse.move(0, 0);

  const states = await recordStates(page);
  await page.goto(FAILURES);
  respond(500);
  await expect(rows(page).first()).toBeVisible(SOON);
  expectNoSuccess(states);
});

test("the outcome follows a retry until it has succeeded", async ({ page, warehouse }) => {
  const respond = holdResponses(warehouse);
  await page.goto(FAILURES);
  await retryAll(page);
  await see(page, "Sending 3 deliveries to warehouse…");
  await checkView(page, "retry-sending");

  respond(200);
  await see(page, "All 3 were delivered to warehouse");
  await see(page, "No subscription has failures");
  await checkView(page, "retry-done");

  await link(page, "Dismiss").click();
  await expect(page.locator("#outcome")).toHaveCount(0);
});

test("without scripts, a link refreshes the outcome", async ({ newPage, relay, warehouse }) => {
  const respond = holdResponses(warehouse);
  const page = await newPage({ javaScriptEnabled: false });
  await page.goto(FAILURES);
  await retryAll(page);
  await see(page, "3 deliveries have no result yet");

  respond(500);
  await relay.untilDeliveries(3, "failed");
  await page.locator("#outcome noscript a").click();
  await see(page, "3 of 3 deliveries to warehouse failed again");
});
