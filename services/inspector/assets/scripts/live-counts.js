// Adds the rows that the live list inserts to the counts of its events. The server has counted up to
// a position in the log, so a row is added only while it lies beyond that position.
import { all, find } from "./dom.js";
import { positionOf } from "./older-link.js";

/** @type {import("./older-link.js").Position[]} The inserted events that the server hasn't counted. */
let uncounted = [];
/** @type {Map<string, bigint>} The last sequence that the server has counted of each source. */
let heads = new Map();

/** @param {import("./older-link.js").Position} event */
const isUncounted = ({ source, sequence }) => sequence > (heads.get(source) ?? 0n);

function showCounts() {
  for (const element of all(document, "[data-counted]")) {
    const count = Number(element.dataset.counted) + uncounted.length;
    if (count === 0) continue;

    // Keep what marks the count as inexact, such as "about".
    element.textContent = (element.textContent || "0").replace(
      /[\d,]+/,
      count.toLocaleString("en"),
    );
    element.hidden = false;

    const noun = element.closest(".swatch")?.querySelector("[data-noun]");
    if (noun instanceof HTMLElement && uncounted.length > 0) {
      noun.textContent = `${noun.dataset.noun}${count === 1 ? "" : "s"}`;
    }
  }

  const shown = find(document, "[data-shown]");
  if (shown) shown.textContent = String(all(document, "#rows .row").length);
}

/**
 * Notes that the counts now come from this page, and adds the rows that are newer.
 * @param {Document} page
 */
export function countFrom(page) {
  const position = find(page, "[data-live]")?.dataset.liveAfter ?? "";
  const entries = position.split(",").map((entry) => entry.split(":"));
  heads = new Map(entries.map(([source, sequence]) => [source, BigInt(sequence ?? 0)]));

  // `*` stands for sources that didn't fit. Their rows were most likely there before the page.
  const isKnown = (/** @type {string} */ source) => heads.has(source) || !heads.has("*");
  uncounted = uncounted.filter((event) => isKnown(event.source) && isUncounted(event));
  showCounts();
}

/** Begins to count for a list whose rows and counts come from the same page. */
export function countAnew() {
  uncounted = [];
  countFrom(document);
}

/** @param {HTMLElement[]} rows The rows that were just inserted. */
export function countRows(rows) {
  uncounted.push(...rows.map(positionOf).filter(isUncounted));
  showCounts();
}
