//! `verify`: compares the verification of a request with a bare HMAC of the same bytes, measured in
//! turn in one process.
//!
//! The bare HMAC sets the key and hashes the signed prefix and the body. The benchmark asserts that
//! the result is the signature in the request.

use crate::options::Options;
use crate::report::ScenarioResults;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use hooks_core::Secret;
use hooks_verify::{Message, OwnedRequest, Signer, Verdict, Verifier, VerifierSettings};
use serde_json::Value;
use sha2::Sha256;
use std::hint::black_box;
use std::time::Instant;
use time::OffsetDateTime;

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
/// Sizes of the body in bytes.
const SIZES: [usize; 2] = [1 << 10, 64 << 10];
/// Schemes, and the prefix that they sign before the body. `{t}` stands for the time.
const PRESETS: [(&str, &str); 4] = [
    ("standard_webhooks", "msg_1.{t}."),
    ("github", ""),
    ("slack", "v0:{t}:"),
    ("stripe", "{t}."),
];
/// Samples per round. They are short and taken in turn, so that other load on the machine slows
/// both sides equally.
const SLICES: usize = 40;

/// Measures each scheme and size.
pub fn run(options: &Options) {
    let mut report = ScenarioResults::new(options);
    for (preset, prefix) in PRESETS {
        for size in SIZES {
            compare(preset, prefix, size, options.rounds, &mut report);
        }
    }
    report.finish();
}

fn compare(preset: &str, prefix: &str, size: usize, rounds: usize, report: &mut ScenarioResults) {
    let now = OffsetDateTime::now_utc();
    let body = body(size);
    let parts = signed(preset, &body, now);

    let verifier = verifier(preset.into());
    let request = parts.as_request();

    let prefix = prefix.replace("{t}", &now.unix_timestamp().to_string());
    let key = match preset {
        "standard_webhooks" => STANDARD.decode(&SECRET["whsec_".len()..]).expect("base64"),
        _ => SECRET.as_bytes().to_vec(),
    };
    let bare_hmac = || {
        let mut mac = Hmac::<Sha256>::new_from_slice(black_box(&key)).expect("any key length");
        mac.update(black_box(prefix.as_bytes()));
        mac.update(black_box(&body));
        mac.finalize().into_bytes()
    };

    let mac = bare_hmac();
    let encodings = [hex::encode(mac), STANDARD.encode(mac)];
    let carries_mac = |value: &[u8]| encodings.iter().any(|mac| value.ends_with(mac.as_bytes()));
    assert!(
        parts.headers.iter().any(|(_, value)| carries_mac(value)),
        "{preset}: the request has another MAC"
    );

    let iterations = (1 << 20) / (size + 2048);
    let verify = || {
        let verdict = verifier.verify(black_box(&request), now);
        assert!(matches!(black_box(&verdict), Verdict::Ok(_)));
    };

    let name = format!("{preset}, {} KB", size >> 10);
    for _ in 0..(rounds * SLICES).max(3) {
        let mut sample =
            |side, work: &dyn Fn()| report.add(&name, "µs", side, timed(iterations, work) * 1e6);
        sample("verified", &verify);
        sample("bare HMAC", &|| {
            black_box(bare_hmac());
        });
    }
}

fn verifier(verifier: Value) -> Verifier {
    let settings = VerifierSettings {
        verifier,
        secrets: vec![Secret::from(SECRET)],
        ..VerifierSettings::default()
    };
    Verifier::compile(&settings)
        .expect("the preset compiles")
        .verifier
}

/// The mean duration of `work` in seconds.
fn timed(iterations: usize, work: &dyn Fn()) -> f64 {
    let start = Instant::now();
    for _ in 0..iterations {
        work();
    }
    start.elapsed().as_secs_f64() / iterations as f64
}

/// A JSON object of about `size` bytes. The id and type come first, as with real providers.
fn body(size: usize) -> Vec<u8> {
    let head = concat!(
        r#"{"id":"evt_1","type":"deploy_ended","event_id":"Ev1","#,
        r#""event":{"type":"deploy_ended"},"data":{"text":""#
    );
    let fill = size.saturating_sub(head.len() + 3);
    format!("{head}{}\"}}}}", "x".repeat(fill)).into_bytes()
}

fn signed(preset: &str, body: &[u8], now: OffsetDateTime) -> OwnedRequest {
    let signer = Signer::new(&preset.into(), &Secret::from(SECRET)).expect("the preset signs");
    let url = "https://relay.example/ingest/test";
    let message = Message {
        method: "POST",
        url,
        headers: &[],
        body,
        id: "msg_1",
        event_type: Some("deploy_ended"),
        now,
    };
    let signed = signer.sign(&message).expect("a signature");

    // Other headers that a provider's request typically has.
    let mut headers: Vec<(Vec<u8>, Vec<u8>)> = [
        ("Host", "relay.example"),
        ("User-Agent", "Provider/1.0"),
        ("Accept", "*/*"),
        ("Content-Type", "application/json"),
        ("Content-Length", "1024"),
        ("X-Forwarded-For", "192.0.2.1"),
        ("X-Forwarded-Proto", "https"),
        ("X-Request-Id", "0123456789abcdef"),
    ]
    .iter()
    .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
    .collect();
    let signature_headers = signed.headers.iter().chain(&signed.defaults);
    headers.extend(
        signature_headers
            .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec())),
    );

    // The server passes header names in lower case.
    for (name, _) in &mut headers {
        name.make_ascii_lowercase();
    }

    OwnedRequest {
        method: "POST".into(),
        target: "/ingest/test".into(),
        headers,
        body: body.to_vec(),
        remote_addr: None,
    }
}
