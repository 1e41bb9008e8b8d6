//! What the pages say about replays. No worker runs, so the tests write the results.

use crate::support::replay_results::{attempt, start};
use crate::support::test_app::{As, Browser, TestApp};
use serde_json::json;

const PAGE: &str = "/events/replay?source=alpha";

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
