// A request searches a limited number of events. If it has stopped before the page was full, this
// module continues the search, until the page is full or all events were checked.
import { all, find, findPart, get, part } from "./dom.js";
import { showFailure } from "./failure-note.js";
import { loadPage } from "./load.js";
import { prepare } from "./parts.js";

const PAUSE_MS = 200;
const PAGE_ROWS = 50;

/**
 * Adds the rows of the next page to the list. Returns whether that has worked.
 * @param {HTMLElement} list
 */
async function appendNextPage(list) {
  const older = get(document, "#older", HTMLAnchorElement);
  const page = await loadPage(older.href, {
    expectedId: "rows",
    isBackground: true,
    onFailure: ({ reason }) => showFailure("list", `The search has stopped. ${reason}`),
  });
  if (!page || !older.isConnected || !list.isConnected) return false;

  prepare(page);
  list.append(...all(page, "#rows .row").filter((row) => !document.getElementById(row.id)));
  older.replaceWith(get(page, "#older"));

  const searchedTo = page.getElementById("searched-to");
  if (searchedTo) part("searched-to").replaceWith(searchedTo);
  else part("searched-to").remove();
  return true;
}

async function continueSearch() {
  const searchOn = find(document, "#search-on", HTMLAnchorElement);
  if (searchOn) {
    if (!findPart("event")) window.location.replace(searchOn.href);
    return;
  }

  const list = find(document, "#rows > ol[data-live]");
  while (list && list.childElementCount < PAGE_ROWS && findPart("searched-to")) {
    if (!(await appendNextPage(list))) return;
  }
}

window.setTimeout(continueSearch, PAUSE_MS);
