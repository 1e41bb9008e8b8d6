// Opens and closes events beside their list without loading the page again. Every view keeps its
// own address, at which the server renders the same page.
import { all, closest, find, findPart, part } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { onRefreshed, restartRefreshing } from "./fresh.js";
import { markOpenRow, replace, rowLink, rowLinks } from "./list.js";
import { LatestRequest, loadPage } from "./load.js";
import { updateResult } from "./rows.js";
import "./search-on.js";

const currentAddress = () => window.location.pathname + window.location.search;
/** @param {URL} url */
const isList = (url) => url.pathname.endsWith("/events");

/** @param {Document} page */
function updateRow(page) {
  const row = find(page, "#own-row .row");
  if (row) updateResult(findPart(row.id), row);
}

/**
 * Loads the page again if the open event has been erased, so that no part of it shows the content.
 * @param {Document} page
 */
function dropErasedEvent(page) {
  const erased = "#result[data-erased]";
  if (find(page, erased) && !find(document, erased)) window.location.reload();
}

let shownAddress = currentAddress();
const eventRequest = new LatestRequest();
const listRequest = new LatestRequest();

/**
 * @param {URL} url
 * @param {string} title
 */
function arriveAt(url, title) {
  if (url.pathname + url.search !== currentAddress()) window.history.pushState(null, "", url);
  shownAddress = currentAddress();
  document.title = title;
  part("main").classList.toggle("alone", !findPart("event"));
  markOpenRow(url);
}

/** @param {URL} url */
function close(url) {
  eventRequest.withdraw();
  clearFailure("event");

  const openRow = find(document, ".row > a[aria-current]");
  findPart("event")?.remove();
  restartRefreshing();
  arriveAt(url, "Events · hooks");
  openRow?.focus();
}

/**
 * Says why an event could not be opened, and keeps showing the current event.
 * @param {URL} url
 * @param {import("./load.js").Failure} failure
 */
function explainUnopened(url, { kind, reason }) {
  // If the server has responded, load the whole page, which explains the problem or asks the user
  // to sign in. Do the same after Back or Forward, because staying would show one event under the
  // URL of another.
  if (kind !== "unreachable" || currentAddress() !== shownAddress) {
    window.location.assign(url);
    return;
  }

  findPart("event")?.removeAttribute("aria-busy");
  markOpenRow(new URL(window.location.href));
  showFailure("event", `The event could not be loaded. ${reason}`);
}

/**
 * Shows the event at an address. Returns false if that fails, or a later choice replaces it.
 * @param {URL} url
 */
async function open(url) {
  clearFailure("event");
  const isListed = Boolean(rowLink(url));
  markOpenRow(url);
  findPart("event")?.setAttribute("aria-busy", "true");

  const page = await loadPage(url, {
    expectedId: "event",
    headers: isListed ? { "X-Hooks-Without-List": "1" } : {},
    signal: eventRequest.next(),
    onFailure: (failure) => explainUnopened(url, failure),
  });
  if (!page) return false;

  if (isListed) updateRow(page);
  else replace("list", page);
  replace("event", page);
  arriveAt(url, page.title);
  return true;
}

/**
 * The URL of a row's event, with the tab and the payload view that are selected now.
 * @param {HTMLAnchorElement} link
 */
function addressOfRow(link) {
  const url = new URL(link.href);
  const current = new URLSearchParams(window.location.search);
  for (const name of ["tab", "view"]) {
    const value = current.get(name);
    if (value !== null) url.searchParams.set(name, value);
  }
  return url;
}

/**
 * Keeps the focus from being lost after an event has opened. If the clicked link was replaced, its
 * replacement gets the focus. If the event now hides the list, the focus moves into the event.
 * @param {HTMLAnchorElement} link
 * @param {URL} url
 */
function restoreFocus(link, url) {
  const isListHidden = getComputedStyle(part("list")).visibility === "hidden";
  if (link.isConnected && !isListHidden) return;

  const links = all(part("event"), "nav a", HTMLAnchorElement);
  const successor = links.find((other) => other.text === link.text);
  const fallback = isListHidden ? find(part("event"), ".back") : rowLink(url);
  (successor ?? fallback)?.focus({ preventScroll: true });
}

const LINKS = ".row > a, .event :is(nav a, .results a, .brief a, [data-key], .close, .back)";

/** @param {MouseEvent} event */
async function followLink(event) {
  const link = closest(event.target, LINKS, HTMLAnchorElement);
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();

  const isRow = link.matches(".row > a");
  const url = isRow ? addressOfRow(link) : new URL(link.href);
  if (isRow) link.focus({ preventScroll: true });

  if (isList(url)) close(url);
  else if (await open(url)) restoreFocus(link, url);
}

function followHistory() {
  if (currentAddress() === shownAddress && !findPart("event")?.ariaBusy) return;

  const url = new URL(window.location.href);
  if (isList(url)) close(url);
  else open(url);
}

/**
 * Shows what is new in the list, and leaves the event open.
 * @param {MouseEvent} event
 */
async function reloadList(event) {
  const link = closest(event.target, "#live-more", HTMLAnchorElement);
  if (!link || !findPart("event")) return;
  event.preventDefault();

  clearFailure("list");
  const page = await loadPage(link.href, {
    expectedId: "list",
    signal: listRequest.next(),
    onFailure: ({ reason }) => showFailure("list", `The list could not be loaded. ${reason}`),
  });
  if (!page) return;

  replace("list", page);
  const url = new URL(window.location.href);
  markOpenRow(url);
  (rowLink(url) ?? rowLinks()[0])?.focus({ preventScroll: true });
}

if (findPart("list")) {
  document.addEventListener("click", followLink);
  document.addEventListener("click", reloadList);
  window.addEventListener("popstate", followHistory);
  onRefreshed(updateRow);
  onRefreshed(dropErasedEvent);
  markOpenRow(new URL(window.location.href));
}
