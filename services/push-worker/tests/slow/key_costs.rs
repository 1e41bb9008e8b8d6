//! Counts the buffers that a delivery uses from its creation to its result. The tests take the
//! worker's steps themselves, so that the size of batches does not depend on the machine's speed.

use crate::support::rig::{
    Rig, SOURCE, claim, claim_request, claim_up_to, only_claim, record, record_all, result, success,
};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::Connection;
use hooks_push_api::settings::NewSubscription;
use hooks_push_api::{DueReason, Outcome};
use hooks_push_worker::store::{self, CursorMove, MatchingEvent};
use hooks_push_worker::work::verdict::Verdict;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use serde_json::json;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

/// Events that arrive together. They have 100 keys, so most of them wait behind a head.
const PAGE: i32 = 500;
const KEYS_IN_PAGE: i64 = 100;
const MEASURED_PAGES: i32 = 4;

struct Meter {
    rig: Rig,
    subscription: SubscriptionId,
    /// Plans each statement once, as the worker does for claims and results.
    claiming: Connection,
    filtering: Connection,
}

impl Meter {
    /// Makes all plans while the tables are empty. Vacuum, and the transactions of other tests,
    /// would change the counts.
    async fn start(change: impl FnOnce(&mut NewSubscription)) -> Self {
        let cluster = Cluster::start(ClusterOptions::default().with("autovacuum", "off")).await;
        let rig = Rig::with(TestDb::on(&cluster).await).await;
        let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
        change(&mut new);
        let subscription = rig.subscribe_with(new).await;
        rig.db
            .execute("update subscription_cursors set window_size = 100", &[])
            .await;
        rig.db
            .execute("vacuum analyze deliveries, attempts, changed_keys", &[])
            .await;

        let claiming = rig.claiming_session().await;
        let filtering = rig.connection().await;
        let meter = Self {
            rig,
            subscription,
            claiming,
            filtering,
        };

        for _ in 0..10 {
            meter.rig.many_events(1).await;
            meter.deliver(1, |_| None).await;
        }
        meter
    }

    /// Creates the deliveries of the next events, if the subscription has a filter or a key.
    async fn pass(&self, events: i32, key: fn(i64) -> Option<Uuid>) {
        let waiting = store::list_filtered_subscriptions(
            &self.filtering,
            PROTOCOL_VERSION,
            &[],
            &[&self.subscription],
        )
        .await;
        let Some(store::FilteredSubscription {
            log_version,
            cursor,
            filter_id,
            is_full,
            ..
        }) = waiting.expect("a list").pop()
        else {
            return;
        };
        assert!(
            !is_full,
            "deliveries that wait behind a head count towards no limit"
        );

        let new_cursor = cursor + i64::from(events);
        let received_at = OffsetDateTime::now_utc();
        let matching: Vec<_> = (cursor + 1..=new_cursor)
            .map(|sequence| MatchingEvent {
                sequence,
                received_at,
                key_hash: key(sequence),
            })
            .collect();
        let subscription = &self.subscription;
        let passing = CursorMove {
            subscription,
            filter_id,
            old_cursor: cursor,
            new_cursor,
            is_caught_up: true,
            matching: &matching,
            unreadable: &[],
        };
        let passed =
            store::store_matches(&self.filtering, PROTOCOL_VERSION, log_version, &[passing])
                .await
                .expect("passed");
        assert_eq!(passed[0].cursor, new_cursor);
    }

    async fn deliver(&self, events: i32, key: fn(i64) -> Option<Uuid>) {
        self.pass(events, key).await;

        let mut left = events as usize;
        while left > 0 {
            let results: Vec<_> = claim_up_to(&self.claiming, left.min(50))
                .await
                .iter()
                .map(success)
                .collect();
            assert!(!results.is_empty(), "{left} deliveries cannot be claimed");

            record_all(&self.claiming, PROTOCOL_VERSION, &results).await;
            left -= results.len();
        }
    }

    /// Without the log, which the test writes.
    async fn buffers(&self) -> f64 {
        for session in [&self.claiming, &self.filtering] {
            session
                .batch_execute("select pg_stat_force_next_flush()")
                .await
                .expect("statistics");
        }

        let sql =
            "select sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read)::float8
            from pg_statio_user_tables where relname not like 'events%'";
        self.rig.db.query_one(sql, &[]).await.get(0)
    }

    async fn per_delivery(&self, key: fn(i64) -> Option<Uuid>) -> f64 {
        self.rig.many_events((1 + MEASURED_PAGES) * PAGE).await;
        self.deliver(PAGE, key).await;

        let before = self.buffers().await;
        for _ in 0..MEASURED_PAGES {
            self.deliver(PAGE, key).await;
        }
        (self.buffers().await - before) / f64::from(MEASURED_PAGES * PAGE)
    }

    /// Runs a statement, and keeps its buffers out of the next measurement.
    async fn execute(&self, sql: &str) {
        let sql = format!("{sql}; select pg_stat_force_next_flush()");
        self.rig
            .db
            .client()
            .await
            .batch_execute(&sql)
            .await
            .expect(&sql);
    }
}

#[tokio::test]
async fn stuck_key_raises_the_buffers_of_other_keys_by_at_most_a_quarter() {
    let stuck = hooks_testkit::size("HOOKS_TEST_STUCK_EVENTS", 10_000);
    let meter =
        Meter::start(|new| new.settings.ordering_key = Some(vec!["n".to_owned()].into())).await;
    let others = |sequence| Some(Uuid::from_u128(2 * (sequence % KEYS_IN_PAGE) as u128));
    let alone = meter.per_delivery(others).await;

    meter.rig.many_events(stuck).await;
    for _ in 0..stuck / PAGE {
        // In the index, this key lies among the others.
        meter.pass(PAGE, |_| Some(Uuid::from_u128(99))).await;
    }
    let first = only_claim(
        claim(&meter.claiming, &claim_request(10))
            .await
            .expect("a claim"),
    );
    let retry = Verdict::Retry(Duration::from_secs(3600), DueReason::Schedule);
    record(&meter.claiming, result(&first, Outcome::HttpError, retry)).await;

    let with_old_plans = meter.per_delivery(others).await;
    meter
        .execute("analyze deliveries, attempts, changed_keys")
        .await;
    let with_new_plans = meter.per_delivery(others).await;

    println!(
        "{alone:.1} buffers alone, {with_old_plans:.1} beside {stuck} events, \
         {with_new_plans:.1} with new plans"
    );
    assert_eq!(meter.rig.count("pending").await, i64::from(stuck));
    assert!(alone > 0.0 && with_old_plans.max(with_new_plans) <= 1.25 * alone);
}

#[tokio::test]
async fn subscriptions_without_a_key_need_at_most_15_percent_more_buffers() {
    // The buffers that a delivery used before there were ordering keys. Runs differ by about 0.1.
    for (filter, before) in [(None, 29.0), (Some(json!("n?")), 53.0)] {
        let buffers = Meter::start(|new| new.settings.r#where = filter)
            .await
            .per_delivery(|_| None)
            .await;
        println!("{buffers:.1} buffers, {before} before");
        assert!(buffers > 0.0 && buffers <= 1.15 * before);
    }
}
