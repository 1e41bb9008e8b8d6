// The steps of the test: the first administrator, a second user, live events, search, replays, failed deliveries,
// rejected requests, the audit log.
import assert from "node:assert/strict";
import { Mouse, Keys, go, isLive, password, newPage, press, rows, see, signIn, signUp } from "./browser.mjs";
import { receiver, until } from "./relay.mjs";

export const evil = "<img src=x onerror=alert(1)><script>alert(2)</script>";

/** A believable payload. */
const charge = (id, amount) => ({
  id, amount, currency: "eur", paid: true,
  customer: { id: "cus_7", email: "ada@example.com" },
  items: [{ sku: "A-1", quantity: 2 }],
});

export class Scenario {
  constructor(relay, step, picture) {
    this.relay = relay;
    this.step = step;
    this.picture = picture;
  }

  async begin() {
    this.pushed = await receiver(500);
    this.forwarded = await receiver(200);
    this.admin = await newPage();
    this.member = await newPage();
  }

  end() {
    this.pushed?.stop();
    this.forwarded?.stop();
    this.accounting?.stop();
  }

  async firstAdmin() {
    await go(this.admin, "/");
    await see(this.admin, "hooksctl open");
    await signUp(this.admin, this.relay.run("admin", "init"), "ada@example.com", "Ada");
    const other = await newPage();
    await other.goto(this.relay.run("open").trim());
    await this.picture(other, "sign-in-link");
    await press(other, "Sign in");
    await see(other, "Ada");
    await go(this.member, "/login");
    await this.member.getByRole("button", { name: "Sign in" }).waitFor();
    this.step("the first administrator signs up; a link signs her in elsewhere");
  }

  async firstEvent() {
    const ada = this.admin;
    await go(ada, "/");
    await see(ada, "Waiting for your first event");
    await ada.locator("#first-event[data-on]").waitFor();
    await this.relay.send("orders", "push", { data: { id: "o-1" } });
    await ada.waitForURL(/\/events\/orders\/1$/);
    await go(ada, "/");
    await see(ada, "Events arrive. No subscription sends them on.");
    await this.picture(ada, "overview-fine");
    this.step("the first page shows the next steps, and opens the first event when it arrives");
  }

  async secondUser() {
    await go(this.admin, "/users");
    await this.admin.getByRole("link", { name: "Invite a user" }).click();
    await this.admin.getByLabel("orders", { exact: true }).check();
    await press(this.admin, "Create invite");
    await this.admin.locator("#secret").waitFor();
    await this.picture(this.admin, "invite");
    await signUp(this.member, await this.admin.locator("#secret").innerText(), "bob@example.com", "Bob");
    this.step("a second user accepts an invite");
  }

  async ownSourcesOnly() {
    await this.relay.send("billing", "push", { data: { id: "b-1" } });
    const bob = this.member;
    await go(bob, "/events");
    await see(bob, "orders");
    assert.equal(await bob.locator("tbody").getByText("billing").count(), 0);
    await go(bob, "/sources");
    assert.equal(await bob.locator("main").getByText("billing").count(), 0);
    assert.equal(await go(bob, "/events/billing/1"), 404);
    assert.equal(await go(bob, "/sources/billing"), 404);
    assert.equal(await go(bob, "/sources/orders/rejected/1"), 403);
    assert.equal(await go(bob, "/audit"), 403);
    await go(this.admin, "/events");
    await see(this.admin, "billing");
    this.step("a member with one source sees only that source");
  }

  async live() {
    const [ada, bob] = [this.admin, this.member];
    for (const on of [ada, bob]) { await go(on, "/events"); await isLive(on); }
    let loads = 0;
    ada.on("load", () => { loads += 1; });
    await this.relay.send("orders", "arrived_live", { data: { id: "o-live", list: [{ id: 7 }] } });
    await see(ada, "arrived_live");
    await see(bob, "arrived_live");
    await this.relay.send("billing", "not_for_bob", {});
    await see(ada, "not_for_bob");
    assert.equal(await bob.getByText("not_for_bob").count(), 0);
    assert.equal(loads, 0);
    this.step("a new event appears without a reload, and only for users who may see it");

    await go(ada, `/events?q=${encodeURIComponent("body.data.kind=wanted")}`);
    await isLive(ada);
    await this.relay.send("orders", "let_in", { data: { kind: "wanted" } });
    await this.relay.send("orders", "kept_out", { data: { kind: "other" } });
    await this.relay.send("orders", "let_in_too", { data: { kind: "wanted" } });
    await see(ada, "let_in_too");
    assert.deepEqual([await rows(ada).count(), await ada.getByText("kept_out").count()], [2, 0]);
    this.step("filters apply to live events");

    await ada.route("**/events/live*", (route) => route.fulfill({ status: 429 }));
    await go(ada, "/events");
    await see(ada, "Reconnecting…");
    await this.relay.send("orders", "while_away", {});
    await ada.unroute("**/events/live*");
    await isLive(ada);
    await see(ada, "while_away");
    assert.equal(await ada.getByText("while_away").count(), 1);
    this.step("a page reconnects after a rejected stream and shows the events in between");
  }

  async aside() {
    const ada = this.admin;
    for (let n = 0; n < 60; n += 1) await this.relay.send("billing", "filler", { n });
    await go(ada, "/events");
    await isLive(ada);
    await ada.evaluate(() => window.scrollTo(0, 600));
    const before = await rows(ada).count();
    await this.relay.send("orders", "while_reading", {});
    const notice = ada.getByRole("button", { name: "1 new event: show ↑" });
    await notice.waitFor();
    await this.picture(ada, "events-scrolled-away");
    await notice.click();
    await see(ada, "while_reading");
    assert.equal(await rows(ada).count(), before + 1);
    await ada.getByRole("link", { name: "Older" }).click();
    await isLive(ada);
    await this.relay.send("orders", "behind_the_page", {});
    await ada.getByRole("button", { name: "1 new event: load the newest" }).click();
    await see(ada, "behind_the_page");
    this.step("after scrolling or paging away, new events are counted instead of moving the rows");
  }

  async search() {
    const ada = this.admin;
    const found = async (query) => {
      await go(ada, `/events?q=${encodeURIComponent(query)}`);
      return rows(ada).count();
    };
    await until("the search to find it", async () => await found("data.id = o-live") === 1);
    assert.equal(await found("data.list[].id = 7 and header.x-github-event = arrived_live"), 1);
    assert.equal(await found("data.id = nobody"), 0);
    await see(ada, "No events match.");
    const search = async (text) => {
      await ada.getByRole("searchbox").fill(text);
      await press(ada, "Search");
    };
    await search("= x");
    await ada.getByRole("alert").waitFor();
    await go(ada, "/events");
    await search("walk-3");
    await see(ada, "arrived_live");
    assert.equal(await rows(ada).count(), 1);
    this.step("search finds events by body, header and id, and explains invalid queries");

    await rows(ada).first().click();
    await ada.getByRole("link", { name: '"o-live"' }).click();
    await ada.waitForURL(/q=body\.data\.id%3Do-live/);
    assert.equal(await rows(ada).count(), 1);
    this.step("a value of the payload leads to the events that have it");
  }

  async replayToForward() {
    const ada = this.admin;
    let heard = "";
    const args = ["forward", "orders", "--to", this.forwarded.url, "--since", "latest"];
    this.relay.spawn(args, (text) => { heard += text; });
    await until("a listener to be connected", async () => {
      await go(ada, "/events/orders/2");
      return await ada.getByLabel("Connected listeners (1)").count() > 0;
    });
    await ada.getByText("Replay…").click();
    await ada.getByLabel("Connected listeners (1)").check();
    await press(ada, "Replay");
    await see(ada, "Sent again");
    await until("the replay to arrive", () => this.forwarded.got.some((request) => request.body.includes("o-live")))
      .catch((error) => { throw new Error(`${error.message}; forward said: ${heard}`); });
    this.step("a replay reaches a connected hooksctl forward");
  }

  async failedDelivery() {
    const ada = this.admin;
    await go(ada, "/push?new");
    await ada.getByLabel("Source").selectOption("orders");
    await ada.getByLabel("URL", { exact: true }).fill(this.pushed.url);
    await ada.getByLabel("Name", { exact: true }).fill("warehouse");
    await press(ada, "Create subscription");
    const secret = await ada.locator("#secret").innerText();
    assert.match(secret, /^whsec_/);
    await this.picture(ada, "secret");
    await go(ada, "/push");
    await ada.getByRole("link", { name: "warehouse" }).click();
    await ada.getByRole("heading", { name: "warehouse" }).waitFor();
    this.subscription = new URL(ada.url()).pathname;
    assert.equal((await ada.content()).includes(secret), false);
    this.step("a push subscription is created; its secret is shown only once");

    await go(ada, "/events");
    await isLive(ada);
    this.relay.run("push", "pause", "warehouse");
    for (const n of [1, 2, 3]) await this.relay.send("orders", `to_be_pushed_${n}`, { data: { id: `o-push-${n}` } });
    await see(ada, "to_be_pushed_3");
    const row = ada.locator("tr", { hasText: "to_be_pushed_1" });
    await row.getByRole("checkbox").check();
    this.relay.run("push", "resume", "warehouse");
    await row.getByText("Failed: warehouse responded with 500").waitFor();
    assert.equal(await row.locator("input:checked:focus").count(), 1, "the row stays selected and keeps the focus");
    this.step("a live row shows which subscription failed, and what it answered");
    const failed = async () => {
      await go(ada, "/deliveries?state=failed");
      return ada.locator('tbody input[name="id"]').count();
    };
    await until("three deliveries to fail", async () => await failed() === 3);
    this.pushed.status = 200;
    await ada.locator('tbody input[name="id"]').first().check();
    await see(ada, "1 selected");
    await press(ada, "Retry selected");
    await see(ada, "Retry started for 1 delivery.");
    await until("the selected one to arrive", async () => await failed() === 2);
    await ada.getByRole("link", { name: "Retry all 2 that match this filter" }).click();
    await press(ada, "Retry 2 failed deliveries");
    await see(ada, "Retry started for 2 deliveries.");
    await until("the others to arrive", async () => {
      await go(ada, "/deliveries?state=delivered");
      return await ada.locator("tbody").getByText("orders/").count() === 3;
    });
    this.step("failed deliveries are retried by selection and by filter");
  }

  async stalledSubscription() {
    const ada = this.admin;
    await go(ada, this.subscription);
    await press(ada, "Pause");
    await see(ada, "Paused.");
    for (const n of [1, 2]) await this.relay.send("orders", `held_${n}`, {});
    await until("the backlog to be reported", async () => {
      await go(ada, "/push");
      return await ada.getByText("Paused by ada@example.com. 2 deliveries are pending.").count() > 0;
    });
    await go(ada, "/events");
    await ada.locator("tr", { hasText: "held_2" }).getByText("Pending: warehouse").waitFor();
    await rows(ada).first().click();
    await see(ada, "Pending for warehouse.");
    await this.picture(ada, "event-pending");
    await go(ada, this.subscription);
    await press(ada, "Resume");
    await see(ada, "Up to date.");
    this.step("a paused subscription explains why events wait, and its page follows once it resumes");
  }

  /** What users come for, with the number of clicks that it takes. */
  async tasks() {
    this.pushed.status = 503;
    this.pushed.text = JSON.stringify({ error: "maintenance" });
    this.relay.run("push", "add", "orders", this.forwarded.url, "--name", "shop");
    await go(this.admin, this.subscription);
    await this.admin.getByLabel("Record responses").check();
    await press(this.admin, "Save");
    await see(this.admin, "Saved.");
    await this.admin.getByLabel("Filter", { exact: true }).fill("type=push");
    await press(this.admin, "Try filter on stored events");
    await see(this.admin, "excluded by");
    await this.picture(this.admin, "filter-trial");
    await this.relay.send("orders", "charge.succeeded", charge("ch_17", 1099));
    await this.relay.send("orders", "charge.succeeded", charge("ch_18", 2599));
    const failed = this.admin.locator("tr", { hasText: "charge.succeeded" }).getByText("Failed: warehouse");
    await until("the events to fail", async () => {
      await go(this.admin, "/events");
      return await failed.count() === 2;
    });
    const eve = await newPage({ viewport: { width: 1280, height: 800 } });
    await go(eve, "/");
    await signIn(eve, "ada@example.com");
    await eve.getByRole("heading", { name: "Overview" }).waitFor();
    const hand = new Mouse(eve);
    await hand.click(eve.getByRole("link", { name: "Events", exact: true }));
    await hand.click(rows(eve).filter({ hasText: "charge.succeeded" }).first());
    await hand.sees(eve.getByText("Not delivered to warehouse. It responded with 503."));
    const toAnswer = hand.clicks;
    const main = await eve.getByRole("main").ariaSnapshot();
    const order = ['heading "charge.succeeded"', 'region "Result"', "Not delivered to", 'button "Retry now"', 'heading "Timeline"', 'heading "Payload"'];
    const places = order.map((part) => main.indexOf(part));
    assert.deepEqual(places, places.toSorted((a, b) => a - b), main);
    assert.ok(places[0] >= 0, main);
    assert.equal(main.slice(places[0], places[1]).trim().split("\n").length, 2, `something stands before the result:\n${main}`);
    await hand.sees(eve.getByText("Replay…"));
    await hand.sees(eve.getByText('{"error":"maintenance"}').first());
    for (const colorScheme of ["dark", "light"]) {
      await eve.emulateMedia({ colorScheme });
      await this.picture(eve, `event-failed-${colorScheme}`);
    }

    this.pushed.status = 200;
    this.pushed.text = "";
    let loads = 0;
    await hand.click(eve.getByRole("button", { name: "Retry now" }));
    await see(eve, "Retry started.");
    eve.on("load", () => { loads += 1; });
    await hand.sees(eve.getByText("Delivered to warehouse"));
    const toRetry = hand.clicks - toAnswer;
    assert.deepEqual([toAnswer <= 2, toRetry, loads], [true, 1, 0], `${toAnswer} and ${toRetry} clicks, ${loads} loads`);
    this.step(`why an event did not arrive: ${toAnswer} clicks after signing in; to send it again: ${toRetry} more; no scrolling`);
    this.step("the event page starts with the result for screen readers, and follows the retry by itself");

    await eve.getByRole("link", { name: "Compare with previous" }).click();
    await see(eve, "compared with");
    await eve.locator("tr", { hasText: "amount" }).getByText("1099").waitFor();
    await eve.goBack();
    await eve.getByRole("link", { name: "Older ›" }).click();
    await eve.getByText('"ch_17"').waitFor();
    this.step("two events are compared, and the older one is one click away");

    await go(eve, "/events?source=orders&last=15m");
    for (const n of [0, 1]) await eve.locator('input[name="id"]').nth(n).check();
    await press(eve, "Replay…");
    await see(eve, "Replay 2 events");
    await eve.getByLabel("Subscription", { exact: true }).first().check();
    await press(eve, "Replay 2 events");
    await see(eve, "Sent again: 2 events.");
    await eve.context().close();
    // The pictures need a failed delivery.
    this.pushed.status = 503;
    await this.relay.send("orders", "refund.created", { id: "re_18" });
    await until("it to fail", async () => {
      await go(this.admin, "/deliveries?state=failed");
      return await this.admin.locator('tbody input[name="id"]').count() > 0;
    });
    this.step("selected events are replayed with one choice of target");
  }

  async transformation() {
    const storageState = await this.admin.context().storageState();
    const script = "function handler(webhook) {\n  console.log('type', webhook.eventType);\n  webhook.payload = {text: `New: ${webhook.eventType}`};\n  return webhook;\n}";
    const enter = async (on) => {
      await go(on, this.subscription);
      await on.locator("summary", { hasText: "Headers" }).click();
      await on.getByLabel("Names and values").fill("X-Api-Key: k3y-of-the-warehouse");
      await on.locator("summary", { hasText: "Transformation" }).click();
      await on.getByLabel("Script", { exact: true }).fill(script);
    };
    const plain = await newPage({ storageState, javaScriptEnabled: false });
    await enter(plain);
    const [tab] = await Promise.all([plain.context().waitForEvent("page"), press(plain, "Preview script")]);
    await see(tab, '{"text":"New: ');
    await plain.context().close();

    const ada = await newPage({ storageState, viewport: { width: 1280, height: 1400 } });
    await enter(ada);
    await press(ada, "Preview script");
    await see(ada, '{"text":"New: ');
    await this.picture(ada, "script-preview");
    await ada.setViewportSize({ width: 390, height: 1400 });
    await ada.locator("#preview").scrollIntoViewIfNeeded();
    await this.picture(ada, "script-preview-phone");
    await press(ada, "Save");
    await see(ada, "Headers, Transformation");
    assert.equal(await ada.getByLabel("Names and values").inputValue(), "X-Api-Key: ***\n");
    assert.equal(await ada.getByLabel("Script", { exact: true }).inputValue(), script);
    await go(ada, "/push?new");
    for (const section of await ada.locator(".sections summary").all()) await section.click();
    await this.picture(ada, "subscription-sections-phone");
    await ada.context().close();
    this.step("a header and a script are entered, previewed with and without scripts, and saved");
  }

  async rejectedRequests() {
    const ada = this.admin;
    const forged = { "X-Hub-Signature-256": `sha256=${"0".repeat(64)}` };
    assert.equal(await this.relay.send("orders", evil, JSON.stringify({ [evil]: evil }), forged), 401);
    await until("the rejected request to be listed", async () => {
      await go(ada, "/events");
      await ada.getByRole("link", { name: "Rejected" }).click();
      return await ada.locator("tbody td.lead a").count() > 0;
    });
    await ada.locator("tbody td.lead a").first().click();
    await see(ada, "What to do");
    this.rejected = new URL(ada.url()).pathname;
    assert.equal(await ada.locator('img[src="x"]').count(), 0);
    this.step("a rejected request is shown with an explanation");
  }

  async audit() {
    const ada = this.admin;
    const actions = ["user.create", "invite.create", "invite.consume", "session.create", "push.create", "event.replay_to_listeners",
      "delivery.retry_many", "push.paused", "push.active"];
    for (const action of actions) {
      await go(ada, `/audit?action=${action}`);
      assert.ok(await ada.locator(`tbody [title^="${action}"]`).count() > 0, `the audit log has no ${action}`);
    }
    await go(ada, "/audit?action=event.");
    assert.ok(await ada.locator("tbody").getByTitle("ada@example.com").count() > 0, "who replayed");
    this.step("the audit log contains all actions");
    const tokyo = await newPage({ timezoneId: "Asia/Tokyo", storageState: await ada.context().storageState() });
    await go(tokyo, "/audit");
    await tokyo.getByLabel("Since").fill("2026-01-02T09:00:00");
    await press(tokyo, "Show");
    await tokyo.waitForURL(/from=2026-01-02T00%3A00%3A00/);
    assert.match(await tokyo.getByLabel("Since").inputValue(), /^2026-01-02T09:00/);
    await tokyo.context().close();
    this.step("times are entered in the user's time zone");
  }

  async untrustedContent() {
    const ada = this.admin;
    await this.relay.send("orders", evil, { text: evil, [evil]: 1 }, { "X-Long": "v".repeat(400), "X-Stranger": evil });
    await go(ada, "/events");
    await see(ada, "onerror");
    await rows(ada).first().click();
    await see(ada, "Signature verified");
    this.event = new URL(ada.url()).pathname;
    assert.equal(await ada.locator('img[src="x"]').count(), 0);
    assert.equal(await ada.locator("main script").count(), 0);
    await ada.getByRole("link", { name: "Hex", exact: true }).click();
    await see(ada, "00000000");
    this.step("untrusted markup is shown as text");
  }

  async withoutScript() {
    const plain = await newPage({ javaScriptEnabled: false });
    await go(plain, "/events?source=orders&q=arrived_live");
    await signIn(plain, "bob@example.com");
    await see(plain, "arrived_live");
    assert.equal(await rows(plain).count(), 1);
    await rows(plain).first().click();
    await plain.getByText("Replay…").click();
    await press(plain, "Replay");
    await see(plain, "Sent again");
    await plain.context().close();
    this.step("signing in, filtering, reading and replaying work without scripts");
  }

  /** What users come for, with the Tab key and Enter only. */
  async withoutMouse() {
    const eve = await newPage();
    const keys = new Keys(eve);
    const link = (name) => eve.getByRole("link", { name, exact: true });
    const button = (name) => eve.getByRole("button", { name, exact: true });
    await go(eve, "/");
    // Browsers apply `autofocus` when they first draw the page, which can be after it has loaded.
    await eve.locator('input[name="email"]:focus').waitFor();
    await eve.keyboard.type("ada@example.com");
    await eve.keyboard.press("Tab");
    await eve.keyboard.type(password);
    await eve.keyboard.press("Enter");
    await eve.getByRole("heading", { name: "Overview" }).waitFor();
    await keys.press(link("Events"));
    await eve.getByRole("heading", { name: "Events" }).waitFor();
    await keys.press(link("Failed"));
    await eve.waitForURL(/push=failed/);
    await keys.press(rows(eve));
    await see(eve, "Timeline");
    await keys.press(button("Retry now"));
    await see(eve, "Retry started.");
    await until("it to fail again", async () => {
      await go(eve, "/deliveries?state=failed");
      return await eve.locator('tbody input[name="id"]').count() > 0;
    });
    await keys.press(eve.locator('tbody input[name="id"]'), "Space");
    await keys.press(button("Retry selected"));
    await see(eve, "Retry started for 1 delivery.");
    await keys.press(link("Subscriptions"));
    await keys.press(link("warehouse"));
    await keys.press(button("Pause"));
    await see(eve, "Paused.");
    await keys.press(button("Resume"));
    await see(eve, "Resumed.");
    await eve.context().close();
    this.step("the Tab key and Enter are enough to sign in, find a failed event, retry it, and pause a subscription");
  }

  async byKeyboard() {
    const ada = this.admin;
    const keys = async (...all) => { for (const key of all) await ada.keyboard.press(key); };
    const focused = () => ada.evaluate(() => document.activeElement.textContent.trim());
    await go(ada, "/events");
    await keys("Tab");
    assert.equal(await focused(), "Skip to content");
    await keys("Enter", "Tab");
    assert.equal(await ada.evaluate(() => document.activeElement.name), "q");
    const outline = await ada.evaluate(() => getComputedStyle(document.activeElement).outlineStyle);
    assert.equal(outline, "solid");
    await ada.keyboard.type("jarrived_live");
    await keys("Home", "Delete", "Enter");
    await ada.waitForURL(/q=arrived_live/);
    await keys("j");
    assert.equal(await focused(), "arrived_live");
    await keys("Enter");
    await see(ada, "Timeline");
    await keys("r");
    assert.equal(await ada.evaluate(() => document.activeElement.name), "to");
    this.step("the keyboard is enough to skip to the content, search, open an event and replay it, with a visible focus");

    await go(ada, "/events?push=failed");
    const [first, second] = await rows(ada).evaluateAll((links) => links.map((link) => link.getAttribute("href")));
    if (second) {
      await go(ada, first);
      await keys("j");
      await ada.waitForURL(`**${second}`);
      await keys("k");
      await ada.waitForURL(`**${first}`);
    }
    await keys("g", "d");
    await ada.getByRole("heading", { name: "Deliveries" }).waitFor();
    await keys("?");
    await ada.getByRole("dialog").waitFor();
    await this.picture(ada, "shortcuts");
    await press(ada, "Turn shortcuts off");
    await keys("Escape", "g", "e");
    assert.equal(new URL(ada.url()).pathname, "/deliveries");
    await press(ada, "Keyboard shortcuts");
    await press(ada, "Turn shortcuts on");
    await keys("Escape", "g", "e");
    await ada.getByRole("heading", { name: "Events" }).waitFor();
    this.step("shortcuts lead through events and pages, and can be turned off");
  }
}
