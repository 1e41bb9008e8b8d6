//! Tests the pages of events: what they say, and what can be done there.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::{As, Stored, TestApp};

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
async fn events_are_compared_field_by_field() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    let headers = [("Authorization", "Bearer s3cret"), ("X-Region", "eu")];
    let charge = Stored {
        kind: Some("charge"),
        headers: &headers,
        body: br#"{"amount":1099,"coupon":"SPRING","ok":true}"#,
        ..Stored::default()
    };
    let other = Stored {
        kind: Some("other"),
        ..charge
    };
    let next = Stored {
        body: br#"{"amount":2599,"refund":"re_18","ok":true}"#,
        ..charge
    };
    app.store("alpha", "1 hour", &[charge, other, next]).await;
    app.store(
        "beta",
        "1 hour",
        &[Stored {
            body: b"\xff",
            ..other
        }],
    )
    .await;
    app.indexed().await;

    // Without `with`, it is the previous event of the same type.
    let page = app.get(As::Browser(&ada), "/events/alpha/3/compare").await;
    let text = page_text(&page);
    assert_order(
        &text,
        &[
            "alpha/3 compared with alpha/1 (2 ms earlier)",
            "3 differences, 3 fields the same",
            "amount 1099 2599",
            "refund \"re_18\"",
            "coupon \"SPRING\"",
        ],
    );
    assert!(!page.text().contains("s3cret"));

    let first = page_text(&app.get(As::Browser(&ada), "/events/alpha/1/compare").await);
    assert!(
        first.contains("There is no earlier event of this type."),
        "{first}"
    );

    let across = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/3/compare?with=beta/1")
            .await,
    );
    assert!(across.contains("compared with beta/1"), "{across}");

    for (path, status) in [
        ("?with=beta/1", 404),
        ("?with=9", 404),
        ("?with=x", 404),
        ("?with=2", 200),
    ] {
        let response = app
            .get(
                As::Browser(&member),
                &format!("/events/alpha/3/compare{path}"),
            )
            .await;
        assert_eq!(response.status, status, "{path}");
    }

    let picked = app
        .get(As::Browser(&ada), "/events/compare?id=alpha/3&id=alpha/2")
        .await;
    assert_eq!(
        picked.header("location"),
        Some("/events/alpha/3/compare?with=2")
    );

    let response = app
        .get(As::Browser(&ada), "/events/compare?id=alpha/3")
        .await;
    assert_eq!(response.status, 400);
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
