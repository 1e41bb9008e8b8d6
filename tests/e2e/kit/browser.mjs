// Chromium, and what its users do in every suite. The suite `browser` gets its pages from fixtures, and the others from
// `open` and `newPage`.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** How to start the system's Chromium, which `need_browser` has found. */
export const launchOptions = {
  executablePath: process.env.CHROMIUM,
  args: ["--no-sandbox", "--disable-gpu", "--disable-background-networking", "--no-first-run"],
};
/** What `watch` has reported for the pages of `newPage`. */
export const noise = [];
export const password = "a long walk on the beach";
let browser;
let base;

export async function open(address) {
  base = address;
  browser = await chromium.launch(launchOptions);
}

export const close = () => browser?.close();

/**
 * Adds to `problems` what no page may cause: script errors, errors in the console, such as violations of the content
 * policy, and alerts, which can only come from untrusted data. Leaving a page is always accepted.
 */
export function watch(context, problems) {
  context.on("dialog", (dialog) => {
    if (dialog.type() === "alert") problems.push(`alert: ${dialog.message()}`);
    dialog.accept();
  });
  context.on("weberror", (failure) => problems.push(`error: ${failure.error().message}`));
  context.on("console", (message) => {
    if (message.type() === "error" && !/status of 4\d\d/.test(message.text()))
      problems.push(`console: ${message.text()}`);
  });
}

/** Opens a separate browser. */
export async function newPage(options = {}) {
  const context = await browser.newContext(options);
  context.setDefaultTimeout(15_000);
  watch(context, noise);
  return context.newPage();
}

/** Opens a path and returns the status. */
export async function go(on, path) {
  const response = await on.goto(base + path, { waitUntil: "domcontentloaded" });
  return response.status();
}

export const press = (on, name) => on.getByRole("button", { name, exact: true }).first().click();

/** The address on a source's setup page. For Stripe, it is the end of a command. */
export async function sourceAddress(on) {
  const text = await on.locator("#url, #listen").innerText();
  return text.split(" ").at(-1);
}

/** Waits until a text is visible and the scripts of its page have run, so that the next key is not lost. */
export async function see(on, text) {
  await on.getByText(text).filter({ visible: true }).first().waitFor();
  await on.waitForLoadState();
}

export const isLive = (on) => on.locator("#live-state[data-on]").waitFor();

export async function signUp(on, link, email, name) {
  await on.goto(link);
  await on.getByLabel("Email").fill(email);
  await on.getByLabel("Name").fill(name);
  await on.getByLabel(/^Password/).fill(password);
  await press(on, "Create account");
  await on.getByRole("navigation", { name: "Main" }).waitFor();
}

export async function signIn(on, email) {
  await on.getByLabel("Email").fill(email);
  await on.getByLabel("Password").fill(password);
  await press(on, "Sign in");
}

/** Returns what axe finds on the current page, with its default rules or with the given ones. */
export async function findings(on, rules) {
  if (!(await on.evaluate(() => "axe" in window))) await on.evaluate(axe);
  const found = await on.evaluate(
    (runOnly) => window.axe.run(document, { runOnly, resultTypes: ["violations"] }),
    rules,
  );
  return found.violations.map(
    (violation) =>
      `${violation.id}: ${violation.nodes.map((node) => `${node.target} (${node.failureSummary})`).join(" | ")}`,
  );
}
