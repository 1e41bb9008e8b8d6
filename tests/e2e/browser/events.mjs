// Working through the events of GitHub and Stripe: titles, the list beside an event, search and its completions.
import assert from "node:assert/strict";
import { Mouse, go, isLive, newPage, rows, see } from "./browser.mjs";
import { until } from "./relay.mjs";
import { send } from "./sources.mjs";

const address = "customer@example.com";
const viewport = { width: 1280, height: 800 };

const repository = {
  id: 7001,
  name: "shop",
  full_name: "acme/shop",
  private: true,
  default_branch: "main",
};
const pullRequest = (action, number) => ({
  action,
  number,
  pull_request: {
    number,
    state: "open",
    title: "Add VAT to invoices",
    html_url: `https://github.com/acme/shop/pull/${number}`,
    body: "Invoices now show the VAT of each line. The totals stay the same, and existing invoices do not change.",
    head: { ref: "vat" },
    base: { ref: "main" },
  },
  repository,
});
export const invoice = (customer, amount, currency, email = `${customer}@example.com`) => ({
  id: `in_1Q${amount}`,
  object: "invoice",
  customer,
  customer_email: email,
  amount_due: amount,
  amount_paid: amount,
  currency,
  status: "paid",
  subscription: "sub_1Q4821",
});

const github = (relay, type, body) => relay.send("github", type, body);
export const stripe = (relay, type, object) =>
  send(`${relay.ingest}/ingest/stripe`, "whsec_walkSecretOfStripe0123456789", {
    id: `evt_${object.id.slice(3)}`,
    object: "event",
    type,
    data: { object },
    livemode: true,
  });

export const open = async (admin, options) =>
  newPage({ viewport, storageState: await admin.context().storageState(), ...options });
const heading = (on, name) => on.getByRole("heading", { name, exact: true }).waitFor();
/** Waits until the page shows this event, has its address, and marks its row. */
async function shows(on, name) {
  await on.locator("#event:not([aria-busy]) header").getByText(name, { exact: true }).waitFor();
  await on.locator(`.row > [aria-current][title^="${name},"]`).waitFor();
  await on.waitForURL((url) => url.pathname === `/events/${name}`);
}

/** Sends github/1 to github/6 and stripe/1 to stripe/6. All are delivered, except stripe/5. */
export async function providerEvents({ relay, admin, step, forwarded, accounting }) {
  relay.run("push", "add", "github", forwarded.url, "--name", "ci");
  relay.run("push", "add", "stripe", accounting.url, "--name", "accounting");
  await go(admin, "/events");
  await isLive(admin);
  await github(relay, "pull_request", pullRequest("opened", 11));
  await stripe(relay, "invoice.paid", invoice("cus_088", 4900, "usd", address));
  await github(relay, "issues", { action: "closed", issue: { number: 9 }, repository });
  await stripe(relay, "customer.created", { id: "cus_131", object: "customer" });
  await github(relay, "release", {
    action: "published",
    release: { tag_name: "v2.4.0" },
    repository,
  });
  await stripe(relay, "charge.refunded", {
    id: "ch_3Q1200",
    object: "charge",
    customer: "cus_097",
    amount: 1200,
    amount_refunded: 1200,
    currency: "gbp",
  });
  await github(relay, "push", { ref: "refs/heads/main", repository });
  await stripe(relay, "invoice.paid", invoice("cus_131", 3200, "jpy"));
  await github(relay, "pull_request", pullRequest("opened", 12));
  for (const title of ["pull_request opened acme/shop #12", /invoice.paid cus_131.* 3,200 JPY/])
    await rows(admin).filter({ hasText: title }).waitFor();
  step("live rows say what happened");

  const listed = (state, count) =>
    until(
      `${count} of Stripe's events to be ${state}`,
      async () => {
        await go(admin, `/events?source=stripe&push=${state}`);
        return (
          (await rows(admin)
            .filter({ hasNotText: /retry|due now|sending/ })
            .count()) === count
        );
      },
      60,
    );
  await listed("delivered", 4);
  accounting.status = 503;
  await stripe(relay, "invoice.paid", invoice("cus_123", 2599, "eur", address));
  await listed("failed", 1);
  await see(admin, "503 · gave up");
  accounting.status = 200;
  await github(relay, "issue_comment", { action: "created", issue: { number: 12 }, repository });
  await stripe(relay, "charge.succeeded", {
    id: "ch_3Q1850",
    object: "charge",
    customer: "cus_140",
    amount: 1850,
    currency: "eur",
  });
  await listed("delivered", 5);
  await until(
    "GitHub's events to be delivered",
    async () => {
      await go(admin, "/events?source=github&push=delivered");
      return (await rows(admin).count()) === 6;
    },
    60,
  );
}

export async function fromAddressToRetry({ admin, step, picture }) {
  const on = await open(admin);
  await go(on, "/events/stripe/5");
  await isLive(on);
  for (const colorScheme of ["dark", "light"]) {
    await on.emulateMedia({ colorScheme });
    await picture(on, `event-${colorScheme}`);
  }

  await go(on, "/events");
  const hand = new Mouse(on);
  const box = await hand.sees(on.getByRole("searchbox"));
  await box.fill(address);
  await box.press("Enter");
  await on.waitForURL(/q=customer/);
  assert.equal(await rows(on).count(), 2);
  await hand.click(rows(on).filter({ hasText: /cus_123.*accounting · 503 25.99 EUR/ }));
  await hand.sees(on.getByText("Not delivered to accounting"));
  await hand.click(on.getByRole("button", { name: "Retry now" }));
  await see(on, "Retry started.");
  await on
    .locator("#result")
    .getByRole("link", { name: "Delivered to accounting" })
    .waitFor({ timeout: 60_000 });
  await on.locator("#event-stripe-5 .result", { hasText: "Delivered" }).waitFor();
  assert.equal(await rows(on).count(), 2, "the list keeps the search");
  await on.context().close();
  step(
    `from an e-mail address to the failed delivery and its retry: a search and ${hand.clicks} clicks`,
  );
}

export async function splitView({ relay, admin, step }) {
  const on = await open(admin);
  await go(on, "/events/stripe/6");
  await on.waitForLoadState();
  await isLive(on);
  await on.evaluate(() => {
    window.firstLoad = true;
  });
  await on.keyboard.press("j");
  await shows(on, "github/6");
  await on.keyboard.press("j");
  await shows(on, "stripe/5");
  await on.keyboard.press("3");
  await on.waitForURL(/tab=headers/);
  await on.keyboard.press("k");
  await shows(on, "github/6");
  await on.locator("#body").getByText("x-github-event").waitFor();
  await on.goBack();
  await shows(on, "stripe/5");
  await on.goBack();
  await on.locator("#body").getByText(address).waitFor();
  await on.goBack();
  await shows(on, "github/6");
  assert.equal(await on.title(), "issue_comment created · Events · hooks");
  await on.goForward();
  await shows(on, "stripe/5");
  await github(relay, "pull_request", pullRequest("closed", 12));
  await on.getByRole("link", { name: "1 new event" }).click();
  await rows(on).getByText("pull_request closed").click();
  await shows(on, "github/7");
  await on.getByRole("button", { name: "Copy the payload" }).first().waitFor();

  // After the last row, the list continues.
  const last = await rows(on).last().getAttribute("href");
  await rows(on).last().click();
  await shows(on, last.replace("/events/", ""));
  const next = await on.locator("[data-key=j]").getAttribute("href");
  await on.keyboard.press("j");
  await shows(on, next.replace("/events/", ""));
  await isLive(on);
  await on.keyboard.press("Escape");
  await on.waitForURL((url) => url.pathname === "/events");
  assert.equal(await on.locator("#event").count(), 0);
  await on.goBack();
  await shows(on, next.replace("/events/", ""));
  assert.equal(await on.evaluate(() => window.firstLoad), true, "the page was loaded again");
  await on.context().close();
  step("j, k and the back button move through the list beside an event, without a page load");

  const plain = await open(admin, { javaScriptEnabled: false });
  await go(plain, "/events/stripe/6?source=stripe");
  await rows(plain).getByText("charge.refunded").click();
  await heading(plain, "charge.refunded");
  assert.equal(await rows(plain).count(), 6);
  await plain.context().close();
  step("the list is beside an event without scripts, too");
}

export async function searchBox({ admin, step, picture }) {
  const on = await open(admin);
  await go(on, "/events?source=stripe");
  const box = on.getByRole("searchbox");
  await box.fill("invoice.p");
  await on.getByRole("option", { name: "type=invoice.paid" }).waitFor();
  await box.press("ArrowDown");
  await box.press("Enter");
  assert.equal(await box.inputValue(), "type=invoice.paid");
  await box.fill("type=invoice.paid curr");
  const field = on.getByRole("option", { name: "body.data.object.currency" });
  await field.waitFor();
  await picture(on, "events-completions");
  await field.click();
  await on.keyboard.type("=jpy");
  await box.press("Enter");
  await on.waitForURL(/jpy/);
  assert.deepEqual(await rows(on).locator(".about").allInnerTexts(), ["cus_131"]);
  const [download] = await Promise.all([
    on.waitForEvent("download"),
    on.getByRole("link", { name: "Export" }).click(),
  ]);
  const lines = Buffer.concat(await (await download.createReadStream()).toArray())
    .toString()
    .trim()
    .split("\n");
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).sequence),
    [4],
  );
  await on.context().close();
  step("the search box completes types and fields, and the list is exported with its search");
}
