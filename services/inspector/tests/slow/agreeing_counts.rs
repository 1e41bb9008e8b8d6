//! The numbers on one page agree with each other, and with its rows.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Proxy};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

/// A statement that runs after the failures of a problem are counted, and before its errors are.
const BETWEEN: &str = "store::MAINTENANCE_FACTS";
/// The statement that counts the errors.
const ERRORS: &str = "deliveries::FAILURES";

async fn text_of(app: &TestApp, user: &Browser, query: &str) -> String {
    let path = format!("/events?{query}");
    page_text(&app.get(As::Browser(user), &path).await)
}

/// The time at which an event of `beta` was received.
async fn arrival(app: &TestApp, sequence: i64) -> String {
    let sql = "select received_at from events where source = 'beta' and sequence = $1";
    let at: OffsetDateTime = app.db.query_one(sql, &[&sequence]).await.get(0);
    at.format(&Rfc3339).expect("a time")
}

#[tokio::test]
async fn period_is_counted_to_the_event() {
    let (app, ada) = open(&[]).await;
    for age in ["3 days", "2 days", "30 minutes"] {
        app.store("beta", age, &[Stored::default(); 70]).await;
    }

    for (first, end, count) in [(146, 206, 60), (11, 206, 195), (70, 141, 71)] {
        let (from, until) = (arrival(&app, first).await, arrival(&app, end).await);
        let text = text_of(&app, &ada, &format!("from={from}&until={until}")).await;

        let menu = format!("beta {count} ");
        let tab = format!("All {count}Rejected {count} events ");
        assert_order(&text, &[&menu, &tab, &format!("50 of {count}Older")]);
    }
}

#[tokio::test]
async fn count_leaves_out_the_numbers_that_a_promotion_has_skipped() {
    let (app, ada) = open(&[]).await;
    app.store("beta", "30 minutes", &[Stored::default(); 30])
        .await;
    for statement in [
        "insert into sequence_gaps (source, numbers) values ('beta', int8range(31, 1000031))",
        "update source_heads set last_sequence = 1000030 where source = 'beta'",
    ] {
        app.db.execute(statement, &[]).await;
    }
    app.store("beta", "20 minutes", &[Stored::default(); 30])
        .await;

    let text = text_of(&app, &ada, "last=1h").await;
    assert_order(&text, &["All 60Rejected", "60 events", "50 of 60Older"]);
}

#[tokio::test]
async fn count_is_an_upper_bound_where_retention_may_have_deleted_events() {
    let (app, ada) = open(&[]).await;
    for age in ["3 days", "30 minutes"] {
        app.store("beta", age, &[Stored::default(); 60]).await;
    }
    let retention = "insert into sources (name, retention) values ('beta', '1 day')
        on conflict (name) do update set retention = excluded.retention";
    app.db.execute(retention, &[]).await;

    for (query, count) in [("last=7d", "up to 120"), ("last=24h", "60")] {
        let text = text_of(&app, &ada, query).await;
        assert_order(
            &text,
            &[
                &format!("All {count}Rejected"),
                &format!("50 of {count}Older"),
            ],
        );
    }
}

#[tokio::test]
async fn counts_from_samples_and_totals_are_marked_as_estimates() {
    let (app, ada) = open(&["a"; 60]).await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    for sequence in 1..=60 {
        deliver(&app, &shop, sequence, "delivered", 200).await;
    }

    assert_order(&text_of(&app, &ada, "").await, &["about 60 events"]);
    let source = app.get(As::Browser(&ada), "/sources/alpha").await;
    assert_order(&page_text(&source), &["about 60 events"]);

    // No worker has added these attempts to the totals yet.
    let query = format!("state=delivered&subscription={shop}&last=1h");
    let text = text_of(&app, &ada, &query).await;
    assert_order(&text, &["Delivered 50+", "50 of 50+"]);

    // The attempts of a period that has ended need not be those of its events.
    let text = text_of(&app, &ada, &format!("{query}&until=2100-01-01T00:00:00Z")).await;
    assert_order(&text, &["DeliveredCancelled", "deliveries failed attempts"]);
}

#[tokio::test]
async fn search_without_a_period_counts_the_matches_of_all_times() {
    let (app, ada) = open(&["a", "b"]).await;
    let recent = text_of(&app, &ada, "type=a&counts=1").await;
    assert_order(&recent, &["All 1Rejected", "1 matching event All times"]);

    let old = Stored {
        kind: Some("a"),
        ..Stored::default()
    };
    app.store("beta", "10 days", &[old; 2]).await;
    assert_order(
        &text_of(&app, &ada, "type=a&counts=1").await,
        &[
            "All 3Rejected",
            "3 matching events The chart shows only the last 7 days",
        ],
    );

    let from = (OffsetDateTime::now_utc() - Duration::HOUR).format(&Rfc3339);
    let query = format!("type=a&counts=1&from={}", from.expect("a time"));
    assert_order(
        &text_of(&app, &ada, &query).await,
        &["1 matching event Show all times"],
    );
}

#[tokio::test]
async fn problem_and_its_errors_count_the_same_failures() {
    let db = TestDb::create().await;
    // An evaluation would run the same statements as the pages.
    let never = "update alert_evaluation set next_at = 'infinity'";
    db.execute(never, &[]).await;
    let url = db.url_for("inspector");
    let link = Proxy::to_database(&url).await;
    let settings = format!(
        "database_url: {}\npush: {{allow_destinations: [loopback]}}",
        link.url(&url)
    );
    let app = TestApp::on(db, &settings).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "20 minutes", &[Stored::default(); 9])
        .await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    for sequence in 1..=2 {
        deliver(&app, &shop, sequence, "failed", 503).await;
    }

    // Loads a page, while another delivery is given up just after a statement has begun.
    let during_failure = async |path: &str, statement: &str, sequence: i64| {
        let gate = Gate::closed();
        let reading = link.pause_when(At::statement(statement), gate.clone());
        let (page, ()) = tokio::join!(app.get(As::Browser(&ada), path), async {
            reading.wait(TIMEOUT).await;
            deliver(&app, &shop, sequence, "failed", 503).await;
            gate.open();
        });
        page
    };

    let problems = during_failure("/api/problems", BETWEEN, 3).await.json();
    let mut items = problems["items"].as_array().expect("problems").iter();
    let problem = items.find(|problem| problem["kind"] == "failed_deliveries");
    let problem = problem.expect("a problem");
    assert!(problem["message"].to_string().starts_with("\"2 deliveries"));
    assert_eq!(problem["errors"][0]["count"], 2);

    assert_order(
        &page_text(&during_failure("/", BETWEEN, 4).await),
        &["3 deliveries were given up", " 3 503"],
    );
    let subscription = format!("/subscriptions/{shop}");
    assert_order(
        &page_text(&during_failure(&subscription, ERRORS, 5).await),
        &["4 deliveries were given up", "4 failures", "maintenance 4"],
    );
    let failures = format!("/events?state=failures&subscription={shop}");
    assert_order(
        &page_text(&during_failure(&failures, "undelivered::FAILED", 6).await),
        &["Failures 5", "maintenance 5", "5 given up"],
    );
}
