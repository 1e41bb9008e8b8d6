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
  return (
    await Promise.all(
      paths.map(async (path) => {
        const response = await fetch(link.origin + path, {
          headers: { cookie },
          redirect: "manual",
        });
        assert.equal(response.status, 200, path);
        return response.text();
      }),
    )
  ).join("\n");
}
