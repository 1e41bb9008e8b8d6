// Gives plots their ticks in the reader's time zone, and lets the keyboard move through them.
import { all, closest, get, required } from "./dom.js";
import { DAY, HOUR, MINUTE, local } from "./times.js";

// Every time zone differs from UTC by a multiple of this.
const QUARTER_HOUR_MS = 15 * 60 * 1000;

/**
 * Moves the ticks of a plot to the times that are round in the reader's time zone.
 * @param {SVGElement} axis
 */
function placeTicks(axis) {
  const from = Date.parse(required(axis.dataset.from));
  const to = Date.parse(required(axis.dataset.to));
  const distance = Number(axis.dataset.tickMinutes) * MINUTE;
  const template = required(axis.firstElementChild);
  axis.replaceChildren();

  // A label at the very beginning would stick out of the plot.
  const first = (Math.floor(from / QUARTER_HOUR_MS) + 1) * QUARTER_HOUR_MS;
  for (let time = first; time < to; time += QUARTER_HOUR_MS) {
    const at = new Date(time);
    const sinceMidnight = at.getHours() * HOUR + at.getMinutes() * MINUTE;
    if (sinceMidnight % distance !== 0) continue;

    const { date, minute } = local(time);
    const tick = document.importNode(template, true);
    tick.setAttribute("x", `${((time - from) / (to - from)) * 100}%`);
    get(tick, "text").textContent = distance === DAY ? date.slice(5) : minute;
    axis.append(tick);
  }
}

/**
 * Prepares the plots of a part that is new to the page.
 * @param {ParentNode} root
 */
export function preparePlots(root) {
  // The Tab key stops once at a plot. The arrow keys go through its *slots*, the links that each
  // cover one interval of time.
  for (const slot of all(root, ".slots a:not(:last-of-type)")) slot.tabIndex = -1;
  for (const axis of all(root, "[data-tick-minutes]", SVGElement)) placeTicks(axis);
}

// The arrow keys, Home and End move through the slots of a plot.
document.addEventListener("keydown", (event) => {
  const slot = closest(event.target, ".slots a");
  if (!slot || event.altKey || event.metaKey) return;

  const slots = all(required(slot.parentElement), "a");
  const index = slots.indexOf(slot);
  /** @type {Record<string, number>} */
  const indexByKey = {
    ArrowLeft: index - 1,
    ArrowRight: index + 1,
    Home: 0,
    End: slots.length - 1,
  };
  const next = slots[indexByKey[event.key]];
  if (!next) return;

  event.preventDefault();
  slot.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
});
