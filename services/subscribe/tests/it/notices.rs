//! Information about the stream itself: comments for all clients, and messages for clients that
//! request notices.

use crate::support::{Setup, TestApp, fresh_event, listen_with, now, sequences, signed_event};
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::{SseItem, Stream};
use hooks_testkit::{TIMEOUT, process, until};

const NOTICES: &str = "/subscribe/render?notices=1";

/// The keepalive takes longer than a slow read, so that none comes before the expected items.
async fn start() -> TestApp {
    Setup {
        settings: "subscribe: {keepalive: 3s, stall_timeout: 60s}\n",
        ..Setup::default()
    }
    .start()
    .await
}

fn stale() -> NewEvent<'static> {
    signed_event(Some(now() - time::Duration::hours(1)))
}

/// A notice as sent, a comment as its text, an event as its sequence.
fn describe(item: SseItem) -> String {
    match item {
        SseItem::Comment(text) => text,
        SseItem::Message(message) if message.event.as_deref() == Some("hooks.notice") => {
            String::from_utf8_lossy(&message.raw).into_owned()
        }
        SseItem::Message(message) => message.sequence().to_string(),
    }
}

async fn next(stream: &mut Stream, n: usize) -> Vec<String> {
    let mut items = Vec::new();
    while items.len() < n {
        items.push(describe(stream.next(TIMEOUT).await));
    }
    items
}

fn notice(cursor: i64, reason: &str, count: u64, range: Option<(i64, i64)>) -> String {
    let (first, last) = match range {
        Some((first, last)) => (first.to_string(), last.to_string()),
        None => ("null".to_owned(), "null".to_owned()),
    };

    format!(
        "id:{cursor}\nevent:hooks.notice\ndata:{{\"reason\":\"{reason}\",\"count\":{count},\
         \"first\":{first},\"last\":{last},\"body\":\"@none\"}}\n\n"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn notices_report_the_start_and_skipped_events() {
    let relay = start().await;
    for event in [&stale(), &fresh_event(), &stale(), &fresh_event()] {
        relay.writer.append_quietly(event).await;
    }

    let mut stream = relay.listen(NOTICES).await;

    // The id of the last notice is 4, so a client that resumes there gets no event twice.
    let expected = [
        notice(0, "start", 0, None),
        "2".to_owned(),
        "4".to_owned(),
        "skipped 2 stale events 1..3".to_owned(),
        notice(4, "skipped", 2, Some((1, 3))),
        "keepalive".to_owned(),
    ];
    assert_eq!(next(&mut stream, 6).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn notices_are_sent_only_on_request() {
    let relay = start().await;
    relay.writer.append_quietly(&stale()).await;

    for path in [
        "/subscribe/render",
        "/subscribe/render?notices=",
        "/subscribe/render?notices=0",
    ] {
        let mut stream = relay.listen(path).await;
        assert_eq!(
            next(&mut stream, 2).await,
            ["skipped 1 stale events 1..1", "keepalive"]
        );
    }

    let rejected = relay.get("/subscribe/render?notices=yes").await;
    assert_eq!(rejected.text(), "invalid query: notices: must be 1 or 0\n");
    assert_eq!(rejected.status, 400);
}

/// The client only knows the `id:` lines it received, and repeats its URL when it reconnects.
#[tokio::test(flavor = "multi_thread")]
async fn client_cut_before_its_first_event_misses_nothing() {
    let relay = start().await;
    let path = "/subscribe/render?since=latest&notices=1";

    for (newest, missed) in [(0, [1, 2]), (2, [3, 4])] {
        let mut stream = relay.listen(path).await;
        let start = stream.next_message(TIMEOUT).await;
        assert_eq!(start.sequence(), newest);

        drop(stream);
        for _ in missed {
            relay.writer.append(&fresh_event()).await;
        }

        let id = start.id.expect("an id");
        let mut stream = listen_with(&relay, path, &[("Last-Event-ID", &id)])
            .await
            .expect("a stream");
        assert_eq!(sequences(&mut stream, 3).await[1..], missed);
    }
}

/// Stores `old` events dated ten days ago and `new` ones dated now.
async fn with_old_events(old: i64, new: i64) -> TestApp {
    let relay = start().await;
    let at = now() - time::Duration::days(10);
    // Maintenance can only drop partitions that its own role owns.
    let partition = format!(
        "set role hooks_owner; select create_events_partition('{}')",
        at.date()
    );
    relay
        .db
        .client()
        .await
        .batch_execute(&partition)
        .await
        .expect("a partition");

    for _ in 0..old {
        let event = NewEvent {
            received_at: Some(at),
            ..signed_event(None)
        };
        relay.writer.append_quietly(&event).await;
    }
    for _ in 0..new {
        relay.writer.append_quietly(&fresh_event()).await;
    }

    relay
}

/// The same, after maintenance has removed the events that are older than a week.
async fn pruned(old: i64, new: i64) -> TestApp {
    let relay = with_old_events(old, new).await;
    prune(&relay).await;
    relay
}

async fn prune(relay: &TestApp) {
    let url = relay.db.url_for("maintenance");
    let folder = tempfile::tempdir().expect("a folder");
    let config = folder.path().join("hooks.yaml");
    let yaml =
        format!("database_url: {url}\nretention: 7d\nsources: {{render: {{verifier: github}}}}\n");
    std::fs::write(&config, yaml).expect("a file");

    let args = [
        "--maintain-once",
        "--config",
        config.to_str().expect("a path"),
    ];
    until(TIMEOUT, "the old day to be dropped", async || {
        let output = process::run("hooks-push-worker", &args, &[], b"").await;
        if output.status.success() && !output.stdout.contains("still in use") {
            Ok(())
        } else {
            Err(output)
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_events_are_reported_before_the_first_event() {
    let relay = pruned(5, 2).await;

    let mut stream = relay.listen("/subscribe/render?since=2").await;
    assert_eq!(
        next(&mut stream, 4).await,
        ["expired 3 events 3..5", "6", "7", "keepalive"]
    );

    let mut stream = relay.listen(&format!("{NOTICES}&since=2")).await;
    let expected = [
        notice(2, "start", 0, None),
        "expired 3 events 3..5".to_owned(),
        notice(5, "expired", 3, Some((3, 5))),
        "6".to_owned(),
    ];
    assert_eq!(next(&mut stream, 4).await, expected);

    // A client that has seen the last removed event misses nothing. One that starts at 0 gets no
    // report.
    for since in [5, 0] {
        let mut stream = relay
            .listen(&format!("/subscribe/render?since={since}"))
            .await;
        assert_eq!(
            next(&mut stream, 3).await,
            ["6", "7", "keepalive"],
            "{since}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_events_are_reported_when_the_log_is_empty() {
    let relay = pruned(5, 0).await;

    let mut stream = relay.listen("/subscribe/render?since=2").await;
    assert_eq!(
        next(&mut stream, 2).await,
        ["expired 3 events 3..5", "keepalive"]
    );

    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn event_retained_for_push_does_not_hide_removed_ones() {
    let relay = start().await;
    for _ in 0..6 {
        relay.writer.append_quietly(&fresh_event()).await;
    }
    relay
        .db
        .execute("delete from events where sequence between 2 and 5", &[])
        .await;

    let mut stream = relay.listen("/subscribe/render?since=3").await;
    assert_eq!(next(&mut stream, 2).await, ["expired 2 events 4..5", "6"]);
}

/// After a failover ingest skips a million sequences. They were never assigned, so no event is
/// missing.
#[tokio::test(flavor = "multi_thread")]
async fn failover_gap_is_not_reported_as_removed_events() {
    let relay = start().await;
    for _ in 0..3 {
        relay.writer.append_quietly(&fresh_event()).await;
    }

    relay.db.execute("select raise_heads(true)", &[]).await;
    let raised = relay
        .writer
        .append_quietly(&fresh_event())
        .await
        .to_string();

    // The second client has seen two events that the promoted standby never received.
    for since in [3, 5] {
        let mut stream = relay
            .listen(&format!("/subscribe/render?since={since}"))
            .await;
        assert_eq!(
            next(&mut stream, 2).await,
            [&raised, "keepalive"],
            "{since}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cursor_ahead_of_the_log_gets_a_notice() {
    let relay = start().await;
    relay.writer.append_quietly(&fresh_event()).await;

    let mut stream = relay.listen(&format!("{NOTICES}&since=9")).await;

    assert_eq!(
        next(&mut stream, 3).await,
        [
            notice(9, "start", 0, None),
            "ahead of log".to_owned(),
            notice(9, "ahead_of_log", 0, None)
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_events_are_reported_around_those_that_a_subscription_keeps() {
    let relay = with_old_events(9, 2).await;
    let given_up = "insert into subscriptions (id, name, source, url, secret, created_by)
        values ('sub_1', 'one', 'render', 'http://127.0.0.1:9', '', 'test');
        insert into subscription_cursors (subscription_id, source, cursor)
        values ('sub_1', 'render', 11);
        insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, failure, completed_at)
        select new_delivery_id(), 'sub_1', source, sequence, received_at, 'failed', 'gone', now()
        from events where sequence in (3, 4, 7)";
    let client = relay.db.client().await;
    client.batch_execute(given_up).await.expect("deliveries");
    prune(&relay).await;

    let mut stream = relay.listen("/subscribe/render?since=2").await;
    let expected = [
        "3",
        "4",
        "expired 2 events 5..6",
        "7",
        "expired 2 events 8..9",
        "10",
        "11",
    ];
    assert_eq!(next(&mut stream, 7).await, expected);

    for (since, stored) in [(0, 5), (3, 4), (7, 2)] {
        let path = format!("/subscribe/render/count?since={since}");
        assert_eq!(relay.get(&path).await.json()["count"], stored, "{since}");
    }
}
