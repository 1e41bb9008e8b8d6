// Keeps the results of the user's own `hooksctl forward` current in the rows that are in view. The
// live stream can't do that, because it follows only new events, and any event can be sent again.
import { all, consoleUrl, find, findPart } from "./dom.js";
import { clearFailure, showFailure } from "./failure-note.js";
import { loadPage } from "./load.js";
import { updateResult } from "./rows.js";

const RESULTS_EVERY_MS = 1000;
// Most users run no forwarder, so their pages check less often whether one has started.
const IDLE_EVERY_MS = 5000;
// The server's limit for one request.
const MAX_EVENTS = 64;
// Selects the result element of an event that has no delivery, so was only forwarded or stored.
const WITHOUT_DELIVERY = ".result:is(.local, .stored)";

let isSignedOut = false;

const showsResults = () => Boolean(find(document, ".result.local"));

/** @param {HTMLElement} element */
function isInView(element) {
  const { top, bottom } = element.getBoundingClientRect();
  return bottom > 0 && top < window.innerHeight;
}

/** @param {import("./load.js").Failure} failure */
function handleFailure({ kind, reason }) {
  isSignedOut = kind === "signed-out";
  if (showsResults())
    showFailure("forward-results", `Your laptop's results could not be updated. ${reason}`);
}

async function refresh() {
  const links = all(document, `.row > a:has(${WITHOUT_DELIVERY})`, HTMLAnchorElement);
  const linksInView = links.filter(isInView).slice(0, MAX_EVENTS);
  if (linksInView.length === 0) return;

  const url = consoleUrl("events/forward-results");
  for (const link of linksInView) {
    const [source, sequence] = link.pathname.split("/").slice(-2);
    url.searchParams.append("id", `${decodeURIComponent(source)}/${sequence}`);
  }

  const page = await loadPage(url, {
    expectedId: "forward-results",
    isBackground: true,
    onFailure: handleFailure,
  });
  if (!page) return;

  clearFailure("forward-results");
  for (const row of all(page, ".row")) {
    const listedRow = findPart(row.id);
    // The event may have got a delivery in the meantime.
    if (listedRow?.querySelector(WITHOUT_DELIVERY)) updateResult(listedRow, row);
  }
}

function keepCurrent() {
  const delay = showsResults() ? RESULTS_EVERY_MS : IDLE_EVERY_MS;
  window.setTimeout(async () => {
    const isPaused = findPart("live-state")?.ariaPressed === "false";
    if (!document.hidden && !isPaused) await refresh();
    if (!isSignedOut) keepCurrent();
  }, delay);
}

if (find(document, ".rows")) keepCurrent();
