//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::support::duplicates::mail;
use crate::support::holding::{Outage, counts, ids, report};
use crate::support::{SECRET, create_past_days, event_count, hub, launch, post};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, exchange};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::Signal;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn identical_webhooks_without_an_id_are_merged_only_if_consecutive_and_known_to_be_retried() {
    let outage = Outage::prepare("").await;
    outage.begin().await;

    let requests = [
        ("a", "open"),
        ("a", "open"),
        ("a", "closed"),
        ("a", "open"),
        ("b", "open"),
    ];
    for (file, state) in requests {
        let headers = vec![
            ("Authorization".into(), format!("Bearer {SECRET}")),
            ("X-File".into(), file.into()),
        ];
        tokio::join!(
            outage.reject("alerts", &headers, state.as_bytes()),
            outage.reject("files", &headers, state.as_bytes()),
        );
    }

    assert_eq!(counts(&outage.end().await), [9, 0, 0].map(Some));
    for (source, expected) in [
        ("alerts", "open closed open open"),
        ("files", "open open closed open open"),
    ] {
        let states = format!(
            "select string_agg(encode(body, 'escape'), ' ' order by sequence) from events
            where source = '{source}'"
        );
        outage.relay.db.wait_for(&states, expected).await;
    }
}

#[tokio::test]
async fn nothing_is_held_if_holding_is_off_and_ingest_recovers_without_traffic() {
    let outage = Outage::prepare("hold_for: off").await;

    outage.begin().await;
    outage.reject_github("hub", "lost").await;
    outage.wait_for_outcome("not_held", 1).await;

    let report = outage.end().await;
    assert_eq!(counts(&report), [0, 0, 1].map(Some));
    assert_eq!(
        report["data"]["lost"],
        json!([{"source": "hub", "count": 1}])
    );
    assert_eq!(event_count(&outage.relay, "hub").await, 0);
    assert_eq!(event_count(&outage.relay, "hooks.system").await, 1);
}

#[tokio::test]
async fn equal_webhooks_that_arrive_further_apart_than_their_window_stay_two_events() {
    let outage = Outage::prepare("").await;
    outage.begin().await;

    // The window of `brief` is 4 s, and each request waits a second for its 503.
    outage.reject_github("brief", "ring").await;
    for id in ["a", "b", "c", "d"] {
        outage.reject_github("other", id).await;
    }
    outage.reject_github("brief", "ring").await;

    assert_eq!(counts(&outage.end().await), [6, 0, 0].map(Some));
    assert_eq!(ids(&outage.relay.db, "brief").await, ["ring", "ring"]);
}

#[tokio::test]
async fn reused_one_time_token_neither_replaces_its_held_webhook_nor_becomes_an_event() {
    let outage = Outage::prepare("").await;
    outage.begin().await;

    let signed_at = sign::now();
    for event in ["genuine", "forged"] {
        let body = mail(signed_at, "token", event);
        outage
            .reject("forgetful", &Vec::new(), body.as_bytes())
            .await;
    }
    outage.wait_for_held(1).await;
    outage.end().await;

    let events = "select string_agg(event_type, ' ') from events where source = 'forgetful'";
    outage.relay.db.wait_for(events, "genuine").await;
}

#[tokio::test]
async fn one_time_token_is_dropped_before_retention_forgets_its_first_use() {
    let outage = Outage::prepare("").await;
    outage.begin().await;

    // The source accepts signatures for 3,000 s.
    for (token, age) in [("expiring", 2990), ("fresh", 0)] {
        let body = mail(sign::now() - age, token, "opened");
        outage
            .reject("forgetful", &Vec::new(), body.as_bytes())
            .await;
    }
    outage.wait_for_outcome("expired", 1).await;

    assert_eq!(counts(&outage.end().await), [1, 1, 0].map(Some));
    assert_eq!(ids(&outage.relay.db, "forgetful").await, ["fresh"]);
}

#[tokio::test]
async fn full_budget_drops_the_newest_of_the_source_that_holds_most() {
    let outage = Outage::prepare("byte_budget: 1MiB").await;
    outage.begin().await;

    // Five of these fit into half of the budget. Most of each is its head.
    let send = async |source: &str, id: &str| {
        let padding = vec![("X-Padding".into(), "p".repeat(60_000))];
        outage
            .reject(
                source,
                &[hub(id, &[b'b'; 40_000]), padding].concat(),
                &[b'b'; 40_000],
            )
            .await;
    };

    for id in ["1", "2", "3", "4", "5", "6"] {
        send("hub", id).await;
    }
    for id in ["a", "b"] {
        send("other", id).await;
    }
    outage.wait_for_outcome("no_capacity", 3).await;

    let report = outage.end().await;
    assert_eq!(counts(&report), [5, 3, 0].map(Some));
    assert_eq!(
        report["data"]["lost"],
        json!([{"source": "hub", "count": 3}])
    );
    assert_eq!(ids(&outage.relay.db, "hub").await, ["1", "2", "3"]);
    assert_eq!(ids(&outage.relay.db, "other").await, ["a", "b"]);
}

#[tokio::test]
async fn webhook_for_which_no_memory_is_left_counts_as_lost() {
    let outage = Outage::prepare("byte_budget: 1MiB").await;

    outage.begin().await;
    for body in [vec![b'a'; 400_000], vec![b'b'; 800_000]] {
        // Ingest may close the connection before the body is sent.
        let mut connection = RawConnection::connect(outage.relay.address(Program::Ingest)).await;
        let _ = connection
            .send(&post("hub", &hub("large", &body), &body))
            .await;
        let _ = connection.recv().await;
    }
    outage.wait_for_outcome("not_held", 1).await;

    assert_eq!(counts(&outage.end().await), [1, 0, 1].map(Some));
}

/// A late duplicate from GitHub usually requests a redelivery.
#[tokio::test]
async fn retry_that_another_process_has_stored_is_recognised_and_not_redelivered() {
    let outage = Outage::prepare("").await;
    let Relay { db, config, .. } = &outage.relay;
    let other = launch(config, &db.url_for("ingest"))
        .start_ready(TIMEOUT)
        .await;

    outage.begin().await;
    outage.reject_github("hub", "both").await;

    let retry = post("hub", &hub("both", b"both"), b"both");
    until(TIMEOUT, "the retry", async || {
        exchange(other.address().await, &retry).await.status == 200
    })
    .await;

    create_past_days(&outage.relay).await;
    db.age_events("hub", "1 minute").await;
    outage.end().await;

    outage.wait_for_outcome("duplicate", 1).await;
    assert_eq!(event_count(&outage.relay, "hub").await, 1);
    let replay_requests = db.query("select from replay_requests", &[]).await;
    assert!(replay_requests.is_empty());
}

#[tokio::test]
async fn held_duplicate_stays_one_although_its_window_ends_during_the_outage() {
    let outage = Outage::prepare("").await;
    create_past_days(&outage.relay).await;
    outage.accept_github("old").await;

    outage.begin().await;
    outage.reject_github("hub", "old").await;

    // Meanwhile the held copy gets older than a second.
    for id in ["a", "b"] {
        outage.reject_github("other", id).await;
    }

    let db = &outage.relay.db;
    let sql = "select (received_at + interval '72 hours' - now())::text from events
        where source = 'hub'";
    let rest_of_window: String = db.query_one(sql, &[]).await.get(0);
    db.age_events("hub", &rest_of_window).await;
    outage.end().await;

    assert_eq!(event_count(&outage.relay, "hub").await, 1);
}

#[tokio::test]
async fn webhooks_held_over_midnight_open_the_new_day() {
    let outage = Outage::prepare("").await;
    let db = &outage.relay.db;
    create_past_days(&outage.relay).await;
    outage.accept_github("yesterday").await;

    outage.begin().await;
    outage.reject_github("hub", "held").await;

    // The day ends, and nobody has created the partition of the next one.
    db.age_events("hub", "1 day").await;
    let midnight = "do $$ begin
        execute 'drop table events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD');
    end $$";
    db.client()
        .await
        .batch_execute(midnight)
        .await
        .expect("end the day");
    outage.end().await;

    assert_eq!(ids(db, "hub").await, ["yesterday", "held"]);
    let days = db
        .query(
            "select first_sequence, last_sequence from event_days
            where source = 'hub' order by day",
            &[],
        )
        .await;
    assert_eq!(
        days.iter()
            .map(|row| (row.get(0), row.get(1)))
            .collect::<Vec<_>>(),
        [(1i64, Some(1i64)), (2, None)]
    );
}

#[tokio::test]
async fn webhooks_held_over_a_promotion_get_raised_numbers() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    let standby = primary.standby().await;
    let outage = Outage::prepare_on(db, "").await;
    outage.accept_github("before").await;
    standby.caught_up_with(&primary, TIMEOUT).await;

    primary.stop(StopMode::Immediate).await;
    for id in ["first", "second"] {
        outage.reject_github("hub", id).await;
    }

    standby.promote().await;
    outage.proxy.retarget(standby.address());

    // The report also counts "before" if a busy machine has made it miss its deadline.
    let db = outage.relay.db.after_failover_to(&standby);
    let report = report(&db).await;
    assert!(
        matches!(counts(&report), [Some(2 | 3), Some(0), Some(0)]),
        "{report}"
    );
    assert_eq!(ids(&db, "hub").await, ["before", "first", "second"]);
    let raised = "select from events where source = 'hub' and sequence > 1000001";
    assert_eq!(db.query(raised, &[]).await.len(), 2);
}

#[tokio::test]
async fn stopping_process_holds_longer_than_one_in_development_which_logs_what_it_drops() {
    let production = Outage::prepare("").await;
    production.begin().await;
    production.reject_github("hub", "kept").await;
    production.relay.ingest().signal(Signal::Term);

    let mut outage = Outage::prepare("").await;
    outage.relay.stop().await;
    let development = outage
        .relay
        .launch(Program::Ingest)
        .env("HOOKS_ENVIRONMENT", "development");
    outage
        .relay
        .adopt(Program::Ingest, development.start_ready(TIMEOUT).await)
        .await;

    let service = outage.relay.ingest();
    outage.proxy.blackhole().await;
    tokio::join!(
        outage.reject_github("hub", "1"),
        outage.reject_github("hub", "2"),
        outage.reject_github("other", "3")
    );

    service.signal(Signal::Term);
    assert!(service.wait_exit(TIMEOUT).await.success());
    assert!(
        service
            .wait_log("could not store events for", TIMEOUT)
            .await
            .contains("dropped=3")
    );
    for source in [
        "source=hub count=2 first_at=20",
        "source=other count=1 first_at=20",
    ] {
        assert!(service.wait_log(source, TIMEOUT).await.contains("ERROR"));
    }

    // This process got its signal first.
    assert_eq!(counts(&production.end().await), [1, 0, 0].map(Some));
    assert!(production.relay.ingest().wait_exit(TIMEOUT).await.success());
}
