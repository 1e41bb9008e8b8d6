//! Compares the relay's report with what the receivers have really got.

use super::event::SoakEvent;
use super::ledger::Run;
use super::relay::Deployment;
use super::subscriptions::Subscription;
use super::wait_for;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Fails the run unless the report agrees with the ledgers. Call it when all consumers have their
/// events.
pub async fn judge(run: &Run, relay: &Deployment, subscriptions: &[Arc<Subscription>]) {
    for subscription in subscriptions {
        // The last results may not be recorded yet, and retention may delete events between the
        // list and the totals.
        let last_result = Mutex::new(Ok(0));
        wait_for(async || {
            let result = compare(run, relay, subscription).await;
            let agrees = result.is_ok();
            *last_result.lock() = result;
            agrees
        })
        .await;

        let name = subscription.name();
        match last_result.into_inner() {
            Ok(events) => run.say(&format!(
                "the report of {name} is right about {events} events"
            )),
            Err(difference) => run.fail(format!("the report of {name} {difference}")),
        }
    }
}

/// Returns the number of reported events, or the first difference.
async fn compare(
    run: &Run,
    relay: &Deployment,
    subscription: &Subscription,
) -> Result<usize, String> {
    let command = ["report", "--subscription", subscription.name(), "--json"];
    let list = relay
        .hooksctl(&[&command[..], &["--events"]].concat())
        .await;
    let report = parse(&relay.hooksctl(&command).await);
    let source = &report["sources"][0];
    let deleted_before = time(&source["deleted_before"]);

    let mut listed = HashSet::new();
    let mut counts: BTreeMap<String, i64> = BTreeMap::new();
    for row in list.lines().map(parse) {
        let event = row["provider_id"].as_str().and_then(SoakEvent::from_id);
        let event = event.ok_or_else(|| format!("lists a foreign event: {row}"))?;
        let outcome = row["outcome"].as_str().unwrap_or_default();

        // An event that is kept for another subscription can outlive this one's history.
        let is_purged = outcome == "unknown" && time(&row["received_at"]) < deleted_before;
        if !listed.insert(event) || !(is_purged || subscription.can_have(event, outcome)) {
            return Err(format!("is wrong about {row}"));
        }
        *counts.entry(outcome.to_owned()).or_default() += 1;
    }

    // No event arrives before it is due.
    let oldest_kept = run.elapsed().saturating_sub(run.schedule.retention());
    let mut accepted = (0..run.accepted.count() as u64).map(SoakEvent);
    let is_stored = |event: &SoakEvent| {
        source["source"] == event.source() && run.schedule.due(event.0) > oldest_kept
    };
    if let Some(event) = accepted.find(|event| is_stored(event) && !listed.contains(event)) {
        return Err(format!("lacks {}", event.id()));
    }

    let totals = source["subscriptions"][0]["total"]["outcomes"].clone();
    let mut totals: BTreeMap<String, i64> = serde_json::from_value(totals).expect("totals");
    totals.retain(|_, count| *count > 0);
    if totals != counts {
        return Err(format!("counts {totals:?}, but lists {counts:?}"));
    }
    Ok(listed.len())
}

fn parse(line: &str) -> Value {
    serde_json::from_str(line).expect("JSON")
}

fn time(value: &Value) -> Option<OffsetDateTime> {
    OffsetDateTime::parse(value.as_str()?, &Rfc3339).ok()
}
