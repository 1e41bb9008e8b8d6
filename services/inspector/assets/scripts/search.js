// Completes event types and field paths in the search box. The arrow keys choose one, and Enter or
// Tab takes it.
import { all, closest, consoleUrl, create, required, revealed } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { LatestRequest, loadJson } from "./load.js";

// Milliseconds without typing before a request.
const TYPING_PAUSE_MS = 120;
// This many fit below the box without scrolling.
const MAX_COMPLETIONS = 10;
const kinds = { type: "event type", field: "field" };

/** @typedef {{ text: string, kind: keyof typeof kinds }} Completion */

/** @param {HTMLInputElement} box */
function complete(box) {
  const form = required(box.form);
  const list = create("ul", {
    id: "completions",
    role: "listbox",
    ariaLabel: "Completions",
    hidden: true,
  });
  box.after(list);
  Object.assign(box, { autocomplete: "off", spellcheck: false, ariaAutoComplete: "list" });
  box.setAttribute("aria-controls", list.id);

  let chosenIndex = -1;
  let timer = 0;
  const request = new LatestRequest();

  const caret = () => box.selectionStart ?? 0;
  const word = () => box.value.slice(0, caret()).match(/[^\s!]*$/)?.[0] ?? "";

  /** @param {number} index */
  function choose(index) {
    chosenIndex = index;
    for (const [at, option] of [...list.children].entries()) {
      option.ariaSelected = String(at === index);
    }
    if (index < 0) box.removeAttribute("aria-activedescendant");
    else box.setAttribute("aria-activedescendant", list.children[index].id);
  }

  function close() {
    window.clearTimeout(timer);
    request.withdraw();
    list.hidden = true;
    choose(-1);
  }

  /** @param {Element} option */
  function accept(option) {
    box.setRangeText(
      required(option.getAttribute("data-text")),
      caret() - word().length,
      caret(),
      "end",
    );
    close();
  }

  /**
   * @param {Completion} completion
   * @param {number} index
   */
  function createOption({ text, kind }, index) {
    const item = create("li", {
      id: `completion-${index}`,
      role: "option",
    });
    item.dataset.text = text;
    item.append(revealed(text), " ", create("small", { textContent: kinds[kind] }));
    return item;
  }

  async function load() {
    const prefix = word();
    const url = consoleUrl("api/events/completions");
    url.searchParams.set("prefix", prefix);
    const source = new FormData(form).get("source");
    if (source) url.searchParams.set("source", String(source));

    const response = await loadJson(url, {
      signal: request.next(),
      onFailure: ({ kind, reason }) => {
        // A prefix that the inspector rejects has no completions. The search itself will show the
        // error.
        if (kind === "rejected") return;
        showFailure("completions", `Completions could not be loaded. ${reason}`);
      },
    });
    if (!response) return;
    clearFailure("completions");

    const completions = /** @type {{ items: Completion[] }} */ (response);
    const items = completions.items.filter(({ text }) => text !== prefix);
    list.replaceChildren(...items.slice(0, MAX_COMPLETIONS).map(createOption));
    list.hidden = list.children.length === 0;
  }

  box.addEventListener("input", () => {
    close();
    if (word()) timer = window.setTimeout(load, TYPING_PAUSE_MS);
  });
  box.addEventListener("blur", () => {
    close();
    clearFailure("completions");
  });
  form.addEventListener("submit", close);

  box.addEventListener("keydown", (event) => {
    const count = list.children.length;
    if (event.isComposing) return;

    if (list.hidden) {
      if (event.key !== "ArrowDown") return;
      close();
      load();
    } else if (event.key === "ArrowDown") {
      choose((chosenIndex + 1) % count);
    } else if (event.key === "ArrowUp") {
      choose((Math.max(chosenIndex, 0) + count - 1) % count);
    } else if (event.key === "Escape") {
      close();
    } else if (chosenIndex >= 0 && ["Enter", "Tab"].includes(event.key)) {
      accept(list.children[chosenIndex]);
    } else {
      return;
    }
    event.preventDefault();
  });

  // A click would come too late: the box loses the focus first, which closes the list.
  list.addEventListener("mousedown", (event) => {
    event.preventDefault();
    const item = closest(event.target, "li");
    if (item) accept(item);
  });
}

all(document, ".search input[name=q]", HTMLInputElement).forEach(complete);
