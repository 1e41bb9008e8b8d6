//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::support::duplicates::mail;
use crate::support::holding::{Outage, counts, ids, report};
use crate::support::{
    SECRET, bare, create_past_days, event_count, hub, launch, plain, post, wait_for_body_bytes,
};
use futures_util::future::join_all;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, exchange, get};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::Signal;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{self, Headers, STANDARD_WEBHOOKS_SECRET};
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

#[tokio::test]
async fn every_webhook_is_held_except_interactions() {
    let outage = Outage::prepare("").await;
    outage.begin().await;
    let with_key = [bare(b"keyed"), vec![("Idempotency-Key".into(), "k".into())]].concat();
    let slack_event = br#"{"event_id":"Ev1"}"#;
    let slash_command = b"command=%2Fdeploy";
    let requests: [(&str, Headers, &[u8]); 9] = [
        ("bare", with_key, b"keyed"),
        ("unique", bare(b"unique"), b"unique"),
        (
            "chat",
            sign::slack(SECRET, sign::now(), slack_event),
            slack_event,
        ),
        ("bare", bare(b"anonymous"), b"anonymous"),
        (
            "chat",
            sign::slack(SECRET, sign::now(), slash_command),
            slash_command,
        ),
        (
            "chat-no-window",
            sign::slack(SECRET, sign::now(), slash_command),
            slash_command,
        ),
        ("no-id", sign::slack(SECRET, sign::now(), b"once"), b"once"),
        ("command", hub("c", b"c"), b"c"),
        ("no-window", hub("n", b"n"), b"n"),
    ];

    join_all(
        requests
            .iter()
            .map(|(source, headers, body)| outage.reject(source, headers, body)),
    )
    .await;

    outage.wait_for_outcome("not_held", 3).await;
    let report = outage.end().await;
    assert_eq!(counts(&report), [6, 0, 3].map(Some));

    let stored = outage
        .relay
        .db
        .query(
            "select body from events where source <> 'hooks.system' order by body",
            &[],
        )
        .await;
    assert_eq!(
        stored.iter().map(|row| row.get(0)).collect::<Vec<&[u8]>>(),
        [
            &b"anonymous"[..],
            b"keyed",
            b"n",
            b"once",
            b"unique",
            slack_event
        ]
    );

    let text = report["text"].as_str().expect("a text");
    for part in [
        "could not hold 3",
        "chat (1), chat-no-window (1), command (1) between 20",
        "delivery log",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

/// The second retry still waits for its response when the database returns.
#[tokio::test]
async fn fresh_retry_replaces_its_held_copy_but_an_older_request_does_not() {
    let outage = Outage::prepare("").await;
    let now = sign::now();
    let signed = |id, at| sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, id, at, b"{}");

    outage.begin().await;
    for (id, age) in [("a", 200), ("b", 200), ("a", 100), ("a", 150)] {
        outage.reject("plain", &signed(id, now - age), b"{}").await;
    }
    outage.wait_for_held(2).await;

    // The gauge is updated only when a request is counted.
    let admin = outage.relay.ingest().admin().await;
    let memory_in_use = async || {
        outage.relay.post("nobody", &[], b"").await;
        let metrics = get(admin, "/metrics", &[]).await.text();
        let is_gauge = |line: &&str| line.starts_with("hooks_ingest_budget_used_bytes ");
        metrics.lines().find(is_gauge).map(str::to_owned)
    };
    let before = memory_in_use().await;

    let padding = vec![("X-Padding".into(), "makes the retry larger".into())];
    let retry = post("plain", &[signed("b", now), padding].concat(), b"{}");
    let mut waiting = RawConnection::connect(outage.relay.address(Program::Ingest)).await;
    waiting.send(&retry).await.expect("send");
    until(TIMEOUT, "the retry to arrive", async || {
        memory_in_use().await != before
    })
    .await;

    assert_eq!(counts(&outage.end().await), [2, 0, 0].map(Some));
    let ages = format!(
        "select string_agg(provider_id || ' '
            || ({now} - extract(epoch from provider_timestamp)::bigint), ', ' order by sequence)
        from events where source = 'plain'"
    );
    outage.relay.db.wait_for(&ages, "a 100, b 0").await;
}

#[tokio::test]
async fn webhooks_whose_provider_retries_are_dropped_first() {
    let outage = Outage::prepare("byte_budget: 1MiB").await;
    outage.begin().await;

    // Three of these fit into half of the budget.
    let body = |id: &str| format!(r#"{{"id":"{id}","text":"{}"}}"#, "x".repeat(150_000));
    let reject = async |source: &str, id: &str| {
        let body = body(id).into_bytes();
        let headers = match source {
            "pay" => sign::stripe(SECRET, sign::now(), &body),
            _ => plain(id, &body),
        };
        outage.reject(source, &headers, &body).await;
    };

    // Stripe retries, GitLab doesn't, and nothing is known about the sender of `plain`.
    for (source, id) in [("pay", "p"), ("plain", "u"), ("lab", "1"), ("lab", "2")] {
        reject(source, id).await;
    }
    outage.wait_for_outcome("no_capacity", 1).await;

    // This one can never fit, so it costs no other webhook.
    let huge = vec![b'x'; 530_000];
    outage.reject("lab", &plain("huge", &huge), &huge).await;
    outage.wait_for_outcome("no_capacity", 2).await;

    assert_eq!(counts(&outage.end().await), [3, 2, 0].map(Some));
    assert_eq!(ids(&outage.relay.db, "lab").await, ["1", "2"]);
    assert_eq!(ids(&outage.relay.db, "plain").await, ["u"]);
}

#[tokio::test]
async fn webhook_is_dropped_after_hold_for() {
    let outage = Outage::prepare("hold_for: 2s").await;

    outage.begin().await;
    outage.reject_github("hub", "expired").await;
    outage.wait_for_outcome("expired", 1).await;
    wait_for_body_bytes(&outage.relay, 0).await;

    assert_eq!(counts(&outage.end().await), [0, 1, 0].map(Some));
    assert_eq!(event_count(&outage.relay, "hub").await, 0);
}
