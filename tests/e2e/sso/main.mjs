// What users do with single sign-on. axe checks each page on the way.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import {
  close,
  findings,
  go,
  newPage,
  noise,
  open,
  password,
  press,
  see,
  signIn,
  signUp,
} from "../kit/browser.mjs";
import { hooksctl, path, program, sql } from "../kit/relay.mjs";
import { runScenarios } from "../kit/scenarios.mjs";
import { until } from "../kit/until.mjs";
import { startOne, startTwoBelowPath } from "./servers.mjs";

const BUTTON = /^Sign in with 127\.0\.0\.1/;

async function check(page, text) {
  await see(page, text);
  assert.deepEqual(await findings(page), [], page.url());
}

const isSignedIn = (page) => page.getByRole("navigation", { name: "Main" }).waitFor();

async function throughProvider(page, user, button = BUTTON) {
  await press(page, button);
  await page.getByLabel("User", { exact: true }).fill(user);
  await press(page, "Next");
}

async function invite(base) {
  return `${base}/signup${new URL(await hooksctl("users", "invites", "add", "--scope", "orders")).search}`;
}

async function join(page, base, user) {
  await page.goto(await invite(base));
  await check(page, BUTTON);
  await throughProvider(page, user);
  await isSignedIn(page);
  await go(page, "/me");
  await check(page, `${user}@example.com`);
  assert.equal(
    await sql(`select name, role from users where oidc_subject = '${user}'`),
    `Dr. ${user}|member`,
  );
}

/** The browser is signed out, so it must also find its way back to the page with the code. */
async function commandLine(page, base, user) {
  const env = { XDG_CONFIG_HOME: path(user) };
  const login = promisify(execFile)(program, ["login", base], { env, timeout: 60_000 });
  let said = "";
  login.child.stderr.on("data", (data) => {
    said += data;
  });
  await page.goto(await until("the link of hooksctl login", () => said.match(/Open (\S+)\n/)?.[1]));
  await check(page, BUTTON);
  await throughProvider(page, user);
  await check(page, "Continue only if you started");
  await press(page, "Allow");
  assert.match((await login).stdout, new RegExp(`${user}@example.com`));
}

async function connect(page, base, user) {
  const email = `${user}@old.example.com`;
  await signUp(page, await invite(base), email, user);
  await go(page, "/me");
  await check(page, "Connect single sign-on");
  await page.getByLabel("Your password").fill("not the password");
  await press(page, "Connect single sign-on");
  await page.locator("form[action*=oidc]").getByText("Your password is wrong.").waitFor();
  await page.locator("form[action*=oidc] input[type=password]").fill(password);
  await throughProvider(page, user, "Connect single sign-on");
  await see(page, email);
  await press(page, "Sign out");
  await signIn(page, email);
  await page.getByRole("alert").waitFor();
  // The provider still knows this browser, and sends it straight back.
  await press(page, BUTTON);
  await isSignedIn(page);
}

async function stranger(page) {
  // A browser stays on the page before the provider if it gets 204 there.
  await page.route("**/auth?*", (route) => route.fulfill({ status: 204 }), { times: 1 });
  await go(page, "/login");
  await Promise.all([page.waitForResponse("**/auth?*"), press(page, BUTTON)]);
  await check(page, "Continue to 127.0.0.1");
  await go(page, "/login");
  await throughProvider(page, "mallory");
  await check(page, "You have no account here. Ask an administrator for an invite.");
}

async function walk(base, newcomer, colleague, options) {
  await open(base);
  const page = await newPage(options);
  try {
    for (const [step, user] of [
      [join, newcomer],
      [commandLine, newcomer],
      [connect, colleague],
      [stranger],
    ]) {
      await page.context().clearCookies();
      await step(page, base, user);
    }
    assert.deepEqual(noise, []);
  } catch (error) {
    console.error(page.url(), await page.locator("body").innerText(), noise);
    throw error;
  } finally {
    await close();
  }
}

const oneInspector = async () => walk(await startOne(), "ada", "bob");
const twoInspectorsBelowPath = async () =>
  walk(await startTwoBelowPath(), "cleo", "dan", { colorScheme: "dark" });

await runScenarios([oneInspector, twoInspectorsBelowPath]);
