//! Streams and lists of the events that match a filter.

use crate::support::filters::{CHECKS, PAID, next_events, until_notice, with_type};
use crate::support::replays::request_replay;
use crate::support::{Setup, TestApp, fresh_event, listen_with, now, signed_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use serde_json::json;

const FILTERED: &str = "hooks_subscribe_filtered_total{source=\"render\"}";

fn with_body(body: impl Into<Vec<u8>>) -> NewEvent<'static> {
    NewEvent {
        body: body.into(),
        ..fresh_event()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn client_that_reconnects_gets_each_matching_event_once_and_reads_no_other_again() {
    let relay = TestApp::start().await;
    for kind in ["paid", "other", "paid", "other", "other"] {
        relay.writer.append_quietly(&with_type(kind)).await;
    }

    let mut stream = relay.listen(PAID).await;
    let start = stream.next_message(TIMEOUT).await;
    assert_eq!(start.sequence(), 0);
    assert_eq!(start.json()["reason"], json!("start"));
    assert_eq!(next_events(&mut stream, 2).await, [1, 3]);
    assert_eq!(until_notice(&mut stream, 5).await, 2);

    relay.writer.append(&with_type("other")).await;
    let notice = stream.next_message(TIMEOUT).await;
    let expected = "id:6\nevent:hooks.notice\n\
        data:{\"reason\":\"filtered\",\"count\":1,\"first\":6,\"last\":6,\"body\":\"@none\"}\n\n";
    assert_eq!(String::from_utf8_lossy(&notice.raw), expected);
    drop(stream);
    assert_eq!(relay.metric(FILTERED).await, 4.0);

    relay.writer.append_quietly(&with_type("other")).await;
    relay.writer.append_quietly(&with_type("paid")).await;
    let mut stream = listen_with(&relay, PAID, &[("Last-Event-ID", "6")])
        .await
        .expect("a stream");
    assert_eq!(next_events(&mut stream, 1).await, [8]);
    assert_eq!(relay.metric(FILTERED).await, 5.0);
}

/// Returns JSON whose member `last` follows a text of this many bytes.
fn padded(bytes: usize, last: u8) -> String {
    format!("{{\"text\":\"{}\",\"last\":{last}}}", "x".repeat(bytes))
}

/// Returns JSON whose member `last` follows deeply nested arrays.
fn deep(last: u8) -> Vec<u8> {
    let open = "[".repeat(100_000);
    let close = "]".repeat(100_000);
    format!("{{\"deep\":{open}{close},\"last\":{last}}}").into_bytes()
}

/// The ring keeps only the newest event, so the others come from the log.
#[tokio::test(flavor = "multi_thread")]
async fn bodies_of_all_kinds_are_checked_live_and_from_the_log() {
    let settings = "subscribe: {keepalive: 300ms, ring_bytes: 1KiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let path = "/subscribe/render?where=body.last=1";
    let mut live = relay.listen(path).await;
    assert_eq!(live.next_message(TIMEOUT).await.sequence(), 0);

    let bodies: [Vec<u8>; 12] = [
        padded(10, 1).into(),
        padded(10, 2).into(),
        padded(200_000, 1).into(),
        padded(200_000, 2).into(),
        // These are not in the message.
        padded(3_000_000, 1).into(),
        padded(3_000_000, 2).into(),
        deep(1),
        deep(2),
        b"{\"last\":1".to_vec(),
        b"last=1".to_vec(),
        vec![0xff; 100_000],
        padded(10, 1).into(),
    ];

    for body in bodies {
        relay.writer.append(&with_body(body)).await;
    }

    let mut from_log = relay.listen(path).await;
    for stream in [&mut live, &mut from_log] {
        assert_eq!(next_events(stream, 5).await, [1, 3, 5, 7, 12]);
    }
    assert!(
        relay
            .metric("hooks_subscribe_broken_bodies_total{source=\"render\"}")
            .await
            >= 1.0
    );

    let page = relay
        .get("/subscribe/render/events?where=body.last=1")
        .await
        .json();
    let listed: Vec<_> = page["items"]
        .as_array()
        .expect("events")
        .iter()
        .map(|e| &e["sequence"])
        .collect();
    assert_eq!(listed, [12, 7, 5, 3, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_reaches_only_listeners_whose_filters_match() {
    let relay = TestApp::start().await;
    let large_body = format!("{{\"text\":\"{}\",\"large\":true}}", "x".repeat(100_000));
    for event in [with_type("paid"), with_type("other"), with_body(large_body)] {
        relay.writer.append_quietly(&event).await;
    }

    let listen = async |filter: &str| {
        let mut stream = relay
            .listen(&format!("/subscribe/render?since=latest&where={filter}"))
            .await;
        assert_eq!(stream.next_message(TIMEOUT).await.sequence(), 3);
        stream
    };
    let mut paid = listen("type=paid").await;
    let mut large = listen("large=true").await;

    for sequence in [2, 3, 1] {
        request_replay(&relay, "render", sequence).await;
    }

    for (stream, sequence) in [(&mut paid, 1), (&mut large, 3)] {
        let replay = stream.next_message(TIMEOUT).await;
        assert_eq!(replay.id.as_deref(), None);
        assert_eq!(replay.json()["sequence"], json!(sequence));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_events_are_skipped_whatever_the_filter() {
    let relay = TestApp::start().await;
    let old = Some(now() - time::Duration::HOUR);
    for kind in ["paid", "other"] {
        relay
            .writer
            .append_quietly(&NewEvent {
                event_type: Some(kind),
                ..signed_event(old)
            })
            .await;
    }

    let mut stream = relay.listen(PAID).await;
    stream
        .collect_until_comment("skipped 2 stale events 1..2", TIMEOUT)
        .await;
    assert_eq!(relay.metric(CHECKS).await, 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn long_filter_can_be_sent_in_a_header() {
    let relay = TestApp::start().await;
    for kind in ["other", "paid"] {
        relay.writer.append_quietly(&with_type(kind)).await;
    }

    let others: Vec<String> = (0..500).map(|n| format!("\"type-{n}\"")).collect();
    let long = format!("{{\"type\": {{\"$in\": [{},\"paid\"]}}}}", others.join(","));
    let header = [("X-Hooks-Where", &*long)];
    let mut stream = listen_with(&relay, "/subscribe/render", &header)
        .await
        .expect("a stream");

    assert_eq!(next_events(&mut stream, 1).await, [2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_in_a_filter_are_reported_with_their_path() {
    let relay = TestApp::start().await;

    for route in ["/subscribe/render", "/subscribe/render/events"] {
        for (filter, error) in [
            (
                "%7B%22body%22:%7B%22a%22:%7B%22$gt%22:true%7D%7D%7D",
                "where.body.a.$gt: expected a number or a string",
            ),
            (
                "type=",
                "where: at character 6: expected a value after `=`, \
                 in quotes if it is empty or starts with an operator",
            ),
        ] {
            let response = relay.get(&format!("{route}?where={filter}")).await;
            assert_eq!(
                (response.status, response.text()),
                (400, format!("invalid query: {error}\n")),
                "{route}"
            );
        }
    }

    let header = [("X-Hooks-Where", "{\"type\": {\"$gt\": null}}")];
    let response = listen_with(&relay, "/subscribe/render", &header)
        .await
        .expect_err("a rejection");
    assert_eq!(
        response.text(),
        "invalid query: where.type.$gt: expected a number or a string\n"
    );
}
