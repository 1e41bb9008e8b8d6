// Adds new events to the list as they arrive. Unless the reader is at the top of the newest page, rows do not move:
// new events are counted, and a button shows them.
"use strict";
(function follow() {
  const table = document.querySelector("[data-live]");
  if (!table || !window.EventSource) return;
  const rows = table.tBodies[0];
  const state = document.getElementById("live-state");
  const button = document.getElementById("live-more");
  // A page behind the newest, or one that asks for a state that new events do not have yet, only counts.
  const countOnly = "liveCount" in table.dataset;
  const maxRows = 200;
  const held = [];
  let counted = 0;
  let missed = false;

  const showState = (text, on) => {
    if (state.textContent !== text) state.textContent = text;
    if (on) state.dataset.on = ""; else delete state.dataset.on;
  };
  // The row is made and escaped by the server; parsing it in a template runs nothing.
  const parse = (html) => {
    const template = document.createElement("template");
    template.innerHTML = html;
    return template.content.querySelector("tr");
  };
  const updateButton = () => {
    const n = countOnly ? counted : held.length;
    button.hidden = n === 0 && !missed;
    const label = missed ? "More new events" : n === 1 ? "1 new event" : `${n} new events`;
    button.textContent = countOnly || missed ? `${label}: load the newest` : `${label}: show ↑`;
  };
  const insert = (row) => {
    document.getElementById("no-rows")?.remove();
    row.classList.add("new");
    rows.prepend(row);
    while (rows.rows.length > maxRows) rows.lastElementChild.remove();
  };
  // Beside an event, the list scrolls by itself.
  const scroller = table.closest("#beside-rows") ?? document.documentElement;
  const atTop = () => scroller.scrollTop < 80;

  button.addEventListener("click", () => {
    if (countOnly || missed) {
      window.location.assign(table.dataset.liveCount || window.location.href);
      return;
    }
    for (const row of held.splice(0)) insert(row);
    updateButton();
    scroller.scrollTo({ top: 0 });
  });

  const received = (message) => {
    if (countOnly) {
      counted += 1;
      updateButton();
      return;
    }
    const row = parse(JSON.parse(message.data).row);
    if (!row || document.getElementById(row.id) || held.some((other) => other.id === row.id)) return;
    if (atTop() && held.length === 0) insert(row);
    else if (held.length < maxRows) held.push(row);
    else missed = true;
    updateButton();
  };
  // The status of a new event's deliveries, once it is known and whenever it changes.
  const changed = (message) => {
    const row = parse(JSON.parse(message.data).row);
    if (!row) return;
    const known = held.find((other) => other.id === row.id) ?? document.getElementById(row.id);
    // Only the result changes, so that the row stays selected and keeps the focus.
    known?.querySelector(".result").replaceWith(row.querySelector(".result"));
  };

  // Begins where the page was made, and again where a stream ended. The browser comes back by itself after a broken
  // connection, not after an error response.
  let after = table.dataset.liveAfter;
  let pause = 1000;
  let stream;
  const open = () => {
    stream?.close();
    // A browser has only six connections to a host without HTTP/2, so lists that nobody sees hold none.
    if (document.hidden || !table.offsetParent) return;
    const url = new URL(table.dataset.live, window.location.href);
    url.searchParams.set("after", after);
    stream = new EventSource(url);
    const on = (type, act) => stream.addEventListener(type, (message) => {
      if (message.lastEventId) after = message.lastEventId;
      act(message);
    });
    stream.addEventListener("open", () => {
      pause = 1000;
      showState(countOnly ? "Live, counting new events" : "Live", true);
    });
    stream.addEventListener("error", () => {
      showState("Reconnecting…", false);
      if (stream.readyState !== EventSource.CLOSED) return;
      window.setTimeout(open, pause);
      pause = Math.min(2 * pause, 60_000);
    });
    on("missed", () => { missed = true; updateButton(); });
    on("received", received);
    on("changed", changed);
  };
  showState("Connecting…", false);
  open();

  const following = new AbortController();
  const { signal } = following;
  document.addEventListener("visibilitychange", open, { signal });
  window.addEventListener("resize", () => { if (!stream) open(); }, { signal });
  document.addEventListener("hooks:replaced", () => {
    if (table.isConnected) return;
    following.abort();
    stream?.close();
    follow();
  }, { signal });
})();
