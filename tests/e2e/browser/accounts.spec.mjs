// The first administrator, her first event, a second user, and the audit log.
import { expect } from "@playwright/test";
import { press, see, signIn, signUp } from "../kit/browser.mjs";
import { SIGNED_OUT, test } from "./support/fixtures.mjs";
import { button, checkView, expectAudited, link, statusOf } from "./support/pages.mjs";

test.describe("without an account", () => {
  test.use({ storageState: SIGNED_OUT });

  test("the first administrator signs up, and a link signs her in elsewhere", async ({
    page,
    relay,
    newPage,
  }) => {
    await page.goto("/");
    await see(page, "hooksctl open");
    await signUp(page, await relay.run("admin", "init"), "ada@example.com", "Ada");

    const other = await newPage();
    await other.goto("/login");
    await expect(button(other, "Sign in")).toBeVisible();

    await other.goto(await relay.run("open"));
    await checkView(other, "sign-in-link");
    await press(other, "Sign in");
    await expect(other.getByLabel("account of ada@example.com")).toBeVisible();
    await expectAudited(page, "user.create", "session.create");
  });
});

test("the first page follows the first event without a reload, and its steps can be hidden", async ({
  page,
  relay,
}) => {
  await page.goto("/");
  await see(page, "Waiting for your first event");
  await relay.send("orders", "push", { data: { id: "o-1" } });
  await see(page, "One step is left");
  await press(page, "Hide this step");
  await see(page, "Events have arrived. No subscription pushes them to a URL yet.");
  await expect(page.locator("#first-steps")).toHaveCount(0);
  await checkView(page, "overview-fine");
});

test("an invited member with one source sees only that source", async ({
  page,
  relay,
  newPage,
}) => {
  await relay.send("orders", "push", { data: { id: "o-1" } });
  await relay.send("billing", "push", { data: { id: "b-1" } });

  await page.goto("/users");
  await page.getByRole("link", { name: "Invite a user" }).click();
  await page.getByLabel("orders", { exact: true }).check();
  await press(page, "Create invite");
  await expect(page.locator("#secret")).toBeVisible();
  await checkView(page, "invite");

  const bob = await newPage({ storageState: SIGNED_OUT });
  await signUp(bob, await page.locator("#secret").innerText(), "bob@example.com", "Bob");
  await expectAudited(page, "invite.create", "invite.consume");

  await bob.goto("/events");
  await see(bob, "orders");
  await expect(bob.locator("main").getByText("billing")).toHaveCount(0);
  await bob.goto("/sources");
  await expect(bob.locator("main").getByText("billing")).toHaveCount(0);
  expect(await statusOf(bob, "/events/billing/1")).toBe(404);
  expect(await statusOf(bob, "/sources/billing")).toBe(404);
  expect(await statusOf(bob, "/sources/orders/rejected/1")).toBe(403);
  expect(await statusOf(bob, "/audit")).toBe(403);
  await page.goto("/events");
  await see(page, "billing");
});

test("times are entered in the user's time zone", async ({ newPage }) => {
  const tokyo = await newPage({ timezoneId: "Asia/Tokyo" });
  await tokyo.goto("/audit");
  await tokyo.getByLabel("Since").fill("2026-01-02 9:00");
  await press(tokyo, "Show");
  await tokyo.waitForURL(/from=2026-01-02T00%3A00%3A00/);
  await expect(tokyo.getByLabel("Since")).toHaveValue(/^2026-01-02 09:00/);
});

test("a used invite says so instead of showing the form", async ({ relay, newPage }) => {
  const invite = await relay.run("users", "invites", "add", "--role=admin", "--json");
  const path = `/signup?code=${JSON.parse(invite).code}`;
  await signUp(await newPage({ storageState: SIGNED_OUT }), path, "bob@example.com", "Bob");

  const late = await newPage({ storageState: SIGNED_OUT });
  await late.goto(path);
  await see(late, "This invite was already used");
  await expect(late.locator("form")).toHaveCount(0);
  await checkView(late, "invite-used");
});

test("the audit log tells ending another session from signing out", async ({ page, newPage }) => {
  const other = await newPage({ storageState: SIGNED_OUT });
  await other.goto("/login");
  await signIn(other, "ada@example.com");
  await other.getByRole("navigation", { name: "Main" }).waitFor();

  await page.goto("/me");
  await link(page, "Sign out…").click();
  await press(page, "Sign out browser");
  await page.waitForURL(/done=ended/);
  await page.goto("/audit?action=session.delete");
  await expect(page.locator("tbody tr")).toHaveText([/Ada ended another session/]);
});
