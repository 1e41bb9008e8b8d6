//! Filters and the search see every event in every form, or say that they cannot.

use crate::support::{store_event, whole_relay};
use flate2::write::GzEncoder;
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::{Map, Value, json};
use std::io::Write as _;

const SOURCES: &str = "
  crm:
    verifier: {type: token, from: 'header:X-Api-Key', event_type: ['json:/type', 'json:/*/type']}
    secret: KEY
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
    let mut matches = Vec::new();
    let mut next = Some(format!("/api/events?source=crm&q={query}"));

    while let Some(path) = next {
        let page = relay.get(ADMIN, &path).await.json();
        let events = page["items"].as_array().unwrap_or_else(|| panic!("{page}"));
        matches.extend(events.iter().filter_map(|event| event["sequence"].as_i64()));
        next = page["next"].as_str().map(str::to_owned);
    }

    matches.reverse();
    matches
}

#[tokio::test]
async fn push_stream_and_search_agree_on_batches_patterns_and_compressed_bodies() {
    let relay = whole_relay(SOURCES).await;
    let batch =
        br#"[{"type": "contact.creation", "id": 1}, {"type": "contact.deletion", "id": 2}]"#;
    store_event(&relay, "crm", &[], batch).await;
    store_event(
        &relay,
        "crm",
        &GZIP,
        &gzip(br#"{"type": "contact.deletion", "id": 1}"#),
    )
    .await;
    store_event(&relay, "crm", &[], br#"{"type": "deal.creation", "id": 2}"#).await;
    relay
        .db
        .wait_for("select max(last_sequence) from search_terms", "3")
        .await;

    for (pattern, matches) in [
        ("contact.deletion", 2),
        ("*.creation", 2),
        ("deal.*,contact_deletion", 1),
    ] {
        let listed = relay
            .ctl(&["events", "list", "crm", "--type", pattern, "--json"])
            .await;
        assert_eq!(listed.stdout.lines().count(), matches, "{pattern}");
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
            .ctl(&["events", "list", "crm", "--search", filter, "--json"])
            .await
            .stdout;
        assert_eq!(listed.lines().count(), expected.len(), "{filter}: {listed}");

        let name = format!("case-{number}");
        let added = relay
            .add_subscription("crm", &name, &["--where", filter, "--after", "0"])
            .await
            .stderr;
        assert!(
            added.contains(&format!("matches {} of the 3 most recent", expected.len())),
            "{added}"
        );

        let pushed = format!(
            "select array_agg(sequence order by sequence) from deliveries d
             join subscriptions s on s.id = subscription_id
             where name = '{name}' and state = 'delivered'"
        );
        let sql_array = json!(expected)
            .to_string()
            .replace('[', "{")
            .replace(']', "}");
        relay.db.wait_for(&pushed, &sql_array).await;
    }

    let mut stream = relay.listen(ADMIN, "crm?since=1&where=id%3D1").await;
    assert_eq!(
        stream.collect_until(2, TIMEOUT).await[1].json()["event_type"],
        "contact.deletion"
    );

    store_event(&relay, "crm", &GZIP, b"\x1f\x8b broken").await;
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
    let relay = whole_relay(SOURCES).await;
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
        store_event(&relay, "crm", &[], body.to_string().as_bytes()).await;
    }
    relay
        .db
        .wait_for("select max(last_sequence) from search_terms", "5")
        .await;

    // The indexer waits for this lock.
    let indexer = relay.db.client().await;
    indexer
        .batch_execute("select pg_advisory_lock(7523094288207667817)")
        .await
        .expect("locked");
    store_event(&relay, "crm", &[], br#"{"type": "late", "wanted": true}"#).await;
    relay.db.append_copies(&NewEvent::of("crm"), 5_000).await;

    assert_eq!(search(&relay, "wanted=true").await, [1, 2, 3, 5, 6]);
    assert_eq!(search(&relay, "late").await, [6]);
}
