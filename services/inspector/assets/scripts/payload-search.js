// Finds text in a payload, even inside folded objects.
import { closest, get, part, required } from "./dom.js";
import { onReplaced } from "./parts.js";
import { currentLine, revealLine } from "./payload.js";

// More matches than this are not counted.
const MAX_MATCHES = 10_000;
// How many matches before and after the current one are highlighted. Each slows the browser down.
const HIGHLIGHTED_NEIGHBOURS = 40;

/** @typedef {[start: number, end: number]} Match */

/**
 * Finds text in the payload, in any case. Returns the offsets at which each match starts and ends.
 * @param {string} text
 */
function findMatches(text) {
  if (!text) return [];

  const pattern = new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi");
  /** @type {Match[]} */
  const found = [];
  for (const match of part("body").textContent.matchAll(pattern)) {
    if (found.length > MAX_MATCHES) break;
    found.push([match.index, match.index + match[0].length]);
  }
  return found;
}

/**
 * Turns matches into ranges of the page. A match can span several elements.
 * @param {Match[]} found
 */
function toRanges(found) {
  const walker = document.createTreeWalker(part("body"), NodeFilter.SHOW_TEXT);
  const nextText = () => /** @type {Text} */ (walker.nextNode());
  let node = nextText();
  let nodeStart = 0;

  /**
   * Advances to the node that has this character.
   * @param {number} offset
   */
  function locate(offset) {
    while (nodeStart + node.length <= offset) {
      nodeStart += node.length;
      node = nextText();
    }
    return offset - nodeStart;
  }

  return found.map(([start, end]) => {
    const range = document.createRange();
    const startOffset = locate(start);
    range.setStart(node, startOffset);
    const lastOffset = locate(end - 1);
    range.setEnd(node, lastOffset + 1);
    return range;
  });
}

/**
 * Older browsers can't highlight ranges. They still scroll to the match.
 * @param {string} name
 * @param {Range[]} ranges
 */
function highlight(name, ranges) {
  if (CSS.highlights) CSS.highlights.set(name, new Highlight(...ranges));
}

/** @param {Range} range */
function reveal(range) {
  const element = required(range.startContainer.parentElement);
  const line = closest(element, ".json :is(summary, p)");
  if (line) revealLine(line);

  // A part of a long text has no layout until it is in view.
  element.scrollIntoView({ block: "nearest" });
  const panel = part("payload");
  const scroller = panel.scrollHeight > panel.clientHeight ? panel : part("event");
  const frame = scroller.getBoundingClientRect();
  const box = range.getBoundingClientRect();
  const margin = frame.height / 5;
  if (box.top < frame.top + margin || box.bottom > frame.bottom - margin) {
    scroller.scrollTop += box.top - frame.top - frame.height / 2;
  }
}

/** @type {Match[]} */
let matches = [];
let matchIndex = 0;

const searchText = () => get(document, "#find", HTMLInputElement).value;

/** @param {number} index */
function showMatch(index) {
  const count = Math.min(matches.length, MAX_MATCHES);
  const output = get(document, "#find + output", HTMLOutputElement);
  if (count === 0) {
    CSS.highlights?.clear();
    output.value = searchText() ? "No match" : "";
    return;
  }

  matchIndex = (index + count) % count;
  const more = matches.length > MAX_MATCHES ? "+" : "";
  output.value = `${(matchIndex + 1).toLocaleString("en")} of ${count.toLocaleString("en")}${more}`;

  const first = Math.max(0, matchIndex - HIGHLIGHTED_NEIGHBOURS);
  const ranges = toRanges(matches.slice(first, matchIndex + HIGHLIGHTED_NEIGHBOURS + 1));
  const current = ranges[matchIndex - first];
  reveal(current);
  highlight("match", ranges);
  highlight("current-match", [current]);
}

document.addEventListener("input", ({ target }) => {
  if (!closest(target, "#find")) return;

  matches = findMatches(searchText());
  showMatch(0);
});

document.addEventListener("keydown", (event) => {
  if (!closest(event.target, "#find") || event.isComposing) return;

  if (event.key === "Enter") showMatch(matchIndex + (event.shiftKey ? -1 : 1));
  if (event.key === "Escape") (currentLine() ?? part("payload")).focus({ preventScroll: true });
});

onReplaced(({ id }) => {
  if (id !== "event") return;

  matches = [];
  CSS.highlights?.clear();
});
