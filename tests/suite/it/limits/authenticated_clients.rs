//! What one token or user can cost the others in ingest, subscribe and the inspector, with the
//! limits of the one container.

use crate::support::small_relay::{GREEDY, get_as, start};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawConnection, request};
use hooks_testkit::relay::{ADMIN, Program};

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
