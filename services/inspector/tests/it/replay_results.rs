//! What the pages say about replays. No worker runs, so the tests write the results.

use crate::event_pages::page_text;
use crate::test_app::{As, Browser, Stored, TestApp};
use serde_json::json;

const PAGE: &str = "/events/replay-all?source=alpha";

/// Stores events, and then adds the subscription `shop`. Returns its id and an administrator.
pub async fn start(events: usize) -> (TestApp, Browser, String) {
    let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &vec![Stored::with_body(b"{}"); events])
        .await;

    let input = json!({"source": "alpha", "name": "shop", "url": "http://127.0.0.1:9/"});
    let created = app
        .call(As::Browser(&ada), "POST", "/api/push-subscriptions", input)
        .await;
    let id = created.json()["id"].as_str().expect("an id").to_owned();
    (app, ada, id)
}

/// Gives every pending delivery an attempt with this status.
pub async fn attempt(app: &TestApp, status: i32) {
    let sql = "with tried as (
            update deliveries set attempts = attempts + 1, cycle_attempts = cycle_attempts + 1,
                state = case when $1::int = 200 then 'delivered' else 'pending' end,
                completed_at = case when $1 = 200 then now() end
            where state = 'pending'
            returning id, attempts)
        insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
            status, url, worker, late)
        select id, attempts, gen_random_uuid(), now(), 1,
            case when $1 = 200 then 'succeeded' else 'http_error' end, $1, 'http://a/', 'w', false
        from tried";
    app.db.execute(sql, &[&status]).await;
}

/// Submits the form of a replay's page again.
async fn submit(app: &TestApp, user: &Browser, page: &str) -> String {
    let (_, form) = page.split_once("id=\"batches\"").expect(page);
    let (_, action) = form.split_once("action=\"").expect(page);
    let (action, _) = action.split_once('"').expect(page);
    let action = action.replace("&amp;", "&");
    app.form(Some(user), &action, &[]).await.text()
}

fn assert_page(page: &str, part: &str, continues: bool) {
    assert!(page.contains(part), "{part}: {page}");
    assert_eq!(page.contains("data-continues"), continues, "{page}");
}

#[tokio::test]
async fn page_counts_results_and_stops_when_a_batch_mostly_fails() {
    let (app, ada, id) = start(502).await;
    let form = [("first", "1"), ("last", "502"), ("to", id.as_str())];
    let page = app.form(Some(&ada), PAGE, &form).await.text();
    let page = submit(&app, &ada, &page).await;
    assert_page(&page, "<b>500</b> waiting", true);

    attempt(&app, 500).await;
    let page = submit(&app, &ada, &page).await;
    assert_page(
        &page,
        "500 of the first 500 deliveries to shop failed",
        false,
    );
    assert_page(&page, "most of the last batch failed", false);

    let all = json!({"subscription": id});
    app.call(As::Browser(&ada), "POST", "/api/deliveries/retry", all)
        .await;
    attempt(&app, 200).await;
    let page = submit(&app, &ada, &page).await;
    assert_page(&page, "<b>500</b> delivered (500 after a retry)", true);
    assert_page(&page, "<b>2</b> waiting", true);

    attempt(&app, 200).await;
    let page = submit(&app, &ada, &page).await;
    assert_page(&page, "<b>502</b> delivered (500 after a retry)", false);
    assert_page(&page, "All 502 were delivered to shop", false);
}

#[tokio::test]
async fn event_page_names_replays_and_stays_delivered_when_one_is_cancelled() {
    let (app, ada, id) = start(1).await;
    crate::push::deliveries(&app, &id, "pending", 1).await;
    let replay = async || {
        let path = "/api/events/alpha/1/replay";
        app.call(As::Browser(&ada), "POST", path, json!({"push": "all"}))
            .await;
    };
    for _ in 0..3 {
        attempt(&app, 200).await;
        replay().await;
    }

    let all = json!({"subscription": id});
    app.call(As::Browser(&ada), "POST", "/api/deliveries/cancel", all)
        .await;

    let page = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/1?tab=deliveries")
            .await,
    );
    for part in [
        "Delivered to shop replay cancelled",
        "Replay cancelled for shop",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert_eq!(page.matches("200 OK").count(), 2, "{page}");
    assert_eq!(page.matches(" · replay 200").count(), 1, "{page}");
    assert!(!page.contains("Not sent"), "{page}");
}

#[tokio::test]
async fn results_are_limited_to_a_batch_and_to_the_callers_sources() {
    let (app, ada, id) = start(1).await;
    let operator = app.user("operator", "own@example.com", &["alpha"]).await;
    let stranger = app.user("operator", "other@example.com", &["beta"]).await;

    for (user, source, count, status) in [
        (&ada, "alpha", 500, 200),
        (&ada, "alpha", 501, 400),
        (&operator, "alpha", 1, 200),
        (&stranger, "alpha", 1, 404),
        (&stranger, "beta", 1, 404),
    ] {
        let events: Vec<i64> = (1..=count).collect();
        let request = json!({"source": source, "subscription": id, "events": events});
        let response = app
            .call(
                As::Browser(user),
                "POST",
                "/api/events/replay-results",
                request,
            )
            .await;
        assert_eq!(response.status, status, "{source} {count}");
    }
}
