//! A relay with the limits of the one container, and clients that compete for it.

use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::relay::{Program, Relay};
use std::net::SocketAddr;

const SOURCES: &str = "sources: {shop: {verifier: github, secret: unused}}";
/// As in `deploy/all-in-one/run`.
pub const DESCRIPTORS: u32 = 740;
pub const GREEDY: &str = "hk_greedy";

pub async fn start(settings: &str, programs: &[Program]) -> Relay {
    let yaml = format!("{SOURCES}\n{settings}");
    let mut relay = Relay::builder(&yaml).with_admin().start(&[]).await;
    relay.db.add_token(GREEDY, "pat", &["shop"]).await;

    for &program in programs {
        let launch = relay.launch(program).descriptors(DESCRIPTORS);
        relay
            .adopt(program, launch.start_ready(TIMEOUT).await)
            .await;
    }
    relay
}

pub fn event_of(body_bytes: usize) -> NewEvent<'static> {
    NewEvent {
        body: vec![b'x'; body_bytes],
        ..NewEvent::of("shop")
    }
}

pub async fn store(relay: &Relay, body_bytes: usize) {
    relay.db.append(&event_of(body_bytes)).await;
}

pub async fn get_as(address: SocketAddr, path: &str, token: &str) -> RawResponse {
    get(
        address,
        path,
        &[("Authorization", &format!("Bearer {token}"))],
    )
    .await
}

pub const REVOKE: &str = "update tokens set revoked_at = now(); notify hooks, '!tokens'";
