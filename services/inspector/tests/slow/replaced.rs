//! Tests how replaced and waiting deliveries appear, and what operators can do to them. No
//! worker runs.

use crate::support::replaced::Burst;
use crate::support::test_app::As;
use hooks_push_api::Debounce;
use serde_json::json;

#[tokio::test]
async fn only_a_retry_of_the_delivery_itself_ends_its_period() {
    let burst = Burst::start().await;

    let all = json!({"subscription": burst.subscription});
    let result = burst.post("/api/deliveries/retry", all).await;
    assert!(result.contains(r#""count":0"#), "{result}");

    for action in ["pause", "resume"] {
        let path = format!("/api/subscriptions/{}/{action}", burst.subscription);
        burst.post(&path, json!({})).await;
    }
    assert!(burst.is_in_period().await);

    burst
        .post("/api/deliveries/retry", json!({"ids": ["dlv_2"]}))
        .await;
    assert!(!burst.is_in_period().await);
}

#[tokio::test]
async fn retry_behind_another_delivery_ends_the_period_and_keeps_the_order() {
    let burst = Burst::start().await;
    for advance_key in [
        "update deliveries set next_attempt_at = null where id = 'dlv_2'",
        "update deliveries
         set state = 'pending', completed_at = null, next_attempt_at = now(), replayed = true
         where id = 'dlv_1'",
    ] {
        burst.app.db.execute(advance_key, &[]).await;
    }

    burst
        .post("/api/deliveries/retry", json!({"ids": ["dlv_2"]}))
        .await;

    let delivery = burst.get("/api/deliveries/dlv_2").await;
    assert_eq!(
        delivery["status_message"],
        "Waiting for alpha/1, which is sent first."
    );
    let has_ended = "select period_ends_at <= now() from deliveries where id = 'dlv_2'";
    assert!(
        burst
            .app
            .db
            .query_one(has_ended, &[])
            .await
            .get::<_, bool>(0)
    );
}

#[tokio::test]
async fn offers_to_send_a_failed_delivery_again_warn_only_with_debounce() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let fail = "update deliveries set state = 'failed', failure = 'exhausted', replaced_by = null
        where id = 'dlv_1'";
    burst.app.db.execute(fail, &[]).await;
    let has_warning = async |path: &str| {
        let response = burst.app.visit(As::Browser(&ada), path).await;
        assert_eq!(response.status, 200, "{path}");
        response.text().contains(Debounce::RESEND_WARNING)
    };

    let offers = [
        "/deliveries/retry?id=dlv_1",
        "/deliveries/dlv_1",
        "/events/alpha/2/replay",
        "/events/replay?id=alpha/1",
        "/events/replay?source=alpha",
    ];
    for path in offers {
        assert!(has_warning(path).await, "{path}");
    }
    assert!(!has_warning("/events?state=waiting").await);

    let plan_has_note = async || {
        let plan = burst
            .app
            .get(As::Browser(&ada), "/deliveries/retry?state=failed")
            .await;
        plan.text().contains(Debounce::BULK_RETRY_NOTE)
    };
    assert!(plan_has_note().await);

    let problems = burst.get("/api/problems").await.to_string();
    assert!(problems.contains(Debounce::BULK_RETRY_NOTE), "{problems}");

    burst.post("/api/deliveries/dlv_2/cancel", json!({})).await;
    let page = burst.app.visit(As::Browser(&ada), "/events/alpha/2").await;
    assert!(page.text().contains("/events/replay?id=alpha/2"));

    let remove = "update subscriptions set debounce = null";
    burst.app.db.execute(remove, &[]).await;
    assert!(!plan_has_note().await);
    for path in offers {
        assert!(!has_warning(path).await, "{path}");
    }
}

#[tokio::test]
async fn page_says_what_a_bulk_retry_has_replaced() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let fail = "update deliveries set state = 'failed', failure = 'exhausted', replaced_by = null,
            matched_filter_id = (select filter_id from subscription_cursors)
        where id = 'dlv_1'";
    burst.app.db.execute(fail, &[]).await;

    let done = burst
        .app
        .form(Some(&ada), "/deliveries/retry", &[("all", "1")])
        .await;

    let path = done.header("location").expect("a redirect");
    let page = burst.app.get(As::Browser(&ada), path).await.text();
    assert!(page.contains("and not sent: 1 delivery."), "{page}");
}

#[tokio::test]
async fn tab_cancelled_lists_a_replaced_event_and_offers_no_replay_of_all() {
    let burst = Burst::start().await;
    let ada = burst.app.user("admin", "ada@example.com", &[]).await;

    let page = burst
        .app
        .get(As::Browser(&ada), "/events?state=cancelled")
        .await
        .text();
    assert!(
        page.contains("replaced by alpha/2") && !page.contains("Replay all"),
        "{page}"
    );
    assert_eq!(
        burst.get("/api/events?state=cancelled").await["items"],
        json!([])
    );
}
