//! Tests the form of a subscription, its command, and the page that follows it.

use crate::support::event_pages::{open, page_text};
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
