// Helpers for the list of events, which mark the open row and replace parts of the page.
import { all, find, findPart, get, part } from "./dom.js";
import { announceReplaced } from "./parts.js";

/** The links of all rows. */
export const rowLinks = () => all(document, ".row > a", HTMLAnchorElement);

/**
 * The link of the row for an address. In Failures and Waiting, each subscription has its own row.
 * @param {URL} url
 */
export function rowLink(url) {
  const recipient = url.searchParams.get("recipient");
  const links = rowLinks().filter((link) => link.pathname === url.pathname);
  if (!recipient || !findPart("deliveries")) return links[0];
  return links.find((link) => new URL(link.href).searchParams.get("recipient") === recipient);
}

/**
 * Marks the row for an address as the open one, and scrolls to it.
 * @param {URL} url
 */
export function markOpenRow(url) {
  const open = rowLink(url);
  for (const link of rowLinks()) link.ariaCurrent = link === open ? "true" : null;
  open?.scrollIntoView({ block: "nearest" });
}

/**
 * Replaces an element with its counterpart in a newly loaded page. If the current page lacks the
 * element, as when the first event is opened, it is appended.
 * @param {string} id
 * @param {Document} page
 */
export function replace(id, page) {
  const next = page.getElementById(id);
  if (!next) return;

  // On a phone the tabs of the list scroll sideways.
  const tabs = () => get(part("list"), ".tabs");
  const { scrollLeft } = tabs();

  if (findPart(id)) part(id).replaceWith(next);
  else part("main").append(next);
  if (scrollLeft > 0) tabs().scrollLeft = scrollLeft;
  announceReplaced(next);
}

// On a phone the tabs are wider than the window.
find(document, ".list .tabs [aria-current]")?.scrollIntoView({
  block: "nearest",
  inline: "nearest",
});
