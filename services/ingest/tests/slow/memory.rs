//! Requests without a valid signature cannot take more memory than the budget. Each test measures
//! the peak of the process.

use crate::support::vectors::{Sample, vectors};
use crate::support::{
    SECRET, hub, ingest_with, plain, post, start_ingest, wait_for_body_bytes, wait_for_metric,
};
use futures_util::future::join_all;
use hooks_core::config::DEFAULT_BODY_LIMIT;
use hooks_testkit::http::{RawConnection, exchange, get, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until_done};
use hooks_verify::{Verifier, presets};
use serde_json::{Map, Value, json};
use std::collections::HashSet;

const MIB: usize = 1 << 20;
/// What verifying and explaining may take beside the budget, as `services/ingest/README.md` says.
const BESIDE_THE_BUDGET: usize = 64 * MIB;

const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";
const MULTIPART: &str = "multipart/form-data; boundary=b";

/// The pattern of a hostile body, whose middle is repeated to reach a given length.
struct BodyPattern {
    content_type: &'static str,
    start: String,
    middle: &'static str,
    end: String,
}

fn patterns() -> Vec<BodyPattern> {
    let part = "--b\r\nContent-Disposition: form-data; name=\"signature\"\r\n\r\n";
    let open = "[".repeat(120);
    let close = format!("0{}", "]".repeat(120));
    let patterns = [
        (JSON, open.as_str(), "0,", close.as_str()),
        (JSON, "", "[", ""),
        (JSON, r#"{"value":["#, r#"{"":0},"#, "0]}"),
        (JSON, r#"{"notificationItems":["#, "{},", "0]}"),
        (
            JSON,
            r#"{"Type":"Notification","#,
            r#""\n":0,"#,
            r#""a":0}"#,
        ),
        (
            JSON,
            r#"{"signature":{"signature":"\ud800"#,
            r"\n",
            r#""}}"#,
        ),
        (JSON, "\"", "ä", "\""),
        (FORM, "", "&", ""),
        (FORM, "bt_signature=a|&bt_payload=a&signature=", "+", ""),
        (MULTIPART, part, "x", "\r\n--b--"),
        (MULTIPART, "--b\r\n", "h", ""),
    ];

    patterns
        .map(|(content_type, start, middle, end)| BodyPattern {
            content_type,
            start: start.to_owned(),
            middle,
            end: end.to_owned(),
        })
        .into()
}

fn body(pattern: &BodyPattern, length: usize) -> Vec<u8> {
    let BodyPattern {
        start, middle, end, ..
    } = pattern;
    let repetitions = (length - start.len() - end.len()) / middle.len();

    format!("{start}{}{end}", middle.repeat(repetitions)).into()
}

fn scaled(size: usize) -> usize {
    let percent = hooks_testkit::size("HOOKS_TEST_HOSTILE_PERCENT", 10);
    size * percent / 100
}

/// Fails if the process has ever used `allowed` bytes more than `before_kib`.
fn assert_grew_less(relay: &Relay, before_kib: u64, allowed: usize, what: &str) {
    let grown = (relay.ingest().peak_kib().saturating_sub(before_kib) << 10) as usize;
    println!(
        "{what}: from {} MiB to {} MiB",
        before_kib >> 10,
        relay.ingest().peak_kib() >> 10
    );

    assert!(
        grown < allowed,
        "{what}: grew by {} MiB, more than {} MiB",
        grown / MIB,
        allowed / MIB
    );
}

/// A genuine request of every preset, or in the small case of one for each scheme. Its headers make
/// the scheme go on to the body.
fn sample_of_each_preset() -> Vec<Sample> {
    let vectors = vectors();
    // `ip` reads no body.
    let presets = presets().filter(|preset| preset.alias_of.is_none() && preset.name != "ip");

    let mut schemes = HashSet::new();
    let presets = presets.filter(|preset| {
        let scheme = preset.verifier.get(0).unwrap_or(preset.verifier);
        let is_new = schemes.insert((scheme["type"].to_string(), scheme["signed"].to_string()));
        hooks_testkit::small_or_full(is_new, true)
    });

    let samples = presets.enumerate().map(|(number, preset)| {
        let is_valid_for_preset =
            |vector: &&Value| vector["provider"] == preset.name && vector["expect"] == "ok";
        let mut vector = vectors
            .iter()
            .find(is_valid_for_preset)
            .unwrap_or(&vectors[0])
            .clone();
        vector["provider"] = json!(preset.name);
        Sample::new(number, vector)
    });
    samples.collect()
}

/// Whether a hostile request copies this header from the genuine one.
fn is_copied_header(name: &str) -> bool {
    !["content-type", "content-length", "authorization"].contains(&&*name.to_lowercase())
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_bodies_of_every_shape_stay_within_the_budget_for_every_preset() {
    let samples = sample_of_each_preset();
    let sources: Map<String, Value> = samples
        .iter()
        .map(|it| (it.source.clone(), it.config()))
        .collect();
    let relay = ingest_with(&json!({"sources": sources}).to_string()).await;
    let before = relay.ingest().rss_kib();

    for sample in &samples {
        let verifier = Verifier::compile(&sample.record.settings())
            .expect("it compiles")
            .verifier;
        let length = scaled(verifier.body_size_limit().unwrap_or(DEFAULT_BODY_LIMIT) as usize);

        for pattern in patterns() {
            let headers = sample
                .record
                .headers
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_str()));
            let headers: Vec<_> = headers
                .filter(|(name, _)| is_copied_header(name))
                .chain([("Content-Type", pattern.content_type)])
                .collect();

            let path = format!("/ingest/{}", sample.source);
            let response = exchange(
                relay.address(Program::Ingest),
                &request("POST", &path, &headers, &body(&pattern, length)),
            )
            .await;
            assert!(
                ![413, 500].contains(&response.status),
                "{path}: {}",
                response.text()
            );
        }

        // One request at a time has its body in the budget.
        assert_grew_less(
            &relay,
            before,
            scaled(50 * MIB) + BESIDE_THE_BUDGET,
            verifier.preset().unwrap_or_default(),
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn explaining_a_hostile_request_takes_little_memory() {
    let patterns = patterns();
    let source =
        json!({"verifier": "github", "secret": SECRET, "public_url": "https://relay.example/in"});
    let sources: Map<String, Value> = (0..=patterns.len())
        .map(|at| (format!("s{at}"), source.clone()))
        .collect();
    let relay = ingest_with(&json!({"sources": sources}).to_string()).await;
    let before = relay.ingest().rss_kib();

    let wrong = hub("d", b"another body");
    for (at, pattern) in patterns.iter().enumerate() {
        let length = if at == 0 { 998_241 } else { scaled(998_241) };
        let response = relay
            .post_signed(&format!("s{at}"), &wrong, &body(pattern, length))
            .await;
        assert_eq!(response.status, 401);
    }

    // The doctor tries URLs from the headers, with and without each part of their path.
    let urls = ["X-Original-URL", "X-Forwarded-Uri", "X-Forwarded-Prefix"]
        .map(|name| (name.into(), "/a".repeat(15_000)));
    let last = format!("s{}", patterns.len());
    let response = relay
        .post_signed(&last, &[wrong, urls.into()].concat(), &[b'x'; 100_000])
        .await;
    assert_eq!(response.status, 401);

    until_done(TIMEOUT, "all requests to be explained", async || {
        let explained: i64 = relay
            .db
            .query_one("select count(*) from rejected_requests", &[])
            .await
            .get(0);
        if explained as usize > patterns.len() {
            Ok(())
        } else {
            Err(explained)
        }
    })
    .await;
    assert_grew_less(&relay, before, BESIDE_THE_BUDGET, "explaining");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_uploads_take_no_more_memory_than_the_budget() {
    // At a tenth, what the budget does not count would hide the difference.
    let budget = scaled(256 * MIB).max(64 * MIB);
    let length = scaled(20 * MIB).max(5 * MIB);
    let yaml = format!(
        "ingest: {{byte_budget: {budget}}}\nsources: {{hub: {{verifier: github, secret: {SECRET}}}}}"
    );
    let relay = ingest_with(&yaml).await;
    let before = relay.ingest().rss_kib();

    let upload = post("hub", &Vec::new(), &vec![b'x'; length]);
    let stalled = join_all((0..40).map(async |_| {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        // The service cuts most of them.
        let _ = connection.send(&upload[..upload.len() - 1]).await;
        connection
    }));
    let _stalled = stalled.await;

    assert_eq!(
        relay.post_signed("hub", &hub("d", b"1"), b"1").await.status,
        200
    );
    // A connection that uploads has half a megabyte of buffers.
    assert_grew_less(&relay, before, budget + 40 * MIB, "uploads");
}

#[tokio::test(flavor = "multi_thread")]
async fn largest_unsigned_uploads_neither_exhaust_the_default_budget_nor_crowd_out_webhooks() {
    let relay = start_ingest().await;
    let address = relay.address(Program::Ingest);
    let before = relay.ingest().rss_kib();

    // Twice the budget. Half of these stall, and the others must be verified.
    let body = vec![b'x'; 25 * MIB];
    let upload = post("plain", &plain("forged", b"another body"), &body);
    let mut flood = std::pin::pin!(join_all((0..20).map(async |number| {
        let mut connection = RawConnection::connect(address).await;
        // The service cuts many of them.
        let _ = connection.send(&upload[..upload.len() - number % 2]).await;
        connection
    })));

    let send_small = async |number: usize| {
        let headers = plain(&format!("small-{number}"), b"{}");
        let response = relay.post_signed("plain", &headers, b"{}").await;
        assert_eq!(response.status, 202, "{}", response.text());
    };
    let keep_sending = async {
        for number in 0..usize::MAX {
            send_small(number).await;
        }
    };
    let _stalled = tokio::select! {
        connections = &mut flood => connections,
        () = keep_sending => unreachable!("it never ends"),
    };

    let metrics = get(relay.ingest().admin().await, "/metrics", &[])
        .await
        .text();
    assert!(
        metrics.contains("no_capacity"),
        "the budget was full: {metrics}"
    );
    assert_grew_less(
        &relay,
        before,
        (256 + 16) * MIB + BESIDE_THE_BUDGET,
        "flood",
    );

    let mut genuine = RawConnection::connect(address).await;
    genuine
        .send(&post("plain", &plain("large", &body), &body))
        .await
        .expect("send");
    let stored = "select count(*) from events where provider_id = 'large'";
    relay.db.wait_for(stored, "1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_genuine_uploads_do_not_displace_each_other() {
    let relay = start_ingest().await;
    let body = vec![b'x'; 140_000];

    let uploads: Vec<_> = (0..400)
        .map(|number| post("hub", &hub(&format!("d-{number}"), &body), &body))
        .collect();

    // Ingest waits twelve seconds for such a body. On a busy machine, that is too short to begin the
    // uploads one after the other.
    let _connections = join_all(uploads.iter().map(async |upload| {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection
            .send(&upload[..upload.len() - 1])
            .await
            .expect("send");
        connection
    }))
    .await;

    wait_for_body_bytes(&relay, 400 * (body.len() - 1)).await;
    wait_for_metric(&relay, "hooks_http_connections_dropped_total", 0.0).await;
}
