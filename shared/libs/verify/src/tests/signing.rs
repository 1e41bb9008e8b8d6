//! Requests signed for a preset pass that preset's verification.

use crate::Secret;
use crate::request::recorded::OwnedRequest;
use crate::{
    Message, Reason, Signer, SigningChanges, Verdict, Verifier, VerifierSettings, presets,
    public_address,
};
use serde_json::{Value, json};
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

pub(super) const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
const URL: &str = "https://relay.example/ingest/test?x=1";

/// A valid secret for a preset.
pub(super) fn secret_for(preset: &str) -> Secret {
    Secret::from(match preset {
        "adyen" | "adyen_platform" => {
            "44782DEF547AAA06C910C43932B1EB0C71FC68D9D0C057550C48EC2ACF6BA056"
        }
        "airtable" | "contentful" => {
            "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
        }
        "chargebee" | "postmark" | "generic_basic" => "hook:a-long-enough-password",
        _ => "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
    })
}

/// A body that every scheme can sign, even schemes that put the signature into it.
pub(super) fn body(text: &str) -> Vec<u8> {
    let item = json!({"NotificationRequestItem": {
        "pspReference": text,
        "amount": {"currency": "EUR", "value": 5},
    }});
    let body = json!({
        "id": "evt_1",
        "type": "x.y",
        "value": [{"n": 1}, {"n": 2}],
        "notificationItems": [item],
        "name": text,
    });
    body.to_string().into_bytes()
}

pub(super) fn settings_for(preset: &str) -> VerifierSettings {
    let verifier = match preset {
        "braintree" => json!({"preset": "braintree", "public_key": "pub"}),
        other => json!(other),
    };
    VerifierSettings {
        verifier,
        secrets: vec![secret_for(preset)],
        base_url: Some("https://relay.example".into()),
        ..VerifierSettings::default()
    }
}

/// A signed request. `None` for schemes that only the provider can sign.
pub(super) fn signed_request(preset: &str) -> Option<OwnedRequest> {
    let signer = Signer::new(&settings_for(preset).verifier, &secret_for(preset)).ok()?;
    let body = body("Zoë");
    let message = Message {
        method: "POST",
        url: URL,
        headers: &[],
        body: &body,
        id: "msg_1",
        event_type: Some("x.y"),
        now: NOW,
    };
    Some(to_request(signer.sign(&message).unwrap(), &body))
}

/// Applies a signature to a request to [`URL`].
pub(super) fn to_request(signed: SigningChanges, body: &[u8]) -> OwnedRequest {
    let mut target = "/ingest/test?x=1".to_owned();
    for (name, value) in &signed.query {
        target.push_str(&format!("&{name}={value}"));
    }

    let headers = signed.headers.iter().chain(&signed.defaults);
    OwnedRequest {
        method: "POST".into(),
        target,
        headers: headers
            .map(|(n, v)| (n.as_bytes().to_vec(), v.as_bytes().to_vec()))
            .collect(),
        body: signed.body.unwrap_or_else(|| body.to_vec()),
        remote_addr: None,
    }
}

/// The presets that the relay can sign for.
pub(super) fn signable() -> Vec<&'static str> {
    presets()
        .map(|preset| preset.name)
        .filter(|name| !NOT_SIGNABLE.contains(name))
        .collect()
}

/// Presets that use a private key or no signature.
const NOT_SIGNABLE: [&str; 13] = [
    "app_store",
    "aws_sns",
    "discord",
    "discord_interaction",
    "generic_ip_allowlist",
    "google_pubsub",
    "ip",
    "paypal",
    "plaid",
    "sendgrid",
    "sns",
    "standard_webhooks_v1a",
    "telnyx",
];

#[test]
fn every_preset_with_a_shared_secret_can_be_signed_for() {
    for preset in presets() {
        let Some(parts) = signed_request(preset.name) else {
            assert!(
                NOT_SIGNABLE.contains(&preset.name),
                "{} cannot be signed for",
                preset.name
            );
            continue;
        };
        let verifier = Verifier::compile(&settings_for(preset.name))
            .unwrap()
            .verifier;

        let verdict = verifier.verify(&parts.as_request(), NOW);

        assert!(
            matches!(verdict, Verdict::Ok(_)),
            "{}: {verdict:?} for {parts:?}",
            preset.name
        );
    }
}

#[test]
fn signed_time_is_returned_and_limited() {
    for preset in [
        "standard_webhooks",
        "stripe",
        "slack",
        "linear",
        "box",
        "zendesk",
        "mailgun",
        "contentful",
    ] {
        let parts = signed_request(preset).unwrap();
        let verifier = Verifier::compile(&settings_for(preset)).unwrap().verifier;

        let Verdict::Ok(verified) = verifier.verify(&parts.as_request(), NOW) else {
            panic!("{preset}")
        };
        assert_eq!(verified.timestamp, Some(NOW), "{preset}");

        let late = verifier.verify(&parts.as_request(), NOW + Duration::days(3));
        assert!(
            matches!(late, Verdict::Rejected(rejection) if rejection.reason == Reason::Stale),
            "{preset}"
        );
    }
}

/// The first error in creating a signer.
fn error(verifier: Value, secret: &str) -> crate::SettingsError {
    Signer::new(&verifier, &Secret::from(secret))
        .unwrap_err()
        .remove(0)
}

#[test]
fn signing_fails_with_an_unsuitable_secret() {
    assert_eq!(error(json!("adyen_platform"), "not hex").key, "secret");
    assert_eq!(error(json!("discord"), "00").key, "verifier.type");
    assert_eq!(error(json!("nobody"), "x").key, "verifier");
}

/// Whether a source with this preset and only this secret accepts the request.
fn accepts(preset: &str, secret: &Secret, request: &OwnedRequest) -> bool {
    let settings = VerifierSettings {
        secrets: vec![secret.clone()],
        ..settings_for(preset)
    };
    let verifier = Verifier::compile(&settings).unwrap().verifier;
    matches!(verifier.verify(&request.as_request(), NOW), Verdict::Ok(_))
}

#[test]
fn old_secret_stays_valid_during_a_rotation() {
    let new = Secret::from("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSx");
    let old = Secret::from("whsec_aGVsbG8gd29ybGQhIQ==");

    for preset in [
        "stripe",
        "svix",
        "paddle",
        "standard_webhooks",
        "github",
        "slack",
        "shopify",
    ] {
        let several = crate::allows_several_signatures(&json!(preset));
        assert_eq!(
            several,
            !matches!(preset, "github" | "slack" | "shopify"),
            "{preset}"
        );

        let signer = Signer::rotating(&json!(preset), &[new.clone(), old.clone()]).unwrap();
        let message = Message {
            method: "POST",
            url: URL,
            headers: &[],
            body: b"{}",
            id: "msg_1",
            event_type: Some("x.y"),
            now: NOW,
        };
        let parts = to_request(signer.sign(&message).unwrap(), b"{}");

        assert!(accepts(preset, &old, &parts), "{preset}: {parts:?}");
        assert_eq!(
            accepts(preset, &new, &parts),
            several,
            "{preset}: {parts:?}"
        );
    }
}

fn square_settings(verifier: Value, public_url: Option<&str>) -> VerifierSettings {
    VerifierSettings {
        verifier,
        public_url: public_url.map(str::to_owned),
        ..settings_for("square")
    }
}

#[test]
fn signer_uses_the_secret_and_the_url_of_its_verifier() {
    let overriding_verifier =
        json!({"preset": "square", "secret": "own", "url": "https://own.example/in?a=1"});

    for (settings, address) in [
        (
            square_settings(overriding_verifier, Some("https://source.example/in")),
            "https://own.example/in?a=1",
        ),
        (
            square_settings(json!("square"), Some("https://source.example/in")),
            "https://source.example/in",
        ),
        (
            square_settings(json!("square"), None),
            "https://relay.example/ingest/test",
        ),
    ] {
        let signer = Signer::from_settings(&settings).unwrap();
        let url = public_address(&settings, "/ingest/test").unwrap();
        assert_eq!(url, address);

        let body = body("x");
        let message = Message {
            method: "POST",
            url: &url,
            headers: &[],
            body: &body,
            id: "msg_1",
            event_type: None,
            now: NOW,
        };
        let signed = signer.sign(&message).unwrap();
        let request = OwnedRequest {
            target: "/ingest/test".into(),
            ..to_request(signed, &body)
        };

        let verifier = Verifier::compile(&settings).unwrap().verifier;
        assert_eq!(
            verifier.verify(&request.as_request(), NOW).as_str(),
            "ok",
            "{address}"
        );
    }

    let none = VerifierSettings {
        secrets: Vec::new(),
        ..settings_for("square")
    };
    assert_eq!(Signer::from_settings(&none).unwrap_err()[0].key, "secrets");
}

/// Signs a body as Mailgun does, and returns its `signature` object.
fn mailgun_signature(body: &[u8]) -> Value {
    let signer = Signer::from_settings(&settings_for("mailgun")).unwrap();
    let message = Message {
        method: "POST",
        url: URL,
        headers: &[],
        body,
        id: "1",
        event_type: None,
        now: NOW,
    };

    let signed_body = signer.sign(&message).unwrap().body.unwrap();
    let mut json: Value = serde_json::from_slice(&signed_body).unwrap();
    json["signature"].take()
}

#[test]
fn parent_signature_is_replaced_but_not_added() {
    let proof = mailgun_signature(br#"{"signature": {"parent-signature": "old"}}"#);
    assert_eq!(proof["parent-signature"], proof["signature"]);

    assert!(mailgun_signature(b"{}")["parent-signature"].is_null());
}

#[test]
fn jws_is_signed_with_the_time_in_its_unit() {
    let message = Message {
        method: "POST",
        url: URL,
        headers: &[],
        body: b"{}",
        id: "msg_1",
        event_type: None,
        now: NOW,
    };

    for unit in ["s", "ms", "rfc3339", "http_date"] {
        let timestamp = json!({"from": "claim:iat", "unit": unit});
        let settings = VerifierSettings {
            verifier: json!({"preset": "netlify", "timestamp": timestamp}),
            ..settings_for("netlify")
        };
        let signer = Signer::new(&settings.verifier, &settings.secrets[0]).unwrap();
        let verifier = Verifier::compile(&settings).unwrap().verifier;

        let signed = to_request(signer.sign(&message).unwrap(), message.body);
        let verdict = verifier.verify(&signed.as_request(), NOW);

        assert!(!matches!(verdict, Verdict::Rejected(_)), "{unit}");
    }
}
