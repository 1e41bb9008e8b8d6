// Every way in which an event reaches a handler.
import assert from "node:assert/strict";
import { hooksctl } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { application } from "./applications.mjs";
import { HANDLERS } from "./handlers.mjs";
import { postEvent } from "./providers.mjs";
import { addSource } from "./sources.mjs";

/** Three times as many events as a subscription sends concurrently at first. */
const BACKLOG = 30;

async function testHandler(t, handler) {
  const { framework, route, provider, variables, flags = [], hasSample = true } = handler;
  const app = await application(t, framework, variables);
  const url = app.url(route);
  const signWithUrl = app.url(handler.signWithRoute ?? route);
  const late = { age: provider.expiredAge };
  const test = (name, body) =>
    t.test(`${t.name} ${name}`, async (t) => body(await addSource(provider), t));

  await t.test(`${t.name} checks signatures`, async () => {
    const genuine = await postEvent(provider, url);
    await postEvent(provider, url, { secret: "another secret" });
    if (provider.expiredAge) await postEvent(provider, url, late);
    assert.deepEqual(app.processed(), [genuine.id], app.log());
  });

  if (hasSample) {
    await test("processes our sample", async (source) => {
      const before = app.processed().length;
      await source.subscribe(url, ...flags);
      await hooksctl("send", source.name);
      await until("the sample to be processed", () => app.processed().length > before);
    });
  }

  await test("processes a live event", async (source) => {
    await source.subscribe(url, ...flags);
    await app.untilProcessed(await source.receive());
  });

  await test("processes a late replay to its subscription", async (source) => {
    const events = await source.receive(1, late);
    await source.subscribe(url, ...flags);
    await hooksctl("replay", `${source.name}/1`, "--subscription", source.name);
    await app.untilProcessed(events);
  });

  await test("processes a live event from forward", async (source, t) => {
    await source.forward(t, url);
    await app.untilProcessed(await source.receive());
  });

  await test("processes a late event from forward --sign-with", async (source, t) => {
    const events = await source.receive(1, late);
    await source.forward(t, signWithUrl, "--sign-with", "auto");
    await app.untilProcessed(events);
  });

  await test("processes a late event from replay --sign-with", async (source) => {
    const events = await source.receive(1, late);
    await hooksctl("replay", `${source.name}/1`, "--to", signWithUrl, "--sign-with", "auto");
    await app.untilProcessed(events);
  });

  await test("processes a late retry and a backlog after a restart", async (source) => {
    await source.subscribe(url, ...flags);
    await app.stop();
    const retried = await source.receive(1, late);
    await source.untilFailure();
    const backlog = await source.receive(BACKLOG, late);

    await app.start();
    await app.untilProcessed([...retried, ...backlog]);
  });
}

export default Object.fromEntries(
  Object.entries(HANDLERS).map(([name, handler]) => [name, (t) => testHandler(t, handler)]),
);
