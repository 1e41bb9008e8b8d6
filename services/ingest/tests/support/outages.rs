//! An ingest with a short `commit_deadline`, and checks of its responses during an outage.

use super::{SOURCES, ingest_on, plain, post};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange, get};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub const DEADLINE: Duration = Duration::from_secs(2);
/// Tolerance for a busy machine.
const SLACK: Duration = Duration::from_millis(4500);

pub async fn impatient_ingest_on(db: TestDb, url: &str) -> Relay {
    ingest_on(
        db,
        url,
        &format!(
            "ingest: {{commit_deadline: {}s}}{SOURCES}",
            DEADLINE.as_secs()
        ),
    )
    .await
}

pub async fn send(relay: &Relay, id: &str) -> RawResponse {
    exchange(
        relay.address(Program::Ingest),
        &post("plain", &plain(id, b"{}"), b"{}"),
    )
    .await
}

/// Sends an event and expects a 503 soon after the deadline.
pub async fn assert_unavailable(relay: &Relay, id: &str) {
    let start = Instant::now();
    let response = send(relay, id).await;

    assert_eq!(
        (response.status, response.text()),
        (503, "not known to be stored, send it again\n".into())
    );
    assert!(response.header("retry-after").is_some());
    assert!(
        start.elapsed() < DEADLINE + SLACK,
        "after {:?}",
        start.elapsed()
    );
}

/// Resends an event until it is accepted, as its provider would. Returns its sequence number.
pub async fn resend(relay: &Relay, id: &str) -> i64 {
    until(TIMEOUT, "the event to be accepted", async || {
        let response = send(relay, id).await;
        if response.status < 300 {
            Ok(response.sequence())
        } else {
            Err(response.status)
        }
    })
    .await
}

pub async fn wait_for_readyz(admin: SocketAddr, status: u16, expected: &str) {
    until(
        TIMEOUT,
        &format!("/readyz to respond with {status} and {expected:?}"),
        async || {
            let response = get(admin, "/readyz", &[]).await;
            if response.status == status && response.text().contains(expected) {
                Ok(())
            } else {
                Err(response.text())
            }
        },
    )
    .await;
}

/// Ingest stays ready, but says what is wrong.
pub async fn wait_for_outage(relay: &Relay, expected: &str) {
    wait_for_readyz(relay.ingest().admin().await, 200, expected).await;
    let response = get(relay.address(Program::Ingest), "/healthz", &[]).await;
    assert_eq!(response.status, 200, "the process is still healthy");
}
