//! Presets that accept a signature for longer than a handler does still store each event once
//! (docs/design/verification.md#late-retries).

use super::presets::preset_settings;
use super::signing::{body, secret_for, settings_for, signable, to_request};
use super::vectors;
use crate::{Dedupe, Message, Signer, Verdict, VerifiedEvent, Verifier, VerifierSettings, presets};
use serde_json::json;
use std::time::Duration;
use time::OffsetDateTime;
use time::macros::datetime;

const THEN: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);

/// Signs the same event at `now`, and verifies it at once.
fn verified(preset: &str, settings: &VerifierSettings, now: OffsetDateTime) -> VerifiedEvent {
    let body = body("a");
    let message = Message {
        method: "POST",
        url: "https://relay.example/ingest/test?x=1",
        headers: &[],
        body: &body,
        id: "msg_1",
        event_type: None,
        now,
    };
    let signer = Signer::new(&settings.verifier, &secret_for(preset)).unwrap();
    let request = to_request(signer.sign(&message).unwrap(), &body);

    let verifier = Verifier::compile(settings).unwrap().verifier;
    match verifier.verify(&request.as_request(), now) {
        Verdict::Ok(verified) => verified,
        other => panic!("{preset}: {other:?}"),
    }
}

#[test]
fn duplicates_are_detected_while_a_late_retry_is_accepted() {
    let mut names = Vec::new();
    for preset in signable() {
        let settings = settings_for(preset);
        let compiled = Verifier::compile(&settings).unwrap();
        let summary = &compiled.verifier.summary()[0];
        if !summary.accepts_late_retries {
            continue;
        }
        let max_age = Duration::from_secs(summary.max_age.unwrap().unsigned_abs());

        let event = verified(preset, &settings, THEN);

        assert!(event.dedupe.is_some(), "{preset}");
        assert!(event.min_dedupe_window > Some(2 * max_age), "{preset}");
        // A warning would invite users to narrow the limit, which rejects retries.
        assert!(compiled.warnings.is_empty(), "{preset}");
        names.push(preset);
    }

    assert_eq!(
        names.join(" "),
        "airwallex bigcommerce box buildkite calendly cloudinary contentful customer_io elevenlabs \
         front hubspot linear mux paddle paystack persona recurly revenuecat sanity slack \
         tailscale twitch vonage webflow workos zendesk zoom"
    );
}

/// The presets whose provider is known to sign each attempt anew. An alias follows its target.
const SIGNED_ANEW: [&str; 9] = [
    "coinbase_cdp",
    "openai",
    "polar_legacy",
    "replicate",
    "standard_webhooks",
    "standard_webhooks_v1a",
    "stripe",
    "supabase_auth_hook",
    "svix",
];

#[test]
fn every_signed_time_has_a_limit_that_covers_retries() {
    for preset in presets() {
        let name = preset.alias_of.unwrap_or(preset.name);
        let compiled = Verifier::compile(&preset_settings(preset.name)).unwrap();

        for scheme in compiled.verifier.summary() {
            if scheme.time_protected {
                let is_guarded = scheme.accepts_late_retries || scheme.has_one_time_token;
                assert!(scheme.max_age.is_some(), "{name}");
                assert_ne!(is_guarded, SIGNED_ANEW.contains(&name), "{name}");
            }
        }
    }
}

#[test]
fn request_signed_with_a_private_key_is_a_duplicate_until_it_is_too_old() {
    for provider in [
        "aws_sns",
        "discord",
        "discord_interaction",
        "paypal",
        "sendgrid",
    ] {
        let mut vectors = vectors::all().into_iter();
        let is_event = |vector: &vectors::Vector| {
            vector.recorded.provider.as_deref() == Some(provider) && vector.expect == "ok"
        };
        let vector = vectors.find(is_event).unwrap();
        let request = vector.recorded.request().unwrap();
        let settings = vector.recorded.settings();
        let verifier = Verifier::compile(&settings).unwrap().verifier;
        let max_age = Duration::from_secs(verifier.summary()[0].max_age.unwrap().unsigned_abs());
        let verify = |delay| verifier.verify(&request.as_request(), vector.now() + delay);

        let Verdict::Ok(event) = verify(max_age - Duration::from_secs(60)) else {
            panic!("{provider}: a late retry is rejected");
        };
        assert!(event.dedupe.is_some(), "{provider}");
        assert!(event.min_dedupe_window > Some(2 * max_age), "{provider}");

        let late = verify(max_age + Duration::from_secs(60));
        assert_eq!(late.as_str(), "stale", "{provider}");
    }
}

#[test]
fn source_decides_about_duplicates_if_no_late_retry_is_accepted() {
    let narrow = VerifierSettings {
        skew_window: Some(Duration::from_secs(300)),
        ..settings_for("mux")
    };

    for (preset, settings) in [("mux", narrow), ("stripe", settings_for("stripe"))] {
        let event = verified(preset, &settings, THEN);
        assert_eq!(event.min_dedupe_window, None, "{preset}");
    }
}

#[test]
fn short_retention_rejects_late_retries_only_of_one_time_tokens_and_warns() {
    let any_future = json!({"preset": "mailgun", "timestamp": {"max_future": null}});

    for (verifier, retention_hours, max_age, has_warning) in [
        (json!("mailgun"), 1, 3000, true),
        (any_future, 1, 3000, true),
        (json!("mailgun"), 25, 86_400, false),
        (json!("linear"), 1, 8 * 3600, false),
    ] {
        let settings = VerifierSettings {
            retention: Some(Duration::from_hours(retention_hours)),
            verifier: verifier.clone(),
            ..settings_for("mailgun")
        };

        let compiled = Verifier::compile(&settings).unwrap();

        let warnings = compiled.warnings.join("\n");
        for advice in ["at least 25h", "first get a new secret"] {
            assert_eq!(warnings.contains(advice), has_warning, "{warnings}");
        }
        for alternative in compiled.verifier.summary() {
            assert_eq!(alternative.max_age, Some(max_age), "{verifier}");
        }
    }
}

#[test]
fn unique_body_identifies_a_retry_with_a_new_time() {
    let later = THEN + time::Duration::hours(1);

    for preset in ["elevenlabs", "tailscale"] {
        let settings = settings_for(preset);
        let first = verified(preset, &settings, THEN);
        let retry = verified(preset, &settings, later);

        assert_eq!(first.dedupe, Some(Dedupe::Body), "{preset}");
        assert_eq!(retry.dedupe, first.dedupe, "{preset}");
    }
}
