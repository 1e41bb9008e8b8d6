// The first administrator, her first event, a second user, and the audit log.
import assert from "node:assert/strict";
import { go, newPage, press, see, signUp } from "./browser.mjs";

export async function firstAdmin({ relay, admin, member, step, picture }) {
  await go(admin, "/");
  await see(admin, "hooksctl open");
  await signUp(admin, relay.run("admin", "init"), "ada@example.com", "Ada");
  const other = await newPage();
  await other.goto(relay.run("open").trim());
  await picture(other, "sign-in-link");
  await press(other, "Sign in");
  await other.getByLabel("account of ada@example.com").waitFor();
  await go(member, "/login");
  await member.getByRole("button", { name: "Sign in" }).waitFor();
  step("the first administrator signs up; a link signs her in elsewhere");
}

export async function firstEvent({ relay, admin: ada, step, picture }) {
  await go(ada, "/");
  await see(ada, "Waiting for your first event");
  await relay.send("orders", "push", { data: { id: "o-1" } });
  await see(ada, "One step is left");
  await press(ada, "Hide this step");
  await see(ada, "Events have arrived. No subscription pushes them to a URL yet.");
  await ada.locator("#first-steps").waitFor({ state: "detached" });
  await picture(ada, "overview-fine");
  step("the first page follows the first event without a reload, and its steps can be hidden");
}

export async function secondUser({ admin, member, step, picture }) {
  await go(admin, "/users");
  await admin.getByRole("link", { name: "Invite a user" }).click();
  await admin.getByLabel("orders", { exact: true }).check();
  await press(admin, "Create invite");
  await admin.locator("#secret").waitFor();
  await picture(admin, "invite");
  await signUp(member, await admin.locator("#secret").innerText(), "bob@example.com", "Bob");
  step("a second user accepts an invite");
}

export async function ownSourcesOnly({ relay, admin: ada, member: bob, step }) {
  await relay.send("billing", "push", { data: { id: "b-1" } });
  await go(bob, "/events");
  await see(bob, "orders");
  assert.equal(await bob.locator("main").getByText("billing").count(), 0);
  await go(bob, "/sources");
  assert.equal(await bob.locator("main").getByText("billing").count(), 0);
  assert.equal(await go(bob, "/events/billing/1"), 404);
  assert.equal(await go(bob, "/sources/billing"), 404);
  assert.equal(await go(bob, "/sources/orders/rejected/1"), 403);
  assert.equal(await go(bob, "/audit"), 403);
  await go(ada, "/events");
  await see(ada, "billing");
  step("a member with one source sees only that source");
}

export async function audit({ admin: ada, step }) {
  const actions = [
    "user.create",
    "invite.create",
    "invite.consume",
    "session.create",
    "push.create",
    "event.replay_to_listeners",
    "delivery.retry_many",
    "push.paused",
    "push.active",
  ];
  for (const action of actions) {
    await go(ada, `/audit?action=${action}`);
    assert.ok(
      (await ada.locator(`tbody [title^="${action}"]`).count()) > 0,
      `the audit log has no ${action}`,
    );
  }
  await go(ada, "/audit?action=event.");
  assert.ok((await ada.locator("tbody").getByTitle("ada@example.com").count()) > 0, "who replayed");
  step("the audit log contains all actions");
  const tokyo = await newPage({
    timezoneId: "Asia/Tokyo",
    storageState: await ada.context().storageState(),
  });
  await go(tokyo, "/audit");
  await tokyo.getByLabel("Since").fill("2026-01-02T09:00:00");
  await press(tokyo, "Show");
  await tokyo.waitForURL(/from=2026-01-02T00%3A00%3A00/);
  assert.match(await tokyo.getByLabel("Since").inputValue(), /^2026-01-02T09:00/);
  await tokyo.context().close();
  step("times are entered in the user's time zone");
}
