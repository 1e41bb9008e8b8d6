// Finds elements, and tells the type checker what they are. Pass a `type`, such as
// `HTMLInputElement`, if you need more than every HTML element has.

/**
 * Returns something that the server's HTML always has, and throws if it is missing.
 * @template T
 * @param {T | null | undefined} value
 * @param {string} [name]
 */
export function required(value, name = "a part that a script needs") {
  if (value === null || value === undefined) throw new Error(`The page lacks ${name}`);
  return value;
}

/**
 * @template {Element} [T=HTMLElement]
 * @param {Element | null} element
 * @param {new () => T} [type]
 */
function ofType(element, type) {
  if (type && !(element instanceof type)) return null;
  return /** @type {T | null} */ (element);
}

/**
 * The first element that matches, if there is one.
 * @template {Element} [T=HTMLElement]
 * @param {ParentNode} root
 * @param {string} selector
 * @param {new () => T} [type]
 * @returns {NoInfer<T> | null}
 */
export function find(root, selector, type) {
  return ofType(root.querySelector(selector), type);
}

/**
 * The first element that matches, which must exist.
 * @template {Element} [T=HTMLElement]
 * @param {ParentNode} root
 * @param {string} selector
 * @param {new () => T} [type]
 * @returns {NoInfer<T>}
 */
export function get(root, selector, type) {
  return required(find(root, selector, type), selector);
}

/**
 * All elements that match.
 * @template {Element} [T=HTMLElement]
 * @param {ParentNode} root
 * @param {string} selector
 * @param {new () => T} [type]
 * @returns {NoInfer<T>[]}
 */
export function all(root, selector, type) {
  return [...root.querySelectorAll(selector)].flatMap((element) => ofType(element, type) ?? []);
}

/**
 * The target of an event if it matches, or else its nearest ancestor that does.
 * @template {Element} [T=HTMLElement]
 * @param {EventTarget | null} target
 * @param {string} selector
 * @param {new () => T} [type]
 * @returns {NoInfer<T> | null}
 */
export function closest(target, selector, type) {
  return target instanceof Element ? ofType(target.closest(selector), type) : null;
}

/**
 * The element with this id, if the page has one. The scripts call such an element a *part*.
 * @param {string} id
 */
export const findPart = (id) => document.getElementById(id);

/**
 * The element with this id, which must exist.
 * @param {string} id
 */
export const part = (id) => required(findPart(id), id);

/**
 * Creates an element with these properties.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function create(tag, properties) {
  return Object.assign(document.createElement(tag), properties);
}

/** The characters that can change how text looks, as in `is_invisible` of the server. */
const INVISIBLE = /[\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g;

/**
 * A sender's text with escapes in place of invisible characters, such as U+202E.
 * @param {string} text
 */
export const revealed = (text) =>
  text.replace(INVISIBLE, (character) => `\\u{${character.charCodeAt(0).toString(16)}}`);

/**
 * The address of a path of the console, which may lie below the path of `public_url`.
 * @param {string} path Without a leading slash.
 */
export const consoleUrl = (path) => new URL(path, get(document, "a.brand", HTMLAnchorElement).href);
