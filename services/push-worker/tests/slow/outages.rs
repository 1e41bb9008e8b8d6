//! What the end of a receiver's outage does to waiting retries. The model checks it with keys and
//! `debounce`.

use crate::support::outages::{DELIVERIES, end_outage_after};
use crate::support::rig::{Rig, blocked, claim_one, record, result};
use hooks_core::db::reschedule::{self, Outage};
use hooks_push_api::{DueReason, Outcome, RetrySchedule};
use hooks_push_worker::work::verdict::Verdict;
use std::time::Duration;
use time::OffsetDateTime;

#[tokio::test]
async fn failures_of_a_few_seconds_keep_their_schedule() {
    let rig = end_outage_after("0 seconds").await;
    let expected = "pending 1 1, pending 1 1, pending 1 1, delivered 1 1";
    rig.db.wait_for(DELIVERIES, expected).await;
}

#[tokio::test]
async fn try_that_sent_no_request_gets_an_extra_one_too() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claim = rig.one_claimed(&connection).await;
    let later = Verdict::Retry(Duration::from_hours(1), DueReason::Schedule);
    record(&connection, blocked(&claim, later)).await;

    let outage = Outage::Short(OffsetDateTime::now_utc() - time::Duration::MINUTE);
    let changed = reschedule::end_outage(&connection, claim.subscription.as_str(), outage).await;
    assert_eq!(changed.expect("ended"), 1);
    assert_eq!(claim_one(&connection).await.retry_budget_used, 0);
}

/// The worst case: every try of the event falls into an outage, and each outage ends.
#[tokio::test]
async fn bad_event_fails_after_about_two_days_while_its_receiver_comes_and_goes() {
    let schedule = RetrySchedule::default();
    let planned: Duration = schedule.waits().iter().sum();

    for (minutes, outage) in [
        (3, Outage::Short(OffsetDateTime::UNIX_EPOCH)),
        (6, Outage::Long),
    ] {
        let rig = Rig::new().await;
        let connection = rig.connection().await;
        let mut claim = rig.one_claimed(&connection).await;
        let mut elapsed = Duration::ZERO;

        while let Some(wait) = schedule.wait_after(claim.retry_budget_used as u32 + 1) {
            let verdict = Verdict::Retry(wait.max(Duration::from_mins(1)), DueReason::Schedule);
            record(
                &connection,
                result(&claim, Outcome::HttpError, verdict.clone()),
            )
            .await;

            let changed = reschedule::end_outage(&connection, claim.subscription.as_str(), outage);
            if changed.await.expect("ended") == 1 {
                elapsed += Duration::from_mins(minutes);
            } else {
                elapsed += wait;
                rig.advance(verdict.wait().as_secs_f64()).await;
            }

            assert!(elapsed < planned + Duration::from_hours(3), "{outage:?}");
            claim = claim_one(&connection).await;
        }
        assert!(elapsed >= planned, "{outage:?}: {elapsed:?}");
    }
}
