//! Tests what the tabs of the workspace list and count, and what their bulk buttons change.

use crate::support::event_pages::{assert_order, page_text};
use crate::support::test_app::As;
use crate::support::workspace::{Mixed, listed, mixed};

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
