//! One stream with the events of several sources.

use crate::support::replays::request_replay;
use crate::support::{Setup, TestApp, fresh_event, listen_with, mint, signed_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::{Message, SseItem, Stream};
use serde_json::json;
use std::collections::BTreeMap;

const BOTH: &str = "/subscribe?source=render&source=github";

async fn relay() -> TestApp {
    Setup {
        sources: &["render", "github"],
        ..Setup::default()
    }
    .start()
    .await
}

fn from(source: &'static str, event_type: &'static str) -> NewEvent<'static> {
    NewEvent {
        source,
        event_type: Some(event_type),
        ..fresh_event()
    }
}

/// Reads `n` events. Returns the sequences by source, and the last id.
async fn read(stream: &mut Stream, n: usize) -> (BTreeMap<String, Vec<i64>>, String) {
    let mut sequences = BTreeMap::<String, Vec<i64>>::new();
    let mut id = String::new();
    let mut left = n;

    while left > 0 {
        let message = stream.next_message(TIMEOUT).await;
        assert!(message.alone_in_chunk);
        let source = message.event.clone().expect("a source");
        if source != "hooks.notice" {
            let sequence = message.json()["sequence"].as_i64().expect("a sequence");
            sequences.entry(source).or_default().push(sequence);
            left -= 1;
        }
        id = message.id.expect("an id");
    }

    (sequences, id)
}

fn both(render: &[i64], github: &[i64]) -> BTreeMap<String, Vec<i64>> {
    let sources = [("render", render), ("github", github)];
    let sources = sources
        .into_iter()
        .filter(|(_, sequences)| !sequences.is_empty());
    sources
        .map(|(source, sequences)| (source.to_owned(), sequences.to_vec()))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn client_that_reconnects_resumes_every_source() {
    let relay = relay().await;
    for source in ["render", "render", "github", "render"] {
        relay.writer.append_quietly(&from(source, "x")).await;
    }

    let mut stream = relay.listen(BOTH).await;
    let (sequences, id) = read(&mut stream, 4).await;
    assert_eq!(sequences, both(&[1, 2, 3], &[1]));
    assert_eq!(id, "render:3,github:1");

    relay.writer.append(&from("github", "x")).await;
    let (sequences, id) = read(&mut stream, 1).await;
    assert_eq!(sequences, both(&[], &[2]));
    assert_eq!(id, "render:3,github:2");

    drop(stream);
    for source in ["github", "render"] {
        relay.writer.append(&from(source, "x")).await;
    }

    let mut stream = listen_with(&relay, BOTH, &[("Last-Event-ID", &id)])
        .await
        .expect("a stream");
    assert_eq!(read(&mut stream, 2).await.0, both(&[4], &[3]));
}

/// The first id already has the cursors of all sources.
#[tokio::test(flavor = "multi_thread")]
async fn client_cut_before_its_first_event_misses_nothing() {
    let relay = relay().await;
    relay.writer.append_quietly(&from("github", "x")).await;

    let path = format!("{BOTH}&since=latest&notices=1");
    let mut stream = relay.listen(&path).await;
    let start = stream.next_message(TIMEOUT).await;
    assert_eq!(start.id.as_deref(), Some("render:0,github:1"));
    assert_eq!(start.json()["reason"], json!("start"));

    drop(stream);
    for source in ["github", "render"] {
        relay.writer.append(&from(source, "x")).await;
    }

    let mut stream = listen_with(&relay, &path, &[("Last-Event-ID", "render:0,github:1")])
        .await
        .expect("it");
    assert_eq!(read(&mut stream, 2).await.0, both(&[1], &[2]));
}

#[tokio::test(flavor = "multi_thread")]
async fn filter_applies_to_every_source_and_notices_name_theirs() {
    let relay = relay().await;

    let mut stream = relay.listen(&format!("{BOTH}&where=type=paid")).await;
    let mut starts = Vec::new();
    for _ in 0..2 {
        starts.push(stream.next_message(TIMEOUT).await.json()["source"].clone());
    }
    starts.sort_by_key(ToString::to_string);
    assert_eq!(starts, ["github", "render"]);

    relay.writer.append(&from("github", "other")).await;
    let notice = stream.next_message(TIMEOUT).await;
    assert_eq!(notice.id.as_deref(), Some("render:0,github:1"));
    let expected = json!({
        "reason": "filtered", "count": 1, "first": 1, "last": 1,
        "body": "@none", "source": "github",
    });
    assert_eq!(notice.json(), expected);

    relay.writer.append(&from("render", "paid")).await;
    let (sequences, id) = read(&mut stream, 1).await;
    assert_eq!(sequences, both(&[1], &[]));
    assert_eq!(id, "render:1,github:1");
}

#[tokio::test(flavor = "multi_thread")]
async fn replays_have_no_id_and_keepalives_are_the_only_comments() {
    let relay = relay().await;
    let old = Some(crate::support::now() - time::Duration::HOUR);
    relay
        .writer
        .append_quietly(&NewEvent {
            source: "github",
            ..signed_event(old)
        })
        .await;
    let mut stream = relay.listen(BOTH).await;
    let drains_metric = "hooks_subscribe_initial_backfills_total{source=\"github\"}";
    relay
        .wait_metric(drains_metric, |drains| drains == 1.0)
        .await;

    request_replay(&relay, "github", 1).await;

    let replay: Message = loop {
        match stream.next(TIMEOUT).await {
            SseItem::Comment(comment) => assert_eq!(comment, "keepalive"),
            SseItem::Message(message) => break message,
        }
    };
    assert_eq!(replay.id, None);
    assert_eq!(replay.json()["replay"], json!(true));
}

#[tokio::test(flavor = "multi_thread")]
async fn rejection_names_the_source() {
    let relay = relay().await;
    let many: String = (0..33).map(|n| format!("source=s{n}&")).collect();

    for (path, status, text) in [
        (
            format!("{BOTH}&source=nowhere"),
            404,
            "unknown source `nowhere`",
        ),
        (
            "/subscribe?source=nowhere".to_owned(),
            404,
            "unknown source",
        ),
        (
            format!("/subscribe?{many}"),
            400,
            "invalid query: source: occurs more than 32 times",
        ),
        (
            format!("{BOTH}&since=42"),
            400,
            "invalid cursor: since: `42` does not name a cursor for each source",
        ),
    ] {
        let response = relay.get(&path).await;
        assert_eq!(response.status, status, "{path}");
        assert!(response.text().starts_with(text), "{}", response.text());
    }

    let token = mint(&relay.db, "listener", &["render"]).await;
    let response = relay.get_as(BOTH, Some(&token)).await;
    assert_eq!(
        (response.status, &*response.text()),
        (403, "forbidden: the token lacks the scope `github`\n")
    );
    assert_eq!(relay.get_as(BOTH, None).await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn sources_of_the_token_are_listed() {
    let relay = relay().await;

    let token = mint(&relay.db, "listener", &["render", "removed"]).await;
    assert_eq!(
        relay.get_as("/subscribe", Some(&token)).await.json(),
        json!({"sources": ["render"]})
    );

    let admin = mint(&relay.db, "pat", &["admin"]).await;
    let all = relay.get_as("/subscribe", Some(&admin)).await.json();
    assert!(
        all["sources"]
            .as_array()
            .is_some_and(|all| all.contains(&json!("hooks.system"))),
        "{all}"
    );

    assert_eq!(relay.get_as("/subscribe", None).await.status, 401);
}
