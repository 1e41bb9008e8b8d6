//! Subscriptions with `debounce`, and the deliveries that they replace.

use super::keyed::{KeyedSubscription, sequence_and_attempt};
use super::rig::{Worker, record, result};
use hooks_push_api::{DueReason, Outcome};
use hooks_push_worker::store::ClaimedDelivery;
use hooks_push_worker::work::verdict::Verdict;
use hooks_testkit::http::get;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::time::Duration;

/// The period in seconds. It is so long that only [`Rig::advance`] ends it.
pub const PERIOD: f64 = 3600.0;
/// Waits for a retry in seconds: one ends before a period, and one after it.
pub const EARLY_RETRY: f64 = PERIOD / 4.0;
pub const LATE_RETRY: f64 = PERIOD * 4.0;

/// As [`KeyedSubscription::new`], with a period of [`PERIOD`].
pub async fn debounce(events: i32, key: &str) -> KeyedSubscription {
    let keyed = KeyedSubscription::new(events, key).await;
    keyed.change(json!({"debounce": "1h"})).await;
    keyed
}

/// Starts a receiver that accepts the subscription's requests.
pub async fn start_receiver(keyed: &KeyedSubscription) -> Receiver {
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(200));
    keyed.change(json!({"url": receiver.url("/")})).await;
    receiver
}

/// The sequences of the received events, in the order of their arrival.
pub fn received(receiver: &Receiver) -> Vec<u64> {
    let mut requests = receiver.requests();
    requests.retain(|request| request.complete);
    requests.sort_by_key(|request| request.arrived);
    requests
        .iter()
        .map(|request| sequence_and_attempt(request).0)
        .collect()
}

/// Creates the first delivery, ends its period, and claims it.
pub async fn claim_first(keyed: &KeyedSubscription) -> ClaimedDelivery {
    keyed.create(1).await;
    keyed.rig.advance(PERIOD).await;
    let [first] = keyed.claims([1]).await;
    first
}

pub async fn fail(keyed: &KeyedSubscription, claim: &ClaimedDelivery, retry_seconds: f64) {
    let verdict = Verdict::Retry(Duration::from_secs_f64(retry_seconds), DueReason::Schedule);
    record(&keyed.worker, result(claim, Outcome::HttpError, verdict)).await;
}

/// Expects nothing to be due after half of this time, and only this event after all of it.
pub async fn claim_after(
    keyed: &KeyedSubscription,
    seconds: f64,
    sequence: i64,
) -> ClaimedDelivery {
    keyed.rig.advance(seconds / 2.0).await;
    keyed.claims([]).await;

    keyed.rig.advance(seconds / 2.0).await;
    let [claim] = keyed.claims([sequence]).await;
    claim
}

/// The sequence of each replaced event, with that of its replacement.
pub async fn replacements(keyed: &KeyedSubscription) -> Vec<(i64, i64)> {
    let sql = "select sequence, replaced_by from deliveries
        where replaced_by is not null order by sequence";
    let rows = keyed.rig.db.query(sql, &[]).await;
    rows.iter().map(|row| (row.get(0), row.get(1))).collect()
}

/// Waits until the worker has replaced this many deliveries, and has counted them.
pub async fn wait_for_replaced(keyed: &KeyedSubscription, worker: &Worker, count: i64) {
    let line = format!("hooks_push_replaced_total{{subscription=\"one\"}} {count}\n");
    until(TIMEOUT, &line, async || {
        let cancelled = keyed.rig.count("cancelled").await;
        let metrics = get(worker.0.runtime.admin_address, "/metrics", &[]).await;
        if cancelled == count && metrics.text().contains(&line) {
            Ok(())
        } else {
            Err(format!("{cancelled} cancelled deliveries"))
        }
    })
    .await;
}
