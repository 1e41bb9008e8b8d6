// Reads streams of one relay with httpx-sse and requests, and with the example page of stream.md in a browser.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import * as relay from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";

const { urls } = relay;
const { ADMIN_TOKEN, LISTENER_TOKEN, PAGE_PORT } = process.env;

const pages = createServer((request, response) => serve(request, response));
await new Promise((ready) => pages.listen(Number(PAGE_PORT), "localhost", ready));
const origin = `http://localhost:${PAGE_PORT}`;

// The two JavaScript examples in stream.md: the page's server and the page.
const reference = readFileSync(
  new URL("../../../docs/reference/stream.md", import.meta.url),
  "utf8",
);
const [onServer, onPage] = [...reference.matchAll(/```js\n(.*?)```/gs)].map((found) => found[1]);
const routes = {};
const app = {
  post: (path, check, answer) => {
    routes[path] = answer;
  },
};

function serve(request, response) {
  if (request.method === "POST") {
    const reply = { json: (value) => response.end(JSON.stringify(value)) };
    return routes[request.url](request, reply).catch((error) =>
      response.writeHead(500).end(String(error)),
    );
  }
  const [, module, file] = request.url.match(/^\/(eventsource(?:-parser)?)\/(\w+\.js)$/) ?? [];
  if (module) {
    response.setHeader("Content-Type", "text/javascript");
    // Another package may have installed another version of the parser.
    const index = createRequire(import.meta.resolve("eventsource")).resolve(module);
    return response.end(readFileSync(new URL(file, pathToFileURL(index))));
  }
  response.setHeader("Content-Type", "text/html");
  response.end(`<!doctype html><link rel="icon" href="data:,">
    <script type="importmap">
      {"imports": {"eventsource": "/eventsource/index.js", "eventsource-parser": "/eventsource-parser/index.js"}}
    </script>
    <script>const shown = []; const show = (event) => shown.push(event.sequence);</script>
    <script type="module">${onPage.replace("https://hooks.example.com", urls.subscribe)}</script>`);
}

let sent = 0;
const send = async () =>
  assert.equal(await relay.send("orders", JSON.stringify({ sent: sent++ })), 200);

/** Fails at the first keepalive if the service sends an empty line after comments: httpx-sse takes it for an event. */
async function httpxSse() {
  const env = { ...process.env, URL: `${urls.subscribe}/subscribe/orders`, TOKEN: LISTENER_TOKEN };
  const python = spawn(process.env.PYTHON, ["listen.py"], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  let printed = "";
  python.stdout.on("data", (data) => {
    printed += data;
  });
  const has = (text) =>
    until(`httpx-sse to print ${text}`, () => {
      assert.equal(python.exitCode, null, `httpx-sse ended after: ${printed}`);
      return printed.includes(text);
    });
  try {
    await send();
    await has("1 1\n");
    await keepalives(3);
    await send();
    await has("2 2\n");
  } finally {
    python.kill();
  }
  assert.equal(printed, "1 1\n2 2\n");
}

/** Opens a stream and waits for `count` keepalives. Other open streams get nearly as many meanwhile. */
async function keepalives(count) {
  const headers = { Authorization: `Bearer ${LISTENER_TOKEN}` };
  const answer = await fetch(`${urls.subscribe}/subscribe/orders?since=latest`, { headers });
  let text = "";
  for await (const chunk of answer.body) {
    text += Buffer.from(chunk);
    if (text.split(": keepalive\n").length > count) return;
  }
  assert.fail(`the stream ended after: ${text}`);
}

/** After its token has expired, the page gets a new one and continues after the last event. */
async function page() {
  process.env.HOOKS_INSPECTOR = urls.inspector;
  process.env.HOOKS_ADMIN_TOKEN = ADMIN_TOKEN;
  new Function("app", "requireSignIn", onServer)(app, null);
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--no-sandbox", "--disable-gpu", "--disable-background-networking", "--no-first-run"],
  });
  try {
    const tab = await browser.newPage();
    const said = [];
    tab.on("console", (message) => said.push(message.text()));
    tab.on("pageerror", (error) => said.push(error.message));
    const starts = (count) =>
      until(`${count} streams to begin`, async () => {
        const notices = await tab.evaluate(() => notices);
        return notices.filter((notice) => notice.reason === "start").length >= count;
      });
    await tab.addInitScript(() => {
      window.notices = [];
      console.info = (_, notice) => notices.push(notice);
    });
    const shows = (...expected) =>
      until(
        `the page to show ${expected}; it said ${said}`,
        async () => JSON.stringify(await tab.evaluate(() => shown)) === JSON.stringify(expected),
      );
    await tab.goto(origin);
    await starts(1);
    await send();
    await shows(3);

    // A proxy's 502 closes an EventSource. An event that arrives before the page reopens it must not be lost.
    await tab.route(
      "**/subscribe/**",
      async (route) => {
        await send();
        await route.fulfill({ status: 502, headers: { "Access-Control-Allow-Origin": origin } });
      },
      { times: 1 },
    );
    await relay.sql("update tokens set expires_at = now() where name = 'page'");
    await starts(2);
    await send();
    await shows(3, 4, 5);
  } finally {
    await browser.close();
  }
}

/** requests decodes a stream as Latin-1, in which the last byte of ✅ ends a line. */
async function iterLines() {
  const note = "✅ \u2028 🎉";
  await relay.send("orders", Buffer.from("{}"), { "x-note": Buffer.from(note).toString("latin1") });

  const env = { ...process.env, URL: `${urls.subscribe}/subscribe/orders?since=${sent}` };
  assert.equal(JSON.parse(execFileSync(process.env.PYTHON, ["lines.py"], { env })), note);
}

try {
  await httpxSse();
  console.log("httpx-sse reads a stream with keepalives");
  await page();
  console.log("a page in a browser resumes its stream after its token expires, and after a 502");
  await iterLines();
  console.log("iter_lines of requests reads a header with emoji");
} finally {
  pages.closeAllConnections();
  pages.close();
}
