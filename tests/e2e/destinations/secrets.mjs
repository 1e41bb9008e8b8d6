// Searches everything that the relay stores or shows for the secrets of this run.
import assert from "node:assert/strict";
import { deliveries, hooksctl, lines, read, run, send, subscribe, urls } from "../kit/relay.mjs";
import { contains, hex, pages } from "../kit/search.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { identity } from "./credentials.mjs";
import { script } from "./scripts.mjs";
import { CLIENT_SECRET } from "./servers.mjs";

const [KEY, PASSWORD, IN_SCRIPT] = ["key-5f1c9d27e0b3", "password-8a64c2f7d1", "script-3be07a915c"];
/** Values that are not encrypted: one in a text column, and one in a bytea column. */
const [IN_URL, IN_BODY] = ["url-71d3f08b6e", "body-c49a2e5d70"];

export async function noSecretIsStoredOrShown({ authorization }) {
  const echo = await receiver(({ headers }) => [
    200,
    `echo ${headers["x-api-key"]} ${headers.authorization}`,
  ]);
  await subscribe(
    "leaks",
    "leaks",
    `${echo.url}/${IN_URL}`,
    "--header",
    `X-Api-Key: ${KEY}`,
    "--recorded-response-bytes",
    "1024",
  );
  await hooksctl(
    "subscriptions",
    "update",
    "leaks",
    "--basic-auth",
    `shop:${PASSWORD}`,
    ...script("leaks", `"${IN_SCRIPT}"`),
  );
  await subscribe("unused", "leaks", "https://127.0.0.1:1/", ...identity("a"), "--retry", "none");
  await send("leaks", JSON.stringify({ value: IN_BODY }), { "X-Api-Key": "of-the-sender" });
  const [{ headers }] = await echo.untilAccepted(`/${IN_URL}`, 1);
  const basic = btoa(`shop:${PASSWORD}`);
  assert.deepEqual([headers["x-api-key"], headers.authorization], [KEY, `Basic ${basic}`]);
  const delivery = await until(
    "the delivery",
    async () => (await deliveries("leaks", "--state", "delivered"))[0],
  );

  const subscriptions = await hooksctl("subscriptions", "list", "--json");
  const ids = lines(subscriptions).map((line) => JSON.parse(line).id);
  const places = {
    pg_dump: await run("pg_dump", [urls.database]),
    logs: read("log") + read(".hooks/pg/../pg.log"),
    audit: await hooksctl("audit", "list", "--export", "jsonl"),
    commands:
      subscriptions +
      (await hooksctl("subscriptions", "show", "leaks")) +
      (await hooksctl("deliveries", "show", delivery.id, "--json")),
    pages: await pages([
      "/subscriptions",
      "/audit",
      "/events?state=failures",
      `/events/${delivery.source}/${delivery.sequence}?tab=deliveries`,
      ...ids.flatMap((id) => [`/subscriptions/${id}`, `/subscriptions/${id}/settings`]),
    ]),
  };
  // The search must be able to find something in each place.
  assert(places.pg_dump.includes(hex(IN_BODY)), "the dump has bytea columns in hex");
  for (const value of [IN_URL, IN_BODY])
    assert(contains(places.pg_dump, value), `the search finds ${value} in the dump`);
  for (const place of ["commands", "pages"])
    assert(places[place].includes("echo ***"), `${place} show the recorded response`);
  assert.match(places.logs, /debug/i);
  assert.match(places.audit, /basic_auth/);

  const privateKeys = ["a.key", "b.key"].map((file) => lines(read(file))[2]);
  const secrets = [
    KEY,
    PASSWORD,
    basic,
    CLIENT_SECRET,
    ...privateKeys,
    ...authorization.issued().map(({ token }) => token),
  ];
  for (const [place, text] of Object.entries(places)) {
    // Administrators may read scripts.
    const hidden = ["commands", "pages"].includes(place) ? secrets : [...secrets, IN_SCRIPT];
    assert.deepEqual(
      hidden.filter((secret) => contains(text, secret)),
      [],
      `secrets in ${place}`,
    );
  }
}
