// Navigation in a JSON payload. The arrow keys move the current line, and fold or unfold it.
// Buttons beside that line, its *tools*, copy its path or its value.
import { copy } from "./copy.js";
import { all, closest, find, findPart, get, part, required, revealed } from "./dom.js";
import { onReplaced } from "./parts.js";

// The space between the end of a line and its tools, in pixels.
const TOOLS_GAP = 16;
const LINE = "#body :is(summary, p:not(.closing))";

/** The line that has the tools, if there is one. */
export const currentLine = () => find(document, ".json .current");
/** @param {HTMLElement} line */
const isFold = (line) => line.matches("summary");

/**
 * A line's block: the `details` element with everything nested in it if the line can be folded, and
 * otherwise the line itself.
 * @param {HTMLElement} line
 */
const blockOf = (line) => (isFold(line) ? required(line.parentElement) : line);
/** @param {Element} block */
const insideOf = (block) => get(block, ":scope > .in");
/** @param {Element} block */
const parentOf = (block) => closest(block.parentElement, "#body details", HTMLDetailsElement);
/** @param {Element} block */
const isOpen = (block) => block.hasAttribute("open");

/**
 * The first line of a block.
 * @param {Element | null | undefined} block
 */
function lineOf(block) {
  const line = block?.matches("details") ? block.firstElementChild : block;
  return line instanceof HTMLElement ? line : null;
}

/** @param {HTMLElement} line */
function nextLine(line) {
  /** @type {Element | null} */
  let block = blockOf(line);
  if (isOpen(block)) return lineOf(insideOf(block).firstElementChild);

  while (block && !block.nextElementSibling) block = parentOf(block);
  return lineOf(block?.nextElementSibling);
}

/**
 * @param {Element | null} block
 * @returns {HTMLElement | null}
 */
function lastLineIn(block) {
  return block && isOpen(block) ? lastLineIn(insideOf(block).lastElementChild) : lineOf(block);
}

/** @param {HTMLElement} line */
function previousLine(line) {
  const block = blockOf(line);
  const sibling = block.previousElementSibling;
  return sibling ? lastLineIn(sibling) : lineOf(parentOf(block));
}

// The tools stand after the text of the line, or below it if there is no room. They are not a
// part of the line, because a summary must not contain buttons.
function placeTools() {
  const line = currentLine();
  const tools = findPart("line-tools");
  if (!tools) return;
  tools.hidden = !line || Boolean(closest(blockOf(line).parentElement, "details:not([open])"));
  if (!line || tools.hidden) return;

  const panel = part("payload");
  const frame = panel.getBoundingClientRect();
  const text = document.createRange();
  text.selectNodeContents(line);
  const box = line.getBoundingClientRect();

  const afterText = text.getBoundingClientRect().right - frame.left + TOOLS_GAP;
  const rightmost = panel.clientWidth - tools.offsetWidth - TOOLS_GAP;
  const middle = box.top + (box.height - tools.offsetHeight) / 2;
  const top = afterText <= rightmost ? middle : box.bottom;
  tools.style.setProperty("--left", `${Math.min(afterText, rightmost) + panel.scrollLeft}px`);
  tools.style.setProperty("--top", `${top - frame.top + panel.scrollTop}px`);
}

/** @param {HTMLElement} line */
function remarkOnPath(line) {
  if (!line.dataset.path) return "A filter can't name this field.";

  for (let fold = parentOf(blockOf(line)); fold; fold = parentOf(fold)) {
    const isList = lineOf(fold)?.textContent.trimEnd().endsWith("[");
    if (isList && insideOf(fold).childElementCount > 1) {
      return "Any element matches. As an ordering key, all must agree.";
    }
  }
  return "";
}

/** @param {HTMLElement} line */
function makeCurrent(line) {
  currentLine()?.classList.remove("current");
  line.classList.add("current");
  line.tabIndex = -1;

  const { path, search } = line.dataset;
  part("current-path").textContent = revealed(path ?? "");
  part("path-remark").textContent = remarkOnPath(line);
  part("copy-path").hidden = !path;

  const link = get(document, "#find-events", HTMLAnchorElement);
  const url = new URL(link.href);
  url.searchParams.set("q", search ?? "");
  link.href = url.href;
  link.hidden = !search;
  placeTools();
}

/**
 * Unfolds everything that hides a line, and makes it the current line unless it is a closing
 * bracket.
 * @param {HTMLElement} line
 */
export function revealLine(line) {
  for (let fold = parentOf(blockOf(line)); fold; fold = parentOf(fold)) fold.open = true;
  if (line.matches(LINE)) makeCurrent(line);
}

/** @param {HTMLElement | null} line */
function moveTo(line) {
  if (!line) return;
  makeCurrent(line);
  line.focus({ preventScroll: true });
  line.scrollIntoView({ block: "nearest" });
}

/**
 * A string without its quotes, a number with all its digits, or an object as JSON.
 * @param {HTMLElement} line
 * @returns {string}
 */
function valueOf(line) {
  if (!isFold(line)) {
    const json = get(line, ".s, .n, .w").textContent;
    return json.startsWith('"') ? JSON.parse(json) : json;
  }

  const [first, ...others] = blockOf(line).textContent.trimEnd().replace(/,$/, "").split("\n");
  const indent = first.length - first.trimStart().length;
  return [first.at(-1), ...others.map((text) => text.slice(indent))].join("\n");
}

/** @param {HTMLElement} line */
function foldOrLeave(line) {
  const block = blockOf(line);
  if (isOpen(block)) block.removeAttribute("open");
  else moveTo(lineOf(parentOf(block)));
}

/** @param {HTMLElement} line */
function unfoldOrEnter(line) {
  if (!isFold(line)) return;
  if (isOpen(blockOf(line))) moveTo(nextLine(line));
  else blockOf(line).setAttribute("open", "");
}

/** @type {Record<string, (line: HTMLElement) => void>} */
const moves = {
  ArrowDown: (line) => moveTo(nextLine(line)),
  ArrowUp: (line) => moveTo(previousLine(line)),
  ArrowLeft: foldOrLeave,
  ArrowRight: unfoldOrEnter,
  Home: () => moveTo(find(document, LINE)),
  End: () => moveTo(lastLineIn(part("body").firstElementChild)),
};

document.addEventListener("keydown", (event) => {
  const move = moves[event.key];
  if (!move || !closest(event.target, ".json") || event.altKey || event.metaKey) return;

  event.preventDefault();
  const line = currentLine();
  if (line) move(line);
  else moveTo(find(document, LINE));
});

/**
 * Folds all but the outermost value, or unfolds all if they are folded.
 * @param {HTMLElement} button
 */
function foldAll(button) {
  const folds = all(part("body"), "details", HTMLDetailsElement);
  const shouldOpen = button.ariaLabel === "Unfold all";
  for (const fold of folds) fold.open = shouldOpen || fold === folds[0];
  button.ariaLabel = button.title = shouldOpen ? "Fold all" : "Unfold all";
}

document.addEventListener("click", ({ target }) => {
  const line = closest(target, ".json") && closest(target, LINE);
  if (line) {
    makeCurrent(line);
    // Taking the focus would end the selection of text.
    if (window.getSelection()?.isCollapsed) line.focus({ preventScroll: true });
  }

  const button = closest(target, "button");
  if (button?.id === "copy-path") copy(button, currentLine()?.dataset.path);
  if (button?.id === "copy-value") copy(button, valueOf(required(currentLine())));
  if (button?.id === "fold-all") foldAll(button);
});

// Folding many objects at once raises an event for each, so position the tools only once per frame.
let placing = 0;
function placeToolsSoon() {
  window.cancelAnimationFrame(placing);
  placing = window.requestAnimationFrame(placeTools);
}
document.addEventListener("toggle", placeToolsSoon, { capture: true });
window.addEventListener("resize", placeToolsSoon);

// The Tab key stops once at the payload, and the arrow keys go through its lines.
function prepare() {
  const folds = all(document, "#body summary");
  for (const summary of folds) summary.tabIndex = -1;
  if (folds.length > 1) part("fold-all").hidden = false;
}

prepare();
onReplaced(({ id }) => {
  if (id === "event") prepare();
});
