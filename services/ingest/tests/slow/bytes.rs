//! Requests are stored byte for byte.

use crate::support::bytes::{assert_stored, unusual_requests};
use crate::support::start_ingest;
use hooks_testkit::http::RawConnection;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn unusual_requests_do_not_affect_the_next_request_on_the_connection() {
    let relay = start_ingest().await;
    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;

    for (case, sequence) in unusual_requests().iter().zip(1..) {
        let response = case
            .send(&mut connection)
            .await
            .unwrap_or_else(|error| panic!("{}: {error}", case.name));

        assert_eq!(response.status, 200, "{}: {}", case.name, response.text());
        assert_stored(&relay, case, sequence).await;

        if response.header("connection") == Some("close") {
            connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        }
    }
}
