// Opens and closes events beside their list without loading the page again, and keeps the counts
// current. Every view keeps its own address, at which the server renders the same page. If anything
// fails, the browser loads that address.
"use strict";
(() => {
  const COUNTS_EVERY_MS = 15_000;

  const part = (id) => document.getElementById(id);
  if (!part("list")) return;

  const workspace = part("main");
  const rowLinks = () => [...document.querySelectorAll(".row > a")];
  const currentAddress = () => window.location.pathname + window.location.search;
  const isList = (url) => url.pathname.endsWith("/events");

  // In Failed and Pending, an event has a row for each subscription.
  function rowLink(url) {
    const recipient = url.searchParams.get("recipient");
    const links = rowLinks().filter((link) => link.pathname === url.pathname);
    if (!recipient || !part("deliveries")) return links[0];
    return links.find((link) => new URL(link).searchParams.get("recipient") === recipient);
  }

  function markOpenRow(url) {
    const open = rowLink(url);
    for (const link of rowLinks()) link.ariaCurrent = link === open ? "true" : null;
    open?.scrollIntoView({ block: "nearest" });
  }

  async function load(url, options) {
    const html = await fetch(url, { cache: "no-store", ...options })
      .then((response) => (response.ok ? response.text() : ""))
      .catch(() => "");
    return new DOMParser().parseFromString(html, "text/html");
  }

  const announce = (element, name, detail) =>
    element.dispatchEvent(new CustomEvent(name, { bubbles: true, detail }));

  // Replaces a part of this page with that of another. A new event is added at the end.
  function replace(id, page) {
    const next = page.getElementById(id);
    if (!next) return;

    // On a phone the tabs of the list scroll sideways.
    const tabs = () => part("list").querySelector(".tabs");
    const { scrollLeft } = tabs();

    if (part(id)) part(id).replaceWith(next);
    else workspace.append(next);
    if (scrollLeft > 0) tabs().scrollLeft = scrollLeft;
    announce(next, "hooks:replaced");
  }

  function updateRow(page) {
    const row = page.querySelector("#own-row .row");
    if (row) announce(document, "hooks:row", row);
  }

  let shownAddress = currentAddress();
  let loading;

  function arriveAt(url, title) {
    if (url.pathname + url.search !== currentAddress()) window.history.pushState(null, "", url);
    shownAddress = currentAddress();
    document.title = title;
    workspace.classList.toggle("alone", !part("event"));
    markOpenRow(url);
  }

  function close(url) {
    loading?.abort();
    const openRow = document.querySelector(".row > a[aria-current]");
    part("event")?.remove();
    arriveAt(url, "Events · hooks");
    openRow?.focus();
  }

  /** Shows the event at an address. Returns false if that fails, or a later choice replaces it. */
  async function open(url) {
    loading?.abort();
    loading = new AbortController();
    const { signal } = loading;

    const isListed = Boolean(rowLink(url));
    markOpenRow(url);
    part("event")?.setAttribute("aria-busy", "true");

    const headers = isListed ? { "X-Hooks-Without-List": "1" } : {};
    const page = await load(url, { signal, headers });
    if (signal.aborted) return false;
    if (!page.getElementById("event")) {
      window.location.assign(url);
      return false;
    }

    if (isListed) updateRow(page);
    else replace("list", page);
    replace("event", page);
    arriveAt(url, page.title);
    return true;
  }

  // The next event opens with the tab and the view of this one.
  function addressOfRow(link) {
    const url = new URL(link.href);
    const current = new URLSearchParams(window.location.search);
    for (const name of ["tab", "view"]) {
      if (current.has(name)) url.searchParams.set(name, current.get(name));
    }
    return url;
  }

  // Gives the focus to the successor of a link that was replaced, or to an event that hides the list.
  function restoreFocus(link, url) {
    const isListHidden = getComputedStyle(part("list")).visibility === "hidden";
    if (link.isConnected && !isListHidden) return;

    const links = [...part("event").querySelectorAll("nav a")];
    const successor = links.find((other) => other.text === link.text);
    const fallback = isListHidden ? part("event").querySelector(".back") : rowLink(url);
    (successor ?? fallback)?.focus({ preventScroll: true });
  }

  const LINKS = ".row > a, .event :is(nav a, .results a, .brief a, [data-key], .close, .back)";
  document.addEventListener("click", async (event) => {
    const link = event.target.closest(LINKS);
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();

    const isRow = link.matches(".row > a");
    const url = isRow ? addressOfRow(link) : new URL(link.href);
    if (isRow) link.focus({ preventScroll: true });

    if (isList(url)) close(url);
    else if (await open(url)) restoreFocus(link, url);
  });

  window.addEventListener("popstate", () => {
    if (currentAddress() === shownAddress && !part("event")?.ariaBusy) return;

    const url = new URL(window.location.href);
    if (isList(url)) close(url);
    else open(url);
  });
  document.addEventListener("hooks:refreshed", ({ detail: page }) => updateRow(page));
  markOpenRow(new URL(window.location.href));

  // The address of the list alone, with its page.
  const listAddress = () =>
    new URL(part("event")?.querySelector(".close").href ?? window.location.href);

  // Shows what is new in the list, and leaves the event open.
  document.addEventListener("click", async (event) => {
    const link = event.target.closest("#live-more");
    if (!link || !part("event")) return;

    event.preventDefault();
    replace("list", await load(link.href));
    const url = new URL(window.location.href);
    markOpenRow(url);
    (rowLink(url) ?? rowLinks()[0])?.focus({ preventScroll: true });
  });

  // Rows must not move under somebody who works with them.
  function isListInUse() {
    // A click leaves the focus in the list too, but only the keyboard needs it there.
    if (part("list").querySelector(":focus-visible")) return true;
    if (rowLinks().length === 0) return false;

    const isTouched = document.querySelector(".row > :checked, #deliveries:hover, #causes:hover");
    // On a phone, the whole page scrolls.
    const isScrolled = part("rows").scrollTop > 0 || window.scrollY > 0;
    return Boolean(isTouched || part("event")) || isScrolled;
  }

  // Which deliveries a page lists, and how many it counts.
  function contentsOf(page) {
    const ids = [...page.querySelectorAll("#deliveries .row")].map((row) => row.id);
    return [...ids, page.getElementById("total")?.textContent].join();
  }

  // Updates the results of the rows that stay in place, and offers to load what else has changed.
  function updateInPlace(page) {
    part("live-more").hidden = contentsOf(page) === contentsOf(document);
    for (const row of page.querySelectorAll("#deliveries .row")) {
      announce(document, "hooks:row", row);
    }
  }

  // Loads the counts and the histogram again, and in Failed and Pending also the rows.
  async function refreshCounts() {
    const list = part("list");
    const url = listAddress();
    url.searchParams.set("counts", "1");
    // Without a limit, browsers would wait minutes for an inspector that is silent.
    const signal = AbortSignal.timeout(COUNTS_EVERY_MS);
    const page = await load(url, { signal, headers: { "X-Hooks-Refresh": "1" } });
    if (!list.isConnected) return;

    const hasCounts = Boolean(page.getElementById("summary"));
    announce(document, "hooks:counted", hasCounts);
    if (!hasCounts) return;

    if (part("deliveries") && !isListInUse()) {
      replace("list", page);
      markOpenRow(new URL(window.location.href));
      return;
    }

    if (!part("summary")?.contains(document.activeElement)) replace("summary", page);
    if (part("deliveries")) updateInPlace(page);
  }

  // The counts of a search take a search of their own, so they are loaded once, after the list.
  function loadDeferredCounts() {
    if (part("summary")?.hasAttribute("data-deferred") && !part("search-on")) refreshCounts();
  }
  loadDeferredCounts();
  document.addEventListener("hooks:replaced", ({ target }) => {
    if (target.id === "list") loadDeferredCounts();
  });

  window.setInterval(() => {
    const isLive = part("live-state")?.ariaPressed === "true";
    const isSearch = part("summary")?.hasAttribute("data-search");
    if (isLive && !isSearch && !document.hidden) refreshCounts();
  }, COUNTS_EVERY_MS);
})();
