// The buttons that copy text to the clipboard.
import { closest, part, required } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { loadText } from "./load.js";

const COPY_FEEDBACK_MS = 2500;

/**
 * Writes text to the clipboard. Returns whether the browser has allowed it.
 * @param {string} text
 */
async function writeClipboard(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    /**
     * Without TLS, there is no `navigator.clipboard`, so fall back to `execCommand`.
     * @param {ClipboardEvent} event
     */
    const write = (event) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", write);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", write);
    return isCopied;
  }
}

/**
 * @param {HTMLElement} button
 * @param {string} feedback
 */
function showFeedback(button, feedback) {
  if (button.dataset.feedback) return;

  const content = [...button.childNodes];
  button.dataset.feedback = feedback;
  button.replaceChildren(feedback);
  setTimeout(() => {
    delete button.dataset.feedback;
    button.replaceChildren(...content);
  }, COPY_FEEDBACK_MS);
}

/**
 * Copies the text if there is one, and lets the button say whether that has worked.
 * @param {HTMLElement} button
 * @param {string | undefined} text
 */
export async function copy(button, text) {
  const isCopied = text !== undefined && (await writeClipboard(text));
  showFeedback(button, isCopied ? "Copied" : "Not copied");
}

/** @param {string} address */
function download(address) {
  clearFailure("copy");
  return loadText(address, {
    onFailure: ({ reason }) =>
      showFailure("copy", `The text to copy could not be loaded. ${reason}`),
  });
}

// `data-copy` holds the id of the element whose text the button copies. If that element is a link,
// the button copies the linked file instead.
document.addEventListener("click", async (event) => {
  const button = closest(event.target, "button[data-copy]");
  if (!button) return;

  const source = part(required(button.dataset.copy));
  const text =
    source instanceof HTMLAnchorElement ? await download(source.href) : source.textContent;
  copy(button, text);
});
