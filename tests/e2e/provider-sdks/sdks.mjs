// How a handler verifies a request with each provider's SDK, with default settings.
import assert from "node:assert/strict";
import { ElevenLabsClient } from "@elevenlabs/elevenlabs-js";
import { validateSignature as validateLineSignature } from "@line/bot-sdk";
import Mux from "@mux/mux-node";
import { Paddle } from "@paddle/paddle-node-sdk";
// Earlier versions of Polar's SDK accept only the older secrets.
import { webhooks as polar } from "@polar-sh/sdk/2026-10";
import { assertValidRequest as assertValidSanityRequest } from "@sanity/webhook";
import { verifySignature as verifyVonageSignature } from "@vonage/jwt";
import { WorkOS } from "@workos-inc/node";
import Chargebee, { basicAuthValidator } from "chargebee";
import { v2 as cloudinary } from "cloudinary";
import { parse as parseGoCardless } from "gocardless-nodejs/webhooks";
import { WebhookReceiver as LiveKitReceiver } from "livekit-server-sdk";
import { SignatureValidator as MollieValidator } from "mollie-api-typescript";
import { entityWebhookEventFromJSON as parseMollie } from "mollie-api-typescript/models";
import Pusher from "pusher";
import { validateWebhook as validateReplicateWebhook } from "replicate";
import { WebflowClient } from "webflow-api";
import webflowTypes from "webflow-api/serialization/index.js";

/** The clients need an API key, although verification does not use it. */
const API_KEY = "unused";

const base64 = (text) => Buffer.from(text).toString("base64");

/**
 * The SDK of each preset.
 *
 * - `secret`: a secret in the provider's format.
 * - `verify({ headers, body }, secret)`: throws unless the SDK accepts the request.
 * - `parse(body)`: throws unless the SDK can read the event, if it has a parser that `verify` does not call.
 * - `timedSignature`: the header with the signature, if that covers a time.
 * - `usesAuthorization`: whether the SDK reads that header, which push sends only on request.
 * - `ignoresBody`: whether the SDK accepts the header with any body.
 * - `verifier`: the source's verifier, if it is more than the preset's name.
 */
export const sdks = {
  chargebee: {
    secret: "hooks:password-of-chargebee",
    usesAuthorization: true,
    ignoresBody: true,
    // The SDK reads the header, and leaves the comparison to the handler.
    verify: ({ headers }, secret) =>
      basicAuthValidator((user, password) => `${user}:${password}` === secret)(headers),
    parse(body) {
      const { webhooks } = new Chargebee({ site: "example", apiKey: API_KEY });
      return webhooks.createHandler().handle({ body });
    },
  },
  cloudinary: {
    secret: "secret-of-cloudinary",
    timedSignature: "x-cld-signature",
    verify({ headers, body }, secret) {
      cloudinary.config({ api_secret: secret });
      const timestamp = Number(headers["x-cld-timestamp"]);
      assert(
        cloudinary.utils.verifyNotificationSignature(body, timestamp, headers["x-cld-signature"]),
      );
    },
  },
  elevenlabs: {
    secret: "wsec_secret-of-elevenlabs",
    timedSignature: "elevenlabs-signature",
    verify({ headers, body }, secret) {
      const { webhooks } = new ElevenLabsClient({ apiKey: API_KEY });
      return webhooks.constructEvent(body, headers["elevenlabs-signature"], secret);
    },
  },
  gocardless: {
    secret: "secret-of-gocardless",
    verify: ({ headers, body }, secret) =>
      parseGoCardless(body, secret, headers["webhook-signature"]),
  },
  line: {
    // It looks like hex, but the key is its text.
    secret: "0123456789abcdef0123456789abcdef",
    verify: ({ headers, body }, secret) =>
      assert(validateLineSignature(body, secret, headers["x-line-signature"])),
  },
  livekit: {
    secret: "secret-of-livekit-with-enough-characters",
    verifier: "{preset: livekit, issuer: APIsample}",
    usesAuthorization: true,
    verify: ({ headers, body }, secret) =>
      new LiveKitReceiver("APIsample", secret).receive(body, headers.authorization),
  },
  mollie: {
    secret: "secret-of-mollie",
    verify: async ({ headers, body }, secret) =>
      assert(await MollieValidator.validate(body, secret, headers["x-mollie-signature"])),
    parse: (body) => assert.equal(parseMollie(body).value?.embedded?.entity.mode, "test"),
  },
  mux: {
    secret: "secret-of-mux-for-tests",
    timedSignature: "mux-signature",
    verify: ({ headers, body }, secret) => new Mux().webhooks.unwrap(body, headers, secret),
  },
  paddle: {
    secret: "pdl_ntfset_secret-of-paddle",
    timedSignature: "paddle-signature",
    verify: ({ headers, body }, secret) =>
      new Paddle(API_KEY).webhooks.unmarshal(body, secret, headers["paddle-signature"]),
  },
  polar: {
    secret: `whsec_${base64("the-secret-of-polar-for-tests")}`,
    timedSignature: "webhook-signature",
    verify: ({ headers, body }, secret) => polar.validateEvent(body, headers, secret),
  },
  polar_legacy: {
    // The SDK tries both kinds of key. This secret is not base64, so only its text can fit.
    secret: "whsec_older-secret-of-polar",
    timedSignature: "webhook-signature",
    verify: ({ headers, body }, secret) => polar.validateEvent(body, headers, secret),
  },
  pusher: {
    secret: "secret-of-pusher-for-tests",
    verify({ headers, body }, secret) {
      const pusher = new Pusher({ appId: "1", key: "hooksctl", secret, cluster: "eu" });
      assert(pusher.webhook({ headers, rawBody: body }).isValid());
    },
  },
  replicate: {
    secret: `whsec_${base64("the-secret-of-replicate-for-tests")}`,
    timedSignature: "webhook-signature",
    verify: async ({ headers, body }, secret) =>
      assert(await validateReplicateWebhook({ headers, body }, secret)),
  },
  sanity: {
    secret: "secret-of-sanity",
    timedSignature: "sanity-webhook-signature",
    verify: ({ headers, body }, secret) => assertValidSanityRequest({ headers, body }, secret),
  },
  vonage: {
    secret: "secret-of-vonage-for-tests",
    usesAuthorization: true,
    ignoresBody: true,
    verify: ({ headers }, secret) =>
      assert(verifyVonageSignature(headers.authorization.replace("Bearer ", ""), secret)),
  },
  webflow: {
    secret: "secret-of-webflow",
    timedSignature: "x-webflow-signature",
    async verify({ headers, body }, secret) {
      const { webhooks } = new WebflowClient({ accessToken: API_KEY });
      assert(await webhooks.verifySignature({ headers, body, secret }));
    },
    parse: (body) => webflowTypes.FormSubmissionTrigger.parseOrThrow(JSON.parse(body)),
  },
  workos: {
    secret: "secret-of-workos",
    timedSignature: "workos-signature",
    verify({ headers, body }, secret) {
      const { webhooks } = new WorkOS(API_KEY);
      // This version serializes the payload again, so it accepts only compact JSON.
      return webhooks.constructEvent({
        payload: JSON.parse(body),
        sigHeader: headers["workos-signature"],
        secret,
      });
    },
  },
};
