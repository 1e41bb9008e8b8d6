// Loads what the failing events of a subscription have in common, after the page. Puts each finding
// at its group or its cause, and marks its field in the open payload.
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

/**
 * Whether the page shows the search to which the finding links.
 * @param {HTMLElement} finding
 */
function isSearchedFor({ dataset }) {
  return new URLSearchParams(window.location.search).get("q") === dataset.search;
}

/**
 * The slot of the finding's group if the page has one, or else that of its cause.
 * @param {HTMLElement} finding
 * @param {HTMLElement[]} slots
 */
function slotOf({ dataset: { group, cause } }, slots) {
  const ofGroup = slots.find(({ dataset }) => dataset.findingOf === group);
  if (ofGroup) return ofGroup;

  // A finding can outlast its group, for example after a successful retry.
  const ofCause = slots.find(({ dataset }) => dataset.findingOf === cause);
  const isOutdated = group && ofCause?.hasAttribute("data-all-groups-listed");
  return isOutdated ? undefined : ofCause;
}

/** @param {Document} page */
function placeAtCauses(page) {
  const slots = all(page, "[data-finding-of]");
  for (const slot of slots.filter(({ hidden }) => !hidden)) {
    let shown = findings.filter((finding) => slotOf(finding, slots) === slot);
    // Above the events of one finding, the others would mislead.
    if (shown.some(isSearchedFor)) shown = shown.filter(isSearchedFor);

    const isCurrent =
      shown.length === slot.children.length &&
      shown.every((finding, index) => finding.isEqualNode(slot.children[index]));
    if (!isCurrent) slot.replaceChildren(...shown.map((finding) => finding.cloneNode(true)));
  }
}

/** An event can have two bugs, so the finding that was searched for comes first. */
function findingOfOpenEvent() {
  // The path can begin with that of `public_url`.
  const [source, sequence] = window.location.pathname.split("/").slice(-2);
  const ofSource = findings.filter(({ dataset }) => dataset.source === source);
  const listing = ofSource.find(({ dataset }) => dataset.sequences?.split(" ").includes(sequence));
  return ofSource.find(isSearchedFor) ?? listing;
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
  const finding = findingOfOpenEvent();
  if (!finding || find(document, ".suspect")) return;

  const lines = linesOf(finding);
  for (const line of lines) mark(line, finding.dataset.note ?? "");

  const payload = findPart("payload");
  if (lines.length === 0 || !payload || payload.scrollTop > 0) return;
  const below = lines[0].getBoundingClientRect().bottom - payload.getBoundingClientRect().bottom;
  if (below > 0) payload.scrollTop = below + payload.clientHeight / 2;
}

function showFindings() {
  placeAtCauses(document);
  markField();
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
  showFindings();
}

/**
 * Completes this page, or the one from which its parts are about to be replaced.
 * @param {Document} page
 */
function update(page) {
  placeAtCauses(page);
  // The address changes after the parts.
  window.setTimeout(showFindings);

  const link = page.getElementById("findings-from");
  if (link && Date.now() >= nextLoadAt) load(required(link.getAttribute("href")));
}

update(document);
onReplaced(() => update(document));
onRefreshed(update);
