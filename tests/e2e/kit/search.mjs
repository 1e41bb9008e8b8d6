// Helps to search what the relay stores and shows for secrets.
import assert from "node:assert/strict";
import { hooksctl } from "./relay.mjs";

export const hex = (value) => Buffer.from(value).toString("hex");
export const contains = (text, value) =>
  [value, hex(value), encodeURIComponent(value)].some((form) => text.includes(form));

/** Signs in as an administrator, and returns these pages as one text. */
export async function pages(paths) {
  const link = new URL((await hooksctl("open")).match(/http\S+/)[0]);
  const signedIn = await fetch(link.origin + link.pathname, {
    method: "POST",
    body: link.searchParams,
    headers: { origin: link.origin },
    redirect: "manual",
  });
  const cookie = signedIn.headers
    .getSetCookie()
    .map((header) => header.split(";")[0])
    .join("; ");

  // One at a time, because the inspector has few connections to the database.
  const texts = [];
  for (const path of paths) {
    const response = await fetch(link.origin + path, { headers: { cookie }, redirect: "manual" });
    assert.equal(response.status, 200, path);
    texts.push(await response.text());
  }
  return texts.join("\n");
}
