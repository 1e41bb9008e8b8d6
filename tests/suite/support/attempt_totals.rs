//! Waits for the totals of attempts that the plots show.

use hooks_testkit::relay::Relay;

/// Waits until the totals of the relay have this many attempts.
pub async fn wait_for_total(relay: &Relay, attempts: i64) {
    let sql = "select coalesce(sum(succeeded + failed), 0) from attempt_totals
        where source = '' and minutes = 60";
    relay.db.wait_for(sql, &attempts.to_string()).await;
}
