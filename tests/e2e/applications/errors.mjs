// What hooks shows and stores of the frameworks' error pages, and how it tells bugs apart.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { sql } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { application } from "./applications.mjs";
import { failureGroups } from "./groups.mjs";
import { HANDLERS } from "./handlers.mjs";
import { SECRET } from "./providers.mjs";
import { addSource, printed, SECRET_FILE, terminal } from "./sources.mjs";

/** An event whose id contains one of these names fails with its message. The first two raise the same type of exception. */
const BUGS = {
  shipping: "no shipping address",
  coupon: "no coupon code",
  amount: "negative amount",
};
const EVENTS_PER_BUG = 2;

/** The environment variables with which each application shows or hides its errors. */
const MODES = {
  "Rails with GitHub": { debug: {}, production: { RAILS_ENV: "production" } },
  "Django with Stripe": { debug: {}, production: { PRODUCTION: 1, ALLOWED_HOST: "127.0.0.1" } },
  "Flask with Paddle": { debug: { FLASK_DEBUG: 1 }, production: {} },
  "Express with Shopify": { debug: {}, production: { NODE_ENV: "production" } },
  "PHP with GitHub": { debug: { DISPLAY_ERRORS: 1 }, production: {} },
};

// Their names don't suggest a secret, so neither hooks nor a framework masks them. Django's page lists both.
const MARK = "private-mark";
const MARKED_VARIABLE = { ACCOUNT: `${MARK}-in-the-environment` };
const MARKED_HEADER = { "accept-language": `${MARK}-in-a-header` };

const ONE_ATTEMPT = ["--max-attempts", "1"];

const newId = (bug) => `evt_${bug}_${randomInt(1e9)}`;
const hasEnded = ({ state }) => ["delivered", "failed"].includes(state);
const countsOf = (groups) => groups.map(({ count }) => count);

function assertShows(output, message) {
  assert(output.replace(/\s+/g, " ").includes(message), `"${message}" is missing from: ${output}`);
}

/** Starts a handler with its bugs, and subscribes it without retries, so that only the test can retry. */
async function subscribeWithBugs(t, { framework, provider, route }, mode) {
  const app = await application(t, framework, { ...mode, ...MARKED_VARIABLE, BUGS: 1 });
  const url = app.url(route);
  const source = await addSource(provider);
  await source.subscribe(url, "--retry", "none");
  return { app, url, source };
}

/** Sends the events of all bugs, and waits until they have failed. */
async function triggerBugs(source) {
  const events = [];
  for (let round = 0; round < EVENTS_PER_BUG; round++) {
    for (const [bug, message] of Object.entries(BUGS)) {
      const id = newId(bug);
      await source.receive(1, { id, headers: MARKED_HEADER });

      const name = `${source.name}/${events.length + 1}`;
      events.push({ id, name, bug, error: `${message} in ${id}` });
    }
  }

  const [delivery] = await source.untilDeliveries(events.length, hasEnded);
  return { events, subscriptionId: delivery.subscription_id };
}

/** Runs `send --to` with this id, which some providers have in the body and others in a header. */
function sendTo(url, provider, id) {
  const { body } = provider.request({ id, time: 0, secret: SECRET });
  const flags = ["--to", url, "--id", id, "--data", body, "--secret-file", SECRET_FILE];
  return terminal("send", provider.preset, ...flags).catch(printed);
}

function replayTo(url, event) {
  const flags = ["--to", url, "--sign-with", "auto", ...ONE_ATTEMPT];
  return terminal("replay", event, ...flags).catch(printed);
}

/** Waits until a table has a response that contains `message`, and checks that none of its responses has a mark. */
async function assertStoredWithoutMarks(table, message) {
  const responsesWith = (text) =>
    sql(`select response from ${table} where position('${text}' in response) > 0`);

  await until(`"${message}" in ${table}`, () => responsesWith(message));
  assert.equal(await responsesWith(MARK), "");
}

async function testDebugMode(t, handler, mode) {
  const { app, url, source } = await subscribeWithBugs(t, handler, mode);
  const forwardOutput = await source.forward(t, url, "--sign-with", "auto", ...ONE_ATTEMPT);
  const { events, subscriptionId } = await triggerBugs(source);
  const last = events.at(-1);
  await until(`forward to send ${last.name}`, () => forwardOutput().includes(last.name));

  for (const bug of Object.keys(BUGS)) {
    const { id, name, error } = events.find((event) => event.bug === bug);
    assertShows(forwardOutput(), error);
    assertShows(await sendTo(url, handler.provider, id), error);
    assertShows(await replayTo(url, name), error);
    assertShows(await terminal("deliveries", "show", name), error);
  }

  assert(!forwardOutput().includes(MARK), forwardOutput());
  await assertStoredWithoutMarks("attempts", last.error);
  await assertStoredWithoutMarks("forward_results", last.error);

  const groups = await failureGroups(subscriptionId);
  const groupsWith = (message) => groups.filter(({ text }) => text.includes(message));
  assert.equal(groups.length, 3, JSON.stringify(groups));
  for (const message of Object.values(BUGS))
    assert.deepEqual(countsOf(groupsWith(message)), [EVENTS_PER_BUG], JSON.stringify(groups));

  // With all bugs fixed, the application would also process an event that was retried by mistake.
  await app.restart(mode);
  await groupsWith(BUGS.coupon)[0].retry();
  await source.untilDeliveries(events.length, hasEnded);

  const retriedIds = events.filter(({ bug }) => bug === "coupon").map(({ id }) => id);
  assert.deepEqual(app.processed().sort(), retriedIds.sort());
}

async function testProductionMode(t, handler, mode) {
  const { app, source } = await subscribeWithBugs(t, handler, mode);
  const { events, subscriptionId } = await triggerBugs(source);
  assert.deepEqual(countsOf(await failureGroups(subscriptionId)), [events.length]);

  // An application that fails for every event would have one group too.
  await app.untilProcessed(await source.receive());
}

const tests = {
  async "Django's error says that the URL lacks its final slash"(t) {
    const explanation = "the URL doesn't end in a slash";
    const handler = { ...HANDLERS["Django with Stripe"], route: "/stripe" };
    const { url, source } = await subscribeWithBugs(t, handler, {});
    await source.receive(1, { headers: MARKED_HEADER });
    const delivery = await source.untilFailure();

    assertShows(await replayTo(url, `${source.name}/1`), explanation);
    assertShows(await terminal("deliveries", "show", delivery.id), explanation);
    await assertStoredWithoutMarks("attempts", "APPEND_SLASH");

    const [group] = await failureGroups(delivery.subscription_id);
    assertShows(group.text, explanation);
  },
};

for (const [name, { debug, production }] of Object.entries(MODES)) {
  const handler = HANDLERS[name];
  tests[`${name} has three groups of errors in debug mode`] = (t) =>
    testDebugMode(t, handler, debug);
  tests[`${name} has one group of errors in production`] = (t) =>
    testProductionMode(t, handler, production);
}

export default tests;
