//! Tests what the API and the pages show of an erased event.

use crate::support::event_pages::{open, page_text, subscribe};
use crate::support::live::{listen, message};
use crate::support::test_app::{As, Stored, TestApp};
use hooks_testkit::relay::replay_request;
use serde_json::{Value, json};
use std::time::Duration;

async fn erase(app: &TestApp, sequence: i64) {
    app.db
        .execute(
            "select erase_events('{alpha}', array[$1::bigint])",
            &[&sequence],
        )
        .await;
}

#[tokio::test]
async fn erased_event_shows_what_remains_and_cannot_be_sent() {
    hooks_outgoing::script::use_executable(env!("CARGO_BIN_EXE_hooks-inspector"));
    let (app, ada) = open(&["paid", "paid"]).await;
    let subscription = subscribe(&app, &ada, "shop", "latest").await;

    let post = async |path, body| app.call(As::Browser(&ada), "POST", path, body).await;
    let to_all = replay_request("alpha/2", json!("all"));
    let to_listeners = "/api/events/alpha/2/replay-to-listeners";
    assert_eq!(post("/api/events/replay", to_all.clone()).await.status, 200);
    assert_eq!(post(to_listeners, Value::Null).await.status, 204);
    assert!(page_text(&app.get(As::Browser(&ada), "/events/alpha/2").await).contains("ch_18"));

    erase(&app, 2).await;

    let event = app
        .get(As::Browser(&ada), "/api/events/alpha/2")
        .await
        .json();
    assert!(
        event["erased_at"].is_string() && event["event_type"] == "paid",
        "{event}"
    );
    assert!(
        event["body"] == "" && event["path"] == "" && event["headers"] == json!([]),
        "{event}"
    );

    let listed = app
        .get(As::Browser(&ada), "/api/events?source=alpha")
        .await
        .json();
    assert!(
        listed["items"][0]["erased_at"].is_string() && listed["items"][1]["erased_at"].is_null(),
        "{listed}"
    );

    let page = page_text(&app.get(As::Browser(&ada), "/events/alpha/2").await);
    for part in [
        "This event was erased",
        "Cancelled, because the event was erased",
        "Event id",
    ] {
        assert!(
            page.contains(part) && !page.contains("ch_18"),
            "{part}: {page}"
        );
    }

    let rejected = [
        app.get(As::Browser(&ada), "/api/events/alpha/2/body").await,
        post(to_listeners, Value::Null).await,
        app.form(Some(&ada), "/events/alpha/2/replay", &[("to", "all")])
            .await,
    ];
    for response in rejected {
        assert!(
            response.status == 410 && response.text().contains("event_erased"),
            "{}",
            response.text()
        );
    }

    let batch = post("/api/events/replay", to_all).await.json();
    assert_eq!(batch["subscriptions"][0]["queued"], json!([]), "{batch}");

    let response = app
        .get(As::Browser(&ada), "/events/alpha/1/compare?with=2")
        .await;
    assert_eq!(response.status, 410);

    let script = json!({"transform": "function handler(webhook) { return webhook; }"});
    let preview = app
        .call(
            As::Browser(&ada),
            "POST",
            &format!("/api/subscriptions/{subscription}/preview"),
            script,
        )
        .await;
    let preview = preview.json();
    let shown: Vec<&Value> = preview["events"]
        .as_array()
        .expect("events")
        .iter()
        .map(|e| &e["sequence"])
        .collect();
    assert_eq!(shown, [1]);

    let member = app.user("member", "bob@example.com", &["beta"]).await;
    for path in [
        "/events/alpha/2",
        "/api/events/alpha/2",
        "/api/events/alpha/2/body",
    ] {
        assert_eq!(
            app.get(As::Browser(&member), path).await.status,
            404,
            "{path}"
        );
    }
}

#[tokio::test]
async fn live_stream_reports_an_erasure_without_the_former_path() {
    let (app, ada) = open(&["paid"]).await;
    let mut stream = listen(&app, &ada, "/api/events/live?source=alpha").await;

    app.store("alpha", "1 second", &[Stored::with_body(b"{}")])
        .await;
    let received = message(&mut stream, Duration::from_secs(20))
        .await
        .expect("the event");
    assert!(received.contains("&n="), "{received}");

    erase(&app, 2).await;
    let changed = message(&mut stream, Duration::from_secs(20))
        .await
        .expect("the change");
    assert!(
        changed.contains("\"erased_at\":\"") && !changed.contains("&n="),
        "{changed}"
    );
}
