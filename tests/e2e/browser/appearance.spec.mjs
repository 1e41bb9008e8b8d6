// Opens every page in both themes, wide and narrow. Checks that it fits the window, can be used by keyboard, and has no
// axe findings. With HOOKS_SHOTS, also saves screenshots in that folder.
import { expect } from "@playwright/test";
import { findings, press, signUp, sourceAddress } from "../kit/browser.mjs";
import { SIGNED_OUT, test as base } from "./support/fixtures.mjs";
import { focusProblems } from "./support/focus.mjs";
import { PAST_SAMPLES } from "./support/history.mjs";
import { PHONE, reloadUntil, rows, saveShot, statusOf } from "./support/pages.mjs";
import { STRIPE_SECRET } from "./support/relay.mjs";
import { deliverProviderEvents, sendForgery, sendMarkup, sendOrder } from "./support/samples.mjs";

/** The default rules of axe that depend on colours. */
const COLOUR_RULES = ["color-contrast", "link-in-text-block"];

const test = base.extend({
  /** Checks the page at a path. `name` is for a page whose path later shows something else. */
  check: async ({ page, newPage }, use) => {
    const windows = { desktop: page, phone: await newPage({ viewport: PHONE }) };

    await use(async (path, { status = 200, name = path } = {}) => {
      for (const [size, sizedPage] of Object.entries(windows)) {
        expect(await statusOf(sizedPage, path), path).toBe(status);
        await checkThemes(sizedPage, name, size);
      }
    });
  },
});
test.slow();

/** Returns the name of the screenshot. */
function nameOf(path) {
  const known = path
    .replace(/(sub|dlv)_\w+/, "one")
    .replace(/rejected\/\d+/, "rejected")
    .replace(/[?&]subscription=\w+/, "-subscription")
    .replace(/[?&](\w+=)?/g, "-")
    .replace(/#.*/, "");
  return known.replace(/[^a-z0-9]+/gi, "-").replace(/^-|-$/g, "") || "overview";
}

/** Checks the open page. The dark theme changes only colours, so axe checks only those in it, at one size. */
async function checkThemes(page, name, size) {
  // Light is last, because the Tab key changes the page.
  for (const theme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme: theme });
    await saveShot(page, `${nameOf(name)}-${size}-${theme}`, { fullPage: true });

    const over = await page.evaluate(
      () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
    );
    const problems = over > 0 ? [`is ${over} px too wide`] : [];
    if (theme === "light") problems.push(...(await findings(page)));
    if (size === "desktop" && theme === "dark")
      problems.push(...(await findings(page, COLOUR_RULES)));
    if (size === "desktop" && theme === "light") problems.push(...(await focusProblems(page)));

    expect.soft(problems, `${name} on a ${size}, ${theme}`).toEqual([]);
  }
}

test.describe("without an account", () => {
  test.use({ storageState: SIGNED_OUT });

  test("the pages of the first visit and of signing in are accessible", async ({
    relay,
    check,
    newPage,
  }) => {
    await check("/login", { name: "/first-visit" });

    await signUp(await newPage(), await relay.run("admin", "init"), "ada@example.com", "Ada");
    await check("/login");
    await check("/signup?code=abc");
  });
});

test("the first steps and the guide are accessible", async ({ check }) => {
  await check("/", { name: "/first-run" });
  await check("/help/guides/deliver");
  await check("/help?q=rotate+secret");
  await check("/help/concepts/ordering");
});

test.describe("with traffic", () => {
  test.beforeEach(async ({ relay, warehouse, newReceiver }) => {
    await relay.sendMany(50, "billing", "filler");
    const shop = await newReceiver(200);
    await deliverProviderEvents(relay, { ci: shop, accounting: await newReceiver(200) });

    // Each of three orders fails for the warehouse, reaches the shop, and waits for the archive.
    warehouse.status = 503;
    await relay.subscribe("shop", "orders", shop.url);
    await relay.subscribe("archive", "orders", shop.url);
    await relay.run("subscriptions", "pause", "archive");
    await relay.send("orders", "push", { data: { id: "o-1" } });
    await sendOrder(relay);
    await sendMarkup(relay);
    await sendForgery(relay);
    await relay.untilDeliveries(4, "failed");

    await relay.forward("ada@example.com", "orders", shop.url);
    await relay.sql(PAST_SAMPLES);
  });

  test("the lists of events and their actions are accessible", async ({ check, warehouse }) => {
    await check("/events");
    await check("/events?state=failures");
    await check("/events?state=waiting");
    await check("/events?q=arrived_live&last=24h");
    await check(`/events?subscription=${warehouse.id}&state=failures`);
    await check(`/events?subscription=${warehouse.id}&state=failures&cause=503`);
    await check("/events/replay?id=orders/1&id=orders/2");
    await check("/events/orders/1/replay");
    await check("/deliveries/retry?state=failures");
    await check("/deliveries/cancel?state=waiting");
  });

  test("the pages of an event are accessible", async ({ page, check }) => {
    await page.goto("/events?state=failures");
    const failed = await rows(page).first().getAttribute("href");

    await check(failed);
    await check(`${failed}&tab=deliveries`);
    await check("/events/github/1");
    await check("/events/orders/2");
    await check("/events/orders/2/compare?with=1");
    await check("/events/orders/3");
    await check("/events/orders/3?view=hex");
    await check("/events/orders/3?tab=headers");
    await check("/events/nowhere/1", { status: 404 });
  });

  test("the pages of sources and rejected requests are accessible", async ({
    page,
    relay,
    check,
  }) => {
    const addSource = async (name, provider, secret) => {
      await page.goto(`/sources?new&name=${name}`);
      await page.getByRole("radio", { name: provider, exact: true }).check();
      await page.getByLabel("Secret (optional)").fill(secret);
      await press(page, "Add source");
      return sourceAddress(page);
    };
    await addSource("code", "GitHub", "");
    const url = await addSource("payments", "Stripe", STRIPE_SECRET);
    await expect.poll(() => relay.sendAsStripe({ url })).toBe(200);

    await check("/sources");
    await check("/sources?new");
    await check("/sources/orders");
    await check("/sources/payments");
    await check("/sources/code/setup");
    await check("/sources/payments/settings");
    await check("/sources/payments/rotate");
    await check("/sources/payments/settings/recover");
    await check("/sources/payments/delete");

    const forgeries = "/rejected?source=orders&cause=bad_signature";
    const request = page.locator("tbody td.lead a");
    await reloadUntil(page, forgeries, request);
    await check(await request.getAttribute("href"));
    await check(forgeries);
    await check("/rejected");
  });

  test("the overview and the pages of subscriptions and accounts are accessible", async ({
    check,
    warehouse,
    newMember,
  }) => {
    const bob = await newMember("bob", "orders");
    await bob.close();

    await check("/");
    await check("/?span=day");
    await check("/jump?q=stripe");

    await check("/subscriptions");
    await check("/subscriptions/new");
    await check("/subscriptions?alerts");
    await check(`/subscriptions/${warehouse.id}`);
    await check(`/subscriptions/${warehouse.id}/balance?outcome=all`);
    await check(`/subscriptions/${warehouse.id}/settings`);

    await check("/tokens?include_revoked=1");
    await check("/tokens?new");
    await check("/users");
    await check("/users?new");
    await check("/audit");
    await check("/me");
    await check("/device");
  });
});

test("on a phone, a long status or URL leaves room for names and for the next row", async ({
  relay,
  warehouse,
  newPage,
}) => {
  const id = await relay.subscribe(
    "accounting",
    "billing",
    `${warehouse.url}/${"long/".repeat(30)}`,
  );
  await relay.sendMany(12, "orders", "push");
  await relay.untilDeliveries(12, "failed");
  await relay.run("subscriptions", "pause", "warehouse");
  await relay.sendMany(12, "orders", "push");

  const phone = await newPage({ viewport: { width: 320, height: 640 } });
  const isWhole = (element) => element.scrollWidth <= element.clientWidth;
  await phone.goto(`/subscriptions/${id}`);
  await saveShot(phone, "long-url");
  expect(await phone.locator("#header-facts .cut").first().evaluate(isWhole)).toBe(true);

  const row = phone.locator(".target", { hasText: "12 waiting" });
  await reloadUntil(phone, "/subscriptions", row);
  await saveShot(phone, "long-status");
  expect(await row.locator("b").evaluate(isWhole)).toBe(true);
  expect((await row.locator(".health").boundingBox()).height).toBeLessThanOrEqual(
    (await row.boundingBox()).height,
  );
});
