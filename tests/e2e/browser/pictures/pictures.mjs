// Makes the pictures of the guides.
import { press, see } from "../../kit/browser.mjs";
import { test as base } from "../support/fixtures.mjs";
import { reloadUntil } from "../support/pages.mjs";
import { STRIPE_SECRET } from "../support/relay.mjs";
import { deliverProviderEvents, invoice, sendStripe } from "../support/samples.mjs";
import { save } from "./save.mjs";

/** Pixels. Guides shrink a picture to their column, so more would make its text too small. */
const WIDTH = 960;
/** The pages of a task need this much for their two columns. */
const TASK_WIDTH = 1200;

const test = base.extend({
  /** This receiver acts as the proxy, so that its subscription can have a realistic URL. */
  accounting: async ({ newReceiver }, use) => {
    const accounting = await newReceiver(200);
    accounting.proxy = new URL(accounting.url).origin;
    accounting.url = "http://accounting.internal/webhooks";
    await use(accounting);
  },

  configuration: ({ accounting }, use) =>
    use(`
public_url: https://hooks.example.com
sources:
  stripe: {verifier: stripe, secret: ${STRIPE_SECRET}}
push:
  allow_destinations: [loopback]
  retry: {schedule: [1s]}
  proxy: ${accounting.proxy}
`),
});

/** Saves the top `height` pixels of the page for a guide. */
async function saveForGuide(page, name, height, width = WIDTH) {
  await page.setViewportSize({ width, height });
  await page.mouse.move(0, 0);
  await page.evaluate(() => {
    document.activeElement.blur();
    window.scrollTo(0, 0);
  });
  await save(page, "docs/screenshots", name);
}

/** Adds the source `github`. */
async function firstProvider(page, relay) {
  await page.goto("/sources?new");
  await page.getByRole("radio", { name: "GitHub", exact: true }).check();
  await page.getByLabel("Name", { exact: true }).fill("github");
  await page.getByLabel("Generate a secret").check();
  await saveForGuide(page, "add-source", 796, TASK_WIDTH);

  // The next page would show a generated secret.
  await page.getByLabel("Generate a secret").uncheck();
  await page.getByLabel("Secret (optional)").fill("walk-secret-of-github");
  await press(page, "Add source");
  await see(page, "Waiting for the first event");
  await relay.send("github", "ping", { repository: { full_name: "acme/shop" } });
  await see(page, "It works.");
  await page.goto("/sources/github/setup");
  await saveForGuide(page, "first-event", 608, TASK_WIDTH);
}

/** Lets deliveries to `accounting` fail, with two causes. */
async function outage(page, relay, accounting) {
  await page.goto("/subscriptions");
  const subscription = await page
    .getByRole("link", { name: "accounting" })
    .first()
    .getAttribute("href");

  let givenUp = 0;
  for (const [status, amounts] of [
    [500, [1500, 7400]],
    [503, [990, 12900, 4500, 2900, 5600]],
  ]) {
    accounting.status = status;
    for (const [n, amount] of amounts.entries())
      await sendStripe(relay, "invoice.paid", invoice(`cus_${status + n}`, amount, "eur"));
    givenUp += amounts.length;
    await reloadUntil(page, subscription, page.locator(`.stat.bad > b:text-is("${givenUp}")`));
  }

  // The page may have loaded while the last delivery was ending.
  await page.reload();
  await saveForGuide(page, "failures-by-cause", 528);

  await page.goto("/");
  await saveForGuide(page, "problems", 246);
}

async function newSubscription(page) {
  await page.goto("/subscriptions/new?source=stripe&where=type%3Dinvoice.paid");
  await page.getByLabel("To this URL").fill("https://billing.example.com/webhooks");
  await see(page, "hooksctl subscriptions add");
  await saveForGuide(page, "new-subscription", 720, TASK_WIDTH);
}

async function alerts(page) {
  await page.goto("/");
  await page.getByRole("link", { name: "Set up alerts" }).click();
  await page.getByLabel("Webhook URL").fill("https://hooks.slack.com/services/…");
  await saveForGuide(page, "set-up-alerts", 480);
}

test("the pictures of the guides are saved", async ({ page, relay, accounting, newReceiver }) => {
  await firstProvider(page, relay);
  await deliverProviderEvents(relay, { ci: await newReceiver(200), accounting });
  await relay.run("deliveries", "retry", "stripe/5", "--subscription", "accounting");
  await relay.untilDeliveries(12, "delivered");

  await outage(page, relay, accounting);
  await newSubscription(page);
  await alerts(page);
});
