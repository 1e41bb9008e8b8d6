//! Tests the pages of events: what they say, and what can be done there.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::As;

#[tokio::test]
async fn event_page_starts_with_the_result_and_retries_from_there() {
    let (app, ada) = open(&["charge.succeeded"]).await;
    let warehouse = subscribe(&app, &ada, "warehouse", "latest").await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    let failed = deliver(&app, &warehouse, 1, "failed", 503).await;
    deliver(&app, &shop, 1, "delivered", 200).await;

    let page = app
        .get(As::Browser(&ada), "/events/alpha/1?state=failures")
        .await;

    let text = page_text(&page);
    assert_order(
        &text,
        &[
            "Replay…",
            "Not delivered to warehouse It responded with 503. Given up after 1 attempt.",
            "Retry now",
            "{\"error\":\"maintenance\"}",
            "Delivered to shop 3 ms",
            "Payload",
            "\"id\": \"ch_18\",",
            "Timeline",
        ],
    );
    assert_order(
        &page_text(
            &app.get(As::Browser(&ada), "/events/alpha/1?tab=deliveries")
                .await,
        ),
        &[
            "Received from 203.0.113.9",
            "warehouse 127.0.0.1 503 3 ms",
            "503 Service Unavailable",
            "Gave up on warehouse",
        ],
    );
    assert!(!page.text().contains("s3cret"));

    // The page remains, with the filter of its list.
    let retry = format!("/deliveries/{failed}/retry?state=failures&back=event");
    assert!(
        page.text().contains(&retry.replace('&', "&amp;")),
        "{}",
        page.text()
    );

    let done = app.form(Some(&ada), &retry, &[]).await;
    assert_eq!(
        done.header("location"),
        Some("/events/alpha/1?state=failures&done=retried")
    );

    let text = page_text(
        &app.get(
            As::Browser(&ada),
            "/events/alpha/1?done=retried&tab=deliveries",
        )
        .await,
    );
    assert_order(
        &text,
        &[
            "Retry started.",
            "Waiting for warehouse It responded with 503. Sending next.",
        ],
    );

    let elsewhere = app
        .form(
            Some(&ada),
            &format!("/deliveries/{failed}/cancel?back=https://evil.example"),
            &[],
        )
        .await;
    assert_eq!(
        elsewhere.header("location"),
        Some(format!("/deliveries/{failed}?done=cancelled").as_str())
    );
}

#[tokio::test]
async fn selected_events_are_replayed_to_one_target() {
    let (app, ada) = open(&["a", "b", "c"]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;

    let plan = page_text(
        &app.get(As::Browser(&ada), "/events/replay?id=alpha/1&id=alpha/3")
            .await,
    );
    assert_order(
        &plan,
        &[
            "Replay 2 events",
            "even if it has accepted them before",
            "warehouse 2 events",
            "All subscriptions 2 deliveries",
        ],
    );
    assert!(!plan.contains("Listeners"), "{plan}");

    let chosen = [
        ("id", "alpha/1"),
        ("id", "alpha/3"),
        ("id", "alpha/99"),
        ("to", &id),
    ];
    let replay = "/events/replay?source=alpha";
    let results = page_text(&app.form(Some(&ada), replay, &chosen).await);
    for part in ["Queued 2 events.", "0 delivered 2 waiting"] {
        assert!(results.contains(part), "{results}");
    }

    let rows = app
        .db
        .query("select sequence from deliveries order by sequence", &[])
        .await;
    assert_eq!(
        rows.iter().map(|row| row.get(0)).collect::<Vec<i64>>(),
        [1, 3]
    );

    let member_page = page_text(
        &app.get(As::Browser(&member), "/events/replay?id=alpha/1")
            .await,
    );
    assert!(
        member_page.contains("Listeners 0 connected") && !member_page.contains("All subscriptions"),
        "{member_page}"
    );
    assert_eq!(app.form(Some(&member), replay, &chosen).await.status, 403);
    let several = "/events/replay?id=alpha/1&id=alpha/3";
    assert_eq!(app.get(As::Browser(&member), several).await.status, 403);

    for wrong in [
        &[("to", "all")][..],
        &[("id", "alpha/x"), ("to", "all")],
        &[("id", "alpha/1")],
    ] {
        assert!(
            matches!(app.form(Some(&ada), replay, wrong).await.status, 400 | 404),
            "{wrong:?}"
        );
    }
}
