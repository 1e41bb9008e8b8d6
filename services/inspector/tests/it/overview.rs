//! Tests the overview: what needs attention, the subscriptions and the plots.

use crate::support::event_pages::{assert_order, page_text};
use crate::support::overview::{EVENT, LOOPBACK, add_process, overview, reject, subscribe};
use crate::support::test_app::{As, TestApp};

#[tokio::test]
async fn trouble_is_listed_with_the_most_urgent_first() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "10 minutes", &[EVENT]).await;
    add_process(&app, "ingest", "1 hour", "-1 hour").await;
    add_process(&app, "subscribe", "1 day", "5 minutes").await;
    subscribe(&app, &ada, "shop", "failed").await;
    reject(&app, "beta", "5 minutes").await;
    reject(&app, "beta", "6 minutes").await;
    reject(&app, "alpha", "3 minutes").await;
    app.store("beta", "1 minute", &[EVENT]).await;
    let from_provider = "insert into source_rejections (source, requests, total, first_at, last_at,
            last_status, last_reason, provider_requests, provider_last_at, provider_last_reason)
         values ('beta', 2, 2, now(), now(), 401, 'stale', 2, now(), 'stale')";
    app.db.execute(from_provider, &[]).await;

    let page = page_text(&app.get(As::Browser(&ada), "/").await);
    let order = [
        "4 things need attention",
        "push-worker Not running.",
        "shop 1 delivery was given up.",
        "subscribe Not responding.",
        "2 requests were rejected: ",
        "SubscriptionDelivered",
    ];
    let places: Vec<Option<usize>> = order.iter().map(|text| page.find(text)).collect();
    assert!(
        places.iter().all(Option::is_some) && places.is_sorted(),
        "{places:?}: {page}"
    );

    let advice = page_text(&app.get(As::Browser(&ada), "/sources/beta").await);
    assert_order(
        &advice,
        &[
            "The sender seems to be the provider.",
            "The clock is wrong.",
        ],
    );

    let day = app.get(As::Browser(&ada), "/?span=day").await.text();
    assert!(day.contains("4 things need attention"), "{day}");

    for name in ["two", "three"] {
        subscribe(&app, &ada, name, "failed").await;
    }
    let page = overview(&app, &ada).await;
    assert!(
        page.contains("6 things need attention") && page.contains("and 1 more"),
        "{page}"
    );
}
