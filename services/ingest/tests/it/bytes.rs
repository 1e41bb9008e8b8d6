//! Requests are stored byte for byte.

use crate::support::{SECRET, ingest_with, start_ingest, wait_for_metric};
use hooks_testkit::edge_cases::EdgeCase;
use hooks_testkit::http::RawConnection;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign;

/// Headers in the stored format: one per line.
fn packed(headers: &[(Vec<u8>, Vec<u8>)]) -> Vec<u8> {
    headers
        .iter()
        .flat_map(|(name, value)| [&name[..], b":", value, b"\n"].concat())
        .collect()
}

async fn assert_stored(relay: &Relay, case: &EdgeCase, sequence: i64) {
    let row = relay
        .db
        .query_one(
            "select method, target, headers, body, exact, body_sha256 = sha256(body), provider_id
             from events where source = 'hub' and sequence = $1",
            &[&sequence],
        )
        .await;

    let name = case.name;
    assert_eq!(row.get::<_, &str>(6), format!("edge case {name}"));
    assert_eq!(row.get::<_, &str>(0), case.method, "{name}");

    let text = String::from_utf8_lossy;
    assert_eq!(text(row.get(1)), text(&case.target), "{name}");
    assert_eq!(text(row.get(2)), text(&packed(&case.headers)), "{name}");

    assert!(row.get::<_, &[u8]>(1) == case.target, "{name}: target");
    assert!(
        row.get::<_, &[u8]>(2) == packed(&case.headers),
        "{name}: headers"
    );
    assert!(row.get::<_, &[u8]>(3) == case.body, "{name}: body");
    assert!(row.get::<_, bool>(4), "{name}: the raw head was not used");
    assert!(row.get::<_, bool>(5), "{name}: hash");
}

fn unusual_requests() -> Vec<EdgeCase> {
    EdgeCase::all("/ingest/hub", |id, body| {
        sign::github(SECRET, id, "push", body)
    })
}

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
