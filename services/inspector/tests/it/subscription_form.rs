//! Tests the form of a subscription, its command, and the page that follows it.

use crate::support::event_pages::{assert_order, open, page_text};
use crate::support::subscription_form::URL;
use crate::support::test_app::{As, Stored};

#[tokio::test]
async fn test_needs_a_click_and_an_event_that_the_filter_matches() {
    let (app, ada) = open(&["a", "b"]).await;
    app.store("beta", "1 minute", &[Stored::default(); 3]).await;
    let fields = [("source", "alpha"), ("url", URL), ("where", "type=a")];

    let created = app.form(Some(&ada), "/subscriptions", &fields).await.text();
    assert_eq!(created.matches("name=\"sequence\"").count(), 1);
    let deliveries = "select coalesce(string_agg(source || sequence, ' '), '') from deliveries";
    app.db.wait_for(deliveries, "").await;

    let row = app.db.query_one("select id from subscriptions", &[]).await;
    let path = format!("/subscriptions/{}/test-delivery", row.get::<_, &str>(0));
    assert!(created.contains(&format!("action=\"{path}\"")), "{created}");
    for (sequence, is_sent) in [("2", false), ("3", false), ("1", true)] {
        let response = app.form(Some(&ada), &path, &[("sequence", sequence)]).await;
        assert_eq!(response.status == 303, is_sent, "{sequence}");
    }
    app.db.wait_for(deliveries, "alpha1").await;

    let sent = app.form(Some(&ada), &path, &[("sequence", "1")]).await;
    let result = sent.header("location").expect("the result's page");
    let result = page_text(&app.get(As::Browser(&ada), result).await);
    assert!(result.contains("push-worker: Not running."), "{result}");
}

#[tokio::test]
async fn reloading_the_response_creates_no_second_subscription() {
    let (app, ada) = open(&["a"]).await;
    let fields = [("source", "alpha"), ("url", URL), ("name", "")];
    assert_eq!(
        app.form(Some(&ada), "/subscriptions", &fields).await.status,
        200
    );

    let again = app.form(Some(&ada), "/subscriptions", &fields).await;

    assert_eq!(again.status, 400);
    assert!(again.text().contains("alpha-handler</code> already sends"));
    let other_events = [&fields[..], &[("where", "type=a")]].concat();
    assert_eq!(
        app.form(Some(&ada), "/subscriptions", &other_events)
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn only_the_first_subscription_is_offered_the_stored_events() {
    let (app, ada) = open(&["a", "b"]).await;
    let form = async || {
        let path = "/subscriptions/new?source=alpha";
        page_text(&app.get(As::Browser(&ada), path).await)
    };

    let offer = "alpha has stored 2 events that no subscription has received.";
    assert_order(&form().await, &["All stored events", offer, "More options"]);

    let fields = [("source", "alpha"), ("url", URL), ("start", "0")];
    let created = page_text(&app.form(Some(&ada), "/subscriptions", &fields).await);
    assert!(!created.contains(offer), "{created}");
    let cursor = "select cursor from subscription_cursors";
    app.db.wait_for(cursor, "0").await;

    let second = form().await;
    assert!(!second.contains(offer), "{second}");
    assert_order(&second, &["More options", "All stored events"]);
}

#[tokio::test]
async fn skipped_events_are_offered_again_without_the_event_of_the_test() {
    let (app, ada) = open(&["a", "b", "c"]).await;
    let fields = [("source", "alpha"), ("url", URL), ("start", "latest")];
    let created = app.form(Some(&ada), "/subscriptions", &fields).await.text();

    let row = app.db.query_one("select id from subscriptions", &[]).await;
    let test = format!("/subscriptions/{}/test-delivery", row.get::<_, &str>(0));
    app.form(Some(&ada), &test, &[("sequence", "3")]).await;
    let deliver = "update deliveries set state = 'delivered', completed_at = now()";
    app.db.execute(deliver, &[]).await;

    let link = "/events/replay?source=alpha&state=none";
    assert!(created.contains(&link.replace('&', "&amp;")), "{created}");
    let plan = page_text(&app.get(As::Browser(&ada), link).await);
    assert!(plan.contains("2 events"), "{plan}");
}
