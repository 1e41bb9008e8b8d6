//! What one token or user can cost the others in ingest, subscribe and the inspector, with the
//! limits of the one container.

use crate::support::small_relay::{GREEDY, REVOKE, get_as, start, store};
use hooks_testkit::http::{RawConnection, request};
use hooks_testkit::relay::{ADMIN, Program};
use hooks_testkit::sse::StreamEnd;
use hooks_testkit::{TIMEOUT, until};

/// The other requests that it may have open.
const OTHER_REQUESTS: usize = 70;

#[tokio::test(flavor = "multi_thread")]
async fn token_cannot_take_the_last_requests() {
    let relay = start("", &[Program::Inspector]).await;
    let address = relay.address(Program::Inspector);
    let bearer = format!("Bearer {ADMIN}");
    let upload = request("POST", "/api/tokens", &[("Authorization", &bearer)], b"{}");

    // Each of these keeps its place until its body is complete. One more than fit has to wait.
    let mut uploads = Vec::new();
    for _ in 0..=OTHER_REQUESTS {
        let mut connection = RawConnection::connect(address).await;
        connection
            .send(&upload[..upload.len() - 1])
            .await
            .expect("send");
        uploads.push(connection);
    }
    relay
        .inspector()
        .wait_log("limit of open requests", TIMEOUT)
        .await;

    assert_eq!(get_as(address, "/api/events", GREEDY).await.status, 200);
    assert_eq!(get_as(address, "/api/events", ADMIN).await.status, 503);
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
