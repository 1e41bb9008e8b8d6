//! Tests the pages of deliveries: what they say, and what can be done there.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::As;

#[tokio::test]
async fn failed_deliveries_are_retried_by_selection_or_by_filter() {
    let (app, ada) = open(&["a", "b", "c", "d"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    for (sequence, state, status) in [
        (1, "failed", 503),
        (2, "failed", 500),
        (3, "pending", 500),
        (4, "delivered", 200),
    ] {
        deliver(&app, &id, sequence, state, status).await;
    }

    let list = page_text(
        &app.get(As::Browser(&ada), "/events?state=failures&last=1h")
            .await,
    );
    assert_order(
        &list,
        &[
            "Cancel all…",
            "Retry all 3…",
            "500 · retry in",
            "500 · given up",
            "503 · given up",
        ],
    );

    let none = page_text(
        &app.get(As::Browser(&ada), "/events?state=failures&last=15m")
            .await,
    );
    assert!(
        none.contains("No events match") && !none.contains("Retry all"),
        "{none}"
    );

    let preview = app
        .get(As::Browser(&ada), "/deliveries/retry?last=1h&status=503")
        .await;
    assert!(
        page_text(&preview).contains("Retry 1 delivery"),
        "{}",
        preview.text()
    );
    assert!(
        preview.text().contains("name=\"from\""),
        "the period is fixed: {}",
        preview.text()
    );

    // A selection may contain pending deliveries. Delivered ones are skipped.
    let rows = [1, 3, 4].map(|sequence| format!("dlv_{id}_{sequence}"));
    let chosen: Vec<_> = rows.iter().map(|row| ("id", row.as_str())).collect();
    let done = app.form(Some(&ada), "/deliveries/retry", &chosen).await;
    let location = done.header("location").expect("a redirect");
    let outcome = page_text(&app.get(As::Browser(&ada), location).await);
    assert_order(&outcome, &["Sending 2 deliveries"]);
    let due =
        "select count(*) from deliveries where state = 'pending' and next_attempt_at <= now()";
    assert_eq!(app.db.query_one(due, &[]).await.get::<_, i64>(0), 2);

    // Nothing selected does not mean everything.
    let response = app
        .form(Some(&ada), "/deliveries/retry", &[("state", "failed")])
        .await;
    assert_eq!(response.status, 400);

    let done = app
        .form(
            Some(&ada),
            "/deliveries/retry",
            &[("all", "1"), ("subscription", &id)],
        )
        .await;
    let location = done.header("location").expect("a redirect");
    let outcome = page_text(&app.get(As::Browser(&ada), location).await);
    assert_order(&outcome, &["Sending 1 delivery"]);

    app.form(Some(&ada), &format!("/subscriptions/{id}/pause"), &[])
        .await;
    let ticked = format!("/deliveries/retry?id={}", rows[0]);
    let plan = page_text(&app.get(As::Browser(&ada), &ticked).await);
    assert_order(
        &plan,
        &["Nothing to retry", "warehouse until you resume it"],
    );
}

#[tokio::test]
async fn delivery_page_shows_every_attempt_and_the_response() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let delivery = deliver(&app, &id, 1, "pending", 503).await;

    let text = page_text(
        &app.visit(As::Browser(&ada), &format!("/deliveries/{delivery}"))
            .await,
    );

    assert_order(
        &text,
        &[
            "Not delivered to warehouse It responded with 503. Next attempt in",
            "(attempt 2 of 3).",
            "Retry now Cancel",
            "{\"error\":\"maintenance\"}",
            "http://127.0.0.1:9/hook",
            "503 Service Unavailable",
            "Planned",
            "Details of the delivery to warehouse",
        ],
    );
}
