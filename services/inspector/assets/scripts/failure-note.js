// The note at the bottom of the window, for failures that the page can't show anywhere else. An
// outage makes several things fail at once, so the note shows only the failure that began last.
import { create, part } from "./dom.js";

/** @typedef {"page" | "event" | "list" | "counts" | "forward-results" | "findings" | "balance" | "completions" | "copy"} Topic */

/** @type {Topic[]} These requests repeat by themselves, so their failures last until one succeeds. */
const REPEATED = ["page", "counts"];

/** @type {Map<Topic, string>} */
const failures = new Map();

const message = create("span", { role: "alert" });
const dismiss = create("button", { type: "button", className: "small", textContent: "Dismiss" });
const note = create("p", { className: "note wait floating" });
note.append(message, dismiss);

function render() {
  const text = [...failures.values()].at(-1);
  if (!text) {
    note.remove();
    return;
  }

  // Screen readers announce every change.
  if (message.textContent !== text) message.textContent = text;
  if (!note.isConnected) part("main").prepend(note);
}

/**
 * Shows a failure until its topic is cleared or the reader dismisses it.
 * @param {Topic} topic
 * @param {string} text
 */
export function showFailure(topic, text) {
  // A new failure hides the earlier ones. Forget the failures of requests that don't repeat,
  // because nothing would clear them, and they would reappear after the outage.
  if (!failures.has(topic)) {
    for (const other of failures.keys()) if (!REPEATED.includes(other)) failures.delete(other);
  }

  failures.set(topic, text);
  render();
}

/**
 * Removes a failure that is over, or that no longer matters.
 * @param {Topic} topic
 */
export function clearFailure(topic) {
  if (failures.delete(topic)) render();
}

dismiss.addEventListener("click", () => {
  failures.clear();
  render();
});
