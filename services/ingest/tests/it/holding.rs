//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::duplicates::mail;
use crate::support::{
    SECRET, SOURCES, bare, create_past_days, event_count, hub, ingest_on, launch, post,
    resend_until_accepted, wait_for_body_bytes, wait_for_metric,
};
use futures_util::future::join_all;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, exchange};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{self, Headers, STANDARD_WEBHOOKS_SECRET};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const MORE_SOURCES: &str = "
  other: {verifier: github, secret: s3cret-of-the-tests}
  brief: {verifier: github, secret: s3cret-of-the-tests, dedupe_window: 4s}
  no-window: {verifier: github, secret: s3cret-of-the-tests, dedupe_window: off}
  command: {verifier: {preset: github, interactive: true}, secret: s3cret-of-the-tests}
  files: {verifier: bearer, secret: s3cret-of-the-tests}
  chat-no-window: {verifier: slack, secret: s3cret-of-the-tests, dedupe_window: off}
  no-retries: {verifier: {preset: slack, duplicates: redelivery}, secret: s3cret-of-the-tests}
  forgetful: {verifier: mailgun, secret: s3cret-of-the-tests, retention: 1h}
  unique:
    verifier: {type: hmac, signature: ['header:X-Signature'], signed: '{body}', unique_bodies: true}
    secret: s3cret-of-the-tests
";

/// Ingest behind a proxy that can take the database away.
struct Outage {
    relay: Relay,
    proxy: Proxy,
}

impl Outage {
    /// `settings` are added to the section `ingest`.
    async fn prepare(settings: &str) -> Self {
        Self::prepare_on(TestDb::create().await, settings).await
    }

    async fn prepare_on(db: TestDb, settings: &str) -> Self {
        let url = db.url_for("ingest");
        let proxy = Proxy::to_database(&url).await;
        let yaml = format!(
            "ingest: {{commit_deadline: 1s, {settings}}}{}{MORE_SOURCES}",
            SOURCES.trim_end()
        );
        Self {
            relay: ingest_on(db, &proxy.url(&url), &yaml).await,
            proxy,
        }
    }

    async fn begin(&self) {
        self.proxy.refuse().await;
        self.proxy.cut().await;
    }

    /// Ends the outage, and returns the body of its system event.
    async fn end(&self) -> Value {
        self.proxy.pass().await;
        report(&self.relay.db).await
    }

    async fn reject(&self, source: &str, headers: &Headers, body: &[u8]) {
        assert_eq!(
            self.relay.post_signed(source, headers, body).await.status,
            503,
            "{source}"
        );
    }

    /// Sends a GitHub webhook whose body is its id.
    async fn reject_github(&self, source: &str, id: &str) {
        self.reject(source, &hub(id, id.as_bytes()), id.as_bytes())
            .await;
    }

    async fn accept_github(&self, id: &str) -> i64 {
        resend_until_accepted(
            &self.relay,
            &post("hub", &hub(id, id.as_bytes()), id.as_bytes()),
        )
        .await
    }

    async fn wait_for_held(&self, events: u32) {
        wait_for_metric(&self.relay, "hooks_ingest_held_events", events.into()).await;
    }

    async fn wait_for_outcome(&self, outcome: &str, webhooks: u32) {
        let name = format!("hooks_ingest_outage_webhooks_total{{outcome=\"{outcome}\"}}");
        wait_for_metric(&self.relay, &name, webhooks.into()).await;
    }
}

/// Waits for the event `ingest.recovered` about the outage in which the database was unreachable,
/// and returns its body.
pub async fn report(db: &TestDb) -> Value {
    let sql = "select body from (select convert_from(body, 'UTF8')::jsonb as body from events
        where event_type = 'ingest.recovered') e where body->'data'->>'cause' = 'unreachable'";
    let rows = until(TIMEOUT, "the system event", async || {
        let rows = db.query(sql, &[]).await;
        if rows.is_empty() { None } else { Some(rows) }
    })
    .await;

    assert_eq!(rows.len(), 1);
    rows[0].get(0)
}

/// Returns how many webhooks an outage report counts as stored, dropped and not held.
fn counts(report: &Value) -> [Option<u64>; 3] {
    ["stored", "dropped", "not_held"].map(|name| report["data"][name].as_u64())
}

/// The providers' ids of a source's events, in the order of the log.
async fn ids(db: &TestDb, source: &str) -> Vec<String> {
    let rows = db
        .query(
            "select provider_id from events where source = $1 order by sequence",
            &[&source],
        )
        .await;
    rows.iter().map(|row| row.get(0)).collect()
}

#[tokio::test]
async fn held_webhooks_are_stored_once_and_before_newer_ones() {
    let outage = Outage::prepare("").await;
    let relay = &outage.relay;

    outage.begin().await;
    for id in ["first", "second", "first"] {
        outage.reject_github("hub", id).await;
    }

    let mut impatient = RawConnection::connect(relay.address(Program::Ingest)).await;
    impatient
        .send(&post("hub", &hub("hung-up", b"x"), b"x"))
        .await
        .expect("send");
    drop(impatient);
    outage.wait_for_held(3).await;

    let outage_end: time::OffsetDateTime = relay.db.query_one("select now()", &[]).await.get(0);
    outage.proxy.pass().await;

    assert_eq!(outage.accept_github("newer").await, 4);
    assert_eq!(
        outage.accept_github("second").await,
        2,
        "a retry is a duplicate"
    );
    assert_eq!(
        ids(&relay.db, "hub").await,
        ["first", "second", "hung-up", "newer"]
    );
    let backdated_events = relay
        .db
        .query("select from events where received_at < $1", &[&outage_end])
        .await;
    assert!(backdated_events.is_empty());

    let report = report(&relay.db).await;
    assert!(
        matches!(counts(&report), [Some(3..), Some(0), Some(0)]),
        "{report}"
    );
    let text = report["text"].as_str().expect("a text");
    assert!(
        text.contains("the database is unreachable")
            && text.contains("This process lost no webhook.")
            && !text.contains("may have"),
        "{text}"
    );

    outage.wait_for_held(0).await;
    wait_for_metric(relay, "hooks_ingest_outage_seconds", 0.0).await;
    wait_for_body_bytes(relay, 0).await;
}

#[tokio::test]
async fn interactions_and_requests_that_are_retried_with_a_new_signature_are_not_held() {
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
        (
            "no-retries",
            sign::slack(SECRET, sign::now(), b"once"),
            b"once",
        ),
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

#[tokio::test]
async fn webhook_without_an_id_is_merged_only_with_an_identical_one_directly_before_it() {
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
        outage.reject("files", &headers, state.as_bytes()).await;
    }

    assert_eq!(counts(&outage.end().await), [4, 0, 0].map(Some));
    let states = "select string_agg(encode(body, 'escape'), ' ' order by sequence) from events
        where source = 'files'";
    outage
        .relay
        .db
        .wait_for(states, "open closed open open")
        .await;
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
async fn webhook_is_dropped_after_hold_for() {
    let outage = Outage::prepare("hold_for: 2s").await;

    outage.begin().await;
    outage.reject_github("hub", "expired").await;
    outage.wait_for_outcome("expired", 1).await;
    wait_for_body_bytes(&outage.relay, 0).await;

    assert_eq!(counts(&outage.end().await), [0, 1, 0].map(Some));
    assert_eq!(event_count(&outage.relay, "hub").await, 0);
}

#[tokio::test]
async fn webhook_is_dropped_before_its_retry_would_be_missed_or_its_signed_time_is_stale() {
    let outage = Outage::prepare("").await;
    outage.begin().await;

    // The source accepts signatures for 300 s.
    let signed =
        |id, age| sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, id, sign::now() - age, b"{}");
    let stale = signed("stale", 292);
    let retried = signed("retried", 292);

    tokio::join!(
        outage.reject("plain", &stale, b"{}"),
        outage.reject("plain", &retried, b"{}"),
        outage.reject_github("brief", "half of its window"),
    );
    outage.reject("plain", &signed("retried", 0), b"{}").await;
    outage.wait_for_outcome("expired", 2).await;

    assert_eq!(counts(&outage.end().await), [1, 2, 0].map(Some));
    assert_eq!(
        ids(&outage.relay.db, "plain").await,
        ["retried"],
        "the fresher copy has replaced the first"
    );
    assert_eq!(event_count(&outage.relay, "brief").await, 0);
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
    let sql = "select (received_at + interval '24 hours' - now())::text from events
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

    let db = outage.relay.db.after_failover_to(&standby);
    assert_eq!(counts(&report(&db).await), [2, 0, 0].map(Some));
    assert_eq!(ids(&db, "hub").await, ["before", "first", "second"]);
    let raised = "select from events where source = 'hub' and sequence > 1000001";
    assert_eq!(db.query(raised, &[]).await.len(), 2);
}

#[tokio::test]
async fn held_webhooks_are_stored_if_the_database_returns_after_sigterm() {
    let outage = Outage::prepare("").await;
    let db = &outage.relay.db;
    let service = outage.relay.ingest();

    outage.begin().await;
    outage.reject_github("hub", "held").await;

    service.signal(Signal::Term);
    until(TIMEOUT, "the port to close", async || {
        tokio::net::TcpStream::connect(outage.relay.address(Program::Ingest))
            .await
            .is_err()
    })
    .await;

    assert_eq!(counts(&outage.end().await), [1, 0, 0].map(Some));
    assert!(service.wait_exit(TIMEOUT).await.success());
    assert_eq!(ids(db, "hub").await, ["held"]);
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
