//! What the pages say about replays. No worker runs, so the tests write the results.

use crate::support::event_pages::page_text;
use crate::support::replay_results::{attempt, start};
use crate::support::test_app::As;
use hooks_testkit::relay::replay_request;
use serde_json::json;

#[tokio::test]
async fn event_page_names_replays_and_stays_delivered_when_one_is_cancelled() {
    let (app, ada, id) = start(1).await;
    crate::support::push::deliveries(&app, &id, "pending", 1).await;
    let replay = async || {
        let request = replay_request("alpha/1", json!("all"));
        app.call(As::Browser(&ada), "POST", "/api/events/replay", request)
            .await;
    };
    for _ in 0..3 {
        attempt(&app, 200).await;
        replay().await;
    }

    let all = json!({"subscription": id});
    app.call(As::Browser(&ada), "POST", "/api/deliveries/cancel", all)
        .await;

    let page = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/1?tab=deliveries")
            .await,
    );
    for part in [
        "Delivered to shop replay cancelled",
        "Replay cancelled for shop",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert_eq!(page.matches("200 OK").count(), 2, "{page}");
    assert_eq!(page.matches(" · replay 200").count(), 1, "{page}");
    assert!(!page.contains("Not sent"), "{page}");
}
