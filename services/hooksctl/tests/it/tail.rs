//! `tail` and `events`: reading events.

use crate::support::relay::{age_everything, as_listener, store_demo, stream_relay};
use crate::support::tail::parse_lines;
use serde_json::Value;

#[tokio::test]
async fn piped_output_is_plain_and_json_has_one_object_per_line() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"{\"type\":\"greeting\"}").await;
    store_demo(&relay, "two", b"\x1b[2J\"quoted\"").await;

    let text = as_listener(&relay)
        .run(&["tail", "demo", "-n", "2"])
        .await
        .expect_success();
    let lines: Vec<&str> = text.stdout.lines().collect();
    assert!(
        lines[0].contains("Z  demo/1  ")
            && lines[0].ends_with(r#"19 B  greeting  {"type":"greeting"}"#),
        "{}",
        lines[0]
    );
    assert!(!text.stdout.contains('\u{1b}'), "{:?}", text.stdout);
    assert!(
        text.stderr.contains("last event: demo/2"),
        "{}",
        text.stderr
    );

    let json = as_listener(&relay)
        .run(&["tail", "demo", "-n", "2", "--json"])
        .await
        .expect_success();
    let events = parse_lines(&json.stdout);
    assert_eq!(events[1]["source"], "demo");
    assert_eq!(events[1]["sequence"], 2);
    assert_eq!(events[1]["provider_id"], "two");
    assert_eq!(events[1]["body"], "G1sySiJxdW90ZWQi");
}

#[tokio::test]
async fn stored_events_are_listed_and_shown() {
    let relay = stream_relay("").await;
    for n in 1..=3 {
        store_demo(
            &relay,
            &format!("id-{n}"),
            format!("{{\"n\":{n}}}").as_bytes(),
        )
        .await;
    }
    age_everything(&relay).await;

    let list = as_listener(&relay)
        .run(&["events", "list", "demo"])
        .await
        .expect_success();
    let order: Vec<usize> = ["id-3", "id-2", "id-1"]
        .map(|id| list.stdout.find(id).expect(id))
        .to_vec();
    assert!(order.is_sorted(), "{}", list.stdout);

    let some = as_listener(&relay)
        .run(&["events", "list", "demo", "-n", "1", "--asc", "--json"])
        .await
        .expect_success();
    let first: Value = serde_json::from_str(some.stdout.trim()).expect("one line of JSON");
    assert_eq!(first["sequence"], 1);
    assert_eq!(
        as_listener(&relay)
            .run(&["events", "show", "demo/2", "--body"])
            .await
            .expect_success()
            .stdout,
        "{\"n\":2}"
    );

    let shown = as_listener(&relay)
        .run(&["events", "show", "demo/2"])
        .await
        .expect_success();
    for part in ["id-2", "webhook-id: id-2", "{\"n\":2}"] {
        assert!(shown.stdout.contains(part), "no {part} in {}", shown.stdout);
    }
    let body = as_listener(&relay)
        .run(&["events", "show", "demo/2", "--body"])
        .await
        .expect_success();
    assert_eq!(body.stdout, "{\"n\":2}");

    let found = as_listener(&relay)
        .run(&["events", "list", "demo", "--provider-id", "id-1", "--json"])
        .await;
    assert_eq!(found.expect_success().stdout.lines().count(), 1);
}
