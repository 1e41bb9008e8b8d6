// A request of a script that fails or gets no response ends in a message, and the next attempt works.
import { expect } from "@playwright/test";
import { test } from "./support/fixtures.mjs";
import { button, checkView, openLive, rows, unfold } from "./support/pages.mjs";
import { sendCharges, sendOrder } from "./support/samples.mjs";

/** The longest time limit of the loader. */
const TIME_LIMIT_MS = 60_000;

test.use({ breaksRequests: true });

test.beforeEach(({ page }) => page.clock.install());

const alert = (page, text) => page.getByRole("alert").filter({ hasText: text });

/** Answers the requests for a URL with an error, as a proxy does whose inspector is down. */
const respondWithError = (page, url) => page.route(url, (route) => route.fulfill({ status: 502 }));

/** Leaves the request of an action without a response, until its time limit has passed. */
async function staySilent(page, url, action) {
  await page.route(url, () => {});
  await Promise.all([page.waitForRequest(url), action()]);
  await page.clock.fastForward(TIME_LIMIT_MS);
}

test("an event that does not load in time says so, and the open event stays", async ({
  page,
  relay,
}) => {
  await sendCharges(relay);
  await page.goto("/events/orders/2");
  const failure = alert(page, "The event could not be loaded.");

  await staySilent(page, "/events/orders/1", () => rows(page).last().click());
  await expect(failure).toContainText("did not respond");
  await expect(page).toHaveURL("/events/orders/2");
  await expect(page.locator("#event")).not.toHaveAttribute("aria-busy");
  await expect(rows(page).first()).toHaveAttribute("aria-current");

  await page.unrouteAll();
  await rows(page).last().click();
  await expect(page).toHaveURL("/events/orders/1");
  await expect(failure).toBeHidden();
});

test("a list that cannot be loaded says why, and keeps its rows", async ({ page, relay }) => {
  await sendCharges(relay);
  await openLive(page, "/events/orders/2");
  await sendOrder(relay);
  const showNew = () => page.getByRole("link", { name: "1 new event" }).click();
  const failure = alert(page, "The list could not be loaded.");

  await respondWithError(page, "/events");
  await showNew();
  await expect(failure).toContainText("status 502");
  await expect(rows(page)).toHaveCount(2);
  await checkView(page, "list-not-loaded");

  await page.unrouteAll();
  await showNew();
  await expect(rows(page)).toHaveCount(3);
  await expect(failure).toBeHidden();
});

test("completions report an error, a silent server and the end of the session", async ({
  page,
  relay,
}) => {
  await sendCharges(relay);
  await page.goto("/events");
  // A failed refresh of the counts would take the place of the message, so pause the list.
  await page.locator("#live-state").click();

  const box = page.getByRole("searchbox");
  const failure = alert(page, "Completions could not be loaded.");

  await respondWithError(page, /completions/);
  await box.fill("c");
  await expect(failure).toContainText("status 502");

  await staySilent(page, /completions/, () => box.fill("ch"));
  await expect(failure).toContainText("did not respond");

  await page.unrouteAll();
  await box.fill("charge.s");
  await expect(page.getByRole("option", { name: "type=charge.succeeded" })).toBeVisible();
  await expect(failure).toBeHidden();

  await page.context().clearCookies();
  await box.fill("charge.su");
  await expect(failure).toContainText("Your session has ended.");
});

test("a form without a response says so, and keeps its input", async ({
  page,
  relay,
  warehouse,
}) => {
  await sendOrder(relay);
  await page.goto(`/subscriptions/${warehouse.id}/settings`);
  await unfold(page, "Transformation");
  const script = "function handler(webhook) { return webhook; }";
  const field = page.getByLabel("Script", { exact: true });
  await field.fill(script);

  const preview = button(page, "Preview script");
  const result = page.locator("#script-preview");
  await staySilent(page, await preview.getAttribute("formaction"), () => preview.click());
  await expect(result).toContainText("did not respond");
  await expect(field).toHaveValue(script);

  await page.unrouteAll();
  await preview.click();
  await expect(result).toContainText("o-live");
});
