// Forms whose responses are shown in place, so that the page keeps what was typed into it and any
// secret that it shows. Without this script, the same buttons load a page.
import { all, closest, create, find, part, required } from "./dom.js";
import { loadPage } from "./load.js";
import { announceReplaced } from "./parts.js";

const PREVIEW_DELAY_MS = 300;

/**
 * Shows why there is no result in the part that would have shown it.
 * @param {string} id
 * @param {import("./load.js").Failure} failure
 */
function showFailureIn(id, { reason }) {
  part(id).replaceChildren(
    create("p", { className: "note bad", role: "alert", textContent: reason }),
  );
}

/**
 * Replaces the elements with these ids by their counterparts in a newly loaded page.
 * @param {string[]} ids
 * @param {Document} page
 */
function replaceParts(ids, page) {
  for (const id of ids) {
    const next = required(page.getElementById(id), id);
    part(id).replaceWith(next);
    announceReplaced(next);
  }
}

// A button with `data-into` names the parts that its response replaces.
let isSending = false;
document.addEventListener("submit", async (event) => {
  const button = closest(event.submitter, "[data-into]", HTMLButtonElement);
  if (!button || event.defaultPrevented) return;

  event.preventDefault();
  if (isSending) return;

  const form = required(button.form);
  const action = required(button.getAttribute("formaction") ?? form.getAttribute("action"));
  const ids = required(button.dataset.into).split(" ");
  const [resultId] = ids;

  isSending = true;
  part(resultId).setAttribute("aria-busy", "true");
  const page = await loadPage(action, {
    expectedId: resultId,
    form,
    hasEffect: true,
    onFailure: (failure) => showFailureIn(resultId, failure),
  });
  isSending = false;

  if (page) replaceParts(ids, page);
  part(resultId).removeAttribute("aria-busy");
  part(resultId).scrollIntoView({ block: "nearest" });
});

/**
 * Updates the preview after every change of the button's form, one request at a time.
 * @param {HTMLButtonElement} button
 */
function keepPreviewCurrent(button) {
  const form = required(button.form);
  let areFieldsStale = false;
  let timer = 0;
  let updates = Promise.resolve();
  let isQueued = false;

  async function updatePreview() {
    isQueued = false;
    const wereFieldsStale = areFieldsStale;
    areFieldsStale = false;

    const page = await loadPage(button.formAction, {
      expectedId: "preview",
      form,
      onFailure: (failure) => showFailureIn("preview", failure),
    });
    if (!page) {
      areFieldsStale ||= wereFieldsStale;
      return;
    }

    // Some fields depend on the source, such as the list of its event types.
    const ids = ["preview"];
    if (wereFieldsStale) ids.push(...all(form, "[data-of-source]").map(({ id }) => id));

    const wasAddingType = document.activeElement?.id === "other-types";
    replaceParts(ids, page);
    if (wasAddingType) part("other-types").focus();
  }

  function queuePreview() {
    if (isQueued) return;
    isQueued = true;
    updates = updates.then(updatePreview);
  }

  // In the field for other event types, Enter adds a checkbox for the entered type instead of
  // sending the form.
  form.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !closest(event.target, "#other-types")) return;
    event.preventDefault();
    areFieldsStale = true;
    queuePreview();
  });

  form.addEventListener("input", ({ target }) => {
    // Event types differ between sources, so choosing another source clears the selection.
    if (target === form.elements.namedItem("source")) {
      for (const box of all(form, "[name=type]:checked", HTMLInputElement)) box.checked = false;
      const allEvents = find(form, "[name=events][value=all]", HTMLInputElement);
      if (allEvents) allEvents.checked = true;
      areFieldsStale = true;
    }

    window.clearTimeout(timer);
    const isTyping = closest(target, "textarea, input:not([type=checkbox], [type=radio])");
    timer = window.setTimeout(queuePreview, isTyping ? PREVIEW_DELAY_MS : 0);
  });
}

const previewButton = find(document, "[data-previews]", HTMLButtonElement);
if (previewButton) keepPreviewCurrent(previewButton);
