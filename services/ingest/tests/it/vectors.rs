//! Sends recorded requests of every provider over real HTTP, with the clock set to the time of the
//! recording. The service must reach the verdicts in `tests/vectors/`, like the verifier alone.

use crate::support::vectors::{Sample, vectors};
use hooks_core::config::{Service, parse};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_core::timing::clock::Clock;
use hooks_ingest::app;
use hooks_ingest::config::IngestConfig;
use hooks_ingest::dependencies::Dependencies;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::{TIMEOUT, until};
use hooks_verify::{RecordedRequest, Verdict, Verifier};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use time::OffsetDateTime;

/// For each provider, picks one valid event, one with a bad signature and one handshake.
fn samples() -> Vec<Sample> {
    let mut seen = BTreeSet::new();
    let mut samples = Vec::new();

    for vector in vectors() {
        let is_sampled_verdict = matches!(
            vector["expect"].as_str(),
            Some("ok" | "bad_signature" | "challenge")
        );
        if !is_sampled_verdict || !can_be_sent(&vector) {
            continue;
        }

        let kind = (vector["provider"].to_string(), vector["expect"].to_string());
        if seen.insert(kind) {
            samples.push(Sample::new(samples.len(), vector));
        }
    }

    samples
}

/// Excludes requests that need another sender address, keys to store a secret (see
/// rejected_requests.rs), or a confirmation at the provider, and those that contain headers for
/// HTTP framing.
fn can_be_sent(vector: &Value) -> bool {
    let framing = ["host", "content-length", "transfer-encoding", "connection"];
    let headers = vector["headers"].as_array().cloned().unwrap_or_default();
    let name = |header: &Value| header[0].as_str().unwrap_or_default().to_ascii_lowercase();
    let reads_framing = headers
        .iter()
        .any(|header| framing.contains(&name(header).as_str()));

    let confirms = vector["provider"] == "aws_sns" && vector["expect"] == "challenge";
    let record: RecordedRequest = serde_json::from_value(vector.clone()).expect("a record");
    let settings = record.settings();
    let now = record.timestamp().expect("a timestamp");
    let parts = record.request().expect("a request");

    // Some records depend on the original path, or on settings that hooks.yaml does not have.
    let is_reproducible = Verifier::compile(&settings).is_ok_and(|compiled| {
        compiled.verifier.verify(&parts.as_request(), now).as_str() == vector["expect"]
    });

    is_reproducible
        && !reads_framing
        && !confirms
        && vector.get("stores_secret").is_none()
        && vector.get("allow").is_none()
        && !matches!(
            Verifier::compile(&settings).map(|c| c.verifier.verify(&parts.as_request(), now)),
            Ok(Verdict::Challenge(response))
                if response.store_secret.is_some() || response.confirm.is_some()
        )
}

fn config(db: &TestDb, samples: &[Sample]) -> IngestConfig {
    let sources: Map<String, Value> = samples
        .iter()
        .map(|sample| (sample.source.clone(), sample.config()))
        .collect();
    let text = json!({"database_url": db.url_for("ingest"), "sources": sources}).to_string();
    parse(
        "hooks.yaml",
        &text,
        Path::new("."),
        Service::Ingest,
        &|_| None,
    )
    .expect("a good file")
}

#[tokio::test(flavor = "multi_thread")]
async fn recorded_requests_get_the_expected_response_over_http() {
    let db = TestDb::create().await;
    let samples = samples();
    assert!(samples.len() > 120, "only {} samples", samples.len());

    let (clock, hand) = Clock::fixed(OffsetDateTime::now_utc());
    let running = app::build(
        config(&db, &samples),
        &Addresses::free(),
        Dependencies {
            clock,
            ..Dependencies::default()
        },
    )
    .await;
    let running = running.expect("it starts");

    until(TIMEOUT, "ingest to be ready", async || {
        let response = exchange(
            running.runtime.admin_address,
            &request("GET", "/readyz", &[], b""),
        )
        .await;
        if response.status == 200 {
            Ok(())
        } else {
            Err(response.text())
        }
    })
    .await;

    let mut complaints = Vec::new();
    for sample in &samples {
        hand.set(sample.record.timestamp().expect("a timestamp"));
        let response = sample.send(running.runtime.address).await;
        complaints.extend(sample.complaint(&response));
    }

    assert!(
        complaints.is_empty(),
        "{} of {}:\n{}",
        complaints.len(),
        samples.len(),
        complaints.join("\n")
    );

    running.stop().await;
    let stored: i64 = db
        .query_one("select count(*) from events", &[])
        .await
        .get(0);
    let good = samples
        .iter()
        .filter(|sample| sample.vector["expect"] == "ok")
        .count();
    assert_eq!(stored, i64::try_from(good).expect("a small number"));
}
