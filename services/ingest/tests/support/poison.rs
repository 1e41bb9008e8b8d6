//! Forms batches, and makes the database fail on some of their events.

use super::{SOURCES, hub, ingest_on, post, wait_for_body_bytes};
use futures_util::future::join_all;
use hooks_testkit::TIMEOUT;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::{RawConnection, RawResponse};
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::relay::{Program, Relay};

pub fn harmless(number: usize) -> (Vec<u8>, String) {
    let id = format!("good-{number}");
    (post("hub", &hub(&id, id.as_bytes()), id.as_bytes()), id)
}

/// Blocks the first batch in the database until all of `requests` are waiting, so that they form
/// the next batch.
pub async fn as_one_batch(relay: &Relay, proxy: &Proxy, requests: &[Vec<u8>]) -> Vec<RawResponse> {
    let gate = Gate::closed();
    let trip = proxy.pause_when(At::statement("store::LOCK_HEADS"), gate.clone());
    let first = post("hub", &hub("first", b"1"), b"1");
    let mut waiting = RawConnection::connect(relay.address(Program::Ingest)).await;
    waiting.send(&first).await.expect("send");
    trip.wait(TIMEOUT).await;

    let mut connections = Vec::new();
    for bytes in requests {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection.send(bytes).await.expect("send");
        connections.push(connection);
    }

    // The memory budget shows when all requests have been read.
    let bytes: usize = requests.iter().map(|bytes| body_length(bytes)).sum();
    wait_for_body_bytes(relay, bytes + 1).await;
    gate.open();

    assert_eq!(waiting.recv().await.expect("a response").status, 200);
    join_all(
        connections
            .iter_mut()
            .map(|connection| async { connection.recv().await.expect("a response") }),
    )
    .await
}

fn body_length(bytes: &[u8]) -> usize {
    let head = bytes
        .windows(4)
        .position(|four| four == b"\r\n\r\n")
        .expect("a head");
    bytes.len() - head - 4
}

pub async fn behind_a_proxy(deadline: &str) -> (Relay, Proxy) {
    let db = hooks_testkit::db::TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    let relay = ingest_on(
        db,
        &through,
        &format!("ingest: {{writers: 1, commit_deadline: {deadline}}}{SOURCES}"),
    )
    .await;
    (relay, proxy)
}

/// What a server without enough memory does: it reports an error, or the kernel ends its process.
pub const OUT_OF_MEMORY: &str = "raise exception 'out of memory' using errcode = '53200'";

/// Makes the database run `failure` for every event with a body above 100 kB. Returns such a
/// request.
pub async fn fail_large_bodies(relay: &Relay, failure: &str) -> Vec<u8> {
    let sql = format!(
        "create function fail() returns trigger language plpgsql
             as $$ begin {failure}; return new; end $$;
         create trigger fail before insert on events for each row
             when (octet_length(new.body) > 100000) execute function fail()"
    );
    relay
        .db
        .client()
        .await
        .batch_execute(&sql)
        .await
        .expect("a trigger");

    let body = vec![b'x'; 200_000];
    post("hub", &hub("large", &body), &body)
}

pub async fn wait_for_alert(relay: &Relay, pattern: &str) {
    let sql = format!(
        "select (count(*) > 0)::text from events
         where event_type = 'ingest.recovered' and encode(body, 'escape') like '%{pattern}%'"
    );
    relay.db.wait_for(&sql, "true").await;
}
