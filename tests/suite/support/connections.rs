//! Opens connections to each service, and reads its metrics.

use hooks_testkit::http::{RawConnection, get};
use hooks_testkit::process::Service;
use hooks_testkit::relay::Relay;

pub const SOURCES: &str = "  shop: {verifier: generic_api_key, secret: KEY}";
pub const COMPLETE_HEAD: &[u8] = b"GET /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n";

/// Each service, with its memory for the connections of unauthenticated clients in MiB.
pub fn services(relay: &Relay) -> [(&Service, u64); 3] {
    [
        (relay.ingest(), 128),
        (relay.subscribe(), 128),
        (relay.inspector(), 32),
    ]
}

/// A connection that has had one request and its response.
pub async fn used_connection(service: &Service) -> RawConnection {
    let mut connection = RawConnection::connect(service.address().await).await;
    connection.send(COMPLETE_HEAD).await.expect("send");
    assert_eq!(connection.recv().await.expect("a response").status, 404);
    connection
}

pub async fn metric(service: &Service, name: &str) -> u64 {
    let text = get(service.admin().await, "/metrics", &[]).await.text();
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
        .expect(name)
}
