//! Tests the pages of deliveries: what they say, and what can be done there.

use crate::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::test_app::As;

#[tokio::test]
async fn backlog_is_sent_after_its_plan_and_starts_new_cycles() {
    let (app, ada) = open(&["a", "b", "a", "a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    for (sequence, state) in [(1, "failed"), (2, "pending"), (3, "pending"), (4, "pending")] {
        deliver(&app, &id, sequence, state, 500).await;
    }
    let path = format!("/deliveries/retry?subscription={id}");
    let page = app.get(As::Browser(&ada), &format!("/push/{id}")).await.text();
    assert!(page.contains(&format!("{path}\">Send backlog now")), "{page}");
    for statement in [
        r#"update push_subscriptions set filter = '{"type": "a"}'"#,
        "update deliveries set attempts = 2, cycle_attempts = 2",
        "update deliveries set state = 'processing', claim_token = gen_random_uuid(),
             claim_expires_at = now() + interval '1 hour' where sequence = 4",
    ] {
        app.db.execute(statement, &[]).await;
    }
    let plan = page_text(&app.get(As::Browser(&ada), &path).await);
    assert_order(&plan, &["Failed 1 Pending 2", "current filter excludes 1 of them"]);
    app.form(Some(&ada), "/deliveries/retry", &[("all", "1"), ("subscription", &id)]).await;
    let cycles = "select string_agg(state || cycle_attempts, ' ' order by sequence) from deliveries";
    assert_eq!(
        app.db.query_one(cycles, &[]).await.get::<_, &str>(0),
        "pending0 pending0 pending0 processing2"
    );
}

#[tokio::test]
async fn failed_deliveries_are_retried_by_selection_or_by_filter() {
    let (app, ada) = open(&["a", "b", "c", "d"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    for (sequence, state, status) in
        [(1, "failed", 503), (2, "failed", 500), (3, "pending", 500), (4, "delivered", 200)]
    {
        deliver(&app, &id, sequence, state, status).await;
    }
    let list = page_text(&app.get(As::Browser(&ada), "/deliveries").await);
    assert_order(
        &list,
        &[
            "Retry all 2 failed deliveries",
            "✓ Delivered",
            "Retrying: responded with 500",
            "Failed: responded with 500",
            "Failed: responded with 503",
        ],
    );
    let failed = app.get(As::Browser(&ada), "/deliveries?state=failed&last=1h").await.text();
    assert!(
        failed.contains(
            "<a class=\"button\" href=\"/deliveries/retry?state=failed&amp;last=1h\">Retry all that match this filter</a>"
        ),
        "{failed}"
    );
    let none = page_text(&app.get(As::Browser(&ada), "/deliveries?state=failed&last=15m").await);
    assert!(none.contains("No deliveries match this filter."), "{none}");
    let preview = app.get(As::Browser(&ada), "/deliveries/retry?last=1h&status=503").await;
    assert!(page_text(&preview).contains("Retry 1 failed delivery"), "{}", preview.text());
    assert!(preview.text().contains("name=\"from\""), "the period is fixed: {}", preview.text());

    // A selection may contain pending deliveries. Delivered ones are skipped.
    let rows = [1, 3, 4].map(|sequence| format!("dlv_{id}_{sequence}"));
    let chosen: Vec<_> = rows.iter().map(|row| ("id", row.as_str())).collect();
    let done = app.form(Some(&ada), "/deliveries/retry", &chosen).await;
    assert_eq!(done.header("location"), Some("/deliveries?done=retried&n=2"), "{}", done.text());
    let due = "select count(*) from deliveries where state = 'pending' and next_attempt_at <= now()";
    assert_eq!(app.db.query_one(due, &[]).await.get::<_, i64>(0), 2);
    // Nothing selected does not mean everything.
    assert_eq!(app.form(Some(&ada), "/deliveries/retry", &[("state", "failed")]).await.status, 400);
    let done = app.form(Some(&ada), "/deliveries/retry", &[("all", "1"), ("subscription", &id)]).await;
    assert_eq!(done.header("location"), Some("/deliveries?done=retried&n=1"));
    app.form(Some(&ada), &format!("/push/{id}/pause"), &[]).await;
    let paused = app.form(Some(&ada), "/deliveries/retry", &chosen[..1]).await;
    assert!(paused.status == 409 && paused.text().contains("resume it first"), "{}", paused.text());
}

#[tokio::test]
async fn delivery_page_shows_every_attempt_and_the_response() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let delivery = deliver(&app, &id, 1, "pending", 503).await;
    let text = page_text(&app.get(As::Browser(&ada), &format!("/deliveries/{delivery}")).await);
    assert_order(
        &text,
        &[
            "alpha/1 → warehouse",
            "Retrying warehouse. It responded with 503. Next attempt in",
            "(attempt 2 of 3).",
            "Retry now",
            "Cancel",
            "Attempts",
            "503 Service Unavailable",
            "{\"error\":\"maintenance\"}",
            "Planned",
            "Details",
            "http://127.0.0.1:9/hook",
        ],
    );
}

#[tokio::test]
async fn failing_receiver_needs_attention_before_a_delivery_is_given_up() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    deliver(&app, &id, 1, "pending", 503).await;
    app.db.execute("update subscription_cursors set failing_since = now(), last_status = 503", &[]).await;
    app.db.execute("update deliveries set next_attempt_at = now() + interval '210 minutes'", &[]).await;
    let overview = page_text(&app.get(As::Browser(&ada), "/").await);
    assert_order(
        &overview,
        &[
            "attention",
            "warehouse Failing for",
            "responds with 503 Service Unavailable.",
            "1 delivery is pending. Review",
        ],
    );
    let list = page_text(&app.get(As::Browser(&ada), "/deliveries").await);
    assert!(list.contains("Retrying: responded with 503, due again in 3 h"), "{list}");
}
