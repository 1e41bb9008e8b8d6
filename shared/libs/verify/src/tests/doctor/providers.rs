//! The doctor says what a provider's page knows, and a preset knows what its provider's other
//! presets know.

use super::*;
use crate::doctor::known_causes;
use crate::keys::encoding::Encoding;
use crate::{Verifier, preset, presets};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};

const RSA_KEY: &[u8] = include_bytes!("../../../../../../tests/vectors/signing_key.der");

/// An event with an empty body, which PayPal has signed for this webhook.
fn paypal_request(webhook_id: &str) -> OwnedRequest {
    let time = "2023-11-14T22:13:20Z";
    let text = format!("t1|{time}|{webhook_id}|0");
    let key = RsaKeyPair::from_pkcs8(RSA_KEY).unwrap();
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(
        &RSA_PKCS1_SHA256,
        &SystemRandom::new(),
        text.as_bytes(),
        &mut signature,
    )
    .unwrap();

    let signature = Encoding::Base64.encode(&signature);
    let headers = [
        ("PAYPAL-TRANSMISSION-ID", "t1"),
        ("PAYPAL-TRANSMISSION-TIME", time),
        ("PAYPAL-TRANSMISSION-SIG", signature.as_str()),
        ("PAYPAL-AUTH-ALGO", "SHA256withRSA"),
        (
            "PAYPAL-CERT-URL",
            "https://api.paypal.com/v1/notifications/certs/CERT-360caa42",
        ),
    ];
    OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: headers
            .map(|(name, value)| (name.into(), value.into()))
            .to_vec(),
        body: Vec::new(),
        remote_addr: None,
    }
}

#[test]
fn paypals_simulator_is_recognised_by_its_signature() {
    let key = rcgen::KeyPair::try_from(RSA_KEY).unwrap();
    let params = rcgen::CertificateParams::new(["api.paypal.com".to_owned()]).unwrap();
    let certificate = params.self_signed(&key).unwrap().pem();
    let paypal = VerifierSettings {
        verifier: json!({"preset": "paypal", "webhook_id": "8PT5", "certificate": certificate}),
        ..VerifierSettings::default()
    };

    let simulated = diagnose(&paypal, &paypal_request("WEBHOOK_ID"));
    assert_found(&simulated, "bad_signature", "webhook simulator");

    let words = diagnose(&paypal, &paypal_request("9XL9")).reasons.join(" ");
    assert!(!words.contains("simulator"), "{words}");
    assert!(words.contains("not the app's client ID"), "{words}");
}

#[test]
fn zendesks_test_is_recognised_by_its_signature() {
    let public = "dGhpc19zZWNyZXRfaXNfZm9yX3Rlc3Rpbmdfb25seQ==";
    let request = signed_request(&json!("zendesk"), public, BODY, URL);

    let diagnosis = diagnose(&settings(json!("zendesk"), SECRET), &request);

    assert_found(&diagnosis, "bad_signature", "Until a webhook is created");
}

#[test]
fn every_known_rejection_is_on_the_page_and_in_the_explanation() {
    for preset in presets() {
        let verifier = json!(preset.name);
        for known in preset.rejections {
            assert!(preset.notes().contains(&known.text), "{}", preset.name);
            if known.public_secret.is_some() {
                continue;
            }

            for verdict in &known.verdicts {
                let reasons = match verdict.as_str() {
                    "missing_header" => explain_unsigned(&verifier),
                    "bad_signature" => explain_forged(&verifier),
                    "malformed" | "stale" | "too_large" | "headers_too_large"
                    | "method_not_allowed" => known_causes(&verifier, verdict),
                    other => panic!("{}: `{other}` is not a verdict", preset.name),
                };
                assert!(
                    reasons.contains(&known.text),
                    "{}: {reasons:?}",
                    preset.name
                );
            }
        }
    }
}

/// Settings that are valid for every preset with a shared secret.
fn any_settings(verifier: &Value) -> VerifierSettings {
    VerifierSettings {
        verify_token: Some(Secret::from("a-verify-token")),
        ..settings(verifier.clone(), "0123456789abcdef0123456789abcdef")
    }
}

fn explain_unsigned(verifier: &Value) -> Vec<String> {
    let request = OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: Vec::new(),
        body: BODY.to_vec(),
        remote_addr: None,
    };
    diagnose(&any_settings(verifier), &request).reasons
}

fn explain_forged(verifier: &Value) -> Vec<String> {
    let request = signed_request(verifier, "fedcba9876543210fedcba9876543210", BODY, URL);
    diagnose(&any_settings(verifier), &request).reasons
}

#[test]
fn unexplained_signature_gets_the_steps_to_the_right_secret() {
    for (name, words) in [
        ("pusher", "oldest active key"),
        ("vonage", "not the API secret"),
        ("stripe", "`stripe listen` prints a secret"),
        ("xero", "wrong signatures on purpose"),
    ] {
        let reasons = explain_forged(&json!(name)).join(" ");
        assert!(reasons.contains(words), "{name}: {reasons}");
    }
}

#[test]
fn other_preset_of_the_provider_is_named() {
    for (sender, source) in [("polar_legacy", "polar"), ("polar", "polar_legacy")] {
        let request = signed_request(&json!(sender), WHSEC, BODY, URL);
        let diagnosis = diagnose(&settings(json!(source), WHSEC), &request);
        assert_found(
            &diagnosis,
            "bad_signature",
            &format!("`verifier: {sender}`"),
        );
    }

    let words = explanation(json!("gitlab"), &[("webhook-signature", "v1,x")], b"{}");
    assert!(words.contains("headers of gitlab_signing_token"), "{words}");
}

#[test]
fn presets_with_the_same_events_agree_about_them() {
    let facts = |name: &str| {
        let preset = preset(name).unwrap();
        let compiled = Verifier::compile(&any_settings(&json!(name))).unwrap();
        let retries = preset
            .setup
            .map(|setup| (&setup.resend, setup.never_retries, setup.keeps_retrying));
        (
            compiled.verifier.body_size_limit(),
            preset.verifier.get("duplicates"),
            format!("{:?}", preset.summary),
            retries,
        )
    };

    let variants: Vec<_> = presets()
        .filter_map(|preset| Some((preset.name, preset.same_events_as?)))
        .collect();
    assert!(variants.contains(&("gitlab_signing_token", "gitlab")));
    for (name, other) in variants {
        assert_eq!(facts(name), facts(other), "{name}");
    }
    assert!(preset("aws_sns").unwrap().duplicates_reference.is_some());
}
