//! Measures what every page and API route costs on a large database. The test calls all routes over
//! HTTP while PostgreSQL logs the plan of every statement, so new statements are checked, too. It
//! limits pages, partitions and scans. Times are only printed. `.ci/run scale` runs it.

mod aged;
mod axes;
mod bounds;
mod load;
mod long_day;
mod plans;
#[path = "../support/test_app.rs"]
#[allow(dead_code, reason = "the other tests use the rest")]
mod test_app;
mod walk;

use crate::test_app::{As, Browser, TestApp};
use hooks_inspector_domain::push::subscriptions::MAX_REKEYED;
use hooks_testkit::db::TestDb;
use hooks_testkit::relay::replay_request;
use hooks_testkit::{TIMEOUT, until};
use plans::mark;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use time::OffsetDateTime;
use walk::Places;

/// The middle of the large log. It is counted from the log's start, because the cost of a page
/// depends on where it begins.
const MIDDLE: &str = "(select began + interval '10 days 20 hours' from fixture.origin)";

/// Looks up the objects whose ids appear in paths. `middle` is SQL for a time within the log.
async fn places(db: &TestDb, middle: &str) -> Places {
    let middle =
        format!("select to_char({middle} at time zone 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"')");
    let failed =
        "select min(id) from deliveries where state = 'failed' and subscription_id <> 'sub_down'";
    let pending = "select max(id) from deliveries
        where state = 'pending' and subscription_id = 'sub_replayed'";

    let text = async |sql: &str| db.query_one(sql, &[]).await.get::<_, String>(0);
    Places {
        middle: text(&middle).await,
        failed_delivery: text(failed).await,
        pending_delivery: text(pending).await,
        user: text("select min(id::text) from users where email = 'person7@example.com'").await,
        token: text("select min(id::text) from tokens where name = 'token 7'").await,
    }
}

async fn newest_sample(db: &TestDb) -> OffsetDateTime {
    db.query_one("select max(at) from samples", &[])
        .await
        .get(0)
}

/// Lets the inspector evaluate the problems exactly once. Evaluations must be postponed before, and
/// are so afterwards.
async fn evaluate_once(client: &tokio_postgres::Client) {
    let limit = Duration::from_secs(120);
    let make_due = "update alert_evaluation set next_at = now() returning next_at";
    let row = client.query_one(make_due, &[]).await.expect(make_due);
    let due_at: OffsetDateTime = row.get(0);

    // An evaluation begins by scheduling the next one.
    let postpone = "update alert_evaluation set next_at = 'infinity' where next_at > $1";
    until(limit, "an evaluation to begin", async || {
        client.execute(postpone, &[&due_at]).await.expect(postpone) == 1
    })
    .await;

    let stored = "select from alert_evaluation where started_at >= $1";
    until(limit, "the evaluation to end", async || {
        client.execute(stored, &[&due_at]).await.expect(stored) == 1
    })
    .await;
}

/// Whether a request has succeeded, or names something that its caller may not see.
fn is_expected(path: &str, status: u16) -> bool {
    // The list of problems treats an unknown name as an invalid filter.
    let hidden = if path.starts_with("/api/problems?") {
        400
    } else {
        404
    };
    [200, 303, hidden].contains(&status)
}

/// Sends requests, and marks the start of each in the server's log.
struct Walker<'a> {
    app: &'a TestApp,
    log: tokio_postgres::Client,
}

impl Walker<'_> {
    async fn get(&self, caller: &Browser, name: &str, path: &str) -> String {
        mark(&self.log, &format!("GET {path} as {name}")).await;
        let response = self.app.get(As::Browser(caller), path).await;
        assert!(
            is_expected(path, response.status),
            "GET {path}: {} {}",
            response.status,
            response.text()
        );
        response.text()
    }

    async fn send(
        &self,
        caller: &Browser,
        method: &str,
        path: &str,
        body: serde_json::Value,
    ) -> String {
        mark(&self.log, &format!("{method} {path} {body}")).await;
        let response = self.app.call(As::Browser(caller), method, path, body).await;
        assert!(
            response.status < 300,
            "{method} {path}: {} {}",
            response.status,
            response.text()
        );
        response.text()
    }

    async fn follow_pages(&self, caller: &Browser, path: &str, pages: usize) {
        let mut path = path.to_owned();
        for _ in 0..pages {
            let response: serde_json::Value =
                serde_json::from_str(&self.get(caller, "admin", &path).await).expect("JSON");
            let Some(next) = response["next"].as_str() else {
                return;
            };
            path = next.to_owned();
        }
    }
}

#[tokio::test]
async fn requests_stay_cheap_with_a_million_events_and_half_a_million_deliveries() {
    let db = load::load().await;

    // The inspector takes its first sample at the start. The next one comes after the test has
    // finished.
    mark(&db.client().await, "the start").await;
    let before = newest_sample(&db).await;
    let app = TestApp::on(db, "").await;
    until(TIMEOUT, "the first sample", async || {
        newest_sample(&app.db).await > before
    })
    .await;

    let admin = app.user("admin", "ada@example.com", &[]).await;
    let busy = app.user("member", "busy@example.com", &["alpha"]).await;
    let quiet = app.user("member", "quiet@example.com", &["theta"]).await;
    app.db.execute(load::ASSIGN_LAPTOP, &[]).await;
    let places = places(&app.db, MIDDLE).await;
    let walker = Walker {
        app: &app,
        log: app.db.client().await,
    };

    let forwarded = walker.get(&admin, "admin", "/events?source=epsilon").await;
    assert_eq!(forwarded.matches("200 · 27 ms").count(), 50);

    for (path, is_for_members) in walk::paths(&places) {
        walker.get(&admin, "admin", &path).await;
        if is_for_members {
            walker.get(&busy, "busy", &path).await;
            walker.get(&quiet, "quiet", &path).await;
        }
    }

    for path in [
        "/api/events?limit=500",
        "/api/events?limit=500&source=alpha",
        "/api/events?type=star&limit=500",
    ] {
        walker.follow_pages(&admin, path, 30).await;
    }
    let deep = format!("&limit=500&until={}", places.middle);
    for path in ["/api/events?", "/api/events?source=alpha"] {
        walker
            .follow_pages(&admin, &format!("{path}{deep}"), 5)
            .await;
    }
    // The hour decides which sources need more rows at the same time.
    let day = &places.middle[.."2000-01-01".len()];
    for hour in 0..24 {
        let path = format!("/api/events?type=star&limit=500&until={day}T{hour:02}:00:00Z");
        walker.follow_pages(&admin, &path, 5).await;
    }
    for path in [
        "/api/deliveries?limit=500",
        "/api/deliveries?subscription=sub_busy&limit=500",
        "/api/deliveries?state=cancelled",
        "/api/audit?outcome=rejected",
        "/api/audit?limit=500",
    ] {
        walker.follow_pages(&admin, path, 5).await;
    }

    let failed = 44_000; // As set in begin.sql.
    let callers = [("admin", &admin), ("busy", &busy), ("quiet", &quiet)];
    let repeated = repeat_expensive_reads(&walker, &callers, failed).await;

    mark(&walker.log, "an evaluation of alerts").await;
    evaluate_once(&walker.log).await;

    run_bulk_actions(&walker, &admin, &places).await;
    replace_ordered_with_key(&walker, &admin).await;
    retry_with_debounce(&walker, &admin).await;
    narrow_filter(&walker, &admin).await;
    mark(&walker.log, "the end").await;

    let mut requests = plans::read(app.db.cluster());
    for index in repeated.into_iter().rev() {
        requests.remove(index);
    }
    bounds::report(&requests);
    bounds::check(&requests, failed);
}

/// Measures reads again that exceed a limit. Returns the indexes of the replaced measurements.
///
/// A connection reads up to 3,200 pages of the catalog when it first plans a function. The
/// inspector's timers share the pool, so chance decides which request gets such a connection.
async fn repeat_expensive_reads(
    walker: &Walker<'_>,
    callers: &[(&str, &Browser)],
    failed: i64,
) -> BTreeSet<usize> {
    // Each round warms up another of the few connections that are open.
    const MAX_ROUNDS: usize = 4;

    let mut repeated = BTreeSet::new();
    for _ in 0..MAX_ROUNDS {
        mark(&walker.log, "the repetitions").await;
        let before = repeated.len();

        for (index, request) in plans::read(walker.app.db.cluster()).iter().enumerate() {
            let Some(label) = request.label.strip_prefix("GET ") else {
                continue;
            };
            if repeated.contains(&index) || bounds::broken_limits(request, failed).is_empty() {
                continue;
            }

            for (name, caller) in callers {
                if let Some(path) = label.strip_suffix(&format!(" as {name}")) {
                    walker.get(caller, name, path).await;
                    repeated.insert(index);
                }
            }
        }

        if repeated.len() == before {
            break;
        }
    }
    repeated
}

/// Plans and runs the bulk actions of operators.
async fn run_bulk_actions(walker: &Walker<'_>, admin: &Browser, places: &Places) {
    for mut filter in [
        json!({}),
        json!({"subscription": "sub_busy"}),
        json!({"subscription": "sub_down", "status": 503}),
        json!({"subscription": "sub_down", "status": 500}),
        json!({"source": "beta"}),
        json!({"from": places.middle}),
        json!({"ids": [places.failed_delivery]}),
    ] {
        filter["dry_run"] = json!(true);
        walker
            .send(admin, "POST", "/api/deliveries/retry", filter)
            .await;
    }

    retry_one_error(walker, admin).await;

    walker
        .send(
            admin,
            "POST",
            "/api/deliveries/retry",
            json!({"subscription": "sub_down", "status": 503}),
        )
        .await;
    walker
        .send(
            admin,
            "POST",
            "/api/deliveries/retry",
            json!({"subscription": "sub_busy", "state": "pending"}),
        )
        .await;

    for dry_run in [true, false] {
        let input = json!({"subscription": "sub_replayed", "dry_run": dry_run});
        walker
            .send(admin, "POST", "/api/deliveries/cancel", input)
            .await;
    }

    let to_listeners = "/api/events/alpha/300000/replay-to-listeners";
    walker
        .send(admin, "POST", to_listeners, serde_json::Value::Null)
        .await;
    let one = replay_request("alpha/300000", json!("all"));
    walker.send(admin, "POST", "/api/events/replay", one).await;

    replay_in_batches(walker, admin).await;

    let named = json!({"ids": [places.failed_delivery]});
    walker
        .send(admin, "POST", "/api/deliveries/retry", named)
        .await;
    let cancel = format!("/api/deliveries/{}/cancel", places.failed_delivery);
    walker
        .send(admin, "POST", &cancel, serde_json::Value::Null)
        .await;

    for dry_run in [true, false] {
        let input = json!({"subscription": "sub_busy", "include_failed": true, "dry_run": dry_run});
        walker
            .send(admin, "POST", "/api/deliveries/cancel", input)
            .await;
    }

    walker
        .send(
            admin,
            "POST",
            "/api/subscriptions/sub_busy/test",
            serde_json::Value::Null,
        )
        .await;
    walker
        .send(
            admin,
            "DELETE",
            "/api/subscriptions/sub_paused",
            serde_json::Value::Null,
        )
        .await;
}

/// Retries one group of errors, which only the console can do.
async fn retry_one_error(walker: &Walker<'_>, admin: &Browser) {
    let path = "/deliveries/retry";
    let cause = "503.0000000000000001";
    let form = [("all", "1"), ("subscription", "sub_down"), ("cause", cause)];

    mark(&walker.log, &format!("POST {path} cause={cause}")).await;
    let response = walker.app.form(Some(admin), path, &form).await;
    assert_eq!(response.status, 303, "{}", response.text());

    let location = response.header("location").expect("a redirect");
    mark(&walker.log, "GET /events?state=failures&retried=…").await;
    let outcome = walker.app.get(As::Browser(admin), location).await.text();
    assert!(outcome.contains("id=\"outcome\""), "{outcome}");
}

/// Gives keys to a backlog: the 40,000 deliveries that `run_bulk_actions` has retried.
async fn replace_ordered_with_key(walker: &Walker<'_>, admin: &Browser) {
    let path = "/api/subscriptions/sub_down";
    for change in [
        json!({"ordered": true}),
        json!({"ordered": false, "ordering_key": ["data.kind"]}),
    ] {
        walker.send(admin, "PATCH", path, change).await;
    }

    let keyed = "select count(key_hash) from deliveries where subscription_id = 'sub_down'";
    let keyed: i64 = walker.app.db.query_one(keyed, &[]).await.get(0);
    assert_eq!(keyed, MAX_REKEYED);
}

/// Retries more than a batch of failures, which are spread among 150,000 newer deliveries.
async fn retry_with_debounce(walker: &Walker<'_>, admin: &Browser) {
    let fail = "update deliveries set state = 'failed', failure = 'exhausted'
        where subscription_id = 'sub_busy' and source = 'alpha' and sequence in (
            select 450001 + 100 * n from generate_series(0, 1199) n)";
    load::run(&walker.app.db, fail).await;

    let path = "/api/subscriptions/sub_busy";
    let change = json!({"debounce": "30s"});
    walker.send(admin, "PATCH", path, change).await;

    let filter = json!({"subscription": "sub_busy", "state": "failed"});
    let response = walker
        .send(admin, "POST", "/api/deliveries/retry", filter)
        .await;
    let summary: serde_json::Value = serde_json::from_str(&response).expect("JSON");
    assert_eq!(summary["replaced"], 1200, "{summary}");
}

/// Excludes the 500 deliveries that `replay_in_batches` has queued, 16 of which are being sent.
async fn narrow_filter(walker: &Walker<'_>, admin: &Browser) {
    let claim = "update deliveries set state = 'processing', claim_token = gen_random_uuid(),
            claim_expires_at = now() + interval '1 hour'
        where subscription_id = 'sub_quiet' and state = 'pending' and sequence <= 60016";
    load::run(&walker.app.db, claim).await;

    let path = "/api/subscriptions/sub_quiet?accept_loss=true";
    let change = json!({"where": "data.kind=none"});
    walker.send(admin, "PATCH", path, change).await;

    let open = "select count(*) filter (where state = 'pending'),
            count(*) filter (where state = 'processing')
        from deliveries where subscription_id = 'sub_quiet'";
    let open = walker.app.db.query_one(open, &[]).await;
    assert_eq!((open.get(0), open.get(1)), (0_i64, 16_i64));
}

/// Queues one batch. No worker runs, so the second request finds the subscription busy.
/// Then reads the results, also for a subscription that keeps an order.
async fn replay_in_batches(walker: &Walker<'_>, admin: &Browser) {
    let mut request = json!({
        "source": "beta",
        "subscriptions": ["sub_quiet"],
        "ranges": [{"first": 60_001, "last": 70_000}],
    });

    for _ in 0..2 {
        let response = walker
            .send(admin, "POST", "/api/events/replay", request.clone())
            .await;
        let batch: serde_json::Value = serde_json::from_str(&response).expect("JSON");
        request["cursor"] = batch["cursor"].clone();
    }

    let events: Vec<i64> = (60_001..=60_500).collect();
    for subscription in ["sub_quiet", "sub_ordered"] {
        let replayed = json!({"source": "beta", "subscription": subscription, "events": events});
        walker
            .send(admin, "POST", "/api/events/replay-results", replayed)
            .await;
    }
}
