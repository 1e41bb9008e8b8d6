// A live list drops rows at the bottom as new rows arrive. This module then updates the link
// "Older", so that the next page begins with the dropped rows.
import { get } from "./dom.js";

/**
 * The position of an event in the list. It is read from what a row shows anyway, so that the stream
 * need not send a cursor with every event.
 * @typedef {{ nanoseconds: bigint, source: string, sequence: bigint }} Position
 */

/** @type {WeakMap<Element, Position>} Where the next page begins, for each link that was moved. */
const starts = new WeakMap();

/**
 * @param {Element} row
 * @returns {Position}
 */
export function positionOf(row) {
  // A `Date` would lose the microseconds.
  const { dateTime } = get(row, "time", HTMLTimeElement);
  const [second, fraction = ""] = dateTime.replace("Z", "").split(".");
  const nanoseconds =
    BigInt(Date.parse(`${second}Z`)) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));

  const [source, sequence] = get(row, "[name=id]", HTMLInputElement).value.split("/");
  return { nanoseconds, source, sequence: BigInt(sequence) };
}

/**
 * Whether the server lists one position above another, as `ListPosition` orders them.
 * @param {Position} one
 * @param {Position} other
 */
function isAbove(one, other) {
  if (one.nanoseconds !== other.nanoseconds) return one.nanoseconds > other.nanoseconds;
  if (one.source !== other.source) return one.source < other.source;
  return one.sequence > other.sequence;
}

/**
 * The cursor of the page that begins with this position, in the format of `cursor_key`.
 * @param {Position} position
 */
function cursorAt({ nanoseconds, source, sequence }) {
  const key = `[${nanoseconds},${JSON.stringify(source)},${sequence + 1n}]`;
  return btoa(key).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/**
 * Removes a row from the list, and makes sure that "Older" leads to its event.
 * @param {Element} row
 */
export function moveToOlderPage(row) {
  const link = get(document, "#older", HTMLAnchorElement);
  const position = positionOf(row);
  row.remove();

  // The events of different sources can arrive out of order.
  const start = starts.get(link);
  if (start && isAbove(start, position)) return;
  starts.set(link, position);

  const url = new URL(link.href);
  url.searchParams.set("cursor", cursorAt(position));
  Object.assign(link, { href: url.href, rel: "next", hidden: false });
}
