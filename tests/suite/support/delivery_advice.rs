//! Reads the advice for a failed delivery, and waits for the states of deliveries.

use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};

/// Waits for a problem of this kind, and returns its advice.
pub async fn advice(relay: &Relay, kind: &str) -> String {
    until(TIMEOUT, kind, async || {
        let list = relay.get(ADMIN, "/api/problems").await.json();
        let mut problems = list["items"].as_array()?.iter();
        let problem = problems.find(|problem| problem["kind"] == kind)?;
        problem["next_step"]["advice"].as_str().map(str::to_owned)
    })
    .await
}

pub async fn expect_states(relay: &Relay, states: &str) {
    let sql = "select string_agg(state, ' ' order by sequence) from deliveries";
    relay.db.wait_for(sql, states).await;
}
