//! The claims `exp` and `nbf` of type `jws`.

use crate::doctor::{Case, examine};
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::request::recorded::OwnedRequest;
use crate::{Secret, Verifier, VerifierSettings};
use serde_json::{Value, json};
use std::time::Duration;
use time::OffsetDateTime;
use time::macros::datetime;

const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
const SECONDS: i64 = NOW.unix_timestamp();

fn settings() -> VerifierSettings {
    VerifierSettings {
        verifier: json!({"type": "jws", "algorithm": "HS256", "signature": "header:X-Token"}),
        secrets: vec![Secret::from("secret")],
        ..VerifierSettings::default()
    }
}

fn request(claims: &Value) -> OwnedRequest {
    let encode = |bytes: &[u8]| Encoding::Base64Url.encode(bytes);
    let header = encode(br#"{"alg":"HS256"}"#);
    let input = format!("{header}.{}", encode(claims.to_string().as_bytes()));
    let signature = encode(&MacKey::new(Hash::Sha256, b"secret").digest(input.as_bytes()));

    OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: vec![("X-Token".into(), format!("{input}.{signature}").into())],
        body: b"{}".to_vec(),
        remote_addr: None,
    }
}

fn verdict(settings: &VerifierSettings, claims: &Value) -> &'static str {
    let verifier = Verifier::compile(settings).unwrap().verifier;
    verifier.verify(&request(claims).as_request(), NOW).as_str()
}

#[test]
fn token_is_accepted_only_in_its_lifetime_and_five_minutes_around_it() {
    for (claims, expected) in [
        (json!({"iat": 1, "exp": null}), "ok"),
        (json!({"exp": SECONDS - 300}), "ok"),
        (json!({"exp": SECONDS - 301}), "stale"),
        (json!({"nbf": SECONDS + 300}), "ok"),
        (
            json!({"nbf": SECONDS + 301, "exp": SECONDS + 900}),
            "future",
        ),
        (json!({"exp": 1_700_000_000.5, "nbf": "1700000000"}), "ok"),
        (json!({"exp": "1000000000"}), "stale"),
        (json!({"exp": 1e300, "nbf": -1e300}), "ok"),
        (json!({"exp": -1e300}), "stale"),
        (json!({"nbf": u64::MAX}), "future"),
        (json!({"exp": "never"}), "malformed"),
        (json!({"nbf": [1]}), "malformed"),
    ] {
        assert_eq!(verdict(&settings(), &claims), expected, "{claims}");
    }
}

#[test]
fn skew_window_is_the_leeway() {
    let late_retry = json!({"exp": SECONDS - 3600});
    let mut settings = settings();

    settings.default_skew = Some(Duration::from_hours(1));
    assert_eq!(verdict(&settings, &late_retry), "ok");

    settings.skew_window = Some(Duration::from_mins(59));
    assert_eq!(verdict(&settings, &late_retry), "stale");
}

#[test]
fn claim_that_is_the_timestamp_keeps_its_unit() {
    let mut settings = settings();
    settings.verifier["timestamp"] = json!({"from": "claim:nbf", "unit": "ms"});

    assert_eq!(verdict(&settings, &json!({"nbf": SECONDS * 1000})), "ok");
}

#[test]
fn signature_is_checked_before_the_lifetime() {
    let mut settings = settings();
    settings.secrets = vec![Secret::from("another")];

    assert_eq!(verdict(&settings, &json!({"exp": 1})), "bad_signature");
}

#[test]
fn explanation_names_the_claim() {
    for (claim, time) in [("exp", 1_000_000_000_i64), ("nbf", 4_000_000_000)] {
        let diagnosis = examine(&Case {
            settings: &settings(),
            request: &request(&json!({claim: time})),
            now: NOW,
            others: &[],
        });

        let text = diagnosis.reasons.join(" ");
        assert!(text.starts_with("The signature is right"), "{text}");
        assert!(text.contains(&format!("claim {claim}")), "{text}");
    }
}
