// Loads a subscription's balance into its page, and keeps it current. Counting can take seconds, so
// the page doesn't wait for it.
import { all, find, part } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { onRefreshed } from "./fresh.js";
import { loadPage } from "./load.js";
import { prepare } from "./parts.js";

// The pause after a count is this many times as long as the count, so that an open page costs the
// database little.
const PAUSE_FACTOR = 50;

const address = find(document, "a[data-balance]", HTMLAnchorElement)?.href;
let nextLoadAt = 0;

/**
 * Makes the downloads use the reader's time zone.
 * @param {ParentNode} root
 */
function addZone(root) {
  for (const link of all(root, "a[data-zone]", HTMLAnchorElement)) {
    const url = new URL(link.href);
    url.searchParams.set("zone", new Intl.DateTimeFormat().resolvedOptions().timeZone);
    link.href = url.href;
  }
}

async function load() {
  if (!address || Date.now() < nextLoadAt) return;

  const startedAt = Date.now();
  nextLoadAt = Infinity;
  const page = await loadPage(address, {
    expectedId: "balance",
    isBackground: true,
    onFailure: ({ reason }) => showFailure("balance", `The balance is not current. ${reason}`),
  });
  nextLoadAt = Date.now() + (page ? PAUSE_FACTOR : 1) * (Date.now() - startedAt);

  const next = page?.getElementById("balance");
  if (!next) return;
  clearFailure("balance");

  // Replacing it would take the keyboard's focus away.
  const shown = part("balance");
  if (shown.querySelector(".numbers") && shown.matches(":has(:focus-visible)")) return;
  prepare(next);
  shown.replaceWith(next);
  addZone(next);
}

addZone(document);
onRefreshed(() => void load());
void load();
