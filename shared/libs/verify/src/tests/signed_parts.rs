//! What tells two events with one deduplication key apart, for each preset
//! (docs/design/verification.md#equal-keys).

use super::presets::preset_settings;
use super::signing::{NOW, settings_for, signable, signed_request};
use crate::request::recorded::OwnedRequest;
use crate::{Endpoint, Verdict, VerifiedEvent, Verifier, VerifierSettings, presets};

fn verify(settings: &VerifierSettings, request: &OwnedRequest) -> Option<VerifiedEvent> {
    let verifier = Verifier::compile(settings).unwrap().verifier;
    match verifier.verify(&request.as_request(), NOW) {
        Verdict::Ok(verified) => Some(verified),
        _ => None,
    }
}

#[test]
fn url_alone_counts_only_without_a_signed_time_or_id() {
    let mut names = Vec::new();
    for preset in presets().filter(|preset| preset.alias_of.is_none()) {
        let compiled = Verifier::compile(&preset_settings(preset.name)).unwrap();
        let summaries = compiled.verifier.summary();
        if summaries.iter().any(|summary| summary.compares_url) {
            names.push(preset.name);
        }
    }

    assert_eq!(
        names.join(" "),
        "adyen_platform alertmanager asana bearer bitbucket cal_com chargebee cloudevents dropbox \
         forgejo generic_api_key generic_basic gitea github gitlab google_pubsub hubspot_legacy ip \
         jira microsoft_graph netlify okta pagerduty paystack_legacy postmark pusher razorpay \
         sentry shopify telegram terraform_cloud twilio woocommerce x_twitter"
    );
}

#[test]
fn signed_url_identifies_the_webhook() {
    let mut names = Vec::new();
    for preset in signable() {
        let request = signed_request(preset).unwrap();
        let verified = verify(&settings_for(preset), &request).unwrap();
        if matches!(verified.endpoint, Endpoint::Signed(_)) {
            names.push(preset);
        }
    }

    assert_eq!(names, ["contentful", "hubspot", "square", "trello"]);
}

#[test]
fn no_preset_lets_a_captured_request_name_another_endpoint() {
    for preset in signable() {
        let mut settings = settings_for(preset);
        settings.public_url = Some("https://relay.example/ingest/test".to_owned());
        settings.secrets.push(settings.secrets[0].clone());
        let mut request = signed_request(preset).unwrap();
        let original = verify(&settings, &request).unwrap();

        request.target = request.target.replace("/test", "/test/captured");
        let captured = verify(&settings, &request).unwrap();

        assert_eq!(captured.endpoint, original.endpoint, "{preset}");
    }
}

#[test]
fn versions_of_a_managed_secret_are_one_endpoint() {
    let mut settings = settings_for("stripe");
    settings.secrets.push("whsec_the-previous-secret".into());
    let request = signed_request("stripe").unwrap();

    let in_file = verify(&settings, &request).unwrap();
    settings.secrets_are_newest_first = true;
    let managed = verify(&settings, &request).unwrap();

    assert!(matches!(in_file.endpoint, Endpoint::Signed(_)));
    assert_eq!(managed.endpoint, Endpoint::Unknown);
}
