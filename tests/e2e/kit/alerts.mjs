// Spares tests the waits of the inspector's alerts.

/**
 * Makes an evaluation due, and lets five minutes pass for the problems that are absent, which ends their incidents.
 * It takes its locks in the order of an evaluation, so the two can't deadlock.
 */
export const SKIP_ALERT_DELAYS = `update alert_evaluation set next_at = now();
  update incidents set absent_since = absent_since - interval '5 minutes'`;
