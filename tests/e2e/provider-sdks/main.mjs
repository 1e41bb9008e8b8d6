// For each preset with an SDK: ingest accepts a sample of `hooksctl send`, and the SDK accepts its delivery.
import assert from "node:assert/strict";
import { hooksctl, sql, subscribe, write } from "../kit/relay.mjs";
import { runScenarios } from "../kit/scenarios.mjs";
import { receiver } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { app_store, telnyx } from "./private-keys.mjs";
import { sdks } from "./sdks.mjs";

/** Valid in the format of every preset. */
const OTHER_SECRET = `whsec_${Buffer.from("the-secret-of-somebody-else").toString("base64")}`;

const unixSeconds = () => Math.floor(Date.now() / 1000);

/** Checks that the SDK accepts the request, but not with another secret or a changed body. */
async function checkWithSdk(sdk, request) {
  await sdk.verify(request, sdk.secret);
  await assert.rejects(async () => sdk.verify(request, OTHER_SECRET), "another secret passed");
  if (sdk.ignoresBody) return;

  const body = JSON.stringify({ ...JSON.parse(request.body), forged: true });
  const changed = { ...request, body };
  await assert.rejects(async () => sdk.verify(changed, sdk.secret), "a changed body passed");
}

/** Adds a source and a subscription that are named after the preset. Returns the receiver's requests. */
async function connect(preset, sdk) {
  const secretFile = write(`${preset}-secret`, sdk.secret);
  await hooksctl(
    "sources",
    "add",
    preset,
    "--verifier",
    sdk.verifier ?? preset,
    "--secret-file",
    secretFile,
  );

  const { url, requests } = await receiver();
  const flags = sdk.usesAuthorization ? ["--forward-credentials"] : [];
  await subscribe(preset, preset, url, ...flags);
  return requests;
}

/** Replays the source's event as if it had been signed an hour ago, so that push renews its signature. */
async function replayLate(source) {
  // A signature of the same second would equal the first one.
  const deliveredAt = unixSeconds();
  await until("the next second", () => unixSeconds() > deliveredAt);

  await sql(`update events set provider_timestamp = provider_timestamp - interval '1 hour'
    where source = '${source}'`);
  await hooksctl("replay", `${source}/1`, "--subscription", source);
}

/** Checks that the SDK accepts the source's event with a signature that knows only preset and secret. */
async function checkSigningAgain(preset, sdk) {
  const { url, requests } = await receiver();
  const signing = `${preset}:@${write(`${preset}-secret`, sdk.secret)}`;
  await hooksctl("replay", `${preset}/1`, "--to", url, "--sign-with", signing);
  await checkWithSdk(sdk, requests[0]);
}

async function checkPreset(preset, sdk) {
  const requests = await connect(preset, sdk);

  // The command fails unless ingest accepts the event.
  await hooksctl("send", preset);
  const first = await until("the delivery", () => requests[0]);
  await checkWithSdk(sdk, first);
  await sdk.parse?.(first.body);
  await checkSigningAgain(preset, sdk);
  if (!sdk.timedSignature) return;

  await replayLate(preset);
  const renewed = await until("the replay", () => requests[1]);
  assert.notEqual(renewed.headers[sdk.timedSignature], first.headers[sdk.timedSignature]);
  await checkWithSdk(sdk, renewed);
}

const scenarios = Object.entries(sdks).map(([preset, sdk]) =>
  Object.defineProperty(() => checkPreset(preset, sdk), "name", { value: preset }),
);
await runScenarios([...scenarios, app_store, telnyx]);
