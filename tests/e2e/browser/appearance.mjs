// Opens every page in both themes, wide and narrow. Checks that it fits the window and has no axe findings.
// With HOOKS_SHOTS, also saves screenshots in that folder.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { go, newPage } from "./browser.mjs";
import { focusProblems } from "./focus.mjs";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const sizes = { desktop: { width: 1280, height: 800 }, phone: { width: 390, height: 844 } };
/** The default rules of axe that depend on colours. */
const COLOUR_RULES = ["color-contrast", "link-in-text-block"];

/** A day of samples, so that the plots have something to show. */
export const history = `
  insert into samples (series, subject, at, value)
  select 'sequence', 'orders', t, round((n - 1440 + 30 * (sin(n / 90.0) - sin(16)))::numeric) from day
  union all select 'total', 'sequence', t, round((n - 1440 + 30 * (sin(n / 90.0) - sin(16)))::numeric) from day
  union all select 'total', unnest(array['pending', 'lag_seconds']), t, greatest(0, round((90 * sin(n / 230.0))::numeric)) from day
  union all select 'total', 'rejected', t, greatest(0, round((9 * sin(n / 40.0) - 6)::numeric)) from day
  union all select 'alive', 'push-worker', t, case when n between 700 and 730 then 0 else 1 end from day
  union all select 'pending', s.id, t, greatest(0, round((90 * sin(n / 230.0))::numeric)) from day, push_subscriptions s
  union all select 'lag_seconds', s.id, t, greatest(0, 400 * sin(n / 230.0)) from day, push_subscriptions s
  on conflict do nothing;
  update push_subscriptions set created_at = created_at - interval '1 day'`.replace(
  "insert into",
  `with day as (
    select date_trunc('minute', now()) - make_interval(mins => 1440 - n) as t, n from generate_series(1, 1439) n
    where n not between 400 and 460)
  insert into`,
);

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

/** Returns the name of the screenshot. */
function nameOf(path) {
  const known = path
    .replace(/(sub|dlv)_\w+/, "one")
    .replace(/rejected\/\d+/, "rejected")
    .replace(/[?&]subscription=\w+/, "-subscription")
    .replace(/[?&](\w+=)?/g, "-")
    .replace(/#.*/, "");
  return known.replace(/[^a-z0-9]+/gi, "-").replace(/^-|-$/g, "") || "overview";
}

/** Returns what is wrong with the open page, in both themes. The dark theme changes only colours, so axe checks only
 * those in it, at one size. */
async function look(on, name, size) {
  const all = [];
  await on.waitForLoadState("load");
  // Light is last, because the Tab key changes the page.
  for (const theme of ["dark", "light"]) {
    await on.emulateMedia({ colorScheme: theme });
    const shots = process.env.HOOKS_SHOTS;
    if (shots)
      await on.screenshot({
        path: join(shots, `${nameOf(name)}-${size}-${theme}.png`),
        fullPage: true,
      });
    const over = await on.evaluate(
      () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
    );
    const problems = over > 0 ? [`is ${over} px too wide`] : [];
    if (theme === "light") problems.push(...(await findings(on)));
    if (size === "desktop" && theme === "dark")
      problems.push(...(await findings(on, COLOUR_RULES)));
    if (size === "desktop" && theme === "light") problems.push(...(await focusProblems(on)));
    all.push(...problems.map((problem) => `${name} on a ${size}, ${theme}: ${problem}`));
  }
  return all;
}

/** Checks pages, each given as [path, expected status, name]. The name is optional, and is for a page whose path later
 * shows something else. `user` is the browser of somebody who has signed in; without it, nobody has. */
export async function checkPages(pages, user) {
  const storageState = await user?.context().storageState();
  const visit = async (size, waiting) => {
    const problems = [];
    const on = await newPage({ viewport: sizes[size], storageState });
    for (const [path, status, name = path] of waiting) {
      assert.equal(await go(on, path), status, path);
      problems.push(...(await look(on, name, size)));
    }
    await on.context().close();
    return problems;
  };
  // The desktop has most of the checks, so two browsers share its pages.
  const shared = pages.values();
  const problems = await Promise.all([
    visit("desktop", shared),
    visit("desktop", shared),
    visit("phone", pages),
  ]);
  assert.deepEqual(problems.flat(), []);
}
