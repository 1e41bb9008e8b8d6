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
        ("state=failures", "1 billing, 1 shop, 2 shop, 3 shop"),
        ("state=failures&type=a", "1 billing, 1 shop, 3 shop"),
        (
            "state=failures&q=ch_18",
            "1 billing, 1 shop, 2 shop, 3 shop",
        ),
        ("state=failures&q=ch_19", ""),
        ("state=failures&source=beta", ""),
        ("state=failures&last=15m", ""),
        (
            &format!("state=failures&{shop_only}&cause=503"),
            "1 shop, 3 shop",
        ),
        (
            "state=waiting",
            "3 billing, 4 billing, 4 shop, 5 billing, 5 shop, 6 billing",
        ),
        ("state=waiting&type=b", "4 billing, 4 shop, 6 billing"),
        (&format!("state=waiting&{shop_only}"), "4 shop, 5 shop"),
        ("state=waiting&last=15m", ""),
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
        &page_text(&page(&format!("state=failures&{shop_only}")).await),
        &[
            "Failures 3",
            "Waiting 2",
            "503 maintenance 2",
            "2 retrying, 1 given up",
        ],
    );

    assert_order(
        &page_text(&page("state=failures").await),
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
