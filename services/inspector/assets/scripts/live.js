// Adds new events to the list as they arrive. Whenever moving the rows would disturb the reader or
// cost too much, new events are only counted, and a link shows them.
import { find, findPart, get, part, required } from "./dom.js";
import { countAnew, countRows } from "./live-counts.js";
import { moveToOlderPage } from "./older-link.js";
import { onReplaced } from "./parts.js";
import { updateResult } from "./rows.js";
import { showLocalTimes } from "./times.js";

const MAX_ROWS = 200;
// Nobody can read new rows that arrive faster than this.
const MAX_ROWS_PER_SECOND = 10;
// A list that is scrolled less than this counts as being at its top.
const TOP_TOLERANCE_PX = 80;
// How long the count of new events may be out of date.
const COUNT_DELAY_MS = 250;
const MIN_RECONNECT_MS = 1000;
const MAX_RECONNECT_MS = 60_000;
// The server sends a heartbeat every 15 seconds, so this much silence means two missed heartbeats.
const MAX_SILENCE_MS = 35_000;

// The button that pauses live updates. Only a list that can get updates has it.
const button = findPart("live-state");

const isPaused = () => button?.ariaPressed !== "true";

/**
 * @param {string} text
 * @param {boolean} isOn
 */
function showState(text, isOn) {
  if (!button) return;

  required(button.lastElementChild).textContent = text;
  button.toggleAttribute("data-on", isOn);
}

// Whether the last attempt to get updates has failed. Pausing the list doesn't change that.
let isDisconnected = false;
// Whether that was because the session has ended, which reconnecting cannot repair.
let isSignedOut = false;

/** @param {boolean} isConnected */
function showConnection(isConnected) {
  isDisconnected = !isConnected;
  if (isConnected) showState("Live", true);
  else showState(isSignedOut ? "Signed out" : "Reconnecting…", false);
}

/**
 * The row is made and escaped by the server; parsing it in a template runs nothing.
 * @param {MessageEvent<string>} message
 */
function parseRow(message) {
  const template = document.createElement("template");
  template.innerHTML = JSON.parse(message.data).row;
  return get(template.content, ".row");
}

/** Follows the new events of one list. */
class Follower {
  /** @type {HTMLElement[]} The rows that the next frame inserts, oldest first. */
  waitingRows = [];
  /** @type {number[]} When the last rows arrived. */
  arrivals = [];
  newCount = 0;
  hasMissed = false;
  reconnectMs = MIN_RECONNECT_MS;
  reconnectTimer = 0;
  /** @type {number | undefined} */
  countTimer;
  /** @type {EventSource | undefined} */
  stream;

  /** @param {HTMLElement} list */
  constructor(list) {
    this.list = list;
    // The first stream starts at the position where the page was rendered, and each later stream
    // after the last message.
    this.after = required(list.dataset.liveAfter);
    this.wantsRows = "liveInserts" in list.dataset;
  }

  close() {
    window.clearTimeout(this.reconnectTimer);
    this.stream?.close();
  }

  open() {
    this.close();
    // Without HTTP/2, a browser has only six connections to a host, so hidden pages use none.
    if (document.hidden || isPaused()) return;

    const url = new URL(required(this.list.dataset.live), window.location.href);
    url.searchParams.set("after", this.after);
    if (!this.wantsRows) url.searchParams.set("count", "1");
    this.stream = new EventSource(url);
    this.reconnectIn(MAX_SILENCE_MS);

    this.on("open", () => {
      this.reconnectMs = MIN_RECONNECT_MS;
      showConnection(true);
    });
    this.on("heartbeat");
    this.on("error", () => this.reconnect());
    this.on("received", (message) => this.receive(message));
    this.on("changed", (message) => this.change(parseRow(message)));
    this.on("missed", () => {
      this.hasMissed = true;
      this.showCountSoon();
    });
  }

  /**
   * @param {string} type
   * @param {(message: MessageEvent<string>) => void} [handle]
   */
  on(type, handle) {
    this.stream?.addEventListener(type, (message) => {
      if (message.lastEventId) this.after = message.lastEventId;
      this.reconnectIn(MAX_SILENCE_MS);
      handle?.(message);
    });
  }

  // The browser reconnects by itself after a broken connection, but not after an error response.
  reconnect() {
    showConnection(false);
    if (this.stream?.readyState !== EventSource.CLOSED) return;

    this.reconnectIn(this.reconnectMs);
    this.reconnectMs = Math.min(2 * this.reconnectMs, MAX_RECONNECT_MS);
  }

  /**
   * Schedules a reconnect. Every message postpones it, so it also catches a stream that has fallen
   * silent, which the browser doesn't notice.
   * @param {number} milliseconds
   */
  reconnectIn(milliseconds) {
    window.clearTimeout(this.reconnectTimer);
    this.reconnectTimer = window.setTimeout(() => {
      showConnection(false);
      this.open();
    }, milliseconds);
  }

  /** @param {MessageEvent<string>} message */
  receive(message) {
    if (this.wantsRows && this.isTooFast()) {
      // From now on, the server need not render any rows.
      this.wantsRows = false;
      this.open();
    }

    // Once an event has been counted instead of shown, inserting later rows would leave a gap.
    const hasGap = this.newCount > 0 || this.hasMissed;
    if (this.wantsRows && !hasGap && !this.isInUse()) {
      if (this.waitingRows.length === 0) window.requestAnimationFrame(() => this.insert());
      this.waitingRows.push(parseRow(message));
    } else {
      this.newCount += 1;
      this.showCountSoon();
    }
  }

  isTooFast() {
    const now = performance.now();
    this.arrivals.push(now);
    if (this.arrivals.length <= MAX_ROWS_PER_SECOND) return false;

    const [oldest] = this.arrivals.splice(0, 1);
    return now - oldest < 1000;
  }

  isInUse() {
    const scrolled = Math.max(part("rows").scrollTop, window.scrollY);
    return findPart("event") || scrolled > TOP_TOLERANCE_PX || this.list.querySelector(":checked");
  }

  insert() {
    if (!this.list.isConnected) return;

    // The stream may repeat the events of sources that its position had no room for.
    const rows = this.waitingRows.splice(0).filter((row) => !findPart(row.id));
    for (const row of rows) {
      row.classList.add("new");
      this.list.prepend(row);
      showLocalTimes(row);
    }

    findPart("no-rows")?.remove();
    while (this.list.childElementCount > MAX_ROWS) {
      moveToOlderPage(required(this.list.lastElementChild));
    }
    countRows(rows);
  }

  /** @param {HTMLElement} row */
  change(row) {
    updateResult(this.waitingRows.find((other) => other.id === row.id) ?? findPart(row.id), row);
  }

  showCountSoon() {
    this.countTimer ??= window.setTimeout(() => {
      this.countTimer = undefined;
      if (this.list.isConnected) this.showCount();
    }, COUNT_DELAY_MS);
  }

  showCount() {
    const number = this.newCount.toLocaleString("en") + (this.hasMissed ? "+" : "");
    let text = number === "1" ? "1 new event" : `${number} new events`;
    if (this.newCount === 0) text = "New events";

    get(part("live-more"), "span").textContent = text;
    part("live-more").hidden = false;
  }
}

/** @type {Follower | null} */
let follower = null;

// The tabs Failures and Waiting have no stream. `counts.js` reloads them while the button is on.
function showButtonState() {
  if (isPaused()) showState("Paused", false);
  else if (isDisconnected) showConnection(false);
  else showState("Live", !follower);
}

function follow() {
  follower?.close();
  countAnew();
  const list = find(document, "[data-live]");
  follower = list && new Follower(list);
  showButtonState();
  follower?.open();
}

/**
 * Shows whether the list could be loaded again. A stream reports its own state, but it cannot tell
 * that the session has ended.
 * @param {import("./load.js").Failure} [failure]
 */
export function showRefreshResult(failure) {
  isSignedOut = failure?.kind === "signed-out";
  if ((!follower || isSignedOut) && !isPaused()) showConnection(!failure);
}

if (button) {
  button.addEventListener("click", () => {
    button.ariaPressed = String(isPaused());
    showButtonState();
    follower?.open();
  });
  document.addEventListener("visibilitychange", () => follower?.open());
  onReplaced(({ id }) => {
    if (id === "list") follow();
  });
  follow();
}
