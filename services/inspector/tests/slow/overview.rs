//! Tests the overview: what needs attention, the subscriptions and the plots.

use crate::support::event_pages::{assert_order, page_text};
use crate::support::overview::{
    EVENT, LOOPBACK, add_process, overview, reject, subscribe, subscribe_all,
};
use crate::support::test_app::{As, Browser, TestApp};
use hooks_inspector_api::quantity::grouped;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

#[tokio::test]
async fn first_page_without_any_source_says_whom_to_ask() {
    let app = TestApp::open().await;
    app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &[]).await;

    let page = overview(&app, &member).await;

    assert!(page.contains("Ask an administrator."), "{page}");
}

#[tokio::test]
async fn one_line_says_that_no_delivery_is_waiting() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    add_process(&app, "ingest", "1 hour", "-1 hour").await;

    assert!(
        overview(&app, &ada)
            .await
            .contains("No subscription pushes them to a URL yet.")
    );

    add_process(&app, "push-worker", "1 hour", "0 s").await;
    subscribe(&app, &ada, "shop", "delivered").await;
    for caller in [&ada, &member] {
        let page = overview(&app, caller).await;
        assert!(page.contains("No delivery is waiting."), "{page}");
        assert!(!page.contains("attention"), "{page}");
    }

    app.db
        .execute(
            "update deliveries set state = 'pending', completed_at = null",
            &[],
        )
        .await;
    let page = overview(&app, &ada).await;
    assert!(
        page.contains("Sending. 1 event is in the backlog"),
        "{page}"
    );

    app.db
        .execute("update subscription_cursors set state = 'paused'", &[])
        .await;
    let page = overview(&app, &ada).await;
    assert!(
        page.contains("1 thing needs attention") && page.contains("Paused"),
        "{page}"
    );
}

#[tokio::test]
async fn process_that_was_replaced_needs_no_attention() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;

    add_process(&app, "ingest", "1 day", "5 minutes").await;
    assert!(overview(&app, &ada).await.contains("Last seen"));

    add_process(&app, "ingest", "4 minutes", "0 s").await;
    assert!(!overview(&app, &ada).await.contains("attention"));
}

#[tokio::test]
async fn failing_recovery_needs_an_administrators_attention() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    add_process(&app, "ingest", "1 hour", "-1 hour").await;
    let recoveries = "insert into recoveries (source, ran_at, problem)
        values ('alpha', now(), 'invalid token'), ('beta', now(), null),
            ('removed', now() - interval '2 days', 'old')";
    app.db.execute(recoveries, &[]).await;

    let page = page_text(&app.get(As::Browser(&ada), "/").await);
    for text in [
        "1 thing needs attention",
        "alpha Recovery failed: invalid token.",
    ] {
        assert!(page.contains(text), "{text}: {page}");
    }

    let advice = page_text(&app.get(As::Browser(&ada), "/sources/alpha").await);
    assert!(
        advice.contains("hooksctl sources recover alpha"),
        "{advice}"
    );

    assert!(!overview(&app, &member).await.contains("attention"));
}

/// Records a delivery of the first event of a source to its first subscription, with these
/// attempts.
async fn attempt(app: &TestApp, source: &str, outcomes: &[&str], age: &str) {
    let sql = "with delivery as (
             insert into deliveries (id, subscription_id, source, sequence, received_at,
                 state, completed_at, next_attempt_at)
             values ('dlv_' || $1, 'sub_' || $1 || '1', $1, 1, now(), 'delivered',
                 now() - $3::text::interval, now())
             returning id)
         insert into attempts (delivery_id, number, claim_token, started_at, duration_ms,
             outcome, url, worker, late)
         select id, number, gen_random_uuid(), now() - $3::text::interval, 5, outcome,
             'https://receiver.example/', 'w', false
         from delivery, unnest($2::text[]) with ordinality as given (outcome, number)";
    app.db.execute(sql, &[&source, &outcomes, &age]).await;
}

#[tokio::test]
async fn success_rate_and_subscriptions_cover_only_the_callers_sources() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    app.store("beta", "5 minutes", &[EVENT]).await;
    subscribe_all(&app, "values ('alpha'), ('beta')", 2, "active").await;

    let text =
        async |caller: &Browser, path: &str| page_text(&app.get(As::Browser(caller), path).await);
    let unused = text(&ada, "/subscriptions/sub_alpha1").await;
    assert!(
        unused.contains("No attempts were counted") && !unused.contains("95% within"),
        "{unused}"
    );

    attempt(&app, "alpha", &["timeout", "succeeded"], "1 minute").await;
    attempt(&app, "beta", &["succeeded"], "3 hours").await;
    add_totals(&app, "alpha", 1, 1, "1 minute").await;
    add_totals(&app, "beta", 1, 0, "3 hours").await;
    assert!(
        text(&ada, "/subscriptions/sub_alpha1")
            .await
            .contains("95% within 5 ms")
    );

    app.db
        .execute(
            "update subscription_cursors set state = 'paused' where subscription_id = 'sub_alpha2'",
            &[],
        )
        .await;
    assert_order(
        &text(&ada, "/").await,
        &["Successful attempts 50%", "1 of 2 failed"],
    );
    assert_order(
        &text(&ada, "/?span=day").await,
        &[
            "SubscriptionDelivered",
            "alpha-2",
            "Paused",
            "alpha-1",
            "Up to date",
            "beta-1",
            "beta-2",
            "Successful attempts 67%",
            "1 of 3 failed",
        ],
    );

    let page = text(&member, "/?span=day").await;
    assert_order(
        &page,
        &[
            "SubscriptionDelivered",
            "alpha-2",
            "alpha-1",
            "Events received 1",
            "1 of 2 failed",
        ],
    );
    assert!(!page.contains("beta"), "{page}");
}

/// Each source has ten subscriptions. `HOOKS_TEST_SOURCES=1000` gives the full size.
#[tokio::test]
async fn page_stays_short_and_counts_every_problem_with_many_sources() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    add_process(&app, "ingest", "1 hour", "-1 hour").await;
    add_process(&app, "push-worker", "1 hour", "0 s").await;

    let sql = "insert into source_heads (source, last_sequence) select 'many' || n, 0
        from generate_series(1, $1) n";
    let sources: i32 = hooks_testkit::size("HOOKS_TEST_SOURCES", 100);
    app.db.execute(sql, &[&sources]).await;
    subscribe_all(
        &app,
        "select source from source_heads where source like 'many%'",
        10,
        "active",
    )
    .await;
    for sql in [
        "update subscription_cursors set state = 'disabled' where source like 'many9_'",
        "update subscription_cursors set state = 'paused' where source = 'many5'",
        "analyze subscriptions, subscription_cursors, source_heads",
    ] {
        app.db.execute(sql, &[]).await;
    }

    let page = app.get(As::Browser(&ada), "/").await;
    assert!(page.text().len() < 50_500, "{} bytes", page.text().len());
    assert_order(
        &page_text(&page),
        &[
            // Each source is also missing from hooks.yaml.
            &format!(
                "{} things need attention",
                grouped(i64::from(sources) + 100)
            ),
            "Only the first 30 are listed.",
            "SubscriptionDelivered",
            "6 more subscriptions",
            "many97-1",
            "Showing 8 of",
        ],
    );

    let list = page_text(
        &app.get(As::Browser(&ada), "/subscriptions?source=many5")
            .await,
    );
    assert!(
        list.contains("many5-10") && !list.contains("many90"),
        "{list}"
    );
}

/// Stores the totals of a source's first subscription. Each attempt took 20 ms.
async fn add_totals(app: &TestApp, source: &str, succeeded: i32, failed: i32, age: &str) {
    let sql = "insert into attempt_totals as total
        select source, subscription_id, minutes,
            date_bin(make_interval(mins => minutes), now() - $4::text::interval, 'epoch'),
            $2::int, $3::int, 0, ($2::int + $3::int) * 0.02, now(), now()
        from (values ($1, 'sub_' || $1 || '1'), ($1, ''), ('', ''))
                as subject (source, subscription_id),
            unnest(array[2, 60, 360]) minutes
        on conflict (source, subscription_id, minutes, starts_at) do update
        set succeeded = total.succeeded + excluded.succeeded,
            failed = total.failed + excluded.failed, seconds = total.seconds + excluded.seconds";
    app.db
        .execute(sql, &[&source, &succeeded, &failed, &age])
        .await;
}

#[tokio::test]
async fn totals_cover_the_whole_period_and_only_the_callers_sources() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    subscribe_all(&app, "values ('alpha'), ('beta')", 1, "active").await;

    add_totals(&app, "alpha", 0, 500, "175 hours").await;
    add_totals(&app, "alpha", 0, 20, "167 hours").await;
    add_totals(&app, "alpha", 900_000, 1, "23 hours 50 minutes").await;
    add_totals(&app, "beta", 0, 4, "5 hours").await;

    for (caller, path, failed) in [
        (&ada, "/?span=day", 5),
        (&ada, "/?span=week", 25),
        (&member, "/?span=day", 1),
        (&member, "/subscriptions/sub_alpha1?span=week", 21),
    ] {
        let page = app.get(As::Browser(caller), path).await.text();
        let attempts = format!("Attempts: 900,000 succeeded, {failed} failed");
        assert_order(&page, &["<b>99%", &attempts, "Mean response time: 20 ms"]);
    }
}

/// The beginning and the end of each plot of a page.
fn axes(page: &str) -> Vec<(OffsetDateTime, OffsetDateTime)> {
    let time = |text: &str| OffsetDateTime::parse(text, &Rfc3339).expect("a time");

    let mut axes = Vec::new();
    for rest in page.split("<svg data-from=\"").skip(1) {
        let parts: Vec<_> = rest.splitn(4, '"').collect();
        axes.push((time(parts[0]), time(parts[2])));
    }
    axes
}

/// The time that the first plot of a page covers, in minutes.
fn plotted_minutes(page: &str) -> i64 {
    let Some(&(from, to)) = axes(page).first() else {
        panic!("the page has no plot: {page}");
    };
    (to - from).whole_minutes()
}

#[tokio::test]
async fn plots_of_a_page_share_one_axis() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    subscribe_all(&app, "values ('alpha')", 1, "active").await;
    add_totals(&app, "alpha", 3, 1, "10 minutes").await;
    let history = "insert into samples (series, subject, at, value)
         select series, subject, date_trunc('minute', now()) - n * interval '1 minute', 7
         from generate_series(6, 20) n,
             (values ('total', 'event_count'), ('total', 'pending'), ('pending', 'sub_alpha1'))
                 as kinds (series, subject)";
    app.db.execute(history, &[]).await;
    let age = "update subscriptions set created_at = now() - interval '1 hour'";
    app.db.execute(age, &[]).await;

    for path in ["/", "/subscriptions/sub_alpha1"] {
        for span in ["hour", "day", "week"] {
            let path = format!("{path}?span={span}");
            let axes = axes(&app.get(As::Browser(&ada), &path).await.text());

            // Two plots come from the totals, and at least one from the samples.
            assert!(axes.len() >= 3, "{path}: {axes:?}");
            assert!(axes.iter().all(|axis| *axis == axes[0]), "{path}: {axes:?}");
        }
    }
}

#[tokio::test]
async fn list_of_subscriptions_shows_the_traffic_of_the_period_and_names_what_is_undelivered() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    subscribe_all(&app, "values ('alpha'), ('beta')", 2, "active").await;
    add_totals(&app, "alpha", 0, 500, "26 hours").await;
    add_totals(&app, "alpha", 1_000, 100, "23 hours").await;
    add_totals(&app, "alpha", 800, 100, "1 minute").await;
    add_totals(&app, "beta", 7, 0, "1 minute").await;

    // A user has queued the third one again, so it counts as waiting although it has been tried.
    let deliveries = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, failure, completed_at, next_attempt_at, attempts, cycle_attempts)
         values
            ('dlv_1', 'sub_alpha1', 'alpha', 1, now(), 'failed', 'exhausted', now(), now(), 1, 1),
            ('dlv_2', 'sub_alpha1', 'alpha', 2, now(), 'pending', null, null, now(), 1, 1),
            ('dlv_3', 'sub_alpha1', 'alpha', 3, now(), 'pending', null, null, now(), 1, 0)";
    app.db.execute(deliveries, &[]).await;
    let attempts = "insert into attempts (delivery_id, number, claim_token, started_at, duration_ms,
            outcome, status, url, worker, late)
         select id, 1, gen_random_uuid(), now(), 5, 'http_error', 500, '', 'w', false from deliveries";
    app.db.execute(attempts, &[]).await;

    for path in ["/subscriptions", "/sources/alpha", "/?span=day"] {
        let page = page_text(&app.get(As::Browser(&member), path).await);
        let parts = "1 retrying, 1 given up, 1 waiting";
        assert_order(
            &page,
            &["1,800 delivered 20 ms", parts, "alpha-2", " 0 delivered"],
        );
    }

    let hour = page_text(
        &app.get(As::Browser(&member), "/subscriptions?span=hour")
            .await,
    );
    assert_order(&hour, &["alpha-1", " 800 delivered"]);
    let sources = page_text(&app.get(As::Browser(&member), "/sources").await);
    assert_order(&sources, &["2 subscriptions alpha-1 needs attention"]);
    assert!(!sources.contains("Rejected"), "{sources}");
}

#[tokio::test]
async fn backlog_that_a_filter_may_shrink_says_so() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 minute", &[EVENT; 2]).await;
    subscribe_all(&app, "values ('alpha')", 1, "paused").await;
    let filter = "update subscription_cursors
        set filter_id = gen_random_uuid(), state_by = 'token deploy'";
    app.db.execute(filter, &[]).await;
    let page = async |path: &str| page_text(&app.get(As::Browser(&ada), path).await);

    assert_order(
        &page("/subscriptions").await,
        &["1 waiting before filtering"],
    );
    assert_order(
        &page("/").await,
        &["1 event is in the backlog before filtering"],
    );
    assert_order(
        &page("/subscriptions/sub_alpha1").await,
        &[
            "1 event is in the backlog before filtering",
            "It was paused by the API token “deploy”",
            "1 Waiting before filtering",
        ],
    );

    // A backlog above 10,000 has this bound with or without a filter.
    let arrive = "update source_heads set last_sequence = 20001 where source = 'alpha'";
    app.db.execute(arrive, &[]).await;
    assert_order(&page("/subscriptions").await, &["up to 20,000 waiting"]);
}

#[tokio::test]
async fn plots_cover_the_chosen_period() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "3 days", &[EVENT; 3]).await;

    // Alpha receives 2 events per minute, and all sources 5. The backlog has one peak of a minute.
    let history = "insert into samples (series, subject, at, value)
         select series, subject, date_trunc('minute', now()) - n * interval '1 minute',
             case subject when 'alpha' then -2 * n
                 when 'event_count' then -5 * n else (n = 2001)::int * 77 end
         from generate_series(1, $1) n,
             (values ('event_count', 'alpha'), ('total', 'event_count'), ('total', 'pending'))
                 as kinds (series, subject)
         where n > 5
         on conflict do nothing";
    app.db.execute(history, &[&20]).await;

    let page = async |caller: &Browser, path: &str| app.get(As::Browser(caller), path).await.text();
    // An axis also has the slot that has not ended.
    for (path, minutes) in [("/", 60 + 2), ("/?span=week", 10_080 + 360)] {
        assert_eq!(plotted_minutes(&page(&ada, path).await), minutes, "{path}");
    }

    for (path, legend) in [
        ("/sources/alpha", "0 events Last 24 hours"),
        ("/sources/alpha?span=week", "3 events Last 7 days"),
    ] {
        let text = page_text(&app.get(As::Browser(&ada), path).await);
        assert_order(&text, &["Newest events", legend]);
    }

    let week = page_text(&app.get(As::Browser(&ada), "/?span=week").await);
    assert!(week.contains("Events received 3 "), "{week}");

    app.db.execute(history, &[&11_000]).await;
    // With outdated statistics, each step of a plot may sort all samples.
    app.db.execute("analyze samples", &[]).await;

    for (span, expected) in [("hour", 62), ("day", 1_500), ("week", 10_440)] {
        let minutes = plotted_minutes(&page(&member, &format!("/?span={span}")).await);
        assert_eq!(minutes, expected, "{span}");
    }
    assert!(page(&ada, "/?span=week").await.contains("Backlog: max 77"));

    for (caller, rate) in [(&ada, 5.0), (&member, 2.0)] {
        let overview = app
            .get(As::Browser(caller), "/api/overview?span=week")
            .await
            .json();
        let points = overview["ingest_rate"].as_array().expect("a list");
        assert!(
            (170..=180).contains(&points.len()) && points[0]["value"] == rate,
            "{overview}"
        );
    }
}

#[tokio::test]
async fn messages_show_code_instead_of_backticks() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    reject(&app, "alpha", "1 minute").await;
    app.db
        .execute(
            "update rejected_requests set verdict = 'ip_denied', reasons = '{not in `allow`}'",
            &[],
        )
        .await;

    for path in [
        "/rejected",
        "/sources/alpha",
        "/sources/alpha/rejected/1",
        "/events?last=allow",
    ] {
        let page = app.get(As::Browser(&ada), path).await.text();
        assert!(
            page.contains("<code>allow</code>") && !page.contains('`'),
            "{path}: {page}"
        );
    }
}

#[tokio::test]
async fn alerts_are_offered_until_a_url_is_saved_and_tested() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "1 minute", &[EVENT]).await;

    assert!(overview(&app, &ada).await.contains("Set up alerts"));

    let blocked = app
        .form(
            Some(&ada),
            "/subscriptions?alerts",
            &[("url", "http://10.0.0.1/x")],
        )
        .await;
    assert!(
        (400..500).contains(&blocked.status)
            && blocked.text().contains("value=\"http://10.0.0.1/x\"")
    );

    let fields = [("url", "http://127.0.0.1:9/"), ("format", "teams")];
    assert_eq!(
        app.form(Some(&member), "/subscriptions?alerts", &fields)
            .await
            .status,
        403
    );
    assert!(overview(&app, &ada).await.contains("Set up alerts"));
    assert!(!overview(&app, &member).await.contains("Set up alerts"));

    let saved = app.form(Some(&ada), "/subscriptions?alerts", &fields).await;
    let test = app
        .get(
            As::Browser(&ada),
            saved.header("location").expect("the test's page"),
        )
        .await
        .text();
    assert!(
        test.contains("Test of alerts") && test.contains("Waiting for a push-worker"),
        "{test}"
    );

    let stored = app
        .db
        .query_one("select source || ' ' || format from subscriptions", &[])
        .await;
    assert_eq!(stored.get::<_, &str>(0), "hooks.system teams");
    assert!(!overview(&app, &ada).await.contains("Set up alerts"));
}
