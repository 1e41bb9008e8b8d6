// Loads what the failing events of a subscription have in common, after the page. Puts each finding
// at its cause, and marks its field in the open payload.
import { all, closest, find, findPart, required } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { onRefreshed } from "./fresh.js";
import { loadPage } from "./load.js";
import { onReplaced } from "./parts.js";

// The inspector keeps its findings for as long.
const RELOAD_MS = 60_000;
// After a failure, the first refresh of the page that is this much later tries again.
const RETRY_MS = 10_000;

/** @type {HTMLElement[]} */
let findings = [];
let nextLoadAt = 0;

/** @param {Document} page */
function placeAtCauses(page) {
  for (const slot of all(page, "[data-finding-of]")) {
    const finding = findings.find(({ dataset }) => dataset.cause === slot.dataset.findingOf);
    if (!finding) slot.replaceChildren();
    else if (!finding.isEqualNode(slot.firstChild)) slot.replaceChildren(finding.cloneNode(true));
  }
}

/** @param {HTMLElement} finding */
function describesOpenEvent({ dataset }) {
  // The path can begin with that of `public_url`.
  const [source, sequence] = window.location.pathname.split("/").slice(-2);
  const search = new URLSearchParams(window.location.search).get("q");
  const isListed = dataset.sequences?.split(" ").includes(sequence) || search === dataset.search;
  return source === dataset.source && isListed;
}

/**
 * The lines of the payload that meet the finding's condition.
 * @param {HTMLElement} finding
 */
function linesOf({ dataset: { field, lineSearch } }) {
  const lines = all(document, "#body [data-path]");
  const ofField = lines.filter((line) => line.dataset.path === field);
  if (lineSearch) return ofField.filter((line) => line.dataset.search === lineSearch);

  /**
   * The elements of a list have the path of the list.
   * @param {HTMLElement} line
   */
  const isElement = (line) => {
    const parent = (line.closest("summary")?.parentElement ?? line).parentElement;
    return parent?.previousElementSibling?.getAttribute("data-path") === field;
  };
  return ofField.filter((line) => !isElement(line));
}

/**
 * @param {HTMLElement} line
 * @param {string} text
 */
function mark(line, text) {
  line.classList.add("suspect");
  const note = document.createElement("span");
  note.className = "note";
  note.dataset.text = text;
  // Every line ends with a line break.
  const ending = /** @type {Text} */ (line.lastChild);
  ending.splitText(ending.length - 1).before(note);

  let fold = closest(line, ".in")?.closest("details");
  for (; fold; fold = closest(fold, ".in")?.closest("details")) fold.open = true;
}

function markField() {
  const finding = findings.find(describesOpenEvent);
  if (!finding || find(document, ".suspect")) return;

  const lines = linesOf(finding);
  for (const line of lines) mark(line, finding.dataset.note ?? "");

  const payload = findPart("payload");
  if (lines.length === 0 || !payload || payload.scrollTop > 0) return;
  const below = lines[0].getBoundingClientRect().bottom - payload.getBoundingClientRect().bottom;
  if (below > 0) payload.scrollTop = below + payload.clientHeight / 2;
}

/** @param {string} address */
async function load(address) {
  nextLoadAt = Date.now() + RELOAD_MS;
  const page = await loadPage(address, {
    expectedId: "main",
    isBackground: true,
    timeoutMs: RELOAD_MS,
    onFailure: ({ reason }) => {
      nextLoadAt = Date.now() + RETRY_MS;
      showFailure("findings", `The failing events could not be compared. ${reason}`);
    },
  });
  if (!page) return;

  clearFailure("findings");
  findings = all(page, ".finding");
  placeAtCauses(document);
  markField();
}

/**
 * Completes this page, or the one from which its parts are about to be replaced.
 * @param {Document} page
 */
function update(page) {
  placeAtCauses(page);
  // The address of an event changes after its part.
  window.setTimeout(markField);

  const link = page.getElementById("findings-from");
  if (link && Date.now() >= nextLoadAt) load(required(link.getAttribute("href")));
}

update(document);
onReplaced(() => update(document));
onRefreshed(update);
