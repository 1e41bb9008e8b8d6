//! The doctor finds each common mistake, and says so when it finds none.

mod hints;
mod providers;
mod request;
mod settings;

use crate::ExposeSecret as _;
use crate::Secret;
use crate::doctor::{Case, Diagnosis, examine};
use crate::request::recorded::OwnedRequest;
use crate::{Message, Signer, VerifierSettings};
use serde_json::{Value, json};
use std::io::Write as _;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
const WHSEC: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const SECRET: &str = "a-shared-secret-of-some-length";
const URL: &str = "https://relay.example/ingest/test";
const BODY: &[u8] = br#"{"id":"evt_1","list":[1,2],"name":"Zo\u00eb"}"#;

/// A request as the provider sends it.
fn signed_request(verifier: &Value, secret: &str, body: &[u8], url: &str) -> OwnedRequest {
    let message = Message {
        method: "POST",
        url,
        headers: &[],
        body,
        id: "msg_1",
        event_type: None,
        now: NOW,
    };
    let signed = Signer::new(verifier, &Secret::from(secret))
        .unwrap()
        .sign(&message)
        .unwrap();

    let pair =
        |(name, value): &(String, String)| (name.as_bytes().to_vec(), value.as_bytes().to_vec());
    OwnedRequest {
        method: "POST".into(),
        target: "/ingest/test".into(),
        headers: signed.headers.iter().map(pair).collect(),
        body: signed.body.unwrap_or_else(|| body.to_vec()),
        remote_addr: None,
    }
}

fn settings(verifier: Value, secret: &str) -> VerifierSettings {
    VerifierSettings {
        verifier,
        secrets: vec![Secret::from(secret)],
        base_url: Some("https://relay.example".into()),
        ..VerifierSettings::default()
    }
}

/// Examines a request, and asserts that the diagnosis reveals no secret.
fn diagnose_at(
    now: OffsetDateTime,
    settings: &VerifierSettings,
    request: &OwnedRequest,
) -> Diagnosis {
    let others = [(
        "other-source".to_owned(),
        Secret::from("secret-of-the-other-source"),
    )];
    let diagnosis = examine(&Case {
        settings,
        request,
        now,
        others: &others,
    });

    assert_no_secrets(&diagnosis, settings, request);
    diagnosis
}

fn diagnose(settings: &VerifierSettings, request: &OwnedRequest) -> Diagnosis {
    diagnose_at(NOW, settings, request)
}

/// Asserts that the texts contain no secret and no signature.
fn assert_no_secrets(diagnosis: &Diagnosis, settings: &VerifierSettings, request: &OwnedRequest) {
    let explanation = diagnosis.reasons.join("\n");
    for secret in &settings.secrets {
        assert!(
            !explanation.contains(secret.expose_secret().trim()),
            "{explanation}"
        );
    }
    assert!(
        !explanation.contains("secret-of-the-other-source"),
        "{explanation}"
    );

    for (_, value) in &request.headers {
        let value = String::from_utf8_lossy(value);
        assert!(
            value.len() < 20 || !explanation.contains(&*value),
            "{explanation}"
        );
    }
}

/// Asserts that the cause is certain, and that the first reason contains these words.
#[track_caller]
fn assert_found(diagnosis: &Diagnosis, verdict: &str, words: &str) {
    assert_eq!(diagnosis.verdict, verdict, "{diagnosis:?}");
    assert!(
        diagnosis.certain && diagnosis.reasons[0].contains(words),
        "{diagnosis:?}"
    );
}

fn github() -> Value {
    json!("github")
}

/// All reasons in the diagnosis of a request with these headers and this body.
fn explanation(verifier: Value, headers: &[(&str, &str)], body: &[u8]) -> String {
    let pair = |(name, value): &(&str, &str)| (name.as_bytes().to_vec(), value.as_bytes().to_vec());
    let request = OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: headers.iter().map(pair).collect(),
        body: body.to_vec(),
        remote_addr: None,
    };

    diagnose(&settings(verifier, SECRET), &request)
        .reasons
        .join(" ")
}

#[test]
fn genuine_request_is_reported_as_valid() {
    let diagnosis = diagnose(
        &settings(github(), SECRET),
        &signed_request(&github(), SECRET, BODY, URL),
    );

    assert_found(&diagnosis, "ok", "matches");
}

#[test]
fn only_what_the_scheme_checks_is_reported_as_matching() {
    let token = json!("telegram");
    let words = explanation(token, &[("X-Telegram-Bot-Api-Secret-Token", SECRET)], b"{}");
    assert!(
        words.contains("token in header") && !words.contains("ignature") && !words.contains("time"),
        "{words}"
    );

    let signed = diagnose(
        &settings(json!("slack"), SECRET),
        &signed_request(&json!("slack"), SECRET, BODY, URL),
    );
    assert!(
        signed.reasons[0].contains("the time is within limits"),
        "{signed:?}"
    );
}

#[test]
fn forged_request_gets_no_explanation() {
    for preset in [
        "github",
        "stripe",
        "slack",
        "standard_webhooks",
        "shopify",
        "square",
        "twilio",
        "netlify",
    ] {
        let secret = if preset == "standard_webhooks" {
            "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYX"
        } else {
            "forged-by-someone-else"
        };
        let request = signed_request(&json!(preset), secret, BODY, URL);
        let configured_secret = if preset == "standard_webhooks" {
            WHSEC
        } else {
            SECRET
        };

        let diagnosis = diagnose(&settings(json!(preset), configured_secret), &request);

        assert!(!diagnosis.certain, "{preset}: {diagnosis:?}");
        assert!(
            diagnosis
                .reasons
                .last()
                .unwrap()
                .starts_with("No common mistake explains this"),
            "{preset}: {diagnosis:?}"
        );
    }
}
