// Finding things with the palette and in a payload, also in hostile ones.
import { gzipSync } from "node:zlib";
import { expect } from "@playwright/test";
import { see } from "../kit/browser.mjs";
import { test } from "./support/fixtures.mjs";
import { checkView, recordLongestTask, rows } from "./support/pages.mjs";
import { tabAndPress } from "./support/users.mjs";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const ORDER = `{"id": 12345678901234567890123, "id": 2,\r\n\t"created": 1797345068,
  "data": {"order": {"lines": {"first": {"sku": "caf\\u00e9 <b>18</b>", "<img src=x onerror=alert(1)>": 1.10}}}}}`;

const clipboard = (page) => page.evaluate(() => navigator.clipboard.readText());
const expectCopied = (page, text) => expect.poll(() => clipboard(page)).toBe(text);

/** Sends an event, and returns the provider's id. */
async function send(relay, body, headers) {
  expect(await relay.send("billing", "to_find", body, headers)).toBe(200);
  return relay.lastId;
}

async function jumpTo(page, text) {
  await page.keyboard.press("Control+k");
  await page.keyboard.insertText(text);
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
}

test("the keyboard alone finds an event, folds its payload, copies a path and filters by it", async ({
  page,
  relay,
}) => {
  const id = await send(relay, ORDER);
  await send(relay, { data: { order: { lines: { first: { sku: "tea" } } } } });
  await page.goto("/");
  await page.keyboard.press("Control+k");
  await page.keyboard.type("bill");
  await expect(
    page.getByRole("option", { name: "billing", exact: true, selected: true }),
  ).toBeVisible();
  await checkView(page, "palette");

  await page.keyboard.press("Escape");

  await jumpTo(page, id);
  const body = page.locator("#body");
  await expect(body).toHaveText(/"id": 12345678901234567890123,\n\s*"id": 2,/);
  await expect(body.locator("b, img")).toHaveCount(0);
  await expect(body.locator("time")).toHaveAttribute("data-text", /^1[56] Dec 2026, /);

  await tabAndPress(page.getByRole("group", { name: "Payload" }), "End");
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("ArrowLeft");
  await expect(body.getByText('"first"')).toBeHidden();

  await page.keyboard.press("f");
  await page.keyboard.type('SKU": "café');
  await see(page, "1 of 1");
  await expect(body.getByText('"sku"')).toBeVisible();
  await page.keyboard.press("Escape");
  await checkView(page, "payload");

  await tabAndPress(page.getByRole("button", { name: "Copy value" }));
  await expectCopied(page, "café <b>18</b>");
  await page.keyboard.press("c");
  await expectCopied(page, ORDER);
  await page.keyboard.press("p");
  const path = "data.order.lines.first.sku";
  await expectCopied(page, path);

  await page.keyboard.press("/");
  await page.keyboard.press("Control+v");
  await page.keyboard.type("=tea");
  await page.keyboard.press("Enter");
  await page.waitForURL(/q=data\.order/);
  await expect(rows(page)).toHaveCount(1);
});

test("find reaches the end of any body", async ({ page, relay }) => {
  const item = (_, n) => ({ n, text: "x".repeat(360), ok: true });
  const bodies = {
    "1 MB of objects": { items: Array.from({ length: 2400 }, item), last: "needle" },
    "1 MB of numbers": { numbers: Array(300_000).fill(10), last: "needle" },
    "1 MB in a string": { text: `${"abcdefghij".repeat(100_000)}needle` },
    "200 levels": `${'{"a":'.repeat(200)}"needle"${"}".repeat(200)}`,
    compressed: gzipSync('{"a": "needle"}'),
  };
  await page.addInitScript(recordLongestTask);

  const tasks = [];
  for (const [name, body] of Object.entries(bodies)) {
    const headers = name === "compressed" ? { "Content-Encoding": "gzip" } : {};
    // The overview would reload itself if the relay's first event arrived while it is open.
    const id = await send(relay, body, headers);
    await page.goto("/");
    await jumpTo(page, id);
    await page.keyboard.press("f");
    await page.keyboard.type("needle");
    await see(page, "1 of 1");

    const isInView = () => {
      const [match] = CSS.highlights.get("current-match");
      const { top, bottom } = match.getBoundingClientRect();
      return top > 0 && bottom < window.innerHeight;
    };
    await expect.poll(() => page.evaluate(isInView), `the match in ${name} is in view`).toBe(true);
    tasks.push(`${name} ${(await page.evaluate(() => window.longestTask)) || "below 50"} ms`);
  }
  console.log(`Longest tasks: ${tasks.join(", ")}`);
});
