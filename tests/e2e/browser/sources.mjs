// A managed source from the form to its deletion, with signatures as Stripe sends them.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { Keys, go, newPage, press, see, unfold } from "./browser.mjs";

// In parts, because GitHub may refuse a push that contains such a key.
const apiKey = ["sk", "test", "51WalkNotTheSecret0123456789"].join("_");
const secrets = ["whsec_walkFirstSecret0123456789", "whsec_walkSecondSecret0123456789"];
let sent = 0;

/** Sends an event with Stripe's signature, and returns the status. */
export async function send(url, secret, event = { type: "invoice.paid" }) {
  sent += 1;
  const body = JSON.stringify({ id: `evt_walk_${sent}`, ...event });
  const time = Math.floor(Date.now() / 1000);
  const signature = createHmac("sha256", secret).update(`${time}.${body}`).digest("hex");
  const headers = {
    "Content-Type": "application/json",
    "Stripe-Signature": `t=${time},v1=${signature}`,
  };
  const response = await fetch(url, { method: "POST", headers, body });
  await response.arrayBuffer();
  return response.status;
}

const result = (on, text) => on.locator("#result").getByText(text).first().waitFor();

/** Adds the source `payments`, and gives it a wrong, a right and a new secret. */
export async function connectProvider({ admin: ada, step, picture }) {
  await go(ada, "/sources");
  await ada.getByRole("link", { name: "Add a source" }).click();
  await ada.getByRole("radio", { name: "PayPal", exact: true }).check();
  await ada.getByLabel("webhook_id").waitFor();
  await ada.getByRole("radio", { name: "Stripe", exact: true }).check();
  await ada.getByLabel("webhook_id").waitFor({ state: "hidden" });
  await ada.getByLabel("Name", { exact: true }).fill("payments");
  await press(ada, "Add source");
  await result(ada, "Needs a secret");
  const url = await ada.locator("#url").innerText();
  assert.equal(await send(url, secrets[0]), 503);
  await picture(ada, "source-needs-secret");

  await ada.getByLabel("Secret", { exact: true }).fill(apiKey);
  await press(ada, "Save secret");
  await see(ada, "looks like an API key");
  assert.equal(await send(url, secrets[0]), 401);
  await result(ada, "looks like an API key");
  assert.equal((await ada.content()).includes(apiKey), false);
  await picture(ada, "source-wrong-secret");

  await ada.getByLabel("New secret").fill(secrets[0]);
  await press(ada, "Rotate secret");
  await result(ada, "Waiting for the first event");
  assert.equal(await send(url, "whsec_forged"), 401);
  await result(ada, "A request was rejected");
  assert.equal(await send(url, secrets[0]), 200);
  await result(ada, "It works.");
  await picture(ada, "source-works");
  step(
    "a source is added; its page explains a wrong secret and a wrong signature, then shows the first event",
  );

  await go(ada, "/sources/payments");
  await ada.getByText("Rotate the secret").click();
  await ada.getByLabel("New secret").fill(secrets[1]);
  await press(ada, "Rotate secret");
  await see(ada, "The previous secret stays valid until");
  assert.deepEqual([await send(url, secrets[0]), await send(url, secrets[1])], [200, 200]);
  await result(ada, "It works.");
  await unfold(ada, "Replace it");
  await ada.getByLabel("New secret").fill(secrets[1]);
  await ada.getByLabel("Stops working now").check();
  await press(ada, "Rotate secret");
  await result(ada, "Waiting for the next event");
  assert.deepEqual([await send(url, secrets[0]), await send(url, secrets[1])], [401, 200]);
  step("after a rotation both secrets work, until the previous one is ended");
}

/** Adds, deletes and restores the source `code`, which then needs a secret. */
export async function manageWithoutScriptOrMouse({ admin, step }) {
  const on = await newPage({
    javaScriptEnabled: false,
    storageState: await admin.context().storageState(),
  });
  const keys = new Keys(on);
  const button = (name) => on.getByRole("button", { name, exact: true });
  const link = (name) => on.getByRole("link", { name, exact: true });
  await go(on, "/sources?new&name=code");
  await on.getByRole("radio", { name: "GitHub", exact: true }).check();
  await keys.press(on.getByLabel("Generate a secret"), "Space");
  await keys.press(button("Add source"));
  const secret = await on.locator("#secret").innerText();
  await keys.press(link("Check again"));
  await on.waitForURL(/\/setup/);
  await see(on, "The secret is set");
  assert.equal((await on.content()).includes(secret), false);
  await go(on, "/sources/code");
  await keys.press(link("Delete…"));
  await keys.press(button("Delete source"));
  await keys.press(button("Restore"));
  await result(on, "Needs a secret");
  await on.context().close();
  step(
    "a source is added with a generated secret, deleted and restored by keyboard and without scripts",
  );
}
