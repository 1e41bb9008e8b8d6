//! Requests are stored byte for byte.

use crate::support::bytes::{assert_stored, unusual_requests};
use crate::support::{ingest_with, start_ingest, wait_for_metric};
use hooks_testkit::http::RawConnection;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn unusual_requests_are_stored_byte_for_byte() {
    let relay = start_ingest().await;
    let requests = unusual_requests();
    assert!(requests.len() >= 60, "{}", requests.len());

    for (case, sequence) in requests.iter().zip(1..) {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        let response = case
            .send(&mut connection)
            .await
            .unwrap_or_else(|error| panic!("{}: {error}", case.name));

        assert_eq!(response.status, 200, "{}: {}", case.name, response.text());
        assert_stored(&relay, case, sequence).await;
    }

    wait_for_metric(&relay, "hooks_ingest_inexact_heads_total", 0.0).await;
}

/// Readers mask only the locations in the table `sources`, and its row may be written late.
#[tokio::test]
async fn location_of_a_credential_is_recorded_before_the_first_event() {
    let relay = ingest_with("sources: {shop: {verifier: gitlab, secret: key-of-the-source}}").await;
    relay
        .db
        .execute("update sources set credentials = '{}'", &[])
        .await;

    let key = vec![("X-Gitlab-Token".to_owned(), "key-of-the-source".to_owned())];
    assert_eq!(relay.post_signed("shop", &key, b"{}").await.status, 200);

    let row = relay
        .db
        .query_one("select credentials from sources where name = 'shop'", &[])
        .await;
    assert_eq!(row.get::<_, Vec<String>>(0), ["header:X-Gitlab-Token"]);
}
