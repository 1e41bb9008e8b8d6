// Loads findings after the page has loaded. A finding says what the failing events of a
// subscription have in common. Each is shown beside its group of failures or its cause, and its
// field is marked in the open payload.
import { all, closest, find, findPart, required } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { onRefreshed } from "./fresh.js";
import { loadPage } from "./load.js";
import { onReplaced } from "./parts.js";

// The inspector caches findings for the same time.
const RELOAD_MS = 60_000;
// After a failure, wait this long, then try again with the next refresh of the page.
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
 * The element in which to show a finding: the placeholder (*slot*) for its group of failures if the
 * page has one, or else the slot for its cause.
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
    // While the list shows the events of one finding, the other findings would be misleading.
    if (shown.some(isSearchedFor)) shown = shown.filter(isSearchedFor);

    const isCurrent =
      shown.length === slot.children.length &&
      shown.every((finding, index) => finding.isEqualNode(slot.children[index]));
    if (!isCurrent) slot.replaceChildren(...shown.map((finding) => finding.cloneNode(true)));
  }
}

/** An event can match two findings, so prefer the finding that the user has searched for. */
function findingOfOpenEvent() {
  // Count from the end, because the path can have a prefix from `public_url`.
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
   * Whether a line is an element of an array. Elements have the same path as their array.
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
 * Adds the findings to a page: either the current page, or a newly loaded copy whose parts are
 * about to replace those of the current page.
 * @param {Document} page
 */
function update(page) {
  placeAtCauses(page);
  // Deferred, because the URL changes only after the parts have been replaced.
  window.setTimeout(showFindings);

  const link = page.getElementById("findings-from");
  if (link && Date.now() >= nextLoadAt) load(required(link.getAttribute("href")));
}

update(document);
onReplaced(() => update(document));
onRefreshed(update);
