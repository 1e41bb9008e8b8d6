// Providers that sign with a private key, for which a local key stands in. Ingest and the provider's SDK must agree.
import assert from "node:assert/strict";
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { SignedDataVerifier } from "@apple/app-store-server-library";
import Telnyx from "telnyx";
import { hooksctl, post, sql, subscribe, urls, write } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { DAY, encode, newChain, newRoot, signToken } from "./apple-chain.mjs";

const BUNDLE_ID = "com.example.app";
const APP_ID = 1234567890;
const OUR_APP = { bundleId: BUNDLE_ID, appAppleId: APP_ID, environment: "Production" };

const succeeds = (promise) =>
  promise.then(
    () => true,
    () => false,
  );

/** Whether ingest accepts a request. */
async function isAccepted(source, body, headers) {
  return (await post(urls.ingest, `/ingest/${source}`, body, headers)) === 200;
}

/** Tokens by name, each with the environment of the source that must accept it, if any. */
function appStoreTokens(root, now) {
  const chain = newChain(root, now);
  const claims = (sections = { data: OUR_APP }) => ({
    notificationType: "DID_RENEW",
    notificationUUID: randomUUID(),
    version: "2.0",
    signedDate: now,
    ...sections,
  });
  const withApp = (changes) => signToken(chain, claims({ data: { ...OUR_APP, ...changes } }));
  const withChain = (changes) => signToken(newChain(root, now, changes), claims());
  const external = (externalPurchaseId) => {
    const externalPurchaseToken = { bundleId: BUNDLE_ID, appAppleId: APP_ID, externalPurchaseId };
    return signToken(chain, claims({ externalPurchaseToken }));
  };

  const transaction = signToken(chain, { ...OUR_APP, signedDate: now, appAccountToken: "buyer-7" });
  const [header, , signature] = withApp({}).split(".");
  const expired = newChain(root, now, { leaf: { until: now - DAY } });

  return {
    "a good one": [withApp({ signedTransactionInfo: transaction }), "production"],
    "the sandbox": [withApp({ environment: "Sandbox", appAppleId: undefined }), "sandbox"],
    "a summary": [signToken(chain, claims({ summary: OUR_APP })), "production"],
    "an app's data": [signToken(chain, claims({ appData: OUR_APP })), "production"],
    "an external purchase": [external("b2158121"), "production"],
    "an external purchase in the sandbox": [external("SANDBOX_b2158121"), "sandbox"],
    "a retry whose leaf has expired since": [
      signToken(expired, { ...claims(), signedDate: now - 2 * DAY }),
      "production",
    ],
    "another root": [signToken(newChain(newRoot(now), now), claims())],
    "a leaf without the extension": [withChain({ leaf: { extension: null } })],
    "an intermediate without the extension": [withChain({ intermediate: { extension: null } })],
    "an intermediate that may not issue": [withChain({ intermediate: { isAuthority: false } })],
    "a leaf that the root has issued": [withChain({ leaf: { issuer: root } })],
    "two certificates": [signToken(chain.slice(0, 2), claims())],
    "another app": [withApp({ bundleId: "com.example.other" })],
    "another app's id": [withApp({ appAppleId: APP_ID + 1 })],
    Xcode: [withApp({ environment: "Xcode" })],
    "an expired leaf": [signToken(expired, claims())],
    "a changed payload": [[header, encode(claims()), signature].join(".")],
    "alg: none": [signToken(chain, claims(), "none")],
    "a transaction that poses as a notification": [transaction],
  };
}

export async function app_store() {
  const now = Date.now();
  const root = newRoot(now);
  const tokens = appStoreTokens(root, now);

  for (const [environment, applesName] of [
    ["production", "Production"],
    ["sandbox", "Sandbox"],
  ]) {
    const certificate = root.certificate.toString();
    const app = { bundle_id: BUNDLE_ID, environment, app_id: APP_ID };
    const verifier = JSON.stringify({ preset: "app_store", certificate, ...app });
    await hooksctl("sources", "add", environment, "--verifier", verifier);
    const { url, requests } = await receiver();
    await subscribe(environment, environment, url);

    const roots = [root.certificate.raw];
    const library = new SignedDataVerifier(roots, false, applesName, BUNDLE_ID, APP_ID);
    const bodies = [];
    for (const [name, [signedPayload, validIn]] of Object.entries(tokens)) {
      const body = JSON.stringify({ signedPayload });
      const isValid = validIn === environment;
      const verdicts = {
        ingest: await isAccepted(environment, body),
        library: await succeeds(library.verifyAndDecodeNotification(signedPayload)),
      };
      assert.deepEqual(verdicts, { ingest: isValid, library: isValid }, `${environment}: ${name}`);
      if (isValid) bodies.push(body);
    }

    await until("the deliveries", () => requests.length === bodies.length);
    assert.deepEqual(requests.map(({ body }) => body).sort(), bodies.sort());
  }

  await hooksctl("events", "erase", "--containing", "buyer-7", "--yes");
  const erased = "select source || '/' || sequence from events where erased_at is not null";
  assert.equal(await sql(erased), "production/1");
}

export async function telnyx() {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const key = Buffer.from(publicKey.export({ format: "jwk" }).x, "base64url").toString("base64");
  const keyFile = write("telnyx-key", key);
  await hooksctl("sources", "add", "telnyx", "--verifier", "telnyx", "--secret-file", keyFile);

  const body = JSON.stringify({ data: { id: randomUUID(), event_type: "message.received" } });
  const timestamp = String(Math.floor(Date.now() / 1000));
  const signature = sign(null, `${timestamp}|${body}`, privateKey).toString("base64");
  const headers = { "telnyx-timestamp": timestamp, "telnyx-signature-ed25519": signature };

  const { webhooks } = new Telnyx({ apiKey: "unused" });
  for (const sent of [body, `${body} `]) {
    const isValid = sent === body;
    assert.equal(await isAccepted("telnyx", sent, headers), isValid);
    assert.equal(await succeeds(webhooks.unwrap(sent, { headers, key })), isValid);
  }

  // A retry has another body, but is the same event.
  const retry = JSON.stringify({ ...JSON.parse(body), meta: { attempt: 2 } });
  const retrySignature = sign(null, `${timestamp}|${retry}`, privateKey).toString("base64");
  const retryHeaders = { ...headers, "telnyx-signature-ed25519": retrySignature };
  assert.ok(await isAccepted("telnyx", retry, retryHeaders));
  assert.equal(await sql("select count(*) from events where source = 'telnyx'"), "1");
}
