// Opens the command palette with Ctrl K or ⌘ K, and shows the results of `/jump` while somebody
// types.
import { all, closest, create, find, findPart, get } from "./dom.js";
import { LatestRequest, loadPage } from "./load.js";

// Milliseconds without typing before a request.
const TYPING_PAUSE_MS = 120;

/** @param {HTMLElement} palette */
function setUp(palette) {
  const form = get(palette, "form", HTMLFormElement);
  const box = get(form, "[name=q]", HTMLInputElement);
  const list = create("div", {
    id: "palette-results",
    className: "targets",
    role: "listbox",
    ariaLabel: "Results",
    hidden: true,
  });
  const failure = create("p", { role: "alert" });
  form.after(list, failure);

  Object.assign(box, { role: "combobox", ariaExpanded: "false" });
  box.setAttribute("aria-controls", list.id);
  if (navigator.platform.startsWith("Mac")) get(document, ".jump kbd").textContent = "⌘ K";

  const options = () => all(list, "a");
  const chosen = () => find(list, "[aria-selected=true]");

  /** @param {HTMLElement | undefined} option */
  function choose(option) {
    for (const other of options()) other.ariaSelected = String(other === option);
    if (option) box.setAttribute("aria-activedescendant", option.id);
    else box.removeAttribute("aria-activedescendant");
    option?.scrollIntoView({ block: "nearest" });
  }

  /** @param {HTMLElement[]} groups */
  function show(groups) {
    list.replaceChildren(...groups);
    list.hidden = groups.length === 0;
    list.scrollTop = 0;
    box.ariaExpanded = String(!list.hidden);

    for (const heading of all(list, "h2")) heading.ariaHidden = "true";
    for (const [index, link] of options().entries()) {
      Object.assign(link, { id: `palette-result-${index}`, role: "option", tabIndex: -1 });
    }
    choose(options()[0]);
  }

  let timer = 0;
  const request = new LatestRequest();

  /**
   * The text whose results are shown.
   * @type {string | undefined}
   */
  let shownText;

  /** Shows the results for the text in the box. Returns false if a newer text has replaced it. */
  async function load() {
    window.clearTimeout(timer);
    const signal = request.next();

    const text = box.value;
    const url = `${form.action}?${new URLSearchParams({ q: text })}`;
    const page = await loadPage(url, {
      expectedId: "found",
      signal,
      onFailure: ({ kind, reason }) => {
        const advice = kind === "signed-out" ? "" : " Press Enter to try again.";
        failure.textContent = `The results could not be loaded. ${reason}${advice}`;
      },
    });
    if (signal.aborted) return false;

    if (page) failure.textContent = "";
    shownText = text;
    show(page ? all(page, "#found > *") : []);
    return true;
  }

  box.addEventListener("input", () => {
    window.clearTimeout(timer);
    timer = window.setTimeout(load, TYPING_PAUSE_MS);
  });

  box.addEventListener("keydown", (event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step || event.isComposing) return;

    event.preventDefault();
    const links = options();
    const index = links.findIndex((link) => link === chosen());
    choose(links.at((index + step) % links.length));
  });

  // The user may press Enter before the results for a pasted id have loaded, so wait for them. If
  // there are no results, submit the form, because the resulting page says what is wrong.
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (shownText !== box.value && !(await load())) return;

    const link = chosen();
    if (link) link.click();
    else form.submit();
  });

  // A link within the open page of the guide loads no new page, so close the palette explicitly.
  list.addEventListener("click", ({ target }) => {
    if (closest(target, "a")) palette.hidePopover();
  });

  palette.addEventListener("focusout", ({ relatedTarget }) => {
    if (relatedTarget && !closest(relatedTarget, "#palette, .jump")) palette.hidePopover();
  });

  palette.addEventListener("beforetoggle", ({ newState }) => {
    if (newState !== "open") return;
    box.value = "";
    shownText = undefined;
    show([]);
    load();
  });

  document.addEventListener("keydown", (event) => {
    const hasModifier = (event.ctrlKey || event.metaKey) && !event.shiftKey && !event.altKey;
    if (!hasModifier || event.key !== "k" || find(document, "dialog:modal")) return;

    event.preventDefault();
    palette.togglePopover();
  });
}

const palette = findPart("palette");
if (palette) setUp(palette);
