// Submits the form of a bulk replay once for each batch. Only a user starts it, never an address.
(() => {
  const POLL_MS = 250;
  const STALL_MS = 15_000;
  // Twice the inspector's time limit for a request.
  const TIMEOUT_MS = 60_000;

  let isRunning = false;
  let shouldStop = false;

  /** Asks for a batch, and returns the form for the next one. */
  async function submit(form) {
    const body = new URLSearchParams(new FormData(form));
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const html = await fetch(form.action, { method: "POST", body, signal })
      .then((response) => response.text())
      .catch(() => "");
    const page = new DOMParser().parseFromString(html, "text/html");

    const next = page.getElementById(form.id);
    if (next) return next;
    const reason = page.querySelector("[role=alert]")?.textContent;
    throw new Error(reason ?? "Check your connection, and that you are still signed in.");
  }

  /** Shows the new progress. The button stays in place, so that it keeps focus and clicks. */
  function update(form, next) {
    form.action = next.getAttribute("action");
    if (form.action !== location.href) history.replaceState(null, "", form.action);
    form.toggleAttribute("data-only-reads", "onlyReads" in next.dataset);

    const parts = [...next.children];
    const index = parts.findIndex((part) => part.querySelector("button"));
    if (index < 0) return form.replaceChildren(...parts);

    const buttons = form.querySelector(".buttons");
    for (const part of [...form.children]) if (part !== buttons) part.remove();
    buttons.before(...parts.slice(0, index));
    buttons.after(...parts.slice(index + 1));
  }

  const notify = (form, text) => form.querySelector("[data-notice]")?.replaceChildren(text);

  async function run(form) {
    let movedAt = Date.now();
    let lastPending = 0;

    while (!shouldStop) {
      const next = await submit(form);
      update(form, next);
      if (!("continues" in next.dataset)) return;

      const pending = Number(next.dataset.pending ?? 0);
      if (pending === 0 || pending < lastPending) movedAt = Date.now();
      lastPending = pending;
      if (Date.now() - movedAt > STALL_MS) {
        notify(form, "No progress. Check the subscription, and that a push-worker is running.");
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    notify(form, "Stopped.");
  }

  document.addEventListener("submit", async (event) => {
    const form = event.target;
    if (!form.matches("#batches")) return;

    event.preventDefault();
    shouldStop = isRunning;
    if (isRunning) return;

    const button = form.querySelector("button");
    button.textContent = "Stop";
    isRunning = true;
    await run(form).catch((error) => notify(form, `Interrupted. ${error.message}`));
    isRunning = false;
    button.textContent = "Continue";
  });

  window.addEventListener("beforeunload", (event) => {
    if (isRunning && !document.querySelector("#batches[data-only-reads]")) event.preventDefault();
  });

  // Everything is queued, so submitting the form only reads the results.
  window.addEventListener("load", () => {
    document.querySelector("#batches[data-only-reads]")?.requestSubmit();
  });
})();
