// Passwords, client certificates, paths and OAuth2 tokens.
import assert from "node:assert/strict";
import {
  EVENTS,
  deliveries,
  post,
  send,
  sendMany,
  subscribe,
  untilUnsendable,
  workerPid,
  write,
} from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { CLIENT_SECRET, PROXY_ADDRESS } from "./servers.mjs";

export const identity = (name) => [
  "--cacert",
  "ca.pem",
  "--cert",
  `${name}.pem`,
  "--key",
  `${name}.key`,
];
const distinct = (entries, field) => [...new Set(entries.map((entry) => entry[field]))];
const issuedTo = (authorization, client) =>
  authorization.issued().filter((token) => token.client === client);

function oauth2(origin, client, more = {}) {
  const settings = {
    token_url: `${origin}/token`,
    client_id: client,
    client_secret: CLIENT_SECRET,
    scopes: ["events:write"],
    ...more,
  };
  return ["--oauth2", `@${write(`${client}.json`, JSON.stringify(settings))}`];
}

export async function passwordMayContainAColon({ nginx }) {
  await subscribe("right", "basic", `${nginx.http}/basic/right`, "--basic-auth", "shop:p:w");
  await subscribe(
    "wrong",
    "basic",
    `${nginx.http}/basic/wrong`,
    "--basic-auth",
    "shop:p",
    "--retry",
    "none",
  );
  await send("basic");
  assert.deepEqual(distinct(await nginx.untilLogged("/basic/right", 1), "status"), [200]);
  assert.deepEqual(distinct(await nginx.untilLogged("/basic/wrong", 1), "status"), [401]);
}

export async function subscriptionsNeverShareAnIdentity({ nginx }) {
  await subscribe("a", "identities", `${nginx.https}/a`, ...identity("a"));
  await subscribe("b", "identities", `${nginx.https}/b`, ...identity("b"));
  await subscribe("none", "identities", `${nginx.https}/none`, "--cacert", "ca.pem");
  await sendMany("identities", EVENTS);
  for (const [target, expected] of [
    ["/a", "CN=a"],
    ["/b", "CN=b"],
    ["/none", ""],
  ]) {
    const entries = await nginx.untilLogged(target, EVENTS);
    assert.deepEqual(
      [distinct(entries, "identity"), distinct(entries, "status")],
      [[expected], [200]],
      target,
    );
  }
}

export async function pathsStayBelowTheUrl({ nginx }) {
  const escapes = ["../admin", "%2e%2e/admin", "..%2fadmin"];
  const atAdmin = () => nginx.log().filter((entry) => entry.path === "/admin");
  for (const escape of escapes) await post(nginx.http, `/hooks/${escape}`);
  await until(
    "nginx to resolve each of these paths to /admin",
    () => atAdmin().length === escapes.length,
  );

  await subscribe("paths", "paths", `${nginx.http}/hooks`, "--preserve-path");
  for (const escape of escapes) await send(`paths/${escape}`);
  await send("paths/eu/caf%C3%A9?x=a%20b");
  await nginx.untilLogged("/hooks/eu/caf%C3%A9?x=a%20b", 1);
  await untilUnsendable("paths", escapes.length);
  assert.deepEqual(distinct(atAdmin(), "event"), [""]);
}

export async function certificatesAndTokensPassTheProxy({ nginx, authorization }) {
  await subscribe(
    "proxied",
    "proxied",
    `${nginx.proxied}/api/proxied`,
    ...identity("b"),
    ...oauth2(nginx.proxied, "proxied"),
    "--recorded-response-bytes",
    "1024",
  );
  await sendMany("proxied", 10);
  await authorization.api.untilAccepted("/api/proxied", 10);
  const entries = await nginx.untilLogged("/api/proxied", 10);
  assert.deepEqual(
    [distinct(entries, "identity"), distinct(entries, "peer")],
    [["CN=b"], [PROXY_ADDRESS]],
  );
  assert.deepEqual(distinct(await nginx.untilLogged("/token", 1), "peer"), [PROXY_ADDRESS]);
}

export async function oneTokenServesAllDeliveries({ authorization }) {
  const { url, api } = authorization;
  await subscribe("basic", "tokens", `${api.url}/basic`, ...oauth2(url, "basic"));
  await subscribe(
    "body",
    "tokens",
    `${api.url}/body`,
    ...oauth2(url, "body", { client_auth: "body" }),
  );
  await sendMany("tokens", EVENTS);
  for (const client of ["basic", "body"]) {
    await api.untilAccepted(`/${client}`, EVENTS);
    assert.deepEqual(
      issuedTo(authorization, client).map((token) => token.clientAuth),
      [client],
    );
  }
}

export async function expiryRevocationAndRestartsLoseNoEvent({ authorization }) {
  const { url, api } = authorization;
  // The second wait of the default schedule would add 30 seconds to each step.
  const retry = ["--retry", Array(90).fill("1s").join()];
  const clients = ["short", "long"];
  for (const client of clients)
    await subscribe(client, "renewals", `${api.url}/${client}`, ...oauth2(url, client), ...retry);
  let sent = 0;
  const sendMore = (count) => sendMany("renewals", count).then(() => (sent += count));
  const untilAllAccepted = () =>
    Promise.all(clients.map((client) => api.untilAccepted(`/${client}`, sent)));

  await until(
    "the five-second token to be renewed",
    async () => (await sendMore(1)) && issuedTo(authorization, "short").length > 1,
  );
  await untilAllAccepted();
  const tokens = issuedTo(authorization, "long");
  assert.equal(tokens.length, 1);

  assert.equal((await authorization.revoke("long", tokens[0].token)).status, 200);
  await sendMore(EVENTS / 10);
  await untilAllAccepted();
  assert(
    api.requests.some((request) => request.url === "/long" && request.status === 401),
    "the revoked token was rejected",
  );

  await authorization.restart(async () => {
    await sendMore(EVENTS / 10);
    await until("a failure", () => api.requests.some((request) => request.status === 503));
  });
  await untilAllAccepted();

  const worker = await workerPid();
  process.kill(worker, "SIGTERM");
  await sendMore(EVENTS / 10);
  await until("a new push-worker", async () => ![worker, undefined].includes(await workerPid()));
  await sendMore(1);
  await untilAllAccepted();
  for (const client of clients)
    assert.deepEqual(await deliveries(client, "--state", "given-up"), []);
}
