// The console, for tests that need no browser.
import assert from "node:assert/strict";
import { hooksctl } from "./relay.mjs";

/** Signs in as an administrator, and returns that session. */
export async function signIn() {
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
  const options = { headers: { cookie, origin: link.origin }, redirect: "manual" };

  return {
    /** Returns the HTML of a page. */
    async page(path) {
      const response = await fetch(link.origin + path, options);
      assert.equal(response.status, 200, path);
      return response.text();
    },

    /** Posts a form, which must be accepted. */
    async submit(path, fields) {
      const body = new URLSearchParams(fields);
      const response = await fetch(link.origin + path, { ...options, method: "POST", body });
      assert.equal(response.status, 303, await response.text());
    },
  };
}
