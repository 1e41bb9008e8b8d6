// What every test starts with: an empty relay, and a page on which its administrator Ada is signed in.
import { writeFileSync } from "node:fs";
import { expect, test as base } from "@playwright/test";
import { password, signUp, watch } from "../../kit/browser.mjs";
import { Receiver } from "./receiver.mjs";
import { CONFIGURATION, Relay } from "./relay.mjs";

/** The `storageState` of a visitor. With `test.use`, the relay has no account at all. */
export const SIGNED_OUT = { cookies: [], origins: [] };

/** Creates Ada's account without a browser, and returns the cookie of her session. */
async function createAdministrator(relay) {
  const invite = new URL(await relay.run("admin", "init"));
  const code = invite.searchParams.get("code");
  const body = new URLSearchParams({ code, email: "ada@example.com", name: "Ada", password });
  const response = await fetch(`${relay.urls.inspector}/signup`, {
    method: "POST",
    body,
    redirect: "manual",
  });
  expect(response.status, "signing up").toBe(303);

  const [, name, value] = response.headers.get("Set-Cookie").match(/^([^=]+)=([^;]+)/);
  return { name, value, domain: "localhost", path: "/", httpOnly: true, sameSite: "Lax" };
}

/** Playwright's `test`, with our fixtures. */
export const test = base.extend({
  /** The relay's hooks.yaml. */
  configuration: [CONFIGURATION, { option: true }],
  /** Whether the test makes requests fail on purpose, which Chromium reports in its console. */
  breaksRequests: [false, { option: true }],

  relay: async ({ configuration }, use, testInfo) => {
    const relay = new Relay();
    try {
      await relay.start(configuration);
      await use(relay);
    } finally {
      await relay.stop();
    }

    if (testInfo.status !== testInfo.expectedStatus)
      writeFileSync(testInfo.outputPath("relay.log"), relay.log);
  },

  baseURL: ({ relay }, use) => use(relay.urls.inspector),

  storageState: async ({ relay }, use) => {
    await use({ cookies: [await createAdministrator(relay)], origins: [] });
  },

  /** What went wrong in any browser of the test. The test fails unless this stays empty. */
  problems: async ({ breaksRequests }, use) => {
    const problems = [];
    await use(problems);

    const isIntended = (problem) => breaksRequests && problem.includes("Failed to load resource");
    const unintended = problems.filter((problem) => !isIntended(problem));
    expect(unintended, "no script errors, no content policy violations, no alerts").toEqual([]);
  },

  context: async ({ context, problems }, use) => {
    watch(context, problems);
    await use(context);
  },

  /** Opens another browser, which has the test's options unless it is given others. */
  newPage: async ({ browser, baseURL, problems }, use) => {
    const contexts = [];
    await use(async (options) => {
      const context = await browser.newContext({ baseURL, ...options });
      contexts.push(context);
      watch(context, problems);
      return context.newPage();
    });

    for (const context of contexts) await context.close();
  },

  /** Signs up `<name>@example.com`, who may see one source, and returns that member's page. */
  newMember: ({ relay, newPage }, use) =>
    use(async (name, source) => {
      const invite = await relay.run(
        "users",
        "invites",
        "add",
        "--role=member",
        `--scope=${source}`,
        "--json",
      );
      const page = await newPage({ storageState: SIGNED_OUT });
      await signUp(page, `/signup?code=${JSON.parse(invite).code}`, `${name}@example.com`, name);
      return page;
    }),

  /** Starts a `Receiver` that responds with a status. */
  newReceiver: async ({}, use) => {
    const receivers = [];
    await use(async (status) => {
      const receiver = new Receiver(status);
      receivers.push(receiver);
      await receiver.start();
      return receiver;
    });

    for (const receiver of receivers) receiver.stop();
  },

  /** A receiver with the `id` of its subscription to `orders`. It responds with 503 until the test changes that. */
  warehouse: async ({ relay, newReceiver }, use) => {
    const warehouse = await newReceiver(503);
    warehouse.id = await relay.subscribe("warehouse", "orders", warehouse.url);
    await use(warehouse);
  },
});
