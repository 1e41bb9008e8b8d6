//! Erases events, and lists those that a receiver has got.

use super::rig::{Rig, SOURCE};
use hooks_testkit::receiver::Receiver;

pub async fn erase(rig: &Rig, sequence: i64) {
    rig.db
        .execute(
            "select erase_events(array[$1::text], array[$2::bigint])",
            &[&SOURCE, &sequence],
        )
        .await;
}

/// The numbers in the bodies that a path has received, in order. The first event has 0.
pub fn received(receiver: &Receiver, path: &str) -> Vec<i64> {
    let requests = receiver.requests_to(path);
    requests
        .iter()
        .map(|request| request.json()["n"].as_i64().expect("a whole event"))
        .collect()
}

pub async fn count(rig: &Rig, sql: &str) -> i64 {
    rig.db.query_one(sql, &[]).await.get(0)
}
