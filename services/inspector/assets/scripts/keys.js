// Keyboard shortcuts. `?` lists them; they can be turned off, because speech input may trigger
// single keys.
import { all, closest, consoleUrl, find, findPart, get, part } from "./dom.js";
import { areShortcutsOff, showHelp } from "./shortcut-help.js";

// How long `g` waits for the key that names a page.
const GO_TIMEOUT_MS = 1500;

/** @type {Record<string, string>} */
const pages = { o: "", e: "events", d: "events?state=failures", s: "sources", u: "subscriptions" };

/**
 * Finds a control of the open event, unless another event is about to replace it.
 * @param {string} selector
 */
const inEvent = (selector) => find(document, `#event:not([aria-busy]) ${selector}`);
/** @param {string} selector */
const clickInEvent = (selector) => inEvent(selector)?.click();
const currentRow = () => find(document, ".row:has(> a[aria-current])");

/**
 * Opens the adjacent row of the list. If there is none, follows the open event's link to the older
 * or newer event.
 * @param {1 | -1} by
 */
function openAdjacent(by) {
  const neighbour = `[data-key=${by > 0 ? "j" : "k"}]`;
  const row = by > 0 ? currentRow()?.nextElementSibling : currentRow()?.previousElementSibling;
  // A retried delivery has left its list, so start at the top.
  const firstRow = !currentRow() && find(document, "#deliveries .row");

  const next = row || firstRow;
  if (next) get(next, "a").click();
  else clickInEvent(neighbour);
}

/** @param {1 | -1} by */
function move(by) {
  if (findPart("event")) {
    openAdjacent(by);
    return;
  }

  const links = all(document, ".row > a, tbody td.lead > a");
  const at = links.findIndex((link) => link.closest(".row, tr")?.contains(document.activeElement));
  links[Math.max(0, Math.min(links.length - 1, at + by))]?.focus();
}

function toggleRow() {
  const row = closest(document.activeElement, ".row") ?? currentRow();
  row?.querySelector("input")?.click();
}

// Closes the open menu, or else the open event.
function close() {
  const menu = find(document, "details.menu[open]", HTMLDetailsElement);
  if (!menu) {
    clickInEvent(".close");
    return;
  }

  menu.open = false;
  get(menu, "summary").focus();
}

/** The id of the subscription for which the event was opened, if it was opened for one. */
function subscriptionOfOpenEvent() {
  const link = find(document, "#deliveries .row > a[aria-current]", HTMLAnchorElement);
  const query = new URLSearchParams((link ?? window.location).search);
  return query.get("recipient") || query.get("subscription");
}

/**
 * Retries the open event's delivery to the subscription for which the event was opened, or else its
 * only failed delivery. If that delivery can't be retried, nothing else is retried instead.
 */
function retryOpenDelivery() {
  const result = inEvent("#result");
  if (!result) return;

  const subscription = subscriptionOfOpenEvent();
  const buttons = all(result, "[data-retry-for]");
  if (subscription) {
    buttons.find((button) => button.dataset.retryFor === subscription)?.click();
  } else if (all(result, ".failure").length === 1) {
    buttons[0]?.click();
  } else {
    // With several failures, let the user choose, even if only one of them can be retried.
    buttons[0]?.focus();
  }
}

/** @param {KeyboardEvent} event */
function retry(event) {
  if (event.repeat) return;

  const hasTicks = () => find(document, "#deliveries .row > input:checked");
  if (!hasTicks() && !currentRow() && closest(document.activeElement, "#deliveries")) toggleRow();

  if (hasTicks()) part("retry-selected").click();
  else retryOpenDelivery();
}

/** @type {Record<string, (event: KeyboardEvent) => void>} */
const actions = {
  "/": () => find(document, "input[type=search]")?.focus(),
  j: () => move(1),
  k: () => move(-1),
  x: toggleRow,
  1: () => clickInEvent("[data-key='1']"),
  2: () => clickInEvent("[data-key='2']"),
  3: () => clickInEvent("[data-key='3']"),
  Escape: close,
  r: (event) => event.repeat || clickInEvent("#replay"),
  l: (event) => event.repeat || clickInEvent("#to-laptop"),
  t: retry,
  c: () => clickInEvent(".event-bar [data-copy]"),
  f: () => inEvent("#find")?.focus(),
  p: () => clickInEvent("#line-tools:not([hidden]) #copy-path:not([hidden])"),
  "?": showHelp,
};

let goPressedAt = 0;

/** @param {KeyboardEvent} event */
function handleKey(event) {
  if (find(document, "dialog:modal")) return;

  const field = closest(event.target, "input:not([type=checkbox]), textarea, select, dialog[open]");
  const leavesMenu = event.key === "Escape" && closest(event.target, "details.menu[open]");
  const hasModifier = event.ctrlKey || event.altKey || event.metaKey;
  if ((field && !leavesMenu) || hasModifier || areShortcutsOff()) return;

  const isPage = Date.now() - goPressedAt < GO_TIMEOUT_MS && Object.hasOwn(pages, event.key);
  const page = isPage && consoleUrl(pages[event.key]);
  goPressedAt = event.key === "g" ? Date.now() : 0;

  const handler = page ? () => window.location.assign(page) : actions[event.key];
  if (!handler) return;
  event.preventDefault();
  handler(event);
}

// Shortcuts are only for signed-in users, whose pages have the main menu.
if (find(document, "nav.main")) document.addEventListener("keydown", handleKey);
