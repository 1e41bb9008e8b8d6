// Goes through a page with the Tab key. The page records the focus itself, so that no key waits for a round trip.

/** Keys that are sent together. Up to this many are wasted at the end of a page. */
const BATCH = 16;
/** Far more than any page needs. Only a focus trap reaches it. */
const MAX_TABS = 2000;

/** Returns what the Tab key does not reach, and what does not show its focus. Reload the page to use the key again. */
export async function focusProblems(on) {
  const recording = await on.evaluateHandle(recordFocus);

  for (let tabs = 0; tabs < MAX_TABS; tabs += BATCH) {
    await Promise.all(Array.from({ length: BATCH }, () => on.keyboard.press("Tab")));

    const problems = await recording.evaluate(({ problems }) => problems);
    if (problems) return problems;
  }
  return [`the focus does not return to its start after ${MAX_TABS} Tab keys`];
}

/** Runs inside the page. Returns an object that gets its `problems` when the focus is back at its start. */
function recordFocus() {
  // A refresh would replace the elements that are being counted.
  for (const part of document.querySelectorAll("[data-fresh]")) delete part.dataset.fresh;
  document.querySelector("#live-state[aria-pressed=true]")?.click();

  // The menu of periods does what the bars of the histogram do.
  const controls = document.querySelectorAll(
    "a[href]:not(.histogram svg a), button, input, select, textarea, summary, [onclick]",
  );
  const isUsable = (element) =>
    !element.disabled && element.checkVisibility({ visibilityProperty: true });
  const missed = new Set([...controls].filter(isUsable));
  const outlined = new Set();
  const visited = [];

  function visit(here) {
    visited.push(here);

    // The search boxes show the focus with the frame around them.
    const isOutlined = getComputedStyle(here).outlineStyle !== "none";
    if (isOutlined || here.matches(".search > form > input, .find > input")) outlined.add(here);

    // Arrow keys lead through the choices of a group, the slots of a plot and the lines of a payload.
    const region = here.closest(".slots, .json");
    for (const element of missed) {
      const isInGroup = here.type === "radio" && element.name === here.name;
      if (element === here || isInGroup || region?.contains(element)) missed.delete(element);
    }
  }

  function problems() {
    const describe = (element) => element.outerHTML.slice(0, 120);
    const unmarked = [...new Set(visited)].filter((element) => !outlined.has(element));
    // A refresh that was already under way can still replace some.
    const unreached = [...missed].filter((element) => element.isConnected);
    return [
      ...unreached.map((element) => `the Tab key does not reach ${describe(element)}`),
      ...unmarked.map((element) => `no visible focus on ${describe(element)}`),
    ];
  }

  const recording = {};
  let previous;

  // Each key records where the key before it has left the focus, so the first one records nothing.
  window.addEventListener(
    "keydown",
    (event) => {
      if (recording.problems) return event.preventDefault();

      // A field for dates keeps the focus for several keys. The body has it after the last element.
      const here = document.activeElement;
      if (here === visited[0] && here !== previous) recording.problems = problems();
      else if (previous && here !== document.body) visit(here);
      previous = here;
    },
    { capture: true },
  );

  return recording;
}
