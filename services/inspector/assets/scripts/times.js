// Shows times in the reader's time zone, and keeps ages such as "5 min ago" current.
import { all, closest, get, required } from "./dom.js";

const AGE_UPDATE_MS = 5000;
const JUST_NOW_SECONDS = 3;
// These units are in seconds.
export const MINUTE = 60;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/** @param {number} number */
const pad = (number) => String(number).padStart(2, "0");

/**
 * @param {number} seconds
 * @param {(value: number) => number} round
 */
function duration(seconds, round) {
  if (seconds < 2 * MINUTE) return `${seconds} s`;
  if (seconds < 2 * HOUR) return `${round(seconds / MINUTE)} min`;
  if (seconds < 2 * DAY) return `${round(seconds / HOUR)} h`;
  return `${round(seconds / DAY)} d`;
}

/**
 * Says how long ago a time is, in the same words as `age_text` in wording.rs.
 * @param {number} at
 */
function ago(at) {
  const seconds = Math.trunc((Date.now() - at) / 1000);
  if (Math.abs(seconds) < JUST_NOW_SECONDS) return "just now";

  if (seconds > 0) return `${duration(seconds, Math.floor)} ago`;
  return `in ${duration(-seconds, Math.round)}`;
}

/** @param {ParentNode} root */
function updateAges(root) {
  for (const time of all(root, "time[data-ago]", HTMLTimeElement)) {
    const at = Date.parse(time.dateTime);
    const isDue = time.dataset.ago === "due" && at - Date.now() < JUST_NOW_SECONDS * 1000;
    time.textContent = isDue ? "now" : ago(at);
  }
}

/**
 * The parts of a time in the reader's time zone.
 * @param {string | number | Date} time
 */
export function local(time) {
  const at = new Date(time);
  const date = `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())}`;
  const minute = `${pad(at.getHours())}:${pad(at.getMinutes())}`;
  const second = `${minute}:${pad(at.getSeconds())}`;
  const day = `${at.getDate()} ${MONTHS[at.getMonth()]}`;
  const isToday = at.toDateString() === new Date().toDateString();
  return { date, day, minute, second, isToday, short: isToday ? second : `${day} ${minute}` };
}

/**
 * Names the day of a list's first row, and the time zone of its times.
 * @param {HTMLElement} heading
 */
function nameDay(heading) {
  const at = new Date(required(heading.dataset.day));
  /** @param {Intl.DateTimeFormatOptions} options */
  const format = (options) => new Intl.DateTimeFormat("en-GB", options);
  const zone = format({ timeZoneName: "short" }).formatToParts(at).at(-1)?.value;

  const [name, date] = heading.children;
  name.textContent = local(at).isToday ? "Today" : format({ weekday: "long" }).format(at);
  date.textContent = `${format({ day: "numeric", month: "long" }).format(at)}, ${zone}`;
}

/**
 * Converts the server's UTC times to the reader's time zone. The tooltips keep the UTC time.
 * @param {ParentNode} root
 */
export function showLocalTimes(root) {
  for (const time of all(root, "time[data-local]", HTMLTimeElement)) {
    const { date, day, minute, second, short, isToday } = local(time.dateTime);
    const year = date.startsWith(local(Date.now()).date.slice(0, 4)) ? "" : ` ${date.slice(0, 4)}`;
    /** @type {Record<string, string>} */
    const formats = {
      date: `${date} ${second}`,
      day: `${date.slice(5)} ${minute}`,
      clock: minute,
      short,
      dated: `${day}${year} ${second.endsWith(":00") ? minute : second}`,
      recent: `${isToday ? "Today," : date} ${second}`,
    };
    time.textContent = formats[required(time.dataset.local)];
    time.toggleAttribute("data-dated", !isToday);
  }
}

/**
 * Converts all times, days and fields of a part that is new to the page.
 * @param {ParentNode} root
 */
export function prepareTimes(root) {
  updateAges(root);
  showLocalTimes(root);
  for (const heading of all(root, "[data-day]")) nameDay(heading);

  // The dates beside Unix times in a payload.
  for (const time of all(root, "time[data-text]", HTMLTimeElement)) {
    const { day, second } = local(time.dateTime);
    time.dataset.text = `${day} ${new Date(time.dateTime).getFullYear()}, ${second}`;
  }

  // The server writes these fields in UTC.
  for (const field of all(root, "input[data-time]", HTMLInputElement)) {
    get(required(field.labels)[0], "[data-utc]").remove();
    if (!field.value) continue;
    const { date, second } = local(`${field.value.replace(" ", "T")}Z`);
    field.value = `${date} ${second}`;
  }
}

setInterval(() => {
  if (!document.hidden) updateAges(document);
}, AGE_UPDATE_MS);

document.addEventListener("formdata", ({ target, formData }) => {
  const form = required(closest(target, "form"));
  if (all(form, "input[data-time]", HTMLInputElement).some((field) => field.value)) {
    formData.set("zone", new Intl.DateTimeFormat().resolvedOptions().timeZone);
  }
});
