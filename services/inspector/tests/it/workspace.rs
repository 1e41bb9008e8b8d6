//! Tests what the tabs of the workspace list and count, and what their bulk buttons change.

use crate::support::event_pages::{assert_order, page_text};
use crate::support::test_app::As;
use crate::support::workspace::{Mixed, listed, mixed, states};

#[tokio::test]
async fn tabs_list_and_count_one_row_for_each_subscription() {
    let Mixed { app, ada, shop } = mixed().await;
    let page = async |query: &str| {
        app.get(As::Browser(&ada), &format!("/events?{query}"))
            .await
    };

    let shop_only = format!("subscription={shop}");
    for (query, expected) in [
        ("push=failed", "1 billing, 1 shop, 2 shop, 3 shop"),
        ("push=failed&type=a", "1 billing, 1 shop, 3 shop"),
        ("push=failed&q=ch_18", "1 billing, 1 shop, 2 shop, 3 shop"),
        ("push=failed&q=ch_19", ""),
        ("push=failed&source=beta", ""),
        ("push=failed&last=15m", ""),
        (
            &format!("push=failed&{shop_only}&cause=503"),
            "1 shop, 3 shop",
        ),
        (
            "push=pending",
            "3 billing, 4 billing, 4 shop, 5 billing, 5 shop, 6 billing",
        ),
        ("push=pending&type=b", "4 billing, 4 shop, 6 billing"),
        (&format!("push=pending&{shop_only}"), "4 shop, 5 shop"),
        ("push=pending&last=15m", ""),
    ] {
        let rows = listed(&page(query).await.text()).join(", ");
        assert_eq!(
            rows.replace("alpha/", "").replace(" for", ""),
            expected,
            "{query}"
        );
    }

    assert_order(
        &page_text(&page("").await),
        &["All 6", "Failures 4", "Waiting 6"],
    );
    assert_order(
        &page_text(&page(&format!("push=failed&{shop_only}")).await),
        &[
            "Failures 3",
            "Waiting 2",
            "503 maintenance 2",
            "2 retrying, 1 given up",
        ],
    );

    assert_order(
        &page_text(&page("push=failed").await),
        &["shop 3 See why", "billing 1 See why"],
    );

    // The counts of a search never delay its list.
    let search = page_text(&page("type=a").await);
    assert!(
        !search.contains("Failures 3") && search.contains("Count the matches"),
        "{search}"
    );
    assert_order(
        &page_text(&page("type=a&counts=1").await),
        &["All 3", "Failures 3", "Waiting 3", "3 matching events"],
    );
}

#[tokio::test]
async fn search_or_type_never_widens_a_bulk_action() {
    let Mixed { app, ada, .. } = mixed().await;
    let before = states(&app).await;

    for action in ["/deliveries/retry", "/deliveries/cancel"] {
        for (name, value) in [("type", "a"), ("q", "ch_18")] {
            let plan = format!("{action}?push=failed&{name}={value}");
            assert_eq!(app.get(As::Browser(&ada), &plan).await.status, 400);

            let fields = [("all", "1"), ("push", "failed"), (name, value)];
            assert_eq!(app.form(Some(&ada), action, &fields).await.status, 400);
        }
    }
    assert_eq!(states(&app).await, before);

    for (tab, offers_export) in [("failed", false), ("pending", false), ("undelivered", true)] {
        let html = app
            .get(As::Browser(&ada), &format!("/events?push={tab}"))
            .await
            .text();
        assert_eq!(html.contains("/events/export"), offers_export, "{tab}");
        assert_eq!(html.contains("/events/replay?"), offers_export, "{tab}");
    }
}
