//! Compares the responses, time limits and ids of each preset with
//! `tests/vectors/preset_expectations.json`. That file was written from the providers'
//! documentation, not from the presets.

use super::signing::{NOW, to_request};
use crate::Secret;
use crate::request::recorded::OwnedRequest;
use crate::{
    Dedupe, Reason, Verifier, VerifierSettings, allows_several_signatures, preset, presets,
    stale_after,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The contents of `preset_expectations.json`.
#[derive(Debug, Deserialize)]
struct Expected {
    presets: BTreeMap<String, Expectation>,
    reads: Vec<ReadCase>,
}

/// What the provider's documentation says about one preset.
#[derive(Debug, Deserialize)]
struct Expectation {
    /// Status, content type and body. No body if the provider ignores it.
    ack: (u16, Option<String>, Option<String>),
    /// The status for a wrong signature, if it is not 401.
    reject: Option<u16>,
    /// The body for a wrong signature, if the provider expects a certain one.
    reject_body: Option<String>,
    /// For how many seconds the provider's tokens are valid, if its SDK requires `exp`.
    token_lifetime: Option<i64>,
    /// The provider's SDK accepts a token with any body.
    #[serde(default)]
    mask_token: bool,
    /// The provider's SDK reads only one signature from the header.
    #[serde(default)]
    single_signature: bool,
    /// The duplicate policy of all alternatives. The default is `same_body`.
    duplicates: Option<String>,
    /// For each alternative, the maximum age and the maximum time in the future, in seconds.
    limits: Vec<Option<(Option<i64>, Option<i64>)>>,
    /// From what age in seconds backfill skips an event, or `null` for never. Set only if the
    /// maximum age covers retries that keep their first time.
    #[serde(default, deserialize_with = "keep_null")]
    stale_after: Option<Value>,
    body_size_limit: Option<u64>,
    /// Where the provider publishes its keys. Recorded requests bring their own.
    key_set_url: Option<String>,
    /// From what age in seconds a signature is renewed, if the provider's SDK allows less time than
    /// the preset.
    renew_after: Option<f64>,
    /// For how many seconds the provider's SDK accepts a signature that cannot be renewed.
    lifetime: Option<u64>,
    /// Every body contains a unique id or time.
    #[serde(default)]
    unique_bodies: bool,
    /// A person waits for the response.
    #[serde(default)]
    interactive: bool,
    /// A person waits for the response to a request that has no id.
    #[serde(default)]
    interactive_without_id: bool,
}

fn keep_null<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// A request, and the id and type that a preset must read from it.
#[derive(Debug, Deserialize)]
struct ReadCase {
    preset: String,
    alternative: usize,
    headers: Vec<(String, String)>,
    json: Option<Value>,
    form: Option<Vec<(String, String)>>,
    #[serde(default)]
    id: Vec<String>,
    event_type: Option<String>,
}

static EXPECTED: LazyLock<Expected> = LazyLock::new(|| {
    serde_json::from_str(include_str!(
        "../../../../../tests/vectors/preset_expectations.json"
    ))
    .unwrap()
});

impl ReadCase {
    fn parts(&self) -> OwnedRequest {
        let bytes = |text: &str| text.as_bytes().to_vec();
        let mut headers: Vec<(Vec<u8>, Vec<u8>)> = self
            .headers
            .iter()
            .map(|(n, v)| (bytes(n), bytes(v)))
            .collect();

        let mut body = self.json.as_ref().map(Value::to_string).unwrap_or_default();
        if let Some(form) = &self.form {
            headers.push((
                bytes("content-type"),
                bytes("application/x-www-form-urlencoded"),
            ));
            body = form
                .iter()
                .map(|(n, v)| format!("{n}={v}"))
                .collect::<Vec<_>>()
                .join("&");
        }

        OwnedRequest {
            method: "POST".into(),
            target: "/".into(),
            headers,
            body: body.into_bytes(),
            remote_addr: None,
        }
    }

    fn complaint(&self, verifier: &Verifier) -> Option<String> {
        if self.alternative >= verifier.limits().len() {
            return Some(format!("{self:?}: no such alternative"));
        }

        let parts = self.parts();
        let actual = verifier.read(self.alternative, &parts.as_request());
        let ids = match &actual.dedupe {
            Some(Dedupe::Ids(ids)) => ids.clone(),
            _ => Vec::new(),
        };

        if ids == self.id && actual.event_type == self.event_type {
            return None;
        }
        Some(format!("{self:?}: got {actual:?}"))
    }
}

/// Settings with a secret that fits this verifier.
pub(super) fn settings(verifier: Value) -> VerifierSettings {
    let mut settings = VerifierSettings {
        verifier,
        base_url: Some("https://relay.example".into()),
        allow: vec!["192.0.2.0/24".parse().unwrap()],
        ..VerifierSettings::default()
    };

    for secret in SECRETS {
        settings.secrets = vec![Secret::from(secret)];
        if Verifier::compile(&settings).is_ok() {
            break;
        }
    }
    settings
}

/// Settings with everything that a preset needs to compile.
pub(super) fn preset_settings(name: &str) -> VerifierSettings {
    let preset = preset(name).unwrap();
    let mut settings = settings(json!({"preset": name}));
    if preset.verifier["algorithm"] == "RS256" {
        add_parties(&mut settings.verifier);
    }
    match preset.verifier["type"].as_str() {
        Some("app_store") => add_app(&mut settings.verifier),
        Some("braintree") => settings.verifier["public_key"] = json!("pub"),
        Some("basic") => settings.secrets = vec![Secret::from("user:password-long-enough")],
        _ => {}
    }
    settings
}

/// Adds the keys that a scheme needs for Google's tokens.
fn add_parties(verifier: &mut Value) {
    verifier["audience"] = json!("https://relay.example/ingest/test");
    verifier["service_account"] = json!("push@project.iam.gserviceaccount.com");
}

/// Adds the keys that a scheme needs for the App Store's tokens.
fn add_app(verifier: &mut Value) {
    verifier["bundle_id"] = json!("com.example.app");
    verifier["environment"] = json!("sandbox");
}

/// For every scheme, one of these fits: 64 hex digits, base64 with a prefix, a public key or a JWK.
const SECRETS: [&str; 7] = [
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
    "whpk_ZlN4eg7dSSqi0moX9hQUk3orrOouK3QVQSlJa248c/g=",
    "ZlN4eg7dSSqi0moX9hQUk3orrOouK3QVQSlJa248c/g=",
    "89cd7489bf665a36667ba46dfd521ca6713fd2f9ad842835340b244e98355f2a",
    "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEQ4LIFtWztlsF7skFqOncjD1lun4H5w8XOhyOArHW9RcIx/FfEzx6cikC/\
     yPfUvwaX/JScE7Fc9CJD2afQ9Ok3Q==",
    concat!(
        r#"{"kty":"EC","crv":"P-256","x":"jIq8rKonyFSXWAJb6uoOv2X9OcozNFDwg9Q1ZpJzgPU","#,
        r#""y":"xn5L11iWwDm60gkErvfxEOogT319z2UlytMXQ-to6Ls"}"#
    ),
];

fn compile_verifier(value: &Value) -> Result<Verifier, String> {
    let mut value = value.clone();
    if value["type"] == "app_store" {
        add_app(&mut value);
    }
    if value["type"] == "braintree" {
        value["public_key"] = json!("pub");
    }
    if value["algorithm"] == "RS256" {
        add_parties(&mut value);
    }

    let mut settings = settings(value);
    if settings.verifier["type"] == "basic" {
        settings.secrets = vec![Secret::from("user:password-long-enough")];
    }

    Verifier::compile(&settings)
        .map(|compiled| compiled.verifier)
        .map_err(|errors| format!("{errors:?}"))
}

/// All differences from the expected behaviour of a preset, if `value` replaces it.
pub(super) fn complaints(name: &str, value: &Value) -> Vec<String> {
    let verifier = match compile_verifier(value) {
        Ok(verifier) => verifier,
        Err(errors) => return vec![errors],
    };

    let mut complaints: Vec<String> = EXPECTED
        .reads
        .iter()
        .filter(|read| read.preset == name)
        .filter_map(|read| read.complaint(&verifier))
        .collect();

    let expected = &EXPECTED.presets[name];
    if value["key_set_url"].as_str() != expected.key_set_url.as_deref() {
        complaints.push(format!("key_set_url {}", value["key_set_url"]));
    }
    if value["token_lifetime"].as_i64() != expected.token_lifetime {
        complaints.push(format!("token_lifetime {}", value["token_lifetime"]));
    }
    if (value["interactive_without_id"] == true) != expected.interactive_without_id {
        complaints.push("mistakes which requests are interactions".to_owned());
    }
    if expected.mask_token && crate::credentials(value).is_empty() {
        complaints.push("does not mask its token".to_owned());
    }
    complaints.extend(http_complaints(value, &verifier, expected));
    complaints.extend(summary_complaints(&verifier, expected));
    complaints.extend(time_complaints(value, &verifier, expected));
    complaints
}

/// The differences in the responses, in the signature header and in the limit on the body's size.
fn http_complaints(value: &Value, verifier: &Verifier, expected: &Expectation) -> Vec<String> {
    let mut complaints = Vec::new();

    let ack = verifier.ack();
    let body = ack
        .body
        .as_deref()
        .map(|body| String::from_utf8_lossy(body).into_owned());
    // `value` compiles as a custom scheme, whose default status is 202, not 200.
    let status = if value["ack"]["status"].is_null() {
        200
    } else {
        ack.status
    };

    let actual = (status, ack.content_type.clone(), body);
    if actual != expected.ack {
        complaints.push(format!("ack {actual:?}, not {:?}", expected.ack));
    }

    let reject_status = verifier.reject_status(Reason::BadSignature);
    if reject_status != expected.reject.unwrap_or(401) {
        complaints.push(format!("rejects with {reject_status}"));
    }

    if verifier.reject_body() != expected.reject_body.as_deref() {
        complaints.push(format!("rejects with {:?}", verifier.reject_body()));
    }

    if expected.single_signature && allows_several_signatures(value) {
        complaints.push("signs with several secrets".to_owned());
    }

    if verifier.body_size_limit() != expected.body_size_limit {
        complaints.push(format!("body_size_limit {:?}", verifier.body_size_limit()));
    }
    complaints
}

/// The differences in how duplicates and interactions are treated.
fn summary_complaints(verifier: &Verifier, expected: &Expectation) -> Vec<String> {
    let duplicates = expected.duplicates.as_deref().unwrap_or("same_body");

    let mut complaints = Vec::new();
    for alternative in verifier.summary() {
        if alternative.duplicate_policy.as_str() != duplicates {
            complaints.push(format!("duplicates are not {duplicates}"));
        }
        if alternative.unique_bodies != expected.unique_bodies {
            complaints.push(format!("unique_bodies is not {}", expected.unique_bodies));
        }
        if alternative.accepts_late_retries != expected.stale_after.is_some() {
            complaints.push("mistakes whether retries can be late".to_owned());
        }
        if alternative.is_interactive != expected.interactive {
            complaints.push(format!("interactive is not {}", expected.interactive));
        }
    }
    complaints
}

/// The differences in the time limits, and in the ages for renewing and for skipping an event.
fn time_complaints(value: &Value, verifier: &Verifier, expected: &Expectation) -> Vec<String> {
    let mut complaints = Vec::new();

    let renew_after = verifier
        .renewals()
        .into_iter()
        .flatten()
        .next()
        .map(|renewable| renewable.after.as_secs_f64());
    if expected.renew_after.is_some() && renew_after != expected.renew_after {
        complaints.push(format!("renews after {renew_after:?} s"));
    }

    if let Some(seconds) = expected.lifetime
        && crate::signature_lifetime(value).map(|lifetime| lifetime.as_secs()) != Some(seconds)
    {
        complaints.push(format!("does not expire after {seconds} s"));
    }

    if let Some(expected_value) = &expected.stale_after {
        let age = stale_after(&VerifierSettings {
            verifier: value.clone(),
            ..VerifierSettings::default()
        });
        if age.ok().flatten().map(|age| age.as_secs() as i64) != expected_value.as_i64() {
            complaints.push(format!("not stale after {expected_value} s"));
        }
    }

    let limits = verifier.limits();
    let expected_value: Vec<(Option<i64>, Option<i64>)> = expected
        .limits
        .iter()
        .map(|limits| limits.unwrap_or_default())
        .collect();
    if limits != expected_value {
        complaints.push(format!("limits {limits:?}, not {expected_value:?}"));
    }
    complaints
}

#[test]
fn every_preset_matches_the_providers_documentation() {
    for preset in presets().filter(|preset| preset.alias_of.is_none()) {
        let complaints = complaints(preset.name, preset.verifier);
        assert!(
            complaints.is_empty(),
            "{}:\n{}",
            preset.name,
            complaints.join("\n")
        );
    }
}

/// Listeners skip stale events on their initial backfill. They must use the same limit as ingest, unless
/// another is expected.
#[test]
fn max_age_is_the_limit_that_each_preset_enforces() {
    for preset in presets() {
        let settings = preset_settings(preset.name);
        let enforced = Verifier::compile(&settings).unwrap().verifier.limits();
        let reported = stale_after(&settings)
            .unwrap()
            .map(|age| age.as_secs() as i64);
        let expected = &EXPECTED.presets[preset.alias_of.unwrap_or(preset.name)];
        let expected_age = expected.stale_after.as_ref().map(Value::as_i64);

        assert!(
            enforced
                .iter()
                .all(|(oldest, _)| expected_age.unwrap_or(*oldest) == reported),
            "{}: {reported:?}, {enforced:?}",
            preset.name
        );
    }
}

#[test]
fn max_age_of_combined_verifiers_is_that_of_the_whole() {
    let stripe = |age: Value| json!({"preset": "stripe", "timestamp": {"max_age": age}});
    for (verifier, seconds) in [
        (json!([stripe(json!(60)), stripe(json!(90))]), Some(90)),
        (json!([stripe(json!(60)), stripe(json!(null))]), None),
        // A scheme without a timestamp does not affect the limit.
        (json!([stripe(json!(60)), "github"]), Some(60)),
        (json!([stripe(json!(60)), "sns"]), None),
        (
            json!({"combine": "all", "of": [stripe(json!(60)), stripe(json!(90)), "github"]}),
            Some(60),
        ),
        (
            json!({"combine": "all", "of": [stripe(json!(60)), stripe(json!(null))]}),
            Some(60),
        ),
        (
            json!({"combine": "any", "of": [stripe(json!(60)), stripe(json!(90))]}),
            Some(90),
        ),
    ] {
        let settings = VerifierSettings {
            verifier: verifier.clone(),
            ..VerifierSettings::default()
        };

        assert_eq!(
            stale_after(&settings).unwrap().map(|age| age.as_secs()),
            seconds,
            "{verifier}"
        );
    }

    let wrong = VerifierSettings {
        verifier: stripe(json!("soon")),
        ..VerifierSettings::default()
    };
    assert_eq!(
        stale_after(&wrong).unwrap_err().key,
        "verifier.timestamp.max_age"
    );
}

#[test]
fn every_preset_responds_with_the_documented_status() {
    for preset in presets() {
        let name = preset.alias_of.unwrap_or(preset.name);
        let settings = preset_settings(preset.name);
        let verifier = Verifier::compile(&settings).unwrap().verifier;

        assert_eq!(
            verifier.ack().status,
            EXPECTED.presets[name].ack.0,
            "{}",
            preset.name
        );
        assert_eq!(verifier.preset(), Some(preset.name));
    }

    assert!(preset("nobody").is_none());
}

#[test]
fn status_204_leaves_nothing_of_the_presets_response() {
    let settings = VerifierSettings {
        ack: Some(json!({"status": 204})),
        ..preset_settings("supabase_auth_hook")
    };

    let verifier = Verifier::compile(&settings).unwrap().verifier;

    let ack = verifier.ack();
    assert_eq!(
        (ack.status, &ack.content_type, &ack.body),
        (204, &None, &None)
    );
}

#[test]
fn body_begins_can_be_replaced_or_removed() {
    let request = |body: &[u8]| {
        let message = crate::Message {
            method: "POST",
            url: "https://relay.example/",
            headers: &[],
            body,
            id: "1",
            event_type: None,
            now: NOW,
        };
        let signer = crate::Signer::from_settings(&preset_settings("shopify")).unwrap();
        to_request(signer.sign(&message).unwrap(), body)
    };

    for (pattern, body, expected) in [
        (json!("[{]"), &b"<a/>"[..], "malformed"),
        (json!("[{]"), b"{}", "ok"),
        (json!(r"\x1f\x8b"), b"\x1f\x8b\x08", "ok"),
        (json!(null), b"a=1", "ok"),
    ] {
        let verifier = compile_verifier(&json!({"preset": "shopify", "body_begins": pattern}));

        let verdict = verifier.unwrap().verify(&request(body).as_request(), NOW);

        assert_eq!(verdict.as_str(), expected, "{pattern}");
    }

    let errors = compile_verifier(&json!({"preset": "shopify", "body_begins": "["})).unwrap_err();
    assert!(errors.contains("verifier.body_begins"), "{errors}");
}

#[test]
fn every_provider_has_event_types() {
    for preset in presets()
        .filter(|preset| preset.alias_of.is_none() && !preset.title.starts_with("Any sender"))
    {
        let has_type = |read: &ReadCase| read.preset == preset.name && read.event_type.is_some();
        assert!(EXPECTED.reads.iter().any(has_type), "{}", preset.name);
    }
}

#[test]
fn signed_body_needs_a_time_in_a_signed_body() {
    for name in ["github", "stripe", "mailgun"] {
        let errors =
            compile_verifier(&json!({"preset": name, "duplicates": "signed_body"})).unwrap_err();
        assert!(errors.contains("`signed_body` needs"), "{name}: {errors}");
    }
}
