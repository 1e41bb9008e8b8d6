// Each test runs into a problem, finds the advice for it, follows that advice, and sees the application process the event.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { hooksctl } from "../kit/relay.mjs";
import { application } from "./applications.mjs";
import { HANDLERS } from "./handlers.mjs";
import { mailgunMail, mailgunMultipartMail, paddle, SECRET, TWILIO_URL } from "./providers.mjs";
import { addSource, printed, SECRET_FILE, signing, terminal } from "./sources.mjs";

const GUIDE = readFileSync(new URL("../../../docs/guides/deliver.md", import.meta.url), "utf8");
const DOCKER_HOST = "host.docker.internal";

const RAILS = HANDLERS["Rails with GitHub"];
const DJANGO = HANDLERS["Django with Stripe"];
const TWILIO = { ...HANDLERS["Express with Twilio"], variables: {} };

/** Subscribes a handler, and sends it an event whose attempt fails. `event` has the options of `postEvent`. */
async function failedDelivery(t, { framework, provider, route, variables }, { host, event } = {}) {
  const app = await application(t, framework, variables);
  const source = await addSource(provider);
  const added = await source.subscribe(app.url(route, host));
  const events = await source.receive(1, event);
  const delivery = await source.untilFailure();
  assert.deepEqual(app.processed(), []);

  async function retryUntilProcessed() {
    await source.retry();
    await app.untilProcessed(events);
  }
  return { app, source, added, delivery, retryUntilProcessed };
}

/** hooks must point to the application's own words, and the guide must have a row that leads from those to the remedy. */
async function lookUp({ app, source }, symptom, remedy) {
  const advice = await source.untilAdvice(
    /application's own output|error that the receiver reports/,
  );
  assert.doesNotMatch(advice, /Check the secret/);

  const response = await terminal("subscriptions", "test", source.name).catch(printed);
  const words = response + app.log();
  assert(words.includes(symptom), `neither the response nor the log says "${symptom}": ${words}`);

  const row = GUIDE.split("\n").find((line) => line.includes(symptom));
  assert(row?.includes(remedy), `the guide does not advise ${remedy} for "${symptom}"`);
}

/** Runs the two commands with which the subscription's problem says to sign as the provider. */
async function followSigningAdvice(source) {
  const update = new RegExp(
    `hooksctl (subscriptions update \\S+ --signing ${source.provider.preset})`,
  );
  const advice = await source.untilAdvice(update);
  const [, setSecret] = advice.match(
    /hooksctl (subscriptions set-secret \S+ --now --secret-file) -/,
  );

  await hooksctl(...setSecret.split(" "), SECRET_FILE);
  await hooksctl(...advice.match(update)[1].split(" "));
}

async function allowDockerHost(t, handler, symptom, remedy) {
  const failure = await failedDelivery(t, handler, { host: DOCKER_HOST });
  await lookUp(failure, symptom, remedy);

  await failure.app.restart({ ALLOWED_HOST: DOCKER_HOST });
  await failure.retryUntilProcessed();
}

async function signLateMail(t, provider) {
  const handler = { ...HANDLERS["Rails with Action Mailbox"], provider };
  const failure = await failedDelivery(t, handler, { event: { age: provider.expiredAge } });
  assert.match(failure.added, /--signing mailgun/);

  await followSigningAdvice(failure.source);
  await failure.retryUntilProcessed();
}

export default {
  "Rails accepts Docker's host name once it is allowed": (t) =>
    allowDockerHost(t, RAILS, "Blocked host", "config.hosts"),

  "Django accepts Docker's host name once it is allowed": (t) =>
    allowDockerHost(t, DJANGO, "DisallowedHost", "ALLOWED_HOSTS"),

  async "Django accepts events once the view is exempt from the CSRF check"(t) {
    const failure = await failedDelivery(t, { ...DJANGO, variables: { CHECK_CSRF: 1 } });
    await lookUp(failure, "CSRF", "@csrf_exempt");

    await failure.app.restart({});
    await failure.retryUntilProcessed();
  },

  async "Django accepts events once the URL has its final slash"(t) {
    const failure = await failedDelivery(t, { ...DJANGO, route: "/stripe" });
    await lookUp(failure, "APPEND_SLASH", "Add the slash");

    await failure.source.update("--url", failure.app.url("/stripe/"));
    await failure.retryUntilProcessed();
  },

  async "Django on SQLite processes a backlog with --max-in-flight"(t) {
    const app = await application(t, "django", { WORK_SECONDS: 0.5 });
    const source = await addSource(DJANGO.provider);
    const events = await source.receive(10);

    // Without retries, only the advice can get the events through.
    await source.subscribe(app.url("/orders/"), "--after", "0", "--retry", "none");
    await source.untilDeliveries(events.length, ({ state }) =>
      ["delivered", "failed"].includes(state),
    );
    assert.match(app.log(), /database is locked/);
    await source.untilAdvice(/application's own output|error that the receiver reports/);
    assert.match(GUIDE, /"database is locked".*--max-in-flight 1/);

    await source.update("--max-in-flight", "1");
    await source.retry();
    await app.untilProcessed(events);
  },

  async "Anymail gets its password with --basic-auth"(t) {
    const credentials = "mailgun:password-of-anymail";
    const handler = { ...HANDLERS["Django with Anymail"], variables: { BASIC_AUTH: credentials } };
    const headers = { authorization: `Basic ${btoa(credentials)}` };
    const failure = await failedDelivery(t, handler, { event: { headers } });

    const advice = /Authorization.*--basic-auth/;
    assert.match(await terminal("deliveries", "show", failure.delivery.id), advice);

    await failure.source.update("--basic-auth", credentials);
    await failure.retryUntilProcessed();
  },

  async "Rails with force_ssl accepts events with X-Forwarded-Proto"(t) {
    const failure = await failedDelivery(t, { ...RAILS, variables: { FORCE_SSL: 1 } });
    await failure.source.untilAdvice(/--header 'X-Forwarded-Proto: https'/);

    await failure.source.update("--header", "X-Forwarded-Proto: https");
    await failure.retryUntilProcessed();
  },

  async "Twilio's middleware accepts events with --signing twilio"(t) {
    const failure = await failedDelivery(t, TWILIO);
    assert.match(failure.added, /--signing twilio/);

    await followSigningAdvice(failure.source);
    await failure.retryUntilProcessed();
  },

  async "Twilio's middleware accepts events once it has the relay's URL"(t) {
    const failure = await failedDelivery(t, TWILIO);
    const advice = /give the handler .*URL/i;
    assert.match(failure.added, advice);
    await failure.source.untilAdvice(advice);

    await failure.app.restart({ TWILIO_URL });
    await failure.retryUntilProcessed();
  },

  async "a subscription with --signing twilio hides the given secret, and explains its failed test"(
    t,
  ) {
    const app = await application(t, TWILIO.framework);
    const source = await addSource(TWILIO.provider);
    const added = await source.subscribe(app.url(TWILIO.route), ...signing("twilio"));
    assert(!added.includes(SECRET), "subscriptions add has printed the secret");

    const tested = await terminal("subscriptions", "test", source.name).catch(printed);
    assert.match(tested, /let the provider send an event/);
    await app.untilProcessed(await source.receive());
  },

  "Action Mailbox accepts late mail with --signing mailgun": (t) => signLateMail(t, mailgunMail),

  "Action Mailbox accepts late multipart mail with --signing mailgun": (t) =>
    signLateMail(t, mailgunMultipartMail),

  async "Shopify's library accepts send --to"(t) {
    const app = await application(t, "express");
    await hooksctl("send", "shopify", "--to", app.url("/shopify"), "--secret-file", SECRET_FILE);
    assert.equal(app.processed().length, 1);
  },

  async "replay warns of Paddle's expired signature although the handler responds with 200"(t) {
    const app = await application(t, "flask");
    const source = await addSource(paddle);
    const events = await source.receive(1, { age: paddle.expiredAge });
    const replay = ["replay", `${source.name}/1`, "--to", app.url("/paddle")];
    await hooksctl("sources", "update", source.name, "--set", "renew_signatures=false");

    assert.match(await terminal(...replay), /expired.*--sign-with paddle:/);
    assert.deepEqual(app.processed(), []);

    await hooksctl(...replay, "--sign-with", `paddle:@${SECRET_FILE}`);
    await app.untilProcessed(events);
  },

  async "a slow handler stops running twice with a longer --timeout"(t) {
    const app = await application(t, "flask", { WORK_SECONDS: 4 });
    const source = await addSource(paddle);

    // A subscription of Paddle starts with 3 seconds, which spares us a handler that needs 35.
    assert.match(
      await source.subscribe(app.url("/paddle"), "--retry", "1h"),
      /time out after 3s.*is safe only if/,
    );
    await app.untilProcessed(await source.receive());
    await source.untilFailure();
    await source.untilAdvice(/hooks waits 3s.*--timeout above 3s is safe only if/);

    // This handler hides rejections, so a longer timeout is safe only without a backlog.
    await source.update("--timeout", "20s");
    const [event] = await source.receive();
    await source.untilDeliveries(
      1,
      ({ sequence, state }) => sequence === 2 && state === "delivered",
    );
    assert.deepEqual(
      app.processed().filter((id) => id === event.id),
      [event.id],
    );
  },
};
