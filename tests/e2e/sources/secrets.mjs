// The secrets of managed sources stay secret, and work only where they were saved.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { hooksctl, read, run, sql, urls } from "../kit/relay.mjs";
import { contains, hex, pages } from "../kit/search.mjs";
import { until } from "../kit/until.mjs";
import { api, createSource, newSecret, sendSigned, setSecret, usedSecrets } from "./api.mjs";
import { databaseUrl } from "./servers.mjs";

export async function tamperingDisablesOnlyThatSource({ second }) {
  const secrets = { original: newSecret(), copied: newSecret(), edited: newSecret() };
  for (const [name, secret] of Object.entries(secrets))
    await createSource(name, "github", { secret });
  await sql(
    "update source_secrets set signing = (select signing from source_secrets where source = 'original') where source = 'copied'",
  );
  await sql(`update sources set verifier = '"gitea"' where name = 'edited'`);

  for (const origin of [urls.ingest, second.url]) {
    for (const name of ["copied", "edited"]) {
      await until(
        `503 from ${name}`,
        async () => (await sendSigned(origin, name, secrets[name])) === 503,
      );
    }
    assert.equal(await sendSigned(origin, "copied", secrets.original), 503);
    assert.equal(await sendSigned(origin, "original", secrets.original), 200);
    assert.equal(await sendSigned(origin, "orders", "secret-of-orders"), 200);
  }
  await until(
    "the status `invalid`",
    async () => (await api("GET", "/sources/copied")).status === "invalid",
  );

  await setSecret("copied", { secret: secrets.copied, overlap_seconds: 0 });
  assert.equal(
    await sendSigned(second.url, "copied", secrets.copied),
    200,
    "a new secret repairs the source",
  );
}

export async function subscribeAndInspectorCannotSelectSecrets() {
  for (const column of ["signing", "verify_token", "captured", "for_renewal"]) {
    const select = (role) =>
      run("psql", [databaseUrl(role), "-Xc", `select ${column} from hooks_relay.source_secrets`]);
    await select("ingest");
    for (const role of ["subscribe", "inspector"]) {
      await assert.rejects(select(role), /permission denied/, `${role} selects ${column}`);
    }
  }
}

/** The key of a Standard Webhooks secret, as `pg_dump` would print it. */
const decodedKey = (secret) => Buffer.from(secret.slice("whsec_".length), "base64").toString("hex");

export async function noSecretIsStoredOrShown({ nginx }) {
  // Values that are not encrypted: one in the settings, and one in a bytea column.
  const [inSettings, inBody] = [`settings-${randomUUID()}`, `body-${randomUUID()}`];
  const secret = newSecret();
  await createSource("leaks", "github", {
    secret,
    public_url: `https://hooks.example.com/${inSettings}`,
  });
  await setSecret("leaks", { generate_secret: true });
  await createSource("generated", "standard_webhooks", { generate_secret: true });
  await createSource("challenged", "meta", { secret: newSecret(), verify_token: newSecret() });
  // A subscription makes ingest store the secrets for renewing signatures, too.
  await createSource("renewed", "stripe", { secret: newSecret() });
  await hooksctl("subscriptions", "add", "renewed", "http://127.0.0.1:1/");
  await until("the secrets for renewing signatures", () =>
    sql("select 1 from source_secrets where source = 'renewed' and for_renewal is not null"),
  );
  assert.equal(await sendSigned(nginx.url, "leaks", secret, inBody), 200);
  assert.equal(await sendSigned(nginx.url, "leaks", "another secret"), 401);
  await until("the rejected request", () =>
    sql("select 1 from rejected_requests where source = 'leaks'"),
  );

  const paths = ["leaks", "generated", "challenged", "renewed"].map((name) => `/sources/${name}`);
  const places = {
    pg_dump: await run("pg_dump", [urls.database]),
    api: JSON.stringify(await Promise.all(["/sources", ...paths].map((path) => api("GET", path)))),
    pages: await pages(["/", "/audit", ...paths]),
    audit: await hooksctl("audit", "list", "--export", "jsonl"),
    logs: read("log") + read("second-ingest.log") + read(".hooks/pg/../pg.log"),
  };
  // The search must be able to find something in each place.
  assert(places.pg_dump.includes(hex(inBody)), "the dump has bytea columns in hex");
  for (const value of [inSettings, inBody])
    assert(contains(places.pg_dump, value), `the search finds ${value} in the dump`);
  assert(contains(places.api, inSettings), "the API shows the settings");
  for (const place of ["pages", "audit", "logs"])
    assert(contains(places[place], "leaks"), `the source is in ${place}`);
  assert.match(places.logs, /debug/i);

  const keys = usedSecrets.filter((used) => used.startsWith("whsec_")).map(decodedKey);
  for (const [place, text] of Object.entries(places)) {
    assert.deepEqual(
      [...usedSecrets, ...keys].filter((used) => contains(text, used)),
      [],
      `secrets in ${place}`,
    );
  }
}
