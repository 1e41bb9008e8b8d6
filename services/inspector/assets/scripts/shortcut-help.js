// The dialog that lists the keyboard shortcuts, and turns them on and off.
import { closest, get } from "./dom.js";

/** Whether the user has turned the shortcuts off in this browser. */
export const areShortcutsOff = () => window.localStorage.getItem("shortcuts") === "off";

const dialog = document.createElement("dialog");
dialog.className = "shortcuts";
dialog.setAttribute("aria-labelledby", "keys-title");
dialog.innerHTML = `<h2 id="keys-title">Keyboard shortcuts</h2>
  <dl>
    <dt><kbd>Ctrl</kbd> <kbd>K</kbd></dt><dd>Jump to an id, a name or an action</dd>
    <dt><kbd>/</kbd></dt><dd>Search</dd>
    <dt><kbd>j</kbd> <kbd>k</kbd></dt><dd>Next and previous row, or older and newer event</dd>
    <dt><kbd>Enter</kbd></dt><dd>Open the row</dd>
    <dt><kbd>x</kbd></dt><dd>Select the row</dd>
    <dt><kbd>1</kbd> <kbd>2</kbd> <kbd>3</kbd></dt><dd>Show the payload, the deliveries or the headers</dd>
    <dt><kbd>Esc</kbd></dt><dd>Close the event</dd>
    <dt><kbd>r</kbd></dt><dd>Replay the event</dd>
    <dt><kbd>l</kbd></dt><dd>Send the event to your laptop</dd>
    <dt><kbd>t</kbd></dt><dd>Retry the selected deliveries, or the current one</dd>
    <dt><kbd>c</kbd></dt><dd>Copy the payload</dd>
    <dt><kbd>f</kbd></dt><dd>Find in the payload. Esc then goes to the line of the match</dd>
    <dt><kbd>↑</kbd> <kbd>↓</kbd> <kbd>←</kbd> <kbd>→</kbd></dt><dd>Move and fold in the payload</dd>
    <dt><kbd>p</kbd></dt><dd>Copy the path of the line</dd>
    <dt><kbd>g</kbd> then <kbd>o</kbd> <kbd>e</kbd> <kbd>d</kbd> <kbd>s</kbd> <kbd>u</kbd></dt>
    <dd>Go to Overview, Events, Failures, Sources, Subscriptions</dd>
    <dt><kbd>?</kbd></dt><dd>This list</dd>
  </dl>
  <form method="dialog" class="buttons">
    <button type="button"></button><button autofocus>Close</button>
  </form>`;

const toggle = get(dialog, "button[type=button]");
function updateToggleLabel() {
  toggle.textContent = areShortcutsOff() ? "Turn shortcuts on" : "Turn shortcuts off";
}
toggle.addEventListener("click", () => {
  window.localStorage.setItem("shortcuts", areShortcutsOff() ? "on" : "off");
  updateToggleLabel();
});

/** Opens the dialog. */
export function showHelp() {
  document.body.append(dialog);
  updateToggleLabel();
  dialog.showModal();
}

document.addEventListener("click", ({ target }) => {
  if (closest(target, "[data-shortcuts]")) showHelp();
});
