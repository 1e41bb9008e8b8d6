// The guide "Develop locally" in a real terminal: see the error, fix the handler, and send the event again.
import assert from "node:assert/strict";
import { signIn } from "../kit/console.mjs";
import { path, program, run } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { application } from "./applications.mjs";
import { SECRET, stripe } from "./providers.mjs";
import { addSource } from "./sources.mjs";

/** Stripe's library accepts a signature for 300 seconds, and the three attempts of `forward` take up to 10. */
const SIGNATURE_AGE_SECONDS = 275;

const tmux = (...args) => run("tmux", ["-u", "-f", "/dev/null", "-S", path("tmux"), ...args]);
const screen = () => tmux("capture-pane", "-p");

/** Runs hooksctl in a terminal of 80 columns until the test `t` ends. If it exits, its output stays visible. */
async function startInTerminal(t, ...args) {
  const command = ["env", "LC_ALL=C.UTF-8", program, ...args];
  const keepOutput = ["set-option", "-g", "remain-on-exit", "on"];

  await tmux(...keepOutput, ";", "new-session", "-d", "-x", "80", "-y", "40", ...command);
  t.after(() => tmux("kill-server"));
}

/** Waits until the text that `read` returns matches `pattern`. */
async function untilShows(read, pattern) {
  let shown;
  const probe = async () => {
    shown = await read();
    return pattern.test(shown);
  };
  await until(pattern, probe, { pause: 500 }).catch((error) =>
    assert.fail(`${error.message} in:\n${shown}`),
  );
}

/** The text of the newest row in the console's list of a source's events. */
async function newestRow(session, source) {
  const page = await session.page(`/events?source=${source.name}`);
  const [row] = page.match(/<li class="row\b.*?<\/li>/s) ?? [page];
  return row.replace(/<[^>]*>/g, "");
}

async function testFixAfterExpiry(t) {
  const app = await application(t, "express", { BUGS: 1 });
  const url = app.url("/stripe");
  // Without the other tests' flags, the source has the same five minutes as Stripe's library.
  const source = await addSource({ ...stripe, flags: [] });
  const session = await signIn();
  const listed = () => newestRow(session, source);

  await startInTerminal(t, "forward", source.name, "--to", url);
  await untilShows(screen, /Ctrl-C to stop/);

  const id = "evt_shipping_1";
  const time = Math.floor(Date.now() / 1000) - SIGNATURE_AGE_SECONDS;
  const original = { method: "POST", ...stripe.request({ id, time, secret: SECRET }) };
  const received = await fetch(source.url, original);
  assert(received.ok, await received.text());

  await untilShows(screen, /^ +│ Error: no shipping address in evt_shipping_1\n +│ +at throwBug/m);
  await untilShows(screen, /\/1 +✕ 500 .* invoice\.paid · given up/);
  await untilShows(screen, /1 given up · r \+ Enter sends stripe-\d+\/1 again$/);
  await untilShows(listed, /Failed on your laptop: 500/);

  // Until the signature expires, the bug keeps these requests from being processed.
  const responseToOriginal = async () => (await fetch(url, original)).text();
  await untilShows(responseToOriginal, /Timestamp outside the tolerance zone/);

  await app.restart({});
  assert.match(await responseToOriginal(), /Timestamp outside the tolerance zone/);
  assert.deepEqual(app.processed(), []);

  await tmux("send-keys", "r", "Enter");

  await untilShows(screen, /\/1 +✓ 200 .* invoice\.paid · sent again,\s+newly\s+signed/);
  await untilShows(screen, /\n1 delivered$/);
  assert.deepEqual(app.processed(), [id]);
  await untilShows(listed, /Your laptop: 200/);
  t.diagnostic(`\n${await screen()}`);
}

export default {
  "r reaches a fixed handler after Stripe's signature has expired": testFixAfterExpiry,
};
