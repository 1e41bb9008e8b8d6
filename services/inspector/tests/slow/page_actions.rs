//! Tests operators' actions on the pages, and the explanations there.

use crate::support::page_actions::{LOOPBACK, subscribe_with_backlog};
use crate::support::test_app::{As, Browser, PASSWORD, Stored, TestApp};
use hooks_core::event::encode_headers;
use hooks_inspector::statements;
use serde_json::Value;

async fn states(app: &TestApp) -> Vec<String> {
    let rows = app
        .db
        .query("select state from deliveries order by sequence", &[])
        .await;
    rows.iter().map(|row| row.get(0)).collect()
}

#[tokio::test]
async fn pending_deliveries_are_cancelled_by_selection_or_filter() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let subscription = subscribe_with_backlog(&app, &ada, 4).await;

    let list = app
        .get(As::Browser(&ada), "/events?state=waiting")
        .await
        .text();
    assert!(
        list.contains("Cancel selected") && list.contains("ci"),
        "{list}"
    );

    let first: String = app
        .db
        .query_one("select id from deliveries where sequence = 1", &[])
        .await
        .get(0);
    app.db
        .execute(
            "update deliveries set state = 'delivered', completed_at = now() where sequence = 2",
            &[],
        )
        .await;
    let second: String = app
        .db
        .query_one("select id from deliveries where sequence = 2", &[])
        .await
        .get(0);

    // Deliveries that were delivered meanwhile are skipped.
    let chosen = [("id", first.as_str()), ("id", second.as_str())];
    let done = app
        .form(Some(&ada), "/deliveries/cancel?state=waiting", &chosen)
        .await;
    assert_eq!(
        done.header("location"),
        Some("/events?state=waiting&done=cancelled&n=1"),
        "{}",
        done.text()
    );
    assert_eq!(
        states(&app).await,
        ["cancelled", "delivered", "pending", "pending"]
    );

    let body = app
        .get(
            As::Browser(&ada),
            "/events?state=waiting&done=cancelled&n=1",
        )
        .await
        .text();
    assert!(body.contains("Cancelled: 1 delivery."), "{body}");

    let admin = app.admin_token().await;
    let input = serde_json::json!({"subscription": subscription, "dry_run": true});
    let planned = app
        .call(As::Token(&admin), "POST", "/api/deliveries/cancel", input)
        .await
        .json();
    assert_eq!(
        planned,
        serde_json::json!({"cancelled": 2, "dry_run": true})
    );

    let plan = app
        .get(As::Browser(&ada), "/deliveries/cancel?state=pending")
        .await;
    assert!(
        plan.text().contains("Cancel 2 deliveries"),
        "{}",
        plan.text()
    );
    assert_eq!(
        states(&app).await,
        ["cancelled", "delivered", "pending", "pending"],
        "a plan changes nothing"
    );

    let go = [("subscription", subscription.as_str()), ("all", "1")];
    let done = app.form(Some(&ada), "/deliveries/cancel", &go).await;
    assert_eq!(
        done.header("location"),
        Some(format!("/subscriptions/{subscription}?done=cancelled&n=2").as_str())
    );
    assert_eq!(
        states(&app).await,
        ["cancelled", "delivered", "cancelled", "cancelled"]
    );

    assert_eq!(
        app.form(Some(&ada), "/deliveries/cancel", &[]).await.status,
        400
    );

    let actions: Vec<String> = app
        .audited()
        .await
        .into_iter()
        .map(|(action, _)| action)
        .collect();
    let cancellations = actions.iter().filter(|one| *one == "delivery.cancel_many");
    assert_eq!(cancellations.count(), 2, "{actions:?}");
}

#[tokio::test]
async fn rejected_request_is_explained_only_to_administrators() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let headers = encode_headers(&[(b"X-<b>".to_vec(), b"<script>alert(1)</script>".to_vec())]);
    app.db
        .execute(
            "insert into rejected_requests (source, verdict, status, certain, reasons,
                 method, target, headers, remote_addr, body, body_bytes)
             values ('alpha', 'bad_signature', 401, true, '{the secret ends in a newline,second}',
                 'POST', '/ingest/alpha?token=s3cret', $1, '192.0.2.7', '<script>alert(2)</script>',
                 70000)",
            &[&headers],
        )
        .await;
    let id: i64 = app
        .db
        .query_one("select id from rejected_requests", &[])
        .await
        .get(0);

    let list = app.get(As::Browser(&ada), "/sources/alpha").await.text();
    assert!(
        list.contains("The secret ends in a newline.") && !list.contains("(likely)"),
        "{list}"
    );

    let path = format!("/sources/alpha/rejected/{id}");
    let shown = app.get(As::Browser(&ada), &path).await;
    let text = shown.text();
    assert!(
        text.contains("Second.") && text.contains("192.0.2.7") && text.contains("The first"),
        "{text}"
    );
    assert!(
        !text.contains("<script>alert") && !text.contains("s3cret"),
        "{text}"
    );

    assert_eq!(app.get(As::Browser(&member), &path).await.status, 403);
    let members = app.get(As::Browser(&member), "/sources/alpha").await.text();
    assert!(
        !members.contains("newline") && !members.contains("Rejected"),
        "{members}"
    );

    let response = app
        .get(As::Browser(&ada), &format!("/sources/beta/rejected/{id}"))
        .await;
    assert_eq!(response.status, 404);
}

#[tokio::test]
async fn login_page_explains_setup_until_an_account_exists() {
    let app = TestApp::open().await;

    let first = app.get(As::Nobody, "/login").await.text();
    assert!(
        first.contains("hooksctl admin init") && !first.contains("name=\"password\""),
        "{first}"
    );

    app.user("admin", "ada@example.com", &[]).await;
    let next = app.get(As::Nobody, "/login").await.text();
    assert!(
        !next.contains("Create the first account") && next.contains("name=\"password\""),
        "{next}"
    );
    assert!(!next.contains(PASSWORD));
}

#[tokio::test]
async fn overview_plots_rejected_requests_and_running_workers() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
        .await;

    let take = statements()
        .into_iter()
        .find(|sql| sql.name == "samples::TAKE")
        .expect("the statement");
    // In one transaction, so that all rows belong to the same minute.
    let happened = format!(
        "insert into source_rejections (source, requests, total, first_at, last_at,
             last_status, last_reason)
         values ('alpha', 9, 9, now(), now(), 401, 'stale');
         insert into rejection_minutes (source, minute, total_before)
         select 'alpha', date_trunc('minute', now()) - make_interval(mins => age), total
         from (values (2, 0), (1, 1), (0, 3)) as minutes (age, total);
         insert into service_instances (id, service, version, config_hash, started_at, seen_at)
         values (gen_random_uuid(), 'push-worker', '1', 'h', now(), now()),
             (gen_random_uuid(), 'push-worker', '1', 'h', now(), now() - interval '5 minutes');
         delete from samples;
         {}",
        take.text
    );
    app.db
        .client()
        .await
        .batch_execute(&happened)
        .await
        .expect("a sample");

    let body = app.get(As::Browser(&ada), "/api/overview").await.json();
    assert_eq!(body["rejected_series"][0]["value"], 2.0, "{body}");
    assert_eq!(body["workers_series"][0]["value"], 1.0, "{body}");

    let page = app.get(As::Browser(&ada), "/").await.text();
    for plot in ["rejected: max 2", "Workers running: max 1"] {
        assert!(page.contains(plot), "{page}");
    }
}

#[tokio::test]
async fn captured_secret_is_reported_but_never_shown() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.db
        .execute(
            "insert into captured_secrets (source, sealed) values ('alpha', 'sealed-bytes')",
            &[],
        )
        .await;
    let bob = app.user("member", "bob@example.com", &["alpha"]).await;

    let page = app.get(As::Browser(&ada), "/sources/alpha").await.text();
    let action = "href=\"/sources/alpha/accept-secret\"";
    assert!(
        page.contains("only the first one is accepted") && page.contains(action),
        "{page}"
    );
    assert!(!page.contains("sealed-bytes"), "{page}");

    let seen = app.get(As::Browser(&bob), "/sources/alpha").await.text();
    assert!(
        seen.contains("only the first one is accepted") && !seen.contains(action),
        "{seen}"
    );
}

#[tokio::test]
async fn page_says_that_the_time_for_a_first_handshake_has_expired() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let expire = "insert into sources (name, expects_handshake, handshake_opened_at)
        values ('alpha', true, now() - interval '11 minutes')
        on conflict (name) do update
        set expects_handshake = true, handshake_opened_at = excluded.handshake_opened_at";
    app.db.execute(expire, &[]).await;

    let page = app.get(As::Browser(&ada), "/sources/alpha").await.text();
    assert!(
        page.contains("handshake expired") && page.contains("/sources/alpha/accept-secret"),
        "{page}"
    );

    let response = app
        .form(Some(&ada), "/sources/alpha/accept-secret", &[])
        .await;
    assert_eq!(response.status, 303);
    let page = app.get(As::Browser(&ada), "/sources/alpha").await.text();
    assert!(
        page.contains("handshake is accepted until") && !page.contains("handshake expired"),
        "{page}"
    );
}

#[tokio::test]
async fn administrator_lets_the_provider_replace_its_secret() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let path = "/api/sources/alpha/accept-secret";

    // The source neither has nor expects a secret from a handshake.
    let none = app.call(As::Browser(&ada), "POST", path, Value::Null).await;
    assert_eq!(none.status, 404, "{}", none.text());
    assert!(
        none.text().contains("does not get its secret"),
        "{}",
        none.text()
    );

    app.db
        .execute(
            "insert into captured_secrets (source, sealed) values ('alpha', 'sealed-bytes')",
            &[],
        )
        .await;
    let done = app.call(As::Browser(&ada), "POST", path, Value::Null).await;
    assert_eq!(done.status, 200, "{}", done.text());
    assert_eq!(done.json()["source"], "alpha", "{}", done.text());

    let row = app
        .db
        .query_one(
            "select extract(epoch from renewable_until - clock_timestamp())::float8 / 60 as minutes,
                 to_char(renewable_until at time zone 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS') as until
             from captured_secrets",
            &[],
        )
        .await;
    let minutes: f64 = row.get("minutes");
    let until: String = row.get("until");
    assert!((9.0..=10.0).contains(&minutes), "{minutes}");
    assert!(
        done.json()["renewable_until"]
            .as_str()
            .is_some_and(|time| time.starts_with(&until)),
        "{}",
        done.text()
    );

    app.db
        .execute("update captured_secrets set renewable_until = null", &[])
        .await;
    let form = app
        .form(Some(&ada), "/sources/alpha/accept-secret", &[])
        .await;
    assert_eq!(form.status, 303);
    assert_eq!(
        form.header("location"),
        Some("/sources/alpha?done=renewable")
    );
    let open = app
        .get(As::Browser(&ada), "/sources/alpha?done=renewable")
        .await
        .text();
    assert!(
        open.contains("accepted until") && open.contains("can send a new secret"),
        "{open}"
    );

    let audited = app
        .db
        .query(
            "select actor, subject from audit where action = 'source.accept_secret'",
            &[],
        )
        .await;
    let audited: Vec<(String, String)> =
        audited.iter().map(|row| (row.get(0), row.get(1))).collect();
    assert_eq!(
        audited,
        vec![("ada@example.com".to_owned(), "source:alpha".to_owned()); 2]
    );
}

fn values(samples: Vec<tokio_postgres::Row>) -> Vec<f64> {
    samples.iter().map(|row| row.get("value")).collect()
}

/// The values of the series `name` in the API's response at `path`.
async fn series(app: &TestApp, browser: &Browser, path: &str, name: &str) -> Vec<f64> {
    let body = app.get(As::Browser(browser), path).await.json();
    let points = body[name].as_array().expect("points");
    points
        .iter()
        .filter_map(|point| point["value"].as_f64())
        .collect()
}

#[tokio::test]
async fn idle_subjects_write_no_samples_and_are_plotted_as_zero() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "3 hours", &[Stored::default(); 3]).await;
    let statement = |name: &str| {
        statements()
            .into_iter()
            .find(|sql| sql.name == name)
            .expect("the statement")
            .text
    };
    let client = app.db.client().await;
    // The inspector's own sampler must add no minutes.
    let setup = "begin; lock table samples; revoke insert on samples from hooks_inspector;
        delete from samples;
        insert into subscriptions (id, name, source, url, secret, created_by)
        values ('s', 's', 'alpha', 'u', '', '');
        insert into subscription_cursors (subscription_id, source, cursor)
        values ('s', 'alpha', 3)";
    client.batch_execute(setup).await.expect("a subscription");

    // Six events arrive before the fourth minute, and are delivered before the fifth.
    for (ago, head, cursor) in [
        (90, 3, 3),
        (5, 3, 3),
        (4, 3, 3),
        (3, 9, 3),
        (2, 9, 9),
        (1, 9, 9),
    ] {
        let take = statement("samples::TAKE")
            .replace("now()", &format!("(now() - interval '{ago} minutes')"));
        let minute = format!(
            "update source_heads set last_sequence = {head} where source = 'alpha';
             update subscription_cursors set cursor = {cursor}; {take}"
        );
        client.batch_execute(&minute).await.expect("a sample");
    }
    client.batch_execute("commit").await.expect("commit");

    let stored = "select value from samples
        where subject = $1 and (series <> 'lag_seconds' or value = 0) order by at";
    assert_eq!(
        values(app.db.query(stored, &[&"alpha"]).await),
        [3.0, 3.0, 9.0]
    );
    assert_eq!(values(app.db.query(stored, &[&"s"]).await), [6.0]);
    let pending = app
        .db
        .query(
            &hooks_postgres::number_parameters(statement("samples::READ")),
            &[&"s", &"pending", &std::time::UNIX_EPOCH],
        )
        .await;
    assert_eq!(values(pending), [0.0, 0.0, 0.0, 6.0, 0.0, 0.0]);

    for _ in 0..2 {
        assert_eq!(
            series(&app, &member, "/api/sources/alpha", "rate").await,
            [0.0, 0.0, 6.0, 0.0, 0.0]
        );
        assert_eq!(
            series(&app, &member, "/api/overview?span=hour", "ingest_rate").await,
            [0.0, 6.0, 0.0, 0.0]
        );
        assert_eq!(
            app.get(As::Browser(&member), "/api/sources").await.json()["items"][0]["last_hour"],
            6
        );

        // Nothing changes when maintenance deletes the oldest row.
        app.db
            .execute(
                "delete from samples where subject = 'alpha' and at < now() - interval '1 hour'",
                &[],
            )
            .await;
    }
}

#[tokio::test]
async fn first_events_of_a_source_are_plotted_once() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let take = statements()
        .into_iter()
        .find(|sql| sql.name == "samples::TAKE")
        .expect("the statement");
    let mut sql = "lock table samples; revoke insert on samples from hooks_inspector".to_owned();
    for (ago, change) in [
        (4, "delete from samples"),
        (
            3,
            "insert into source_heads values ('old', 5), ('unused', 0)",
        ),
        (
            2,
            "insert into source_heads values ('new', 12);
             update source_heads set last_sequence = 1 where source = 'hooks.system'",
        ),
        (1, "delete from samples where subject = 'old'"),
    ] {
        let take = take
            .text
            .replace("now()", &format!("(now() - interval '{ago} minutes')"));
        sql = format!("{sql}; {change}; {take}");
    }
    app.db
        .client()
        .await
        .batch_execute(&sql)
        .await
        .expect("samples");

    app.form(Some(&ada), "/start/hide", &[]).await;

    for (path, peak) in [("/api/sources/new", 12), ("/api/sources/old", 0)] {
        let source = app.get(As::Browser(&ada), path).await.json();
        let points = source["rate"].as_array().expect("a list");
        let rates = points.iter().filter_map(|point| point["value"].as_f64());
        assert_eq!(rates.fold(0.0, f64::max) as i64, peak, "{source}");
    }

    for (path, text) in [
        ("/", "Events received: max 12"),
        ("/events?source=unused", "hooksctl send unused"),
    ] {
        let page = app.get(As::Browser(&ada), path).await.text();
        assert!(page.contains(text), "{path}: {page}");
    }
}

/// While no sample is an hour old, events are counted from the first one of the source.
#[tokio::test]
async fn all_events_of_the_first_hour_are_counted() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[Stored::default(); 3])
        .await;
    app.store("beta", "90 minutes", &[Stored::default(); 3])
        .await;

    // Take the first sample after the events.
    let take = statements()
        .into_iter()
        .find(|sql| sql.name == "samples::TAKE");
    let take = format!("delete from samples; {}", take.expect("the sampler's").text);
    app.db
        .client()
        .await
        .batch_execute(&take)
        .await
        .expect("a sample");
    app.store("beta", "1 minute", &[Stored::default(); 2]).await;

    let body = app.get(As::Browser(&ada), "/api/sources").await.json();

    let sources = body["items"].as_array().expect("a list");
    for (name, count) in [("alpha", 3), ("beta", 2)] {
        let source = sources.iter().find(|source| source["name"] == name);
        assert_eq!(source.expect("the source")["last_hour"], count, "{body}");
    }
}

#[tokio::test]
async fn provider_url_is_the_one_its_signature_covers() {
    let verifier = "{preset: square, url: 'https://pub.example/in'}";
    let app = TestApp::open_with(&format!(
        "public_url: https://relay.example/\nsources:\n  \
         own: {{verifier: {verifier}, public_url: 'https://o.example'}}\n  \
         below: {{verifier: github}}\n"
    ))
    .await;
    let admin = app.admin_token().await;

    for (source, url) in [
        ("own", "https://pub.example/in"),
        ("below", "https://relay.example/ingest/below"),
    ] {
        let detail = app
            .get(As::Token(&admin), &format!("/api/sources/{source}"))
            .await
            .json();
        assert_eq!(detail["url"], url, "{detail}");
    }
}

/// Makes the deliveries of the first three events fail.
const FAIL_THREE: &str =
    "update deliveries set state = 'failed', failure = 'exhausted', completed_at = now()
     where sequence <= 3";

#[tokio::test]
async fn failed_deliveries_are_cancelled_without_the_pending_ones() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    subscribe_with_backlog(&app, &ada, 4).await;
    app.db.execute(FAIL_THREE, &[]).await;

    let first: String = app
        .db
        .query_one("select id from deliveries where sequence = 1", &[])
        .await
        .get(0);
    let chosen = [("id", first.as_str())];
    let done = app.form(Some(&ada), "/deliveries/cancel", &chosen).await;
    assert_eq!(
        done.header("location"),
        Some("/events?state=failures&done=cancelled&n=1")
    );

    let again = app.form(Some(&ada), "/deliveries/cancel", &chosen).await;
    assert_eq!(again.status, 400, "cancelling nothing is no success");

    let path = "/deliveries/cancel?state=failures";
    let list = app
        .get(As::Browser(&ada), "/events?state=failures")
        .await
        .text();
    assert!(list.contains(path), "{list}");
    let plan = app.get(As::Browser(&ada), path).await.text();
    assert!(plan.contains("Cancel 2 deliveries"), "{plan}");

    let all_failed = [("all", "1"), ("state", "failed")];
    app.form(Some(&ada), "/deliveries/cancel", &all_failed)
        .await;
    assert_eq!(
        states(&app).await,
        ["cancelled", "cancelled", "cancelled", "pending"]
    );
}

#[tokio::test]
async fn overview_does_not_count_failures_of_a_deleted_subscription() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let subscription = subscribe_with_backlog(&app, &ada, 3).await;
    app.db.execute(FAIL_THREE, &[]).await;

    let before = app.get(As::Browser(&ada), "/api/overview").await.json();
    assert_eq!(before["failed"], 3);

    let path = format!("/api/subscriptions/{subscription}");
    app.call(As::Browser(&ada), "DELETE", &path, Value::Null)
        .await;
    let after = app.get(As::Browser(&ada), "/api/overview").await.json();
    assert_eq!(after["failed"], 0);
}

#[tokio::test]
async fn assets_load_although_the_session_cannot_be_read() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.db
        .execute("alter table sessions rename to unreadable_sessions", &[])
        .await;

    let page = app.get(As::Browser(&ada), "/").await;
    assert!(page.status >= 500, "{}", page.status);

    let style = app.get(As::Browser(&ada), "/assets/style.css").await;
    assert_eq!(style.status, 200);
    assert_eq!(style.header("set-cookie"), None);
}
