//! What one token or user can cost the others in ingest, subscribe and the inspector, with the
//! limits of the one container.

use crate::support::small_relay::{DESCRIPTORS, GREEDY, REVOKE, event_of, get_as, start, store};
use crate::support::{store_event, with_sources};
use futures_util::future::join_all;
use hooks_testkit::http::{RawConnection, RawResponse, get, request};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sse::{SseItem, Stream, StreamEnd};
use hooks_testkit::tokens::NewToken;
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;

/// With this `stall_timeout`, only a lack of memory cuts a stream.
const STREAM_SETTINGS: &str = "subscribe: {ring_bytes: 1MiB, stall_timeout: 10m}";
const FEW_CONNECTIONS: &str = "subscribe: {max_connections: 3}\ninspector: {max_connections: 4}";
/// The streams that one client gets with these descriptors.
const STREAMS: usize = 175;

async fn connect(
    address: SocketAddr,
    path: &str,
    token: &str,
    accept: &str,
) -> Result<Stream, RawResponse> {
    let bearer = format!("Bearer {token}");
    Stream::connect(
        address,
        path,
        &[("Authorization", &bearer), ("Accept", accept)],
    )
    .await
}

async fn open_streams(address: SocketAddr, path: &str, token: &str, count: usize) -> Vec<Stream> {
    let mut streams = Vec::new();
    for _ in 0..count {
        // On a busy machine, the open streams can occupy the database for a moment.
        let stream = until(TIMEOUT, "a stream", async || {
            let stream = connect(address, path, token, "*/*").await;
            stream.map_err(|response| response.text())
        });
        streams.push(stream.await);
    }
    streams
}

/// Sends a GET with the greedy token, and reads nothing.
async fn leave_unread(address: SocketAddr, path: &str) -> RawConnection {
    let bearer = format!("Bearer {GREEDY}");
    let bytes = request("GET", path, &[("Authorization", &bearer)], b"");

    let mut connection = RawConnection::connect(address).await;
    connection.send(&bytes).await.expect("send");
    connection
}

/// Expects a stream that only says why it ends.
async fn expect_rejection(mut stream: Stream) -> StreamEnd {
    let (items, end) = stream.to_end(TIMEOUT).await;
    assert!(
        matches!(&items[0], SseItem::Comment(text) if text.contains("too many")),
        "{items:?}"
    );
    end
}

#[tokio::test(flavor = "multi_thread")]
async fn member_cannot_take_the_last_streams_with_any_number_of_tokens() {
    let relay = start(STREAM_SETTINGS, &[Program::Subscribe, Program::Inspector]).await;
    let (member, first_token) = relay.user("mia", "member", &["shop"]).await;
    let second = NewToken {
        text: "hk_second",
        name: "second",
        kind: "pat",
        scopes: &["shop"],
        owner: member.parse().ok(),
    };
    relay.db.insert_token(&second).await;

    for (program, path, list, end) in [
        (
            Program::Subscribe,
            "/subscribe?source=shop",
            "/subscribe/shop/events",
            StreamEnd::Cut,
        ),
        (
            Program::Inspector,
            "/api/events/live",
            "/api/events",
            StreamEnd::Clean,
        ),
    ] {
        let address = relay.address(program);
        let streams = open_streams(address, path, &first_token, STREAMS).await;

        let Err(rejected) = connect(address, path, second.text, "*/*").await else {
            panic!("{path} has no limit");
        };
        assert_eq!(rejected.status, 503);
        assert_eq!(rejected.header("retry-after"), Some("2"));

        let event_source = connect(address, path, second.text, "text/event-stream").await;
        assert_eq!(expect_rejection(event_source.expect("a stream")).await, end);

        let warning = relay
            .service(program)
            .wait_log("limit of open streams", TIMEOUT)
            .await;
        assert!(warning.contains(&member), "{warning}");

        assert_eq!(get_as(address, list, second.text).await.status, 200);
        assert!(connect(address, path, ADMIN, "*/*").await.is_ok());

        drop(streams);
        until(TIMEOUT, "a free stream", async || {
            // The inspector notices a closed connection when it writes to it.
            store(&relay, 2).await;
            connect(address, path, second.text, "*/*").await.is_ok()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn displaced_event_source_gets_a_stream_that_breaks_off() {
    let relay = start(STREAM_SETTINGS, &[Program::Subscribe]).await;
    let address = relay.address(Program::Subscribe);
    let blocker = relay.db.client().await;
    blocker
        .batch_execute("begin; lock table tokens")
        .await
        .expect("a lock");

    let event_source = tokio::spawn(connect(
        address,
        "/subscribe/shop",
        GREEDY,
        "text/event-stream",
    ));
    let waiting = "select count(*) from pg_stat_activity
        where datname = current_database() and wait_event_type = 'Lock'";
    relay.db.wait_for(waiting, "1").await;
    let _crowd = join_all((0..320).map(|_| RawConnection::connect(address))).await;

    let stream = event_source.await.expect("a task").expect("a stream");
    assert_eq!(expect_rejection(stream).await, StreamEnd::Cut);
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_downloads_block_neither_small_ones_nor_other_clients() {
    let relay = start(FEW_CONNECTIONS, &[Program::Subscribe, Program::Inspector]).await;
    store(&relay, 4 << 20).await;
    store(&relay, 2).await;

    for (program, events, export) in [
        (
            Program::Subscribe,
            "/subscribe/shop/events",
            "/subscribe/shop/export",
        ),
        (
            Program::Inspector,
            "/api/events/shop",
            "/events/export?source=shop",
        ),
    ] {
        let address = relay.address(program);
        let large = format!("{events}/1/body");
        let small = format!("{events}/2/body");

        // Three quarters of the memory hold this many. The exports then wait for more.
        let count = if program == Program::Subscribe {
            18
        } else {
            12
        };
        let mut unread = Vec::new();
        for _ in 0..count {
            let mut connection = leave_unread(address, &large).await;
            let head = connection.recv_head(TIMEOUT).await.expect("a head");
            assert_eq!(head.header("content-length"), Some("4194304"));
            unread.push(connection);
        }
        unread.extend(join_all((0..10).map(|_| leave_unread(address, export))).await);
        relay
            .service(program)
            .wait_log("limit of memory for downloads", TIMEOUT)
            .await;

        assert_eq!(get_as(address, &small, GREEDY).await.text(), "xx");
        assert_eq!(get_as(address, &large, ADMIN).await.body.len(), 4 << 20);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_streams_take_bounded_memory_and_stop_no_other_client() {
    // The ring holds one large event. If two arrive together, each stream reads a page of its own.
    let checks = [1, 2].map(async |events| {
        let relay = start(STREAM_SETTINGS, &[Program::Subscribe]).await;
        let address = relay.address(Program::Subscribe);
        let path = "/subscribe/shop?since=1";
        store(&relay, 2).await;
        let _stalled = open_streams(address, path, GREEDY, STREAMS).await;
        let before_kib = relay.subscribe().rss_kib();

        relay.db.append_copies(&event_of(740_000), events).await;
        relay
            .subscribe()
            .wait_log("limit of memory for streams", TIMEOUT)
            .await;

        let other = connect(address, path, ADMIN, "text/event-stream").await;
        let message = other.expect("a stream").next_message(TIMEOUT).await;
        assert_eq!(message.sequence(), 2);

        let growth_mib = relay.subscribe().peak_kib().saturating_sub(before_kib) >> 10;
        println!("{events} events: grew by {growth_mib} MiB");
        assert!(
            growth_mib < 128,
            "{events} events: grew by {growth_mib} MiB"
        );
    });
    join_all(checks).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_members_of_a_fleet_make_room_for_those_that_read() {
    let relay = start(STREAM_SETTINGS, &[Program::Subscribe]).await;
    let address = relay.address(Program::Subscribe);
    let path = "/subscribe/shop?since=0";
    store(&relay, 740_000).await;

    let _stalled = open_streams(address, path, GREEDY, 60).await;
    relay
        .subscribe()
        .wait_log("limit of memory for streams", TIMEOUT)
        .await;

    // The first event leaves the ring while this stream waits for memory.
    let mut reader = Stream::open(address, path, GREEDY).await;
    store(&relay, 740_000).await;

    assert_eq!(reader.next_message(TIMEOUT).await.sequence(), 1);
    assert_eq!(reader.next_message(TIMEOUT).await.sequence(), 2);

    let admin = relay.subscribe().admin().await;
    let metrics = get(admin, "/metrics", &[]).await.text();
    assert!(
        metrics.contains("cuts_total{reason=\"stalled\"}"),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn live_list_gets_no_events_while_its_token_cannot_be_checked() {
    let relay = start("", &[Program::Inspector]).await;
    let address = relay.address(Program::Inspector);
    let mut stream = Stream::open(address, "/api/events/live", GREEDY).await;

    let blocker = relay.db.client().await;
    let lock = "begin; lock table tokens";
    blocker.batch_execute(lock).await.expect(lock);
    let waiting = "select count(*) from pg_locks
        where relation = 'tokens'::regclass and not granted
            and database = (select oid from pg_database where datname = current_database())";
    relay.db.wait_for(waiting, "1").await;
    store(&relay, 2).await;

    // That check times out, and the next one finds the token revoked.
    relay.db.wait_for(waiting, "0").await;
    let revoke = format!("{REVOKE}; commit");
    blocker.batch_execute(&revoke).await.expect(REVOKE);

    let (items, _) = stream.to_end(TIMEOUT).await;
    let has_event =
        |item: &SseItem| matches!(item, SseItem::Message(message) if message.event.is_some());
    assert!(!items.iter().any(has_event), "{items:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_uploads_of_a_publisher_cost_others_no_webhook() {
    let yaml = with_sources(
        "  shop: {verifier: generic_api_key, secret: KEY}\n  billing: {verifier: publish, body_size_limit: 4MiB}",
    );
    let mut relay = Relay::builder(&yaml).start(&[]).await;
    relay.db.add_token(GREEDY, "publish", &["billing"]).await;
    let launch = relay.launch(Program::Ingest).descriptors(DESCRIPTORS);
    let ingest = launch.start_ready(TIMEOUT).await;
    relay.adopt(Program::Ingest, ingest).await;

    let token = format!("Bearer {GREEDY}");
    let begin_upload = async |body: &[u8]| {
        let upload = request(
            "POST",
            "/publish/billing",
            &[("Authorization", &token)],
            body,
        );
        let (_last_byte, rest) = upload.split_last().expect("a body");

        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection.send(rest).await.expect("send");
        connection
    };

    // Each 64 KiB earn an upload another second, so this one cannot time out during the test.
    let mut oldest = begin_upload(&vec![b' '; 3 << 20]).await;
    let mut newer = Vec::new();
    while newer.len() < DESCRIPTORS as usize / 2 {
        for _ in 0..50 {
            newer.push(begin_upload(b"{}").await);
        }
        store_event(&relay, "shop", &[], b"{}").await;
    }

    let response = oldest.recv().await.expect("a response");
    assert_eq!(response.status, 503, "it should have been displaced");
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_token_loses_its_stream_although_the_pool_is_stuck() {
    let relay = start("", &[Program::Subscribe]).await;
    let mut stream = relay.listen(GREEDY, "shop").await;
    store(&relay, 2).await;
    stream.next_message(TIMEOUT).await;

    // Only the connection for new events stays, and the pool cannot open another.
    let pinned = "select pid from pg_stat_activity
        where datname = current_database() and wait_event_type = 'Lock'";
    let client = relay.db.client().await;
    let lock = "begin; lock table erasure_revision";
    client.batch_execute(lock).await.expect(lock);
    let pinned_pid: i32 = until(TIMEOUT, "the check for erasures", async || {
        relay
            .db
            .query(pinned, &[])
            .await
            .first()
            .map(|row| row.get(0))
    })
    .await;
    let name = relay.db.name();
    let starve = format!(
        "alter database {name} connection limit 0; commit;
         select pg_terminate_backend(pid, 60000) from pg_stat_activity
         where datname = '{name}' and usename = 'hooks_subscribe' and pid <> {pinned_pid}"
    );
    client.batch_execute(&starve).await.expect(&starve);

    client.batch_execute(REVOKE).await.expect(REVOKE);

    assert_eq!(stream.to_end(TIMEOUT).await.1, StreamEnd::Cut);
}
