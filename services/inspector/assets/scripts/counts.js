// Refreshes the counts and the histogram above the list of events. In the tabs Failures and
// Waiting, which have no live stream, it also refreshes the rows. A *part* is an element with an
// id: `part` requires it to exist, and `findPart` does not.
import { all, find, findPart, part } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { markOpenRow, replace, rowLinks } from "./list.js";
import { countFrom } from "./live-counts.js";
import { showRefreshResult } from "./live.js";
import { loadPage } from "./load.js";
import { onReplaced } from "./parts.js";
import { updateResult } from "./rows.js";

const COUNTS_EVERY_MS = 15_000;
// While the page waits for delivery results, for example after a retry, it refreshes this often
// during its first minute.
const RESULTS_EVERY_MS = 1000;
const RESULTS_FOR_MS = 60_000;

const openedAt = Date.now();
let openRequests = 0;

// The address of the current page of the list, without the open event.
const listAddress = () =>
  new URL(find(document, "#event .close", HTMLAnchorElement)?.href ?? window.location.href);

/** @param {string} id */
const hasFocus = (id) => findPart(id)?.contains(document.activeElement);

// Rows must not move under somebody who works with them.
function isListInUse() {
  // Only keyboard focus counts, although a click also leaves the focus in the list.
  if (part("list").querySelector(":focus-visible")) return true;
  if (rowLinks().length === 0) return false;

  const isCheckedOrHovered = find(document, ".row > :checked, #deliveries:hover, #causes:hover");
  // On a phone, the whole page scrolls.
  const isScrolled = part("rows").scrollTop > 0 || window.scrollY > 0;
  return Boolean(isCheckedOrHovered || findPart("event")) || isScrolled;
}

/**
 * The ids of a page's deliveries and their total, as a string by which to compare two pages.
 * @param {Document} page
 */
function contentsOf(page) {
  const ids = all(page, "#deliveries .row").map((row) => row.id);
  return [...ids, page.getElementById("total")?.textContent].join();
}

/**
 * Updates the results in place, and shows `#live-more` if the set of rows or the total has changed.
 * @param {Document} page
 */
function updateInPlace(page) {
  part("live-more").hidden = contentsOf(page) === contentsOf(document);
  for (const row of all(page, "#deliveries .row")) {
    updateResult(findPart(row.id), row);
  }
}

/**
 * Replaces the counts above and below the rows.
 * @param {Document} page
 */
function replaceCounts(page) {
  replace("summary", page);
  replace("shown", page);
  countFrom(page);
}

// Loads the counts and the histogram again, and in Failures and Waiting also the rows.
async function refreshCounts() {
  const list = part("list");
  const url = listAddress();
  url.searchParams.set("counts", "1");
  // Keep showing the outcome of a retry while the user opens events, whose URLs lack `retried`.
  const retried = findPart("summary")?.dataset.retried;
  if (retried) url.searchParams.set("retried", retried);

  openRequests += 1;
  const page = await loadPage(url, {
    expectedId: "summary",
    isBackground: true,
    // Each request ends before the next one begins.
    timeoutMs: COUNTS_EVERY_MS,
    onFailure: (failure) => {
      if (!list.isConnected) return;

      showRefreshResult(failure);
      showFailure("counts", `The counts could not be updated. ${failure.reason}`);
    },
  });
  openRequests -= 1;
  if (!page || !list.isConnected) return;

  showRefreshResult();
  clearFailure("counts");

  if (findPart("deliveries") && !isListInUse()) {
    replace("list", page);
    markOpenRow(new URL(window.location.href));
    return;
  }

  if (!hasFocus("summary")) replaceCounts(page);
  else if (findPart("outcome") && !hasFocus("outcome")) replace("outcome", page);
  if (findPart("deliveries")) updateInPlace(page);
}

// Counting the results of a search takes a second search, so the counts are loaded after the list.
function loadDeferredCounts() {
  if (findPart("summary")?.hasAttribute("data-deferred") && !findPart("search-on")) refreshCounts();
}

const awaitsResults = () => Boolean(find(part("list"), "[data-awaited]"));
const isPollingFast = () => awaitsResults() && Date.now() - openedAt < RESULTS_FOR_MS;

function isLive() {
  const state = findPart("live-state")?.ariaPressed;
  if (document.hidden || state === "false") return false;

  // A search costs too much to be repeated for ever.
  const isSearch = findPart("summary")?.hasAttribute("data-search");
  return awaitsResults() || (state === "true" && !isSearch);
}

function refreshAtUsualPace() {
  if (isLive() && !isPollingFast()) refreshCounts();
}

function refreshAtFastPace() {
  if (isLive() && isPollingFast() && openRequests === 0) refreshCounts();
}

if (findPart("list")) {
  loadDeferredCounts();
  window.setInterval(refreshAtUsualPace, COUNTS_EVERY_MS);
  window.setInterval(refreshAtFastPace, RESULTS_EVERY_MS);
  onReplaced(({ id }) => {
    if (id !== "list") return;

    clearFailure("counts");
    loadDeferredCounts();
  });
}
