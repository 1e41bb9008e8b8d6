import { appendFileSync } from "node:fs";
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import "@shopify/shopify-api/adapters/node";
import { ApiVersion, shopifyApi } from "@shopify/shopify-api";
import express from "express";
import Stripe from "stripe";
import twilio from "twilio";

function throwBug(id) {
  if (id.includes("shipping")) throw new Error(`no shipping address in ${id}`);
  if (id.includes("coupon")) throw new Error(`no coupon code in ${id}`);
  if (id.includes("amount")) throw new RangeError(`negative amount in ${id}`);
}

async function process(id) {
  if (env.BUGS) throwBug(id);

  await sleep(env.WORK_SECONDS * 1000);
  appendFileSync(env.PROCESSED, `${id}\n`);
}

const app = express();
const shopify = shopifyApi({
  apiKey: "shop",
  apiSecretKey: env.SECRET,
  apiVersion: ApiVersion.April26,
  hostName: "localhost",
  isEmbeddedApp: false,
});

app.post("/shopify", express.text({ type: "*/*" }), async (request, response) => {
  const webhook = await shopify.webhooks.validate({ rawBody: request.body, rawRequest: request });
  if (!webhook.valid) return response.status(401).send(webhook.reason);

  await process(webhook.webhookId);
  response.end();
});

app.post("/stripe", express.raw({ type: "application/json" }), async (request, response) => {
  const signature = request.get("stripe-signature");
  let event;
  try {
    event = Stripe.webhooks.constructEvent(request.body, signature, env.SECRET);
  } catch (error) {
    return response.status(400).send(error.message);
  }

  // This forgets that a customer need not have an address.
  if (env.TAXES) response.set("tax-country", event.data.object.customer_address.country);

  await process(event.id);
  response.end();
});

async function handleMessage(request, response) {
  await process(request.body.MessageSid);
  response.end();
}

const form = express.urlencoded();
app.post("/twilio", form, twilio.webhook(env.SECRET, { url: env.TWILIO_URL }), handleMessage);
app.post("/twilio-own-url", form, twilio.webhook(env.SECRET), handleMessage);

app.listen(env.PORT, "127.0.0.1");
