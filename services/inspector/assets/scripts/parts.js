// Prepares the server's HTML for a browser with scripts, and tells other modules about new parts. A
// part is an element with an id, which scripts can replace with its counterpart in a newly loaded
// page.
import { all } from "./dom.js";
import { preparePlots } from "./plots.js";
import { prepareTimes } from "./times.js";

/** @type {((part: HTMLElement) => void)[]} */
const listeners = [];

/**
 * Must run once for the page, and once for every part that is taken from another page.
 * @param {ParentNode} root
 */
export function prepare(root) {
  for (const control of all(root, "[data-copy], [data-script]")) control.hidden = false;
  // `DOMParser` turns the content of `noscript` into real elements, so remove it.
  for (const fallback of all(root, "noscript")) fallback.remove();
  prepareTimes(root);
  preparePlots(root);
}

/**
 * Prepares a part that has just been put into the page, and calls the listeners.
 * @param {HTMLElement} part
 */
export function announceReplaced(part) {
  prepare(part);
  for (const listener of listeners) listener(part);
}

/**
 * Calls the listener with every part that is announced from now on.
 * @param {(part: HTMLElement) => void} listener
 */
export function onReplaced(listener) {
  listeners.push(listener);
}

prepare(document);
