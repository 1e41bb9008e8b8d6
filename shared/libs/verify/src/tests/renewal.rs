//! Renewed signatures pass verification later, and change nothing else.

use super::signing::{settings_for, signable, signed_request};
use crate::keys::mac::{Hash, MacKey};
use crate::request::recorded::OwnedRequest;
use crate::{Message, NotRenewable, Renewer, Secret, Signer, Verdict, Verifier, VerifierSettings};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

const THEN: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
/// After the longest time for which a preset accepts a signature.
const LATER: OffsetDateTime = datetime!(2023-11-28 08:00:00 UTC);

fn verifier(settings: &VerifierSettings) -> Verifier {
    Verifier::compile(settings).expect("valid").verifier
}

/// Verifies a request. `None` if it is rejected, and `Some(None)` if its scheme is not renewable.
fn scheme_passed(
    settings: &VerifierSettings,
    request: &OwnedRequest,
    now: OffsetDateTime,
) -> Option<Option<i64>> {
    match verifier(settings).verify(&request.as_request(), now) {
        Verdict::Ok(verified) => Some(verified.scheme),
        _ => None,
    }
}

fn renewed(
    settings: &VerifierSettings,
    scheme: i64,
    request: &OwnedRequest,
) -> Option<OwnedRequest> {
    let headers = Renewer::read(&Renewer::export(settings)?)
        .renew(scheme, &request.as_request(), LATER)?
        .headers;
    Some(OwnedRequest {
        headers,
        ..request.clone()
    })
}

fn settings_with(verifier: Value, secrets: &[&str]) -> VerifierSettings {
    VerifierSettings {
        verifier,
        secrets: secrets.iter().copied().map(Secret::from).collect(),
        ..VerifierSettings::default()
    }
}

fn signed(preset: &str, secrets: &[&str]) -> OwnedRequest {
    let message = Message {
        method: "POST",
        url: "https://a.example/",
        headers: &[],
        body: b"{}",
        id: "1",
        event_type: None,
        now: THEN,
    };

    let signer = Signer::from_settings(&settings_with(preset.into(), secrets)).expect("a signer");
    super::signing::to_request(signer.sign(&message).expect("signed"), b"{}")
}

#[test]
fn passed_scheme_is_the_one_that_ingest_stores() {
    for preset in signable() {
        let settings = settings_for(preset);
        let request = signed_request(preset).expect("signable");
        let Some(Some(scheme)) = scheme_passed(&settings, &request, THEN) else {
            continue;
        };
        let renewer = Renewer::read(&Renewer::export(&settings).expect(preset));
        let passed = |request: &OwnedRequest, signed_at| {
            let scheme = renewer.passed_scheme(&request.as_request(), signed_at);
            scheme.map(|scheme| scheme.id)
        };

        assert_eq!(passed(&request, THEN), Some(scheme), "{preset}");
        assert_eq!(passed(&request, THEN + Duration::SECOND), None, "{preset}");

        let forged = OwnedRequest {
            body: br#"{"forged":true}"#.to_vec(),
            ..request
        };
        assert_eq!(passed(&forged, THEN), None, "{preset}");
    }
}

#[test]
fn every_renewable_preset_changes_only_time_and_signature() {
    let mut names = Vec::new();
    for preset in signable() {
        let settings = settings_for(preset);
        let request = signed_request(preset).expect("signable");
        let Some(Some(scheme)) = scheme_passed(&settings, &request, THEN) else {
            continue;
        };
        assert_eq!(scheme_passed(&settings, &request, LATER), None, "{preset}");

        let new = renewed(&settings, scheme, &request).expect(preset);

        assert_eq!(
            scheme_passed(&settings, &new, LATER),
            Some(Some(scheme)),
            "{preset}"
        );
        assert_eq!(new.headers.len(), request.headers.len());
        for ((name, old), (new_name, new)) in request.headers.iter().zip(&new.headers) {
            let lower = String::from_utf8_lossy(name).to_lowercase();
            assert_eq!(name, new_name);
            assert!(
                old == new || lower.contains("signature") || lower.contains("timestamp"),
                "{preset}: {lower}"
            );
        }
        names.push(preset);
    }

    for expected in [
        "box",
        "buildkite",
        "contentful",
        "elevenlabs",
        "hubspot",
        "mux",
        "paddle",
        "polar",
        "polar_legacy",
        "replicate",
        "revenuecat",
        "sanity",
        "slack",
        "standard_webhooks",
        "stripe",
        "svix",
        "tailscale",
        "twitch",
        "webflow",
        "workos",
        "zoom",
    ] {
        assert!(names.contains(&expected), "{expected} is not in {names:?}");
    }
}

/// From what age a preset's signatures are renewed, or why not. `None` if it signs no time.
fn renewal_age(preset: &str) -> Option<Result<std::time::Duration, NotRenewable>> {
    let renewal = *verifier(&settings_for(preset)).renewals().first()?;
    Some(renewal.map(|renewable| renewable.after))
}

#[test]
fn schemes_say_why_or_when_they_are_renewed() {
    let after = |seconds| Some(Ok(Duration::seconds_f64(seconds).unsigned_abs()));

    assert_eq!(renewal_age("stripe"), after(60.0));
    assert_eq!(renewal_age("contentful"), after(15.0));
    assert_eq!(renewal_age("paddle"), after(2.5));

    assert_eq!(renewal_age("github"), None);
    assert_eq!(
        renewal_age("mailgun"),
        Some(Err(NotRenewable::BodyNotSigned))
    );
    assert_eq!(renewal_age("linear"), Some(Err(NotRenewable::TimeInBody)));
    assert_eq!(renewal_age("paypal"), Some(Err(NotRenewable::PrivateKey)));
}

/// Whether a Stripe source with only this secret accepts the request at [`LATER`].
fn passes(secret: &str, request: &OwnedRequest) -> bool {
    scheme_passed(&settings_with("stripe".into(), &[secret]), request, LATER).is_some()
}

#[test]
fn secret_that_signed_is_used_until_it_is_removed() {
    let both = settings_with("stripe".into(), &["live", "test"]);
    let request = signed("stripe", &["test"]);
    let scheme = scheme_passed(&both, &request, THEN)
        .flatten()
        .expect("renewable");

    let new = renewed(&both, scheme, &request).expect("renewed");
    assert!(passes("test", &new) && !passes("live", &new));

    let new = renewed(
        &settings_with("stripe".into(), &["next", "live"]),
        scheme,
        &request,
    )
    .expect("renewed");
    assert!(passes("next", &new) && !passes("live", &new));

    // Stripe signs with both secrets while it rotates them.
    let new = renewed(&both, scheme, &signed("stripe", &["live", "test"])).expect("renewed");
    assert!(passes("test", &new) && passes("live", &new));
}

#[test]
fn renewed_header_keeps_the_space_of_its_format() {
    for (preset, expected) in [
        ("workos", "t=1701158400000, v1="),
        ("mux", "t=1701158400,v1="),
    ] {
        let settings = settings_with(preset.into(), &["live"]);
        let request = signed(preset, &["live"]);
        let scheme = scheme_passed(&settings, &request, THEN)
            .flatten()
            .expect(preset);

        let new = renewed(&settings, scheme, &request).expect(preset);

        let header = String::from_utf8_lossy(&new.headers[0].1);
        assert!(header.starts_with(expected), "{preset}: {header}");
    }
}

#[test]
fn other_alternatives_and_other_schemes_are_not_renewed() {
    let token = json!({"type": "token", "from": "query:x", "secret": "1"});
    let either = settings_with(
        json!({"combine": "any", "of": ["stripe", token]}),
        &["live"],
    );
    assert_eq!(
        scheme_passed(&either, &signed("stripe", &["forged"]), THEN),
        Some(None)
    );
    assert!(
        !Renewer::export(&either)
            .expect("stripe")
            .expose_secret()
            .contains("query:x")
    );

    let request = signed("slack", &["live"]);
    let scheme = scheme_passed(&settings_with("slack".into(), &["live"]), &request, THEN)
        .flatten()
        .expect("renewable");
    assert_eq!(
        renewed(&settings_with("zoom".into(), &["live"]), scheme, &request),
        None
    );

    let patient = settings_with(
        json!({"preset": "slack", "timestamp": {"max_age": 900}}),
        &["next"],
    );
    assert!(renewed(&patient, scheme, &request).is_some());
}

#[test]
fn signed_url_belongs_to_the_scheme() {
    let settings = settings_for("hubspot");
    let request = signed_request("hubspot").expect("signable");
    let scheme = scheme_passed(&settings, &request, THEN)
        .flatten()
        .expect("renewable");
    let moved = VerifierSettings {
        base_url: Some("https://other.example".into()),
        ..settings
    };

    assert_eq!(renewed(&moved, scheme, &request), None);
}

/// Whether a [`Renewer`] signs a message with a scheme that has this template.
fn signs(signed: &str, public_url_is_editable: bool) -> bool {
    let scheme = json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": signed,
        "timestamp": {"from": "header:X-Time"},
    });
    let public_url = Some("https://a.example/chosen".to_owned());
    let settings = VerifierSettings {
        public_url,
        public_url_is_editable,
        ..settings_with(scheme, &["secret"])
    };
    let message = Message {
        method: "POST",
        url: "/in",
        headers: &[],
        body: b"{}",
        id: "1",
        event_type: None,
        now: THEN,
    };

    Renewer::read(&Renewer::export(&settings).expect("renewable"))
        .sign(&message)
        .is_ok()
}

#[test]
fn url_that_can_be_edited_without_the_secret_is_not_signed() {
    let is_editable = true;
    assert!(!signs("{url}{body}{timestamp}", is_editable));
    assert!(!signs("{path}{body}{timestamp}", is_editable));
    assert!(signs("{body}{timestamp}", is_editable));

    let is_editable = false;
    assert!(signs("{url}{body}{timestamp}", is_editable));
}

#[test]
fn rotated_secrets_renew_with_newer_ones_and_never_with_older_ones() {
    let secrets = ["c", "b", "a"].map(|letter| letter.repeat(64));
    let secrets = secrets.each_ref().map(String::as_str);
    for (preset, expected) in [
        ("stripe", [true, true, false]),
        ("standard_webhooks", [true, true, false]),
        ("slack", [true, false, false]),
        ("box", [true, false, false]),
        ("workos", [true, false, false]),
        ("contentful", [true, false, false]),
    ] {
        let settings = VerifierSettings {
            secrets_are_newest_first: true,
            ..settings_with(preset.into(), &secrets)
        };
        let request = OwnedRequest {
            target: "/".into(),
            ..signed(preset, &[secrets[1]])
        };
        let scheme = scheme_passed(&settings, &request, THEN)
            .flatten()
            .expect(preset);

        let new = renewed(&settings, scheme, &request).expect(preset);

        let passes = secrets.map(|secret| {
            scheme_passed(&settings_with(preset.into(), &[secret]), &new, LATER).is_some()
        });
        assert_eq!(passes, expected, "{preset}");
    }
}

/// The hexadecimal HMAC-SHA256 of a text.
fn hex_mac(secret: &str, text: &str) -> String {
    hex::encode(MacKey::new(Hash::Sha256, secret.as_bytes()).digest(text.as_bytes()))
}

/// A request of Coinbase CDP with a version of the signature for each secret that is given.
fn coinbase(time: OffsetDateTime, v0: Option<&str>, v1: Option<&str>) -> OwnedRequest {
    let time = time.unix_timestamp();
    let mut value = format!("t={time}");
    if let Some(secret) = v0 {
        value += &format!(",v0={}", hex_mac(secret, &format!("{time}.{{}}")));
    }
    if let Some(secret) = v1 {
        let signature = hex_mac(secret, &format!("{time}.x-event-id.e1.{{}}"));
        value += &format!(",h=x-event-id,v1={signature}");
    }

    OwnedRequest {
        headers: vec![
            ("X-Hook0-Signature".into(), value.into()),
            ("X-Event-Id".into(), "e1".into()),
        ],
        ..signed("coinbase_cdp", &["any"])
    }
}

#[test]
fn each_genuine_version_of_coinbases_signature_is_renewed() {
    let settings = settings_with("coinbase_cdp".into(), &["other", "live"]);
    let live = Some("live");

    for (v0, v1, renewed_v1) in [
        (live, None, None),
        (None, live, live),
        (live, live, live),
        (live, Some("forged"), None),
    ] {
        let request = coinbase(THEN, v0, v1);
        let scheme = scheme_passed(&settings, &request, THEN).flatten().unwrap();

        let new = renewed(&settings, scheme, &request);

        assert_eq!(new, Some(coinbase(LATER, v0, renewed_v1)), "{v0:?} {v1:?}");
    }
}

#[test]
fn stored_body_that_is_another_signed_text_is_not_renewed() {
    let settings = settings_with("coinbase_cdp".into(), &["live"]);
    let request = coinbase(THEN, Some("live"), None);
    let scheme = scheme_passed(&settings, &request, THEN).flatten().unwrap();

    let other_text = OwnedRequest {
        body: b"x-event-id.e1.{}".to_vec(),
        ..request
    };

    assert_eq!(renewed(&settings, scheme, &other_text), None);
}
