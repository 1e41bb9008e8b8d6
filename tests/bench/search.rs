//! `search`: looks for a rare value among 200,000 events of 10 KB. The baseline finds the same
//! event with a condition that cannot use the index. The index should be twenty times as fast, and
//! take at most a third of the space of the uncompressed bodies. The benchmark also prints how
//! fast the inspector indexes these events.

use crate::options::Options;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, counted};
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::get;
use hooks_testkit::process::Service;
use hooks_testkit::relay::ADMIN;
use hooks_testkit::until;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use std::net::SocketAddr;
use std::slice;
use std::time::{Duration, Instant};

const EVENTS: usize = 200_000;
/// Events stored by one statement.
const BATCH: usize = 500;
/// Objects per body. With 22 values in each, a body has 10 KB and about as many values as one of
/// GitHub.
const OBJECTS: usize = 11;
/// The number of accounts that the events refer to.
const ACCOUNTS: usize = 5_000;

pub async fn run(options: &Options) {
    let events = options.events.unwrap_or(EVENTS);
    let relay = Testbed::new().await;
    let body_bytes = store(&relay, events).await;

    let mut report = ScenarioResults::new(options);
    let name = format!(
        "{} of {:.1} KB",
        counted(events, "event"),
        body_bytes / events as f64 / 1e3
    );

    let inspector = relay.start("hooks-inspector").await;
    for (unit, value) in index(&relay, &inspector, events).await {
        report.add(&format!("index {name}"), &unit, "inspector", value);
    }

    let sql = "select pg_total_relation_size('search_terms') \
        + pg_total_relation_size('search_words')";
    let size = relay.database.query_one(sql, &[]).await;
    report.add("size", "MB", "index", size.get::<_, i64>(0) as f64 / 1e6);
    report.add("size", "MB", "uncompressed bodies", body_bytes / 1e6);

    let address = inspector.address().await;
    let email = email(events / 2);
    let sides = [
        ("scan".to_owned(), format!("body.email%5E={email}")),
        ("index".to_owned(), email),
    ];
    let measure = async |search: &String| {
        let began = Instant::now();
        assert_eq!(count(address, search).await, 1, "{search}");
        vec![("ms".to_owned(), began.elapsed().as_secs_f64() * 1e3)]
    };
    report.compare("find a rare value", &sides, measure).await;

    stop(&inspector).await;
    report.finish();
}

fn email(number: usize) -> String {
    format!("customer-{number}@example.com")
}

/// Builds the body of the event with this number.
fn body(number: usize) -> Vec<u8> {
    let mut members = Map::new();
    for object in 0..OBJECTS {
        let fields = (0..22).map(|field| member(number, object, field));
        members.insert(format!("object_{object}"), Value::Object(fields.collect()));
    }

    members.insert("email".into(), email(number).into());
    Value::Object(members).to_string().into_bytes()
}

/// Returns the name and value of one field of an event's object.
///
/// Of the values, 40% are different in every event, 30% belong to an account, and the rest are
/// frequent.
fn member(number: usize, object: usize, field: usize) -> (String, Value) {
    let account = (number * 31 + object) % ACCOUNTS;

    let (prefix, value) = match field % 10 {
        0..=2 => {
            let digest = Sha256::digest(format!("{number} {object} {field}"));
            ("node_id", json!(hex::encode(&digest[..12])))
        }
        3 => ("number", json!(number * 1_000 + object * 30 + field)),
        4..=6 => {
            let url = format!("https://api.example.com/accounts/{account}/relations/{field}");
            ("link", json!(url))
        }
        7 => ("is_enabled", json!(number.is_multiple_of(field))),
        _ => (
            "current_state",
            json!(["open", "closed", "merged"][account % 3]),
        ),
    };
    (format!("{prefix}_{field}"), value)
}

/// Returns the size of all bodies, in bytes.
async fn store(relay: &Testbed, events: usize) -> f64 {
    let mut bytes = 0;
    for first in (0..events).step_by(BATCH) {
        let bodies: Vec<Vec<u8>> = (first..events.min(first + BATCH)).map(body).collect();
        bytes += bodies.iter().map(Vec::len).sum::<usize>();
        relay
            .database
            .append_bodies(&NewEvent::of("s0"), &bodies)
            .await;
    }

    relay
        .client
        .batch_execute("vacuum analyze events")
        .await
        .expect("vacuum");
    bytes as f64
}

/// Waits until all events are indexed. Returns the rate, including the indexer's pauses, and the
/// cost per event.
async fn index(relay: &Testbed, inspector: &Service, events: usize) -> Vec<(String, f64)> {
    let meter = relay
        .meter(&[("inspector", slice::from_ref(inspector))])
        .await;

    let sql = "select exists (select from search_terms \
        where source = 's0' and slice in (-1, 0) and last_sequence = $1)";
    let limit = Duration::from_secs(60) + Duration::from_millis(50) * events as u32;
    let is_indexed = async || {
        relay
            .database
            .query_one(sql, &[&(events as i64)])
            .await
            .get::<_, bool>(0)
    };
    until(limit, "the search index", is_indexed).await;

    meter.end(events as f64).await
}

/// The number of events on all pages of a search.
async fn count(address: SocketAddr, search: &str) -> usize {
    let host = address.to_string();
    let bearer = format!("Bearer {ADMIN}");
    let mut total = 0;
    let mut next = Some(format!("/api/events?source=s0&q={search}"));
    while let Some(path) = next {
        let page = get(
            address,
            &path,
            &[("Host", &host), ("Authorization", &bearer)],
        )
        .await
        .json();
        total += page["items"]
            .as_array()
            .unwrap_or_else(|| panic!("{page}"))
            .len();
        next = page["next"].as_str().map(str::to_owned);
    }

    total
}
