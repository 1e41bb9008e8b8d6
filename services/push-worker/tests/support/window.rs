//! Waits for a condition in the database, and counts waiting deliveries.

use super::rig::Rig;
use hooks_testkit::{TIMEOUT, until};

pub async fn wait_for(rig: &Rig, condition: &str) {
    let sql = format!("select exists (select from subscription_cursors where {condition})");
    until(TIMEOUT, condition, async || {
        rig.db.query_one(&sql, &[]).await.get::<_, bool>(0)
    })
    .await;
}

/// Gives the only subscription `count` deliveries that have failed once and are due in `seconds`.
pub async fn waiting(rig: &Rig, count: i32, seconds: f64) {
    rig.many_events(count).await;
    let sql = "with moved as
        (update subscription_cursors set cursor = $1::int returning subscription_id)
        insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, attempts, cycle_attempts,
            next_attempt_at)
        select 'dlv_' || sequence, subscription_id, source, sequence, received_at, 'pending', 1, 1,
            now() + make_interval(secs => $2)
        from events, moved";
    rig.db.execute(sql, &[&count, &seconds]).await;
}
