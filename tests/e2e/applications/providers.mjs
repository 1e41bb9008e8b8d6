// Signs events as their providers do, without any code of the relay.
import { createHmac, randomBytes } from "node:crypto";

/** The secret of every provider and application. */
export const SECRET = "whsec_of_the_provider";
/** The relay's URL as Twilio knows it. */
export const TWILIO_URL = "https://hooks.example.com/ingest/twilio";

const hmac = (secret, text, encoding = "hex", hash = "sha256") =>
  createHmac(hash, secret).update(text).digest(encoding);
const json = (body, headers) => ({
  body,
  headers: { "content-type": "application/json", ...headers },
});

function mailgunSignature(time, secret) {
  const token = randomBytes(25).toString("hex");
  return { timestamp: String(time), token, signature: hmac(secret, time + token) };
}

function mailFields(id, time, secret) {
  const recipient = "shop@example.com";
  const mail = `Message-ID: <${id}@example.com>\r\nFrom: ada@example.com\r\nTo: ${recipient}\r\n\r\nGrüße & thanks\r\n`;
  return { recipient, "body-mime": mail, ...mailgunSignature(time, secret) };
}

// A provider has a `preset`, more `flags` for `sources add`, and a `request` for an id, a Unix time and a secret.
// The application rejects a signature that is `expiredAge` seconds old, but ingest still accepts it.

export const stripe = {
  preset: "stripe",
  flags: ["--set", "skew_window=1h"],
  expiredAge: 600,
  request({ id, time, secret, data }) {
    const body = JSON.stringify({ id, object: "event", type: "invoice.paid", data }, null, 2);
    return json(body, { "stripe-signature": `t=${time},v1=${hmac(secret, `${time}.${body}`)}` });
  },
};

export const paddle = {
  preset: "paddle",
  expiredAge: 10,
  request({ id, time, secret }) {
    const date = new Date(time * 1000);
    const body = JSON.stringify({
      event_id: id,
      event_type: "customer.created",
      notification_id: `ntf_${id}`,
      occurred_at: date,
      data: {
        id: "ctm_1",
        email: "ada@example.com",
        marketing_consent: false,
        status: "active",
        locale: "en",
        created_at: date,
        updated_at: date,
      },
    });
    return json(body, { "paddle-signature": `ts=${time};h1=${hmac(secret, `${time}:${body}`)}` });
  },
};

export const shopify = {
  preset: "shopify",
  request({ id, secret }) {
    const body = JSON.stringify({ name: id });
    return json(body, {
      "x-shopify-api-version": "2026-04",
      "x-shopify-hmac-sha256": hmac(secret, body, "base64"),
      "x-shopify-shop-domain": "example.myshopify.com",
      "x-shopify-topic": "orders/create",
      "x-shopify-webhook-id": id,
    });
  },
};

export const twilio = {
  preset: "twilio",
  flags: ["--public-url", TWILIO_URL],
  request({ id, secret }) {
    const body = new URLSearchParams({ From: "+12025550100", MessageSid: id });
    const signed = TWILIO_URL + [...body].flat().join("");
    return { body, headers: { "x-twilio-signature": hmac(secret, signed, "base64", "sha1") } };
  },
};

export const github = {
  preset: "github",
  request({ id, secret }) {
    const body = JSON.stringify({ after: id });
    return json(body, {
      "x-github-delivery": id,
      "x-github-event": "push",
      "x-hub-signature-256": `sha256=${hmac(secret, body)}`,
    });
  },
};

/** Mailgun's report on a mail that it has sent. */
export const mailgunReport = {
  preset: "mailgun",
  request({ id, time, secret }) {
    const report = { id, event: "delivered", timestamp: time, recipient: "ada@example.com" };
    return json(
      JSON.stringify({ signature: mailgunSignature(time, secret), "event-data": report }),
    );
  },
};

/** A mail that Mailgun has received, as a URL-encoded form. */
export const mailgunMail = {
  preset: "mailgun",
  expiredAge: 600,
  request: ({ id, time, secret }) => ({ body: new URLSearchParams(mailFields(id, time, secret)) }),
};

/** The same as a multipart form. */
export const mailgunMultipartMail = {
  ...mailgunMail,
  request({ id, time, secret }) {
    const body = new FormData();
    for (const [name, value] of Object.entries(mailFields(id, time, secret))) body.set(name, value);
    return { body };
  },
};

/** Posts a new event whose signature is `age` seconds old. Returns its id and the response's status. */
export async function postEvent(
  provider,
  url,
  { age = 0, id = `evt_${randomBytes(8).toString("hex")}`, secret = SECRET, headers } = {},
) {
  const time = Math.floor(Date.now() / 1000) - age;
  const request = provider.request({ id, time, secret });
  const response = await fetch(url, {
    method: "POST",
    body: request.body,
    headers: { ...request.headers, ...headers },
  });
  await response.arrayBuffer();
  return { id, status: response.status };
}
