//! Filters and the search see every event in every form, or say that they cannot.

use crate::full_relay::Relay;
use crate::relay::{ADMIN, TIMEOUT};
use flate2::write::GzEncoder;
use serde_json::{Map, Value, json};
use std::io::Write as _;

const SOURCES: &str = "
  crm: {verifier: {type: token, from: 'header:X-Api-Key', event_type: ['json:/type', 'json:/*/type']}, secret: KEY}
";
const GZIP: [(&str, &str); 1] = [("Content-Encoding", "gzip")];

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(body).expect("compressed");
    encoder.finish().expect("compressed")
}

/// The sequences that a search finds on all its pages, oldest first.
async fn search(relay: &Relay, query: &str) -> Vec<i64> {
    let query: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let (mut found, mut next) = (
        Vec::new(),
        Some(format!("/api/events?source=crm&q={query}")),
    );
    while let Some(path) = next {
        let page = relay.get(ADMIN, &path).await.json();
        found.extend(
            page["items"]
                .as_array()
                .unwrap_or_else(|| panic!("{page}"))
                .iter()
                .filter_map(|event| event["sequence"].as_i64()),
        );
        next = page["next"].as_str().map(str::to_owned);
    }
    found.reverse();
    found
}

#[tokio::test]
async fn push_stream_and_search_agree_on_batches_patterns_and_compressed_bodies() {
    let relay = Relay::start(SOURCES).await;
    let batch =
        br#"[{"type": "contact.creation", "id": 1}, {"type": "contact.deletion", "id": 2}]"#;
    relay.store("crm", &[], batch).await;
    relay
        .store(
            "crm",
            &GZIP,
            &gzip(br#"{"type": "contact.deletion", "id": 1}"#),
        )
        .await;
    relay
        .store("crm", &[], br#"{"type": "deal.creation", "id": 2}"#)
        .await;
    relay
        .wait_for("select max(last_sequence) from search_terms", "3")
        .await;
    for (pattern, found) in [
        ("contact.deletion", 2),
        ("*.creation", 2),
        ("deal.*,contact_deletion", 1),
    ] {
        let listed = relay
            .ctl(&["events", "list", "crm", "--type", pattern, "--json"])
            .await;
        assert_eq!(listed.stdout.lines().count(), found, "{pattern}");
    }
    let cases: [(&str, &[i64]); 7] = [
        ("body[0].id=1", &[1, 2]),
        ("body[\"id\"]=1", &[1, 2]),
        ("type=contact.deletion", &[1, 2]),
        ("type=contact.deletion id=1", &[2]),
        ("type!=contact.deletion", &[1, 3]),
        ("type=contact.*", &[1, 2]),
        ("type=deal.creation,contact.creation", &[1, 3]),
    ];
    for (number, (filter, expected)) in cases.into_iter().enumerate() {
        assert_eq!(search(&relay, filter).await, expected, "{filter}");
        let listed = relay
            .ctl(&["events", "list", "crm", "--where", filter, "--json"])
            .await
            .stdout;
        assert_eq!(listed.lines().count(), expected.len(), "{filter}: {listed}");
        let name = format!("case-{number}");
        let added = relay
            .push_add("crm", &name, &["--where", filter, "--after", "0"])
            .await
            .stderr;
        assert!(
            added.contains(&format!("matches {} of the 3 most recent", expected.len())),
            "{added}"
        );
        let pushed = format!(
            "select array_agg(sequence order by sequence) from deliveries d join push_subscriptions s on s.id = subscription_id
             where name = '{name}' and state = 'delivered'"
        );
        relay
            .wait_for(
                &pushed,
                &format!(
                    "{{{}}}",
                    json!(expected).to_string().trim_matches(['[', ']'])
                ),
            )
            .await;
    }
    let mut stream = relay.listen(ADMIN, "crm?since=1&where=id%3D1").await;
    assert_eq!(
        stream.collect_until(2, TIMEOUT).await[1].json()["event_type"],
        "contact.deletion"
    );

    relay.store("crm", &GZIP, b"\x1f\x8b broken").await;
    let preview = relay
        .ctl(&["filters", "try", "crm", "--where", "id=1"])
        .await
        .stdout;
    assert!(
        preview.contains("because the body cannot be read"),
        "{preview}"
    );
}

#[tokio::test]
async fn search_finds_events_that_are_cut_too_large_or_not_indexed() {
    let relay = Relay::start(SOURCES).await;
    let mut wide: Map<String, Value> = (0..500).map(|n| (format!("field{n}"), n.into())).collect();
    wide.insert("wanted".into(), true.into());
    let deep = (0..14).fold(json!({"wanted": true}), |inner, _| json!([inner]));
    let large = json!({"text": "x".repeat(300_000), "wanted": true});
    for body in [
        wide.into(),
        deep,
        large,
        json!({"wanted": false}),
        json!({"wanted": true}),
    ] {
        relay.store("crm", &[], body.to_string().as_bytes()).await;
    }
    relay
        .wait_for("select max(last_sequence) from search_terms", "5")
        .await;
    // The indexer waits for this lock.
    let indexer = relay.db.client().await;
    indexer
        .batch_execute("select pg_advisory_lock(7523094288207667817)")
        .await
        .expect("locked");
    relay
        .store("crm", &[], br#"{"type": "late", "wanted": true}"#)
        .await;
    let burst = r#"insert into events select source, sequence + n, received_at, event_id || n, sha256(n::text::bytea), null, null,
            null, method, target, headers, exact, null, '{}', body_sha256 from events, generate_series(1, 5000) n where sequence = 6;
        update source_heads set last_sequence = 5006 where source = 'crm'"#;
    indexer.batch_execute(burst).await.expect("a burst");
    assert_eq!(search(&relay, "wanted=true").await, [1, 2, 3, 5, 6]);
    assert_eq!(search(&relay, "late").await, [6]);
}
