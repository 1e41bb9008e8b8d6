// Keeps the counts and the histogram of the workspace current, and the rows of Failed and Pending.
import { all, find, findPart, part } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { markOpenRow, replace, rowLinks } from "./list.js";
import { showRefreshResult } from "./live.js";
import { loadPage } from "./load.js";
import { onReplaced } from "./parts.js";
import { updateResult } from "./rows.js";

const COUNTS_EVERY_MS = 15_000;

// The address of the list alone, with its page.
const listAddress = () =>
  new URL(find(document, "#event .close", HTMLAnchorElement)?.href ?? window.location.href);

// Rows must not move under somebody who works with them.
function isListInUse() {
  // A click leaves the focus in the list too, but only the keyboard needs it there.
  if (part("list").querySelector(":focus-visible")) return true;
  if (rowLinks().length === 0) return false;

  const isTouched = find(document, ".row > :checked, #deliveries:hover, #causes:hover");
  // On a phone, the whole page scrolls.
  const isScrolled = part("rows").scrollTop > 0 || window.scrollY > 0;
  return Boolean(isTouched || findPart("event")) || isScrolled;
}

/**
 * Which deliveries a page lists, and how many it counts.
 * @param {Document} page
 */
function contentsOf(page) {
  const ids = all(page, "#deliveries .row").map((row) => row.id);
  return [...ids, page.getElementById("total")?.textContent].join();
}

/**
 * Updates the results of the rows that stay in place, and offers to load what else has changed.
 * @param {Document} page
 */
function updateInPlace(page) {
  part("live-more").hidden = contentsOf(page) === contentsOf(document);
  for (const row of all(page, "#deliveries .row")) {
    updateResult(findPart(row.id), row);
  }
}

// Loads the counts and the histogram again, and in Failed and Pending also the rows.
async function refreshCounts() {
  const list = part("list");
  const url = listAddress();
  url.searchParams.set("counts", "1");

  const page = await loadPage(url, {
    expectedId: "summary",
    isBackground: true,
    // Each request ends before the next one begins.
    timeoutMs: COUNTS_EVERY_MS,
    onFailure: ({ reason }) => {
      if (!list.isConnected) return;

      showRefreshResult(false);
      showFailure("counts", `The counts could not be updated. ${reason}`);
    },
  });
  if (!page || !list.isConnected) return;

  showRefreshResult(true);
  clearFailure("counts");

  if (findPart("deliveries") && !isListInUse()) {
    replace("list", page);
    markOpenRow(new URL(window.location.href));
    return;
  }

  if (!findPart("summary")?.contains(document.activeElement)) replace("summary", page);
  if (findPart("deliveries")) updateInPlace(page);
}

// The counts of a search take a search of their own, so they are loaded once, after the list.
function loadDeferredCounts() {
  if (findPart("summary")?.hasAttribute("data-deferred") && !findPart("search-on")) refreshCounts();
}

function refreshIfLive() {
  const isLive = findPart("live-state")?.ariaPressed === "true";
  const isSearch = findPart("summary")?.hasAttribute("data-search");
  if (isLive && !isSearch && !document.hidden) refreshCounts();
}

if (findPart("list")) {
  loadDeferredCounts();
  window.setInterval(refreshIfLive, COUNTS_EVERY_MS);
  onReplaced(({ id }) => {
    if (id !== "list") return;

    clearFailure("counts");
    loadDeferredCounts();
  });
}
