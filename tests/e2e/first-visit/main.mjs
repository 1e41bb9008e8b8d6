// A new user's first ten minutes. The test plays Stripe's part, and the handler uses Stripe's SDK. Every address and
// command comes from the pages. With HOOKS_SHOTS, it saves a screenshot of each page in that folder.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import Stripe from "stripe";
import * as browser from "../kit/browser.mjs";
import { hooksctl, program, run, urls } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";

const { findings, go, press, see } = browser;
const SECRET = ["whsec", "firstVisitSecretOfStripe0123456789"].join("_");
const { webhooks } = new Stripe("sk_test_unused");

/** A handler that was written for Stripe, and knows nothing of hooks. */
const handler = { accepted: [], isBroken: true };
const server = createServer(async (request, response) => {
  try {
    const signature = request.headers["stripe-signature"];
    const event = webhooks.constructEvent(await buffer(request), signature, SECRET);
    if (handler.isBroken) return response.writeHead(500).end("TypeError: ledger is undefined");
    handler.accepted.push(event.id);
    response.end('{"received":true}');
  } catch (error) {
    response.writeHead(400).end(error.message);
  }
});
await new Promise((ready) => server.listen(0, "127.0.0.1", ready));
const handlerUrl = `http://localhost:${server.address().port}/webhooks`;

let sent = 0;
async function stripeSends(address, type, amount = 2599) {
  sent += 1;
  const object = {
    id: `in_${sent}`,
    customer: `cus_${sent % 3}`,
    amount_paid: amount,
    currency: "eur",
  };
  const payload = JSON.stringify({ id: `evt_${sent}`, object: "event", type, data: { object } });
  const signature = webhooks.generateTestHeaderString({ payload, secret: SECRET });
  const headers = { "Content-Type": "application/json", "Stripe-Signature": signature };
  const response = await fetch(address, { method: "POST", headers, body: payload });
  assert.equal(response.status, 200, await response.text());
  return `evt_${sent}`;
}

/** Checks the page with axe, and that it fits a desktop and a phone. */
async function look(on, name) {
  const shots = process.env.HOOKS_SHOTS;
  for (const [width, height] of [
    [390, 844],
    [1440, 900],
  ]) {
    await on.setViewportSize({ width, height });
    if (shots) await on.screenshot({ path: join(shots, `${name}-${width}.png`), fullPage: true });
    const over = await on.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
    assert.ok(over <= 0, `${name} is ${over} px wider than ${width}`);
  }
  assert.deepEqual(await findings(on), [], name);
}

/** Runs a command that a page shows. */
const runShown = async (element) =>
  run("sh", ["-c", (await element.textContent()).replace(/^hooksctl/, program)]);
const currentStep = (on, name) => on.locator("[aria-current=step]", { hasText: name }).waitFor();

async function sampleEvent(on) {
  await on.goto((await hooksctl("open")).match(/http\S+/)[0]);
  await on.getByRole("button").click();
  await currentStep(on, "See an event arrive");
  await look(on, "start");

  await on.getByRole("button", { name: "Copy the command" }).first().click();
  await runShown(on.locator("#send"));
  await currentStep(on, "Get it to your handler");
  await see(on, "1 stored");
  await look(on, "start-next");
  console.log("the steps stay after the first event, and the first is ticked without a reload");
}

/** Returns the address that the page gives Stripe's CLI. */
async function connectStripe(on) {
  await on.getByRole("link", { name: "Stripe" }).click();
  await see(on, "Stripe will send to this address");
  await look(on, "add-source");
  await press(on, "Add source");

  const address = await browser.sourceAddress(on);
  await look(on, "setup");
  await on.getByLabel("Secret", { exact: true }).fill(SECRET);
  await press(on, "Save secret");
  await currentStep(on, "Send an event");

  for (const type of ["invoice.paid", "invoice.created", "charge.refunded", "invoice.paid"]) {
    await stripeSends(address, type);
  }
  await see(on, "It works.");
  await look(on, "setup-works");

  await go(on, "/");
  await see(on, "One step is left");
  await look(on, "last-step");
  await on.getByRole("link", { name: "Deliver to a URL instead" }).click();
  console.log("a source for Stripe is added, and the overview names the one step that is left");
  return address;
}

async function subscribe(on) {
  assert.equal(await on.getByLabel("From").inputValue(), "stripe");
  await on.getByLabel("To this URL").fill(handlerUrl);
  await see(on, "4 of the newest 4 events match");

  await on.getByLabel("Only these types").check();
  await on.getByLabel("Other types").fill("invoice.payed");
  await see(on, "None of the newest 4 events would be sent.");
  await see(on, "The nearest one is invoice.paid.");
  await look(on, "no-match");

  await on.getByLabel("Other types").press("Enter");
  await on.getByRole("checkbox", { name: "invoice.payed" }).uncheck();
  await on.getByRole("checkbox", { name: "invoice.paid" }).check();
  await on.getByRole("checkbox", { name: "charge.refunded" }).check();
  await on.getByRole("switch", { name: "In order for each customer" }).check();
  await see(on, "3 of the newest 4 events match");
  await see(on, "--ordering-key data.object.customer");
  await look(on, "new-subscription");
  await press(on, "Create subscription");
  console.log("the form warns of a mistyped type, and previews the ticked ones");
}

async function testDelivery(on) {
  await see(on, "Your handler keeps its Stripe secret");
  const relaySecret = await on.locator("#secret").textContent();
  const shownRequest = await on.locator(".requests").textContent();
  assert.ok(shownRequest.includes("Stripe-Signature:") && !shownRequest.includes("v1="));
  await look(on, "subscribed");
  assert.deepEqual(JSON.parse(`[${await hooksctl("deliveries", "list", "--json")}]`), []);

  await press(on, "Deliver this event");
  await see(on, "holds back later events with the same ordering key");
  await see(on, "TypeError: ledger is undefined");
  await on.getByRole("link", { name: "Cancel…" }).waitFor();
  await look(on, "subscribed-failed");

  handler.isBroken = false;
  // A retry of the relay's own may come first, and take the button away.
  await on
    .getByRole("button", { name: "Retry now" })
    .click({ timeout: 2000 })
    .catch(() => {});
  await see(on, "Your handler accepted it.");
  assert.deepEqual(handler.accepted, ["evt_4"]);
  assert.equal(await on.locator("#secret").textContent(), relaySecret);
  await look(on, "subscribed-accepted");
  console.log("a test fails, is retried and arrives, on the page that still has the secret");
}

async function newEvent(on, address) {
  await on.getByRole("link", { name: "Watch events arrive" }).click();
  await browser.isLive(on);
  await stripeSends(address, "invoice.created");
  const id = await stripeSends(address, "invoice.paid", 4900);
  await until("the new event", () => handler.accepted.includes(id));
  assert.deepEqual(handler.accepted, ["evt_4", id]);

  await until("the steps to end", async () => {
    await go(on, "/");
    return (await on.locator("#first-steps").count()) === 0;
  });
  await on.getByRole("link", { name: "stripe-localhost" }).waitFor();
  await look(on, "overview");
  console.log("a new event reaches Stripe's SDK, and the steps are gone");
}

/** The same form and test, where each result needs a page of its own. */
async function withoutScripts(signedIn) {
  const storageState = await signedIn.context().storageState();
  const on = await browser.newPage({ storageState, javaScriptEnabled: false });
  await go(on, "/subscriptions/new");
  await on.getByLabel("To this URL").fill(handlerUrl);
  await on.getByLabel("Only these types").check();
  await on.getByRole("checkbox", { name: "charge.refunded" }).check();
  await press(on, "Update preview");
  await see(on, "1 of the newest 6 events matches");
  await press(on, "Create subscription");

  const opened = on.waitForEvent("popup");
  await press(on, "Deliver this event");
  await see(await opened, "Test of stripe-localhost-2");
  await until("the test", () => handler.accepted.includes("evt_3"));
  await on.locator("#secret").waitFor({ state: "attached" });
  console.log("without scripts, the test opens another tab");
}

try {
  await browser.open(urls.inspector);
  const on = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  await sampleEvent(on);
  const address = await connectStripe(on);
  await subscribe(on);
  await testDelivery(on);
  await newEvent(on, address);
  await withoutScripts(on);
  assert.deepEqual(browser.noise, []);
} finally {
  await browser.close();
  server.close();
}
