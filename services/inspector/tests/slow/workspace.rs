//! Tests what the tabs of the workspace list and count, and what their bulk buttons change.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use crate::support::workspace::{Mixed, attributes, listed, mixed, states};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::{At, Proxy};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

/// The rows of all pages of a list.
async fn all_listed(app: &TestApp, user: &Browser, path: &str) -> Vec<String> {
    let mut rows = Vec::new();
    let mut next = Some(path.to_owned());
    while let Some(path) = next {
        let html = app.get(As::Browser(user), &path).await.text();
        rows.extend(listed(&html));

        let before_link = html.split_once("\" rel=\"next\"").map(|(before, _)| before);
        next =
            before_link.and_then(|before| Some(before.rsplit_once('"')?.1.replace("&amp;", "&")));
    }
    rows.sort();
    rows
}

#[tokio::test]
async fn bulk_buttons_change_exactly_the_listed_deliveries() {
    let Mixed { app, ada, shop } = mixed().await;
    app.db
        .execute("create table saved as table deliveries", &[])
        .await;
    let times =
        "select to_char(received_at at time zone 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS.MS\"Z\"')
        from events where sequence in (2, 5) order by sequence";
    let times = app.db.query(times, &[]).await;
    let period = format!(
        "from={}&until={}",
        times[0].get::<_, &str>(0),
        times[1].get::<_, &str>(0)
    );

    let shop_only = format!("subscription={shop}");
    for (query, button_count) in [
        ("state=failures".to_owned(), 2),
        ("state=failures&source=alpha".to_owned(), 2),
        (format!("state=failures&{period}"), 2),
        (format!("state=failures&{shop_only}"), 2),
        (format!("state=failures&{shop_only}&cause=503"), 1),
        ("state=waiting".to_owned(), 1),
        (format!("state=waiting&{period}"), 1),
        (format!("state=waiting&{shop_only}"), 1),
        ("state=failures&type=a".to_owned(), 0),
        ("state=waiting&q=ch_18".to_owned(), 0),
        ("state=delivered".to_owned(), 0),
        ("state=cancelled".to_owned(), 0),
    ] {
        let html = app
            .get(As::Browser(&ada), &format!("/events?{query}"))
            .await
            .text();
        let buttons = attributes(&html, "<a class=\"button\" href=\"", "/deliveries/");
        assert_eq!(buttons.len(), button_count, "{query}");

        for button in buttons {
            let before = states(&app).await;
            confirm(&app, &ada, &button).await;
            let after = states(&app).await;
            assert_eq!(before.len(), after.len(), "{button}");

            let changed = before
                .iter()
                .zip(&after)
                .filter(|(before, after)| before != after);
            let changed: Vec<&String> = changed.map(|((name, _), _)| name).collect();

            // The backlog has no deliveries, and nothing can send one before its key is free.
            let rows = listed(&html);
            let expected: Vec<&String> = rows
                .iter()
                .filter(|row| before.iter().any(|(name, _)| name == *row))
                .filter(|row| *row != "alpha/5 for shop" || button.contains("/cancel"))
                .collect();
            assert_eq!(changed, expected, "{button}");

            let restore = "update deliveries d
                set (state, next_attempt_at, completed_at, failure, cycle_attempts, key_hash) = (
                    select state, next_attempt_at, completed_at, failure, cycle_attempts, key_hash
                    from saved where id = d.id)";
            app.db.execute(restore, &[]).await;
        }
    }

    let cursors = "select min(cursor) from subscription_cursors";
    assert_eq!(app.db.query_one(cursors, &[]).await.get::<_, i64>(0), 3);
}

/// Opens the confirmation at `path`, and sends its form as a browser does.
async fn confirm(app: &TestApp, user: &Browser, path: &str) {
    let html = app.get(As::Browser(user), path).await.text();
    let form = html
        .split("<form ")
        .find(|form| form.contains("method=\"post\""));
    let form = form.unwrap_or_else(|| panic!("{path}: {html}"));

    let names = attributes(form, " name=\"", "");
    let values = attributes(form, " value=\"", "");
    let mut fields: Vec<_> = names
        .iter()
        .map(String::as_str)
        .zip(values.iter().map(String::as_str))
        .collect();
    fields.retain(|(name, _)| *name != "csrf_token");

    let action = attributes(form, " action=\"", "/").remove(0);
    let response = app.form(Some(user), &action, &fields).await;
    let location = response.header("location").unwrap_or_default();
    assert!(
        location.starts_with("/events?") && location.contains("state="),
        "{}",
        response.text()
    );
}

#[tokio::test]
async fn pending_pages_through_the_backlog_of_a_paused_subscription() {
    let (app, ada) = open(&[]).await;
    app.store("alpha", "3 days", &[Stored::default(); 10]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    app.form(Some(&ada), &format!("/subscriptions/{id}/pause"), &[])
        .await;
    app.store("alpha", "2 days", &[Stored::default(); 40]).await;
    app.store("alpha", "1 minute", &[Stored::default(); 30])
        .await;
    // A replay has sent this one ahead.
    deliver(&app, &id, 60, "delivered", 200).await;

    let mut expected: Vec<String> = (11..=80)
        .filter(|n| *n != 60)
        .map(|n| format!("alpha/{n} for shop"))
        .collect();
    expected.sort();
    assert_eq!(
        all_listed(&app, &ada, "/events?state=waiting").await,
        expected
    );

    let html = app
        .get(As::Browser(&ada), "/events?state=waiting")
        .await
        .text();
    assert!(
        !html.contains("type=\"checkbox\"") && !html.contains("/deliveries/cancel"),
        "{html}"
    );
}

#[tokio::test]
async fn every_failure_is_reached_beyond_the_counted_ones() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let history = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, failure, completed_at, next_attempt_at, attempts, cycle_attempts)
        select 'dlv_' || 10000 + n, $1, 'alpha', n, now() - interval '7 days' + n * interval '1 s',
            state, case state when 'failed' then 'exhausted' end,
            case when state <> 'pending' then now() end, now() + n * interval '1 s', 1, 1
        from generate_series(2, 4000) n, lateral (select
            case when n <= 1100 then 'failed' when n % 100 = 0 then 'pending' else 'delivered' end
        ) given (state)";
    app.db.execute(history, &[&id]).await;

    let mut rows = all_listed(&app, &ada, "/events?state=failures").await;
    assert_eq!(rows.len(), 1099 + 29);
    rows.dedup();
    assert_eq!(rows.len(), 1099 + 29);

    let text = page_text(&app.get(As::Browser(&ada), "/events?state=failures").await);
    assert_order(
        &text,
        &[
            "Failures 1,029+",
            "Retry all…",
            "alpha/4000, no longer stored",
        ],
    );
}

#[tokio::test]
async fn alerts_and_replays_from_other_sources_are_listed_within_the_permissions() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    for source in ["beta", "hooks.system"] {
        app.store(source, "1 minute", &[Stored::default()]).await;
    }
    let failures = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, failure, completed_at, from_other_source)
        select 'dlv_' || source, $1, source, sequence, received_at, 'failed', 'exhausted', now(),
            source <> 'alpha'
        from events";
    app.db.execute(failures, &[&id]).await;

    let olga = app
        .user("operator", "olga@example.com", &["alpha", "beta"])
        .await;
    let bob = app.user("member", "bob@example.com", &["beta"]).await;
    for (user, sources, tick_count) in [
        (&ada, &["alpha", "beta", "hooks.system"][..], 3),
        (&olga, &["alpha", "beta"], 1),
        (&bob, &["beta"], 0),
    ] {
        let html = app
            .get(As::Browser(user), "/events?state=failures")
            .await
            .text();

        let expected: Vec<_> = sources
            .iter()
            .map(|source| format!("{source}/1 for shop"))
            .collect();
        assert_eq!(listed(&html), expected);
        assert_eq!(
            html.matches("name=\"id\"").count(),
            tick_count,
            "{sources:?}"
        );
        assert_eq!(html.contains("Rejected"), tick_count == 3);
    }

    let own_page = app.get(As::Browser(&bob), "/deliveries/dlv_beta").await;
    assert_order(
        &page_text(&own_page),
        &["beta/1 → shop", "Not delivered to shop"],
    );
}

#[tokio::test]
async fn address_of_a_delivery_leads_to_its_event() {
    let Mixed { app, ada, shop } = mixed().await;

    let delivery = format!("/deliveries/dlv_{shop}_1");
    let event = format!("/events/alpha/1?recipient={shop}&tab=deliveries");
    let response = app.get(As::Browser(&ada), &delivery).await;
    assert_eq!(response.header("location"), Some(event.as_str()));
    assert_eq!(app.get(As::Browser(&ada), &event).await.status, 200);
}

#[tokio::test]
async fn histogram_counts_only_the_sources_of_its_reader() {
    let (app, ada) = open(&["a"; 3]).await;
    app.store("beta", "20 minutes", &[Stored::default(); 4])
        .await;
    let bob = app.user("member", "bob@example.com", &["alpha"]).await;
    let samples = "insert into samples (series, subject, at, value)
        select series, subject, date_trunc('minute', now()) - interval '30 minutes', 0
        from (values ('total', 'event_count'), ('event_count', 'alpha'), ('event_count', 'beta'))
            given (series, subject)";
    app.db.execute(samples, &[]).await;

    for (user, path, legend) in [
        (&ada, "/events?last=1h", "7 events Show all times"),
        (
            &ada,
            "/events?source=beta&last=1h",
            "4 events Show all times",
        ),
        (&bob, "/events?last=1h", "3 events Show all times"),
        (&bob, "/events", "3 events Last hour"),
        (
            &bob,
            "/events?source=beta&last=1h",
            "0 events Show all times",
        ),
    ] {
        assert_order(
            &page_text(&app.get(As::Browser(user), path).await),
            &[legend],
        );
    }
}

#[tokio::test]
async fn histogram_has_a_bar_for_each_increase_of_the_samples() {
    let (app, ada) = open(&["a"; 3]).await;
    let samples = "insert into samples (series, subject, at, value)
        select series, subject, date_trunc('minute', now()) - age::interval, value
        from (values ('total', 'event_count'), ('event_count', 'alpha')) kind (series, subject),
            (values ('50 minutes', 0), ('40 minutes', 1), ('20 minutes', 2)) sample (age, value)";
    app.db.execute(samples, &[]).await;

    for path in ["/events?last=1h", "/events?source=alpha&last=1h"] {
        let html = app.get(As::Browser(&ada), path).await.text();
        let (_, plot) = html.split_once("<svg class=\"plot\"").expect("a plot");
        let (bars, _) = plot.split_once("</figure>").expect("its end");
        assert_eq!(bars.matches("<a ").count(), 3, "{bars}");
    }
}

#[tokio::test]
async fn histogram_of_a_new_relay_has_the_events_before_its_first_sample() {
    let (app, ada) = open(&["a"; 3]).await;

    for (query, legend) in [
        ("last=7d", "3 events Show all times"),
        ("source=alpha&last=1h", "3 events Show all times"),
        ("from=9999-12-31T23:59:59", "0 events Show all times"),
        (
            "until=9999-12-31T23:59:59&last=1h",
            "3 events Show all times",
        ),
    ] {
        let page = app
            .get(As::Browser(&ada), &format!("/events?{query}"))
            .await;
        assert_order(&page_text(&page), &[legend]);
    }
}

#[tokio::test]
async fn histogram_claims_no_count_for_times_before_its_bars() {
    let (app, ada) = open(&["a"; 3]).await;
    app.store("beta", "10 days", &[Stored::default(); 4]).await;

    let today = OffsetDateTime::now_utc().date();
    let from = format!("from={}T00:00:00Z", today - Duration::days(12));
    let until = format!("until={}T00:00:00Z", today - Duration::days(8));
    let text_of = async |query: &str| {
        let path = format!("/events?{query}");
        page_text(&app.get(As::Browser(&ada), &path).await)
    };

    for query in [
        format!("{from}&{until}"),
        format!("{from}&until={}T00:00:00Z", today - Duration::days(3)),
        format!("{until}&state=delivered"),
        format!("{until}&type=a&counts=1"),
        until,
    ] {
        let text = text_of(&query).await;
        assert_order(&text, &["The chart shows only the last 7 days"]);
        assert!(!text.contains("0 events"), "{query}: {text}");
    }

    let partly_covered = text_of(&format!("{from}&source=alpha")).await;
    assert_order(
        &partly_covered,
        &["3 events The chart shows only the last 7 days"],
    );
}

#[tokio::test]
async fn counting_since_1970_reads_only_the_days_with_events() {
    let db = TestDb::create().await;
    let url = db.url_for("inspector");
    let link = Proxy::to_database(&url).await;
    let days_read = link.count(At::statement("events::RANGES"));

    let app = TestApp::on(db, &format!("database_url: {}", link.url(&url))).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("beta", "10 days", &[Stored::default(); 4]).await;

    let path = "/events?from=1970-01-01T00:00:00Z";
    let page = app.get(As::Browser(&ada), path).await.text();

    let menu_entry = r#"beta</span> <span class="end hint num">4</span>"#;
    assert!(page.contains(menu_entry), "{page}");
    assert!((1..10).contains(&days_read.fired()), "{days_read:?}");
}

#[tokio::test]
async fn retry_says_that_it_leaves_out_a_paused_subscription() {
    let Mixed { app, ada, shop } = mixed().await;
    app.form(Some(&ada), &format!("/subscriptions/{shop}/pause"), &[])
        .await;

    let plan = app
        .get(As::Browser(&ada), "/deliveries/retry?state=failures")
        .await;
    assert_order(
        &page_text(&plan),
        &[
            "Retry 2 deliveries",
            "Nothing is sent to shop until you resume it",
        ],
    );
}

#[tokio::test]
async fn targets_of_shortcuts_say_what_they_are() {
    let Mixed { app, ada, shop } = mixed().await;
    let path = format!("/events/alpha/1?state=failures&recipient={shop}");

    let active = app.get(As::Browser(&ada), &path).await.text();
    let recipients = attributes(&active, " data-retry-for=\"", "");
    assert_eq!(recipients.len(), 2);
    assert_eq!(recipients[0], shop);
    assert_eq!(attributes(&active, " data-key=\"", ""), ["1", "2", "3"]);

    app.form(Some(&ada), &format!("/subscriptions/{shop}/pause"), &[])
        .await;
    let paused = app.get(As::Browser(&ada), &path).await.text();
    assert_eq!(
        attributes(&paused, " data-retry-for=\"", ""),
        &recipients[1..]
    );
}

/// `older-link.js` relies on the link, on the exact time in a row, and on the cursor's format.
#[tokio::test]
async fn a_row_has_all_that_the_cursor_of_its_page_needs() {
    let (app, ada) = open(&["a"; 3]).await;
    let page = app.get(As::Browser(&ada), "/events").await.text();
    assert_eq!(attributes(&page, " id=\"", "older"), ["older"]);

    let (_, row) = page.split_once("value=\"alpha/2\"").expect("the row");
    let times = attributes(row, " datetime=\"", "");
    let at = OffsetDateTime::parse(&times[0], &Rfc3339).expect("a time");
    let key = format!(r#"[{},"alpha",3]"#, at.unix_timestamp_nanos());

    let path = format!("/events?cursor={}", URL_SAFE_NO_PAD.encode(key));
    let older = app.get(As::Browser(&ada), &path).await.text();
    assert_eq!(listed(&older), ["alpha/1", "alpha/2"]);
}

#[tokio::test]
async fn search_or_type_never_widens_a_bulk_action() {
    let Mixed { app, ada, .. } = mixed().await;
    let before = states(&app).await;

    for action in ["/deliveries/retry", "/deliveries/cancel"] {
        for (name, value) in [("type", "a"), ("q", "ch_18")] {
            let plan = format!("{action}?state=failures&{name}={value}");
            assert_eq!(app.get(As::Browser(&ada), &plan).await.status, 400);

            let fields = [("all", "1"), ("state", "failures"), (name, value)];
            assert_eq!(app.form(Some(&ada), action, &fields).await.status, 400);
        }
    }
    assert_eq!(states(&app).await, before);

    for (tab, offers_export) in [
        ("failures", false),
        ("waiting", false),
        ("undelivered", true),
    ] {
        let html = app
            .get(As::Browser(&ada), &format!("/events?state={tab}"))
            .await
            .text();
        assert_eq!(html.contains("/events/export"), offers_export, "{tab}");
        assert_eq!(html.contains("/events/replay?"), offers_export, "{tab}");
    }
}
