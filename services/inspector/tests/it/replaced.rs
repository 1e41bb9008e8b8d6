//! Tests how replaced and waiting deliveries appear, and what operators can do to them. No
//! worker runs.

use crate::support::replaced::Burst;
use crate::support::test_app::As;
use hooks_testkit::relay::replay_request;
use serde_json::{Value, json};

#[tokio::test]
async fn replaced_event_links_to_the_newer_one_and_is_neither_missing_nor_delivered() {
    let burst = Burst::start().await;
    let delivery = burst.get("/api/deliveries/dlv_1").await;
    assert_eq!(delivery["replaced_by"], 2);
    assert_eq!(delivery["status_message"], "Replaced by alpha/2.");

    let ada = burst.app.user("admin", "ada@example.com", &[]).await;
    let link = r#"Replaced by <a href="/events/alpha/2">alpha/2</a>"#;
    for path in ["/deliveries/dlv_1", "/events/alpha/1"] {
        let page = burst.app.visit(As::Browser(&ada), path).await.text();
        assert!(page.contains(link), "{path}");
    }

    for (path, is_shown) in [
        ("/events", true),
        ("/events?state=cancelled", true),
        ("/events?state=undelivered", false),
        ("/events?state=delivered", false),
        ("/events?state=none", false),
    ] {
        let response = burst.app.visit(As::Browser(&ada), path).await;
        assert_eq!(response.status, 200, "{path}");
        assert_eq!(
            response.text().contains("replaced by alpha/2"),
            is_shown,
            "{path}"
        );
    }

    let to = replay_request("alpha/1", json!([burst.subscription]));
    burst.post("/api/events/replay", to).await;
    let delivery = burst.get("/api/deliveries/dlv_1").await;
    assert_eq!(delivery["state"], "pending");
    assert_eq!(delivery["replaced_by"], Value::Null);
}
