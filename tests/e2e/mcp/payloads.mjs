// What results contain, and what they must not.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { deliveries, folder, lines, post, read, send, subscribe, urls } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { connect, connectRaw, content } from "./agent.mjs";
import { untilRejected } from "./tools.mjs";

export async function resultsHaveNoCredentials() {
  // Like a debug page, it repeats what it has received.
  const handler = await receiver(({ url, headers }) => {
    const credentials = ["x-gitlab-token", "x-entry", "x-api-key", "authorization"].map(
      (name) => headers[name],
    );
    return [500, `received ${url} ${credentials.join(" ")}`];
  });
  const options = [
    "--dir",
    folder,
    "--to",
    `${handler.url}/?key=credential-of-the-url`,
    "--header",
    "X-Api-Key: credential-of-the-option",
  ];
  const server = await connectRaw(options, { HOOKS_LOG_LEVEL: "debug,rmcp=debug" });
  const call = async (name, args) => content(await server.call(name, args));
  // The name of the second header does not suggest a credential.
  for (const [source, header] of [
    ["gitlab", "x-gitlab-token"],
    ["custom", "x-entry"],
  ]) {
    await subscribe(
      source,
      source,
      handler.url,
      "--retry",
      "none",
      "--recorded-response-bytes",
      "512",
      "--header",
      "X-Api-Key: credential-of-the-subscription",
    );
    const trigger = (value) =>
      post(urls.ingest, `/ingest/${source}?token=credential-of-the-query`, "{}", {
        [header]: value,
        authorization: "Bearer credential-of-a-proxy",
      });
    assert.equal(await trigger("credential-of-another-account"), 401);
    assert((await trigger(`credential-of-${source}`)) < 300);
    await untilRejected(source);
    await until(
      "a failed delivery",
      async () => (await deliveries(source, "--state", "given-up")).length,
    );

    const event = `${source}/1`;
    for (const [name, args] of [
      ["list_sources", {}],
      ["list_events", { source }],
      ["get_event", { event }],
      ["list_deliveries", { source }],
    ]) {
      await call(name, args);
    }
    assert.equal((await call("wait_for_event", { source, after: 0 })).event.event, event);
    for (const { untrusted } of [
      await call("explain_event", { event }),
      await call("explain_rejection", { source }),
    ]) {
      assert(
        untrusted.headers.some((line) => line.toLowerCase().startsWith(`${header}: `)),
        untrusted.headers.join("\n"),
      );
    }
    assert.match((await call("replay_event", { event })).untrusted.response, /^received .*\*\*\*/);
    assert.equal(handler.requests.at(-1).headers[header], `credential-of-${source}`);
    // A search must not confirm a guess.
    for (const search of [
      `headers.${header}=cred*`,
      JSON.stringify({ headers: { [header]: `credential-of-${source}` } }),
    ]) {
      assert.deepEqual((await call("list_events", { source, search })).events, []);
    }
  }
  const { stdout, stderr } = await server.close();
  assert.match(stderr, /debug/i);
  assert.doesNotMatch(stdout, /credential-of/);
  const tokens = lines(read(".hooks/tokens"))
    .filter((line) => !line.startsWith("#"))
    .map((line) => line.split(" ")[1]);
  for (const token of tokens) assert(!(stdout + stderr).includes(token), "a token was printed");
}

export async function replayResultsMaskPartsOfHeadersAndMarkErrors() {
  const headers = {
    authorization: `Basic ${btoa("ann:the-password")}`,
    cookie: "a=first-cookie; b=2",
    "x-key": "with/slash",
  };
  await send("github", "{}", headers);
  const handler = await receiver(() => [
    308,
    "ann:the-password first-cookie with\\/slash",
    { location: "/moved/first-cookie?key=k" },
  ]);
  async function replay(...options) {
    const { client, newest } = await connect(["--to", handler.url, ...options]);
    const result = await client.callTool({
      name: "replay_event",
      arguments: { event: `github/${await newest("github")}` },
    });
    await client.close();
    return result;
  }
  assert.deepEqual(content(await replay()).untrusted, {
    response: "ann:*** *** ***",
    location: "/moved/***",
  });
  writeFileSync(`${folder}/throws.js`, 'function handler() { throw new Error("from the event"); }');
  assert.match(
    (await replay("--transform", "throws.js")).content[0].text,
    /^the event was not delivered: \{"untrusted":".*"\}$/,
  );
  assert.match(
    (await replay("--sign-with", "nosuch:secret")).content[0].text,
    /^ask the user to change the options/,
  );
}

export async function bodiesAreBoundedAndExact() {
  const { client, call, newest } = await connect();
  async function store(body, headers) {
    await send("github", body, headers);
    return `github/${await newest("github")}`;
  }
  async function get(args) {
    const result = await call("get_event", args);
    assert(
      Buffer.byteLength(result.untrusted.body) <= 16384 && JSON.stringify(result).length < 17000,
    );
    return result;
  }

  const large = Buffer.from(
    `{"padding": "${"€".repeat((25 << 20) / 3)}", "id": 12345678901234567891}`,
  );
  const event = await store(large);
  const first = await get({ event });
  const second = await get({ event, offset: first.next_offset });
  assert.equal(first.body_bytes, large.length);
  assert.equal(
    first.untrusted.body + second.untrusted.body,
    large.subarray(0, second.next_offset).toString(),
  );
  const id = await get({ event, pointer: "/id" });
  assert.deepEqual([id.untrusted.body, id.next_offset], ["12345678901234567891", null]);

  const binary = Buffer.concat([Buffer.from([0xff, 0]), randomBytes(40_000)]);
  const [name, parts] = [await store(binary, { "content-type": "application/octet-stream" }), []];
  for (let offset = 0; offset !== null;) {
    const { encoding, untrusted, next_offset } = await get({ event: name, offset });
    assert.deepEqual([encoding, untrusted.content_type], ["base64", "application/octet-stream"]);
    parts.push(Buffer.from(untrusted.body, "base64"));
    offset = next_offset;
  }
  assert(Buffer.concat(parts).equals(binary));
  await client.close();
}
