// Manages sources through the inspector's API, and sends events to them.
import assert from "node:assert/strict";
import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { post, urls } from "../kit/relay.mjs";

/** Every secret that a source of this run has had. */
export const usedSecrets = [];

export function newSecret() {
  usedSecrets.push(`secret-${randomBytes(16).toString("hex")}`);
  return usedSecrets.at(-1);
}

/** Calls the API as an administrator, and returns the response's JSON. Fails unless the status is 2xx. */
export async function api(method, path, body) {
  const response = await fetch(`${urls.inspector}/api${path}`, {
    method,
    headers: {
      authorization: `Bearer ${process.env.ADMIN_TOKEN}`,
      "content-type": "application/json",
    },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  assert(response.ok, `${method} ${path} responded with ${response.status}: ${text}`);
  return JSON.parse(text);
}

/** Changes a source. Fails unless all services have applied the change. */
export async function change(method, path, body) {
  const changed = await api(method, path, body);
  assert.equal(changed.applied, true, `${method} ${path} was not applied`);
  if (changed.secret) usedSecrets.push(changed.secret);
  return changed;
}

export const createSource = (name, verifier, more) =>
  change("POST", "/sources", { name, verifier, ...more });
export const setSecret = (name, body) => change("POST", `/sources/${name}/secret`, body);

/** Sends a new event as GitHub does, and returns the status. */
export function sendSigned(origin, source, secret, id = randomUUID()) {
  const body = JSON.stringify({ id });
  return post(origin, `/ingest/${source}`, body, {
    "content-type": "application/json",
    "x-github-event": "push",
    "x-github-delivery": id,
    "x-hub-signature-256": `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`,
  });
}
