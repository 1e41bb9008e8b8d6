// Why deliveries fail, retrying those with one cause, and deliveries beside their list.
import assert from "node:assert/strict";
import { Mouse, go, newPage, rows, see } from "./browser.mjs";
import { receiver, until } from "./relay.mjs";

const crash = JSON.stringify({
  error: "TypeError: Cannot read properties of undefined (reading 'customer')",
  stack: "at bookInvoice (/srv/ledger/src/webhooks/invoices.js:42:18)",
});

export default async function failures({ relay, admin, step, picture }) {
  const ledger = await receiver(500);
  relay.run(
    "push",
    "add",
    "billing",
    ledger.url,
    "--name",
    "bookkeeping",
    "--record-response",
    "1024",
    "--where",
    "type=ledger.*",
  );
  const on = await newPage({
    viewport: { width: 1440, height: 900 },
    storageState: await admin.context().storageState(),
  });
  const link = (name) => on.getByRole("link", { name, exact: true });
  const pictures = async (name) => {
    await picture(on, name);
    await on.setViewportSize({ width: 390, height: 844 });
    await on.emulateMedia({ colorScheme: "dark" });
    await picture(on, `${name}-phone`);
    await on.setViewportSize({ width: 1440, height: 900 });
    await on.emulateMedia({ colorScheme: "light" });
  };
  await go(on, "/push");
  const overview = await link("bookkeeping").getAttribute("href");
  for (const [status, text, count] of [
    [500, crash, 3],
    [422, '{"error":"unknown currency"}', 2],
  ]) {
    Object.assign(ledger, { status, text });
    for (let n = 0; n < count; n += 1)
      await relay.send("billing", "ledger.booked", { id: `in_${status}_${n}` });
    await until(
      `deliveries to fail with ${status}`,
      async () => {
        await go(on, overview);
        return (await on.getByText(`${status} × ${count} · failed`).count()) > 0;
      },
      60,
    );
  }
  const hand = new Mouse(on);
  await hand.sees(on.getByText(crash));
  await pictures("failures");
  await hand.click(link("500 × 3"));
  await see(on, "Cause 500");
  await picture(on, "failures-list");
  await hand.click(rows(on).first());
  await hand.sees(on.locator("#result").getByText(crash));
  await on.keyboard.press("2");
  await hand.sees(on.locator("#timeline").getByText("× 2"));
  const beside = rows(on);
  assert.equal(await beside.count(), 3);
  await pictures("failures-delivery");
  step("failures are grouped by cause, with the whole error, and equal attempts share a line");

  await on.evaluate(() => {
    window.isSamePage = true;
  });
  const second = await beside.nth(1).getAttribute("href");
  await on.keyboard.press("j");
  await on.waitForURL((url) => url.pathname + url.search === `${second}&tab=deliveries`);
  assert.ok(await on.evaluate(() => window.isSamePage));
  Object.assign(ledger, { status: 200, text: "" });
  await on.keyboard.press("t");
  await see(on, "Retry started.");
  await on.waitForLoadState();
  assert.equal(await beside.count(), 2, "the list keeps its filter");
  await on.keyboard.press("j");
  await see(on, "Not delivered to bookkeeping");
  await picture(on, "failures-event");
  step("failures open beside their list, and a key retries one");

  await hand.click(link("Retry the 2 with the cause 500"));
  await hand.click(on.getByRole("button", { name: "Retry 2 failed deliveries" }));
  await see(on, "Retry started for 2 deliveries.");
  await go(on, overview);
  await link("422 × 2").waitFor();
  assert.equal(await on.locator(".causes li").count(), 1);
  await until("the retries to arrive", () => ledger.got.length >= 13);
  step("the deliveries with one cause are retried in two clicks");

  await hand.click(link("422 × 2"));
  await see(on, "Cause 422");
  await hand.click(rows(on).first());
  await see(on, "Not delivered to bookkeeping");
  const event = new URL(on.url()).pathname.replace("/events/", "");
  relay.run("deliveries", "retry", event, "--subscription", "bookkeeping");
  // An event without open deliveries is refreshed only every 15 seconds.
  await rows(on).first().getByText("Delivered: delivered").waitFor({ timeout: 60_000 });
  const refresh = link("This list has changed. Refresh it");
  await refresh.waitFor({ timeout: 60_000 });
  assert.equal(await rows(on).count(), 2);
  await pictures("failures-repaired");
  step("beside an open event, the rows stay in place, and the list says that it has changed");

  await hand.click(refresh);
  await link("Retry the 1 with the cause 422").waitFor();
  assert.equal(await rows(on).count(), 1);
  assert.ok(await refresh.isHidden());
  await see(on, "Delivered to bookkeeping");
  step("refreshing the list leaves the event open");

  await hand.click(rows(on).first());
  await see(on, "Not delivered to bookkeeping");
  await on.locator("nav.main").hover();
  await on.keyboard.press("Escape");
  Object.assign(ledger, { status: 422, text: '{"error":"unknown currency"}' });
  await relay.send("billing", "ledger.booked", { id: "in_422_later" });
  await refresh.waitFor({ timeout: 60_000 });
  await on.evaluate(() => document.activeElement.blur());
  await until("the new row", async () => (await rows(on).count()) === 2, 60);
  await until("its last attempt", () => ledger.got.length >= 16);
  Object.assign(ledger, { status: 200, text: "" });
  step("the keyboard holds the rows too, and they are refreshed once it has left them");

  const subscription = overview.replace("/push/", "");
  await go(on, `/events/${event}?subscription=${subscription}&push=pending`);
  assert.equal(await rows(on).count(), 0);
  relay.run("push", "pause", "bookkeeping");
  await relay.send("billing", "ledger.late", {});
  await rows(on).first().waitFor({ timeout: 60_000 });
  relay.run("push", "resume", "bookkeeping");
  await until("the late event to arrive", () => ledger.got.length >= 17);
  step("an empty list gets its first row although an event is open");

  await go(on, "/events?push=failed&type=ledger.booked");
  assert.equal(await on.locator("#live-state").count(), 0);
  ledger.stop();
  await on.context().close();
  step("a search in Failed is not repeated, so it does not claim to be live");
}
