//! Spares tests the waits between the inspector's evaluations.

use crate::db::TestDb;
use crate::{TIMEOUT, until};

/// Makes an evaluation due, and ends the delays that count from a first sighting or an absence.
/// What was counted before an absence ages with it.
const SKIP_DELAYS: &str = "with due as (update alert_evaluation set next_at = now() returning 1),
        aged as (
            update incidents
            set since = case when opened_at is null then now() - interval '61 minutes' else since end,
                absent_since = absent_since - interval '5 minutes'
            where exists (select from due)
            returning subject, absent_since
        )
    update system_notices set counted_at = counted_at - interval '5 minutes'
    where subject in (select subject from aged where absent_since is not null)";

impl TestDb {
    /// Like [`Self::wait_for`], while inspectors evaluate every second and skip their own delays.
    /// A problem that knows its beginning must still be made old enough.
    pub async fn wait_for_alerts(&self, sql: &str, expected: &str) {
        let as_text = format!("select ({sql})::text");
        let what = format!("{sql} to return {expected}");

        until(TIMEOUT, &what, async || {
            self.execute(SKIP_DELAYS, &[]).await;
            let actual: Option<String> = self.query_one(&as_text, &[]).await.get(0);
            if actual.as_deref() == Some(expected) {
                Ok(())
            } else {
                Err(actual)
            }
        })
        .await;
    }

    /// Waits for this many evaluations that begin after the call. Two open or close an incident.
    pub async fn evaluate_alerts(&self, times: usize) {
        for _ in 0..times {
            let now: String = self.query_one("select now()::text", &[]).await.get(0);
            let is_done = format!("select started_at > '{now}' from alert_evaluation");
            self.wait_for_alerts(&is_done, "true").await;
        }
    }
}
