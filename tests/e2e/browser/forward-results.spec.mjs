// Developers who each have their own `hooksctl forward` and their own handler.
import { expect } from "@playwright/test";
import { press, see } from "../kit/browser.mjs";
import { test as base } from "./support/fixtures.mjs";
import {
  PHONE,
  WIDE,
  button,
  checkView,
  markPage,
  openLive,
  reloadUntil,
  rows,
  tab,
} from "./support/pages.mjs";

const EVENT = "/events/billing/1";
const REFUND = { id: "re_1", amount: 2599, currency: "eur" };

const test = base.extend({
  /** Signs up a developer, starts her `forward`, and opens the event once she can send it to her laptop. */
  newDeveloper: ({ relay, newMember, newReceiver }, use) =>
    use(async (name, status, ...flags) => {
      const page = await newMember(name, "billing");
      const handler = await newReceiver(status);
      await relay.forward(`${name}@example.com`, "billing", handler.url, ...flags);
      await reloadUntil(page, EVENT, button(page, "Replay to my laptop"));
      return { page, handler };
    }),
});
test.use({ viewport: WIDE });

test("two developers send an event to their own laptops, and each sees whose result is whose", async ({
  relay,
  newDeveloper,
}) => {
  await relay.send("billing", "refund.created", REFUND);
  const dana = await newDeveloper("dana", 200, "--where", "type=refund.created");
  const emre = await newDeveloper("emre", 400);

  await press(dana.page, "Replay to my laptop");
  await expect(dana.page.getByRole("link", { name: "Your laptop 200 OK" })).toBeVisible();
  await emre.page.keyboard.press("l");
  await see(emre.page, "Failed on your laptop");
  await see(emre.page, "responded with 400 Bad Request");
  expect(dana.handler.bodies).toHaveLength(1);
  expect(emre.handler.bodies).toHaveLength(1);
  await checkView(emre.page, "laptop-failed");

  await dana.page.goto(`${EVENT}?tab=deliveries`);
  const steps = dana.page.locator("#timeline summary");
  await expect(steps.first()).toHaveText(/^Your laptop.*200/s, { useInnerText: true });
  await expect(steps.last()).toHaveText(/^Laptop of emre@example.com.*400/s, {
    useInnerText: true,
  });
  await steps.last().click();
  await checkView(dana.page, "laptop-timeline");

  await dana.page.goto("/");
  await expect(
    dana.page.locator(".target", { hasText: /^Your laptop hooksctl forward/ }),
  ).toBeVisible();
  await checkView(dana.page, "laptop-overview");
});

test("an event that forward's filter excludes gets no result, and the page says so", async ({
  relay,
  newDeveloper,
}) => {
  await relay.send("billing", "refund.failed", REFUND);
  const dana = await newDeveloper("dana", 200, "--where", "type=refund.created");
  const emre = await newDeveloper("emre", 400);

  await dana.page.setViewportSize(PHONE);
  await press(dana.page, "Replay to my laptop");
  await see(dana.page, "No result from your laptop");
  await checkView(dana.page, "laptop-no-result-phone");
  expect(dana.handler.bodies).toEqual([]);
  expect(emre.handler.bodies).toEqual([]);
});

test("rows follow each developer's own results, also when an old event is sent again", async ({
  relay,
  newDeveloper,
}) => {
  await relay.send("billing", "refund.created", REFUND);
  const dana = await newDeveloper("dana", 500);
  const emre = await newDeveloper("emre", 202);
  await openLive(dana.page, "/events");
  await emre.page.goto("/sources/billing");
  const expectSamePage = await markPage(dana.page);
  await see(dana.page, "Results from your laptop");
  await expect(tab(dana.page, "Failures")).toHaveCount(0);

  await relay.send("billing", "refund.updated", { id: "re_2" });
  await expect(rows(dana.page)).toHaveText([/Failed on your laptop: 500/, /No result/]);
  await checkView(dana.page, "laptop-rows");

  // The live stream has never carried this event.
  dana.handler.status = 200;
  await relay.run("replay", "billing/1", "--listeners");
  await expect(rows(dana.page).last()).toContainText("Your laptop: 200");
  await expect(rows(emre.page).last()).toContainText("Your laptop: 202");
  await expectSamePage();

  await rows(dana.page).first().click();
  await press(dana.page, "Replay to my laptop");
  await expect(rows(dana.page).first()).toContainText("Your laptop: 200");
});

test("the laptop's result is in view above two failed subscriptions", async ({
  relay,
  newDeveloper,
  newReceiver,
}) => {
  const broken = await newReceiver(500);
  await relay.subscribe("ledger", "billing", broken.url);
  await relay.subscribe("mailer", "billing", broken.url);
  await relay.send("billing", "refund.created", REFUND);
  await relay.untilDeliveries(2, "failed");
  const { page } = await newDeveloper("dana", 200);

  await press(page, "Replay to my laptop");
  const results = page.locator("#result > *");
  await expect(results).toHaveText([/Your laptop 200 OK/, /Not delivered/, /Not delivered/]);
  await expect(results.first()).toBeInViewport({ ratio: 0.99 });
});
