// How to use each form of the console. `forms.spec.mjs` fails if the route table has a form that this list lacks.
import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { password, press, signIn } from "../../kit/browser.mjs";
import { ADMIN_TOKEN } from "./database.mjs";
import { SIGNED_OUT } from "./fixtures.mjs";
import { link, reloadUntil } from "./pages.mjs";

const ROUTE_TABLE = new URL("../../../../services/inspector/src/routes.rs", import.meta.url);

/** The paths of the route table to which a page posts. */
export function formRoutes() {
  const rows = readFileSync(ROUTE_TABLE, "utf8").matchAll(/route!\(\s*POST "([^"]+)"/g);
  return [...rows].map(([, path]) => path).filter((path) => !path.startsWith("/api/"));
}

const PREVIEW = "it changes nothing";
const SINGLE_SIGN_ON = "it needs a provider of single sign-on, which the suite `sso` has";

/** The routes that these tests leave out, and why. */
export const LEFT_OUT = {
  "/deliveries/retry/preview": PREVIEW,
  "/subscriptions/new": PREVIEW,
  "/subscriptions/{id}/try": PREVIEW,
  "/subscriptions/{id}/preview": PREVIEW,
  "/sources/new/preview": PREVIEW,
  "/login/oidc": SINGLE_SIGN_ON,
  "/me/oidc": SINGLE_SIGN_ON,
  "/users/{id}/connect-link": SINGLE_SIGN_ON,
};

const at = (path) => async () => path;
const ofWarehouse =
  (path) =>
  async ({ warehouse }) =>
    `/subscriptions/${warehouse.id}${path}`;

/** Lets the deliveries of two events fail. */
const withFailures =
  (path) =>
  async ({ relay }) => {
    await relay.sendMany(2, "orders", "push");
    await relay.untilDeliveries(2, "failed");
    return path.replace("{id}", await relay.sql("select min(id) from deliveries"));
  };

/** Adds the managed source `code`. */
const ofSource =
  (path, verifier = "github", ...flags) =>
  async ({ relay }) => {
    await relay.run("sources", "add", "code", "--verifier", verifier, ...flags);
    return `/sources/code${path}`;
  };

/** Adds the member Bob. */
const ofBob =
  (path) =>
  async ({ relay, newMember }) => {
    await newMember("bob", "orders");
    return path.replace("{id}", await relay.sql("select id from users where name = 'bob'"));
  };

async function callApi(relay, path, body) {
  const response = await fetch(`${relay.urls.inspector}/api${path}`, {
    method: "POST",
    headers: { Authorization: `Bearer ${ADMIN_TOKEN}`, "Content-Type": "application/json" },
    body: JSON.stringify(body),
  });
  expect(response.ok, await response.clone().text()).toBe(true);
  return response;
}

const RECOVERY_SECRETS = { key: "walk-token-of-github", signing_secret: "walk-secret-of-code" };

/** Adds the source `code` with recovery. */
const withRecovery =
  (path) =>
  async ({ relay }) => {
    const { key: token, signing_secret: secret } = RECOVERY_SECRETS;
    const recover = {
      with: "github",
      repository: "acme/shop",
      hook: 7,
      token,
    };
    await callApi(relay, "/sources", { name: "code", verifier: "github", secret, recover });
    return `/sources/code${path}`;
  };

async function invite({ relay }) {
  return JSON.parse(await relay.run("users", "invites", "add", "--role=admin", "--json"));
}

/** Where the link with this name leads. */
async function target(page, path, name) {
  await reloadUntil(page, path, link(page, name));
  return link(page, name).getAttribute("href");
}

const revokeToken =
  (list) =>
  async ({ page }) => {
    await page.goto(`${list}?new`);
    await page.getByLabel("Name", { exact: true }).fill("laptop");
    await page.getByLabel("orders", { exact: true }).check();
    await press(page, "Create token");
    await page.locator("#secret").waitFor();
    return target(page, list, "Revoke laptop");
  };

const newToken = (list) => ({
  path: at(`${list}?new`),
  input: { name: "laptop", kind: "pat", scopes: "billing" },
  invalid: { name: "a\u202eb" },
  button: "Create token",
  audited: ["token.create"],
});

const BASIC_AUTH = { "basic_auth.username": "shop", "basic_auth.password": "typed only once" };

/** Checks that the receiver gets the password of `BASIC_AUTH`. */
async function expectBasicAuth({ relay, warehouse }, source) {
  await relay.send(source, "push");
  const credentials = Buffer.from(Object.values(BASIC_AUTH).join(":")).toString("base64");
  await expect.poll(() => warehouse.headers.authorization).toBe(`Basic ${credentials}`);
}

/**
 * The forms, by route. Functions get the test's fixtures.
 *
 * - `path` prepares what the form needs, and returns the address of its page.
 * - `input` is what the user types or chooses, by the name of the field, and `button` sends it.
 * - `audited` lists the entries that one submission adds to the audit log.
 * - `varies` names a part of the response that may differ when the form is submitted again.
 * - `invalid` replaces some of the input, so that the form is rejected. Every form that can be typed in has it.
 * - `askedAgain` names the passwords that a rejected form doesn't keep, and `check` judges the corrected form.
 * - `edits` has two values for each of two fields. Every form that edits something stored has it.
 *   `withEachEdit` is what such a form demands for any change.
 */
export const FORMS = {
  "/problems/{id}/dismiss": {
    path: async ({ relay }) => {
      const id = await relay.sql(`insert into missing_periods (cause, evidence, since, until)
        values ('dropped', 'a test', now() - interval '1 hour', now()) returning id`);
      return `/problems/${id}/dismiss`;
    },
    button: /^Dismiss/,
    audited: ["problem.dismiss"],
  },
  "/start/hide": {
    path: async ({ relay, page }) => {
      await relay.send("billing", "push");
      await reloadUntil(page, "/", page.getByRole("button", { name: "Hide this step" }));
      return "/";
    },
    button: "Hide this step",
    audited: [],
  },

  "/events/replay": {
    path: withFailures("/events/replay?source=orders"),
    input: { to: "all" },
    button: "Replay events",
    // The page shows how far the deliveries have come.
    varies: "body",
    audited: ["event.replay"],
  },
  "/events/{source}/{sequence}/replay": {
    path: withFailures("/events/orders/1/replay"),
    input: { to: "all" },
    button: "Replay event",
    audited: ["event.replay"],
  },
  "/events/{source}/{sequence}/erase": {
    path: withFailures("/events/orders/1/erase"),
    button: "Erase event",
    audited: ["event.erase"],
  },

  "/deliveries/retry": {
    path: withFailures("/deliveries/retry?state=failures"),
    // Its only field leads to a preview.
    invalid: null,
    button: "Retry 2 deliveries",
    audited: ["delivery.retry"],
  },
  "/deliveries/cancel": {
    path: withFailures("/deliveries/cancel?state=failures"),
    button: "Cancel 2 deliveries",
    audited: ["delivery.cancel_many"],
  },
  "/deliveries/{id}/retry": {
    path: withFailures("/events/orders/1"),
    button: "Retry now",
    audited: ["delivery.retry"],
  },
  "/deliveries/{id}/cancel": {
    path: withFailures("/deliveries/{id}/cancel"),
    button: "Cancel delivery",
    audited: ["delivery.cancel"],
  },

  "/subscriptions": {
    path: at("/subscriptions/new?source=billing"),
    input: ({ warehouse }) => ({
      url: warehouse.url,
      name: "ledger",
      timeout: "10s",
      on_failure: "continue",
      ...BASIC_AUTH,
    }),
    invalid: { timeout: "10" },
    check: (fixtures) => expectBasicAuth(fixtures, "billing"),
    button: "Create subscription",
    audited: ["subscription.create"],
  },
  "/subscriptions/{id}/change": {
    path: ofWarehouse("/settings"),
    input: { timeout: "10s", preserve_method: "true", ...BASIC_AUTH },
    invalid: { timeout: "10" },
    check: (fixtures) => expectBasicAuth(fixtures, "orders"),
    edits: { timeout: ["7s", "8s"], name: ["depot", "store"] },
    button: "Save",
    audited: ["subscription.update"],
  },
  "/subscriptions/{id}/pause": {
    path: ofWarehouse(""),
    button: "Pause",
    audited: ["subscription.pause"],
  },
  "/subscriptions/{id}/resume": {
    path: async (fixtures) => {
      await fixtures.relay.run("subscriptions", "pause", "warehouse");
      return ofWarehouse("")(fixtures);
    },
    button: "Resume",
    audited: ["subscription.resume"],
  },
  "/subscriptions/{id}/test": {
    path: ofWarehouse(""),
    button: "Send test",
    audited: ["subscription.test"],
  },
  "/subscriptions/{id}/test-delivery": {
    path: async ({ relay, page, warehouse }) => {
      await relay.send("billing", "push");
      await page.goto("/subscriptions/new?source=billing");
      await page.locator("[name=url]").fill(warehouse.url);
      await press(page, "Create subscription");
      // The page has no address, and its result would open in another tab.
      await page.locator("#test-delivery").evaluate((form) => form.removeAttribute("target"));
    },
    button: "Deliver this event",
    audited: ["event.replay"],
  },
  "/subscriptions/{id}/rotate-secret": {
    path: ofWarehouse("/rotate-secret"),
    button: "Rotate secret",
    audited: ["subscription.rotate_secret"],
  },
  "/subscriptions/{id}/delete": {
    path: ofWarehouse("/delete"),
    button: "Delete warehouse",
    audited: ["subscription.delete"],
  },

  "/sources": {
    path: at("/sources?new"),
    input: { verifier: "github", name: "code", generate_secret: "1" },
    invalid: { name: "orders" },
    button: "Add source",
    audited: ["source.create"],
  },
  "/sources/{name}/secret": {
    path: ofSource("/setup", "stripe"),
    input: { secret: "whsec_theFirstSecretOfThisSource0123" },
    invalid: { secret: ["sk", "live", "theWrongKindOfKey"].join("_") },
    askedAgain: ["secret"],
    button: "Save secret",
    audited: ["source.set_secret"],
  },
  "/sources/{name}/rotate": {
    path: ofSource("/rotate", "github", "--generate-secret"),
    input: { previous: "overlap", secret: "the next secret of this source" },
    invalid: { secret: "x".repeat(20_000) },
    askedAgain: ["secret"],
    button: "Rotate secret",
    audited: ["source.set_secret"],
  },
  "/sources/{name}/settings": {
    path: ofSource("/settings"),
    input: { expect_every: "2h", retention: "60d", paused: "true" },
    invalid: { expect_every: "often" },
    edits: { retention: ["forever", "90d"], expect_every: ["2h", "3h"] },
    button: "Save",
    audited: ["source.update"],
  },
  "/sources/{name}/settings/recover": {
    path: withRecovery("/settings/recover"),
    input: { every: "10m", ...RECOVERY_SECRETS },
    invalid: { every: "often" },
    edits: { every: ["10m", "20m"], hook: ["8", "9"] },
    withEachEdit: RECOVERY_SECRETS,
    button: "Save recovery",
    audited: ["source.update"],
  },
  "/sources/{name}/recover": {
    path: withRecovery("/recover"),
    button: "Ask GitHub",
    audited: ["source.recover"],
  },
  "/sources/{name}/delete": {
    path: ofSource("/delete"),
    button: "Delete code",
    audited: ["source.delete"],
  },
  "/sources/{name}/restore": {
    path: async (fixtures) => {
      const path = await ofSource("")(fixtures);
      await fixtures.relay.run("sources", "rm", "code", "--yes");
      return path;
    },
    button: "Restore",
    audited: ["source.restore"],
  },
  "/sources/{source}/accept-secret": {
    path: ofSource("/accept-secret", "asana"),
    button: /^Accept/,
    audited: ["source.accept_secret"],
  },

  "/login": {
    isSignedOut: true,
    path: at("/login"),
    input: { email: "ada@example.com", password },
    invalid: { password: "not her password" },
    askedAgain: ["password"],
    button: "Sign in",
    audited: ["session.create"],
  },
  "/enter": {
    isSignedOut: true,
    path: ({ relay }) => relay.run("open"),
    button: "Sign in",
    audited: ["session.create"],
  },
  "/signup": {
    isSignedOut: true,
    path: async (fixtures) => `/signup?code=${(await invite(fixtures)).code}`,
    input: { email: "bob@example.com", name: "Bob", password },
    invalid: { email: "ada@example.com" },
    askedAgain: ["password"],
    button: "Create account",
    audited: ["invite.consume", "session.create", "user.create"],
  },
  "/logout": {
    path: at("/me"),
    button: "Sign out",
    // Only a request that finds the session has a cookie to remove.
    varies: "cookies",
    audited: ["session.delete"],
  },
  "/device": {
    path: async ({ relay }) => {
      const pairing = await callApi(relay, "/auth/device/start", { scopes: ["orders"] });
      return `/device?user_code=${(await pairing.json()).user_code}`;
    },
    input: { password },
    invalid: { password: "not her password" },
    askedAgain: ["password"],
    button: "Allow",
    audited: ["device_pairing.approve"],
  },
  "/me/tokens": newToken("/me"),
  "/me/tokens/{id}/revoke": {
    path: revokeToken("/me"),
    button: "Revoke token",
    audited: ["token.revoke"],
  },
  "/me/password": {
    path: at("/me"),
    input: { current_password: password, new_password: "a short ride on the tram" },
    invalid: { current_password: "not her password" },
    askedAgain: ["current_password", "new_password"],
    button: "Change password",
    audited: ["user.password_change"],
  },
  "/me/sessions/{id}/end": {
    path: async ({ page, newPage }) => {
      const other = await newPage({ storageState: SIGNED_OUT });
      await other.goto("/login");
      await signIn(other, "ada@example.com");
      return target(page, "/me", "Sign out…");
    },
    button: "Sign out browser",
    audited: ["session.delete"],
  },
  "/tokens": newToken("/tokens"),
  "/tokens/{id}/revoke": {
    path: revokeToken("/tokens"),
    button: "Revoke token",
    audited: ["token.revoke"],
  },

  "/users/invites": {
    path: at("/users?new"),
    input: { role: "operator", scopes: "billing" },
    button: "Create invite",
    audited: ["invite.create"],
  },
  "/users/invites/{id}/revoke": {
    path: async (fixtures) => {
      await invite(fixtures);
      return target(fixtures.page, "/users", "Revoke…");
    },
    button: "Revoke invite",
    audited: ["invite.revoke"],
  },
  "/users/{id}/change": {
    path: ofBob("/users"),
    input: { name: "Robert", role: "operator" },
    invalid: { name: "a\u202eb" },
    edits: { role: ["operator", "admin"], name: ["Robert", "Bobby"] },
    button: "Save",
    audited: ["user.update"],
  },
  "/users/{id}/reset-password": {
    path: ofBob("/users/{id}/reset-password"),
    input: { new_password: "a short ride on the tram" },
    invalid: { new_password: "bob@example.com" },
    askedAgain: ["new_password"],
    button: /password/,
    audited: ["user.password_reset"],
  },
  "/users/{id}/deactivate": {
    path: ofBob("/users/{id}/deactivate"),
    input: { confirm: "bob@example.com" },
    invalid: { confirm: "ada@example.com" },
    button: "Deactivate user",
    audited: ["user.deactivate"],
  },
  "/users/{id}/reactivate": {
    path: async (fixtures) => {
      const path = await ofBob("/users/{id}")(fixtures);
      await callApi(fixtures.relay, `${path}/deactivate`, { confirm: "bob@example.com" });
      return "/users";
    },
    button: "Reactivate",
    audited: ["user.reactivate"],
  },
};
