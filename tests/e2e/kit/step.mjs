/** Calls `action`. If it succeeds, prints its name and its duration. */
export async function step(action, ...args) {
  const started = Date.now();
  await action(...args);
  console.log(`ok      ${action.name} (${((Date.now() - started) / 1000).toFixed(1)} s)`);
}
