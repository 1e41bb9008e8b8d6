//! Unusual requests, and a check that one is stored byte for byte.

use super::SECRET;
use hooks_testkit::edge_cases::EdgeCase;
use hooks_testkit::relay::Relay;
use hooks_testkit::sign;

/// Headers in the stored format: one per line.
pub fn packed(headers: &[(Vec<u8>, Vec<u8>)]) -> Vec<u8> {
    headers
        .iter()
        .flat_map(|(name, value)| [&name[..], b":", value, b"\n"].concat())
        .collect()
}

pub async fn assert_stored(relay: &Relay, case: &EdgeCase, sequence: i64) {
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

pub fn unusual_requests() -> Vec<EdgeCase> {
    EdgeCase::all("/ingest/hub", |id, body| {
        sign::github(SECRET, id, "push", body)
    })
}
