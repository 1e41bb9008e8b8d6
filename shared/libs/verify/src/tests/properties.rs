//! Properties that hold for any request: nothing panics, signed requests are valid, and a request
//! with one changed bit is not.

use super::presets::preset_settings;
use super::signing::{secret_for, settings_for, signable};
use crate::ExposeSecret as _;
use crate::Secret;
use crate::doctor::{Case, examine};
use crate::request::recorded::OwnedRequest;
use crate::{Message, Signer, Verdict, Verifier, VerifierSettings, preset, presets};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};
use std::sync::LazyLock;
use time::{Duration, OffsetDateTime};

const URL: &str = "https://relay.example/ingest/test?x=1";

/// The compiled verifiers of all presets.
static VERIFIERS: LazyLock<Vec<(&'static str, Verifier)>> = LazyLock::new(|| {
    presets()
        .filter(|preset| preset.alias_of.is_none())
        .map(|preset| {
            let compiled = Verifier::compile(&preset_settings(preset.name)).unwrap();
            (preset.name, compiled.verifier)
        })
        .collect()
});

/// The names of all headers, parameters and fields in presets, so that random requests look similar
/// to real ones.
static NAMES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut names = vec![
        "Content-Type".to_owned(),
        "X-Twilio-Webhooks-Signature-Settings".to_owned(),
    ];

    for preset in presets() {
        let text = preset.verifier.to_string();
        for kind in ["header:", "query:", "form:"] {
            let preset_names = text
                .split(kind)
                .skip(1)
                .filter_map(|rest| rest.split(['"', '}', '|']).next());
            names.extend(preset_names.map(|name| name.replace("{n", "1")));
        }
    }

    names.extend(
        [
            "bt_signature",
            "bt_payload",
            "bodySHA256",
            "PAYPAL-TRANSMISSION-SIG",
        ]
        .map(str::to_owned),
    );
    names
});

fn value() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        vec(any::<u8>(), 0..60),
        "[ -~]{0,80}".prop_map(String::into_bytes),
        "(t=|ts=|v1=|v0=|v1,|sha256=|h1=|Basic |Bearer )?[0-9a-f]{0,64}([,; ]v1=[0-9a-f]{0,8})?"
            .prop_map(String::into_bytes),
        "-?[0-9]{0,21}".prop_map(String::into_bytes),
        "[A-Za-z0-9_-]{0,40}\\.[A-Za-z0-9_-]{0,40}\\.[A-Za-z0-9_-]{0,40}"
            .prop_map(String::into_bytes),
        Just(b"application/x-www-form-urlencoded".to_vec()),
    ]
}

fn name() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        4 => select(NAMES.clone()).prop_map(String::into_bytes),
        1 => vec(any::<u8>(), 0..20),
    ]
}

fn body() -> impl Strategy<Value = Vec<u8>> {
    let json = prop_oneof![
        Just(json!({"signature": {"timestamp": "1", "token": "t", "signature": "00"}})),
        Just(json!({"notificationItems": [
            {"NotificationRequestItem": {"additionalData": {"hmacSignature": "AA=="}}},
        ]})),
        Just(json!({
            "Type": "Notification", "Signature": "AA==", "SignatureVersion": "1", "Timestamp": "x",
        })),
        Just(json!({"value": [{"clientState": 1}, null, 7], "webhookTimestamp": 1.5e300})),
        any::<f64>().prop_map(|number| json!([number, {"a": [[[]]]}])),
    ];

    prop_oneof![
        vec(any::<u8>(), 0..200),
        json.prop_map(|value: Value| value.to_string().into_bytes()),
        "([a-z_]{0,12}=[%+0-9A-Za-z]{0,12}&?){0,6}".prop_map(String::into_bytes),
    ]
}

prop_compose! {
    fn request()(
        method in select(vec!["GET", "POST", "OPTIONS", "PUT", "HEAD", ""]),
        target in "(/[ -~]{0,20})?(\\?([a-zA-Z_.]{0,14}=[ -~]{0,20}&?){0,4})?",
        headers in vec((name(), value()), 0..8),
        body in body(),
    ) -> OwnedRequest {
        OwnedRequest { method: method.into(), target, headers, body, remote_addr: None }
    }
}

fn timestamp() -> impl Strategy<Value = OffsetDateTime> {
    (0_i64..4_000_000_000).prop_map(|seconds| OffsetDateTime::from_unix_timestamp(seconds).unwrap())
}

/// A random value for a key of a table. Some are valid for one key or another.
fn configuration_value() -> impl Strategy<Value = Value> {
    prop_oneof![
        select(vec![
            "hmac",
            "ed25519",
            "hash",
            "jws",
            "token",
            "basic",
            "sha256",
            "HS256",
            "header:X-A",
            "query:q",
            "json:/a/*/b",
            "form:f",
            "claim:c",
            "signature",
            "{body}",
            "{timestamp}.{body}",
            "{secret}{url}",
            "t={timestamp},v1={sig}",
            "{sig}",
            ",",
            " ",
            "hex",
            "base64",
            "jwk",
            "s",
            "ms",
            "stripe",
            "all",
        ])
        .prop_map(|word| json!(word)),
        "[ -~]{0,12}".prop_map(|text| json!(text)),
        any::<i64>().prop_map(|number| json!(number)),
        any::<bool>().prop_map(|flag| json!(flag)),
        Just(Value::Null),
    ]
}

/// A random configuration, built from valid keys and values.
fn configuration() -> impl Strategy<Value = Value> {
    let key = select(vec![
        "type",
        "algorithm",
        "signature",
        "split",
        "format",
        "encoding",
        "signed",
        "timestamp",
        "from",
        "unit",
        "max_age",
        "id",
        "id_join",
        "id_join_fallback",
        "version",
        "duplicates",
        "event_type",
        "require",
        "at",
        "equals",
        "only_if",
        "prefix",
        "claims",
        "body_hash",
        "challenge",
        "when",
        "respond",
        "status",
        "headers",
        "body",
        "accept",
        "check",
        "url",
        "ack",
        "reject",
        "key",
        "strip_prefix",
        "preset",
        "combine",
        "of",
        "header:X-A",
        "secrets",
        "store_secret",
    ]);

    configuration_value().prop_recursive(4, 40, 8, move |inner| {
        prop_oneof![
            vec(inner.clone(), 0..4).prop_map(Value::Array),
            vec((key.clone(), inner), 0..8).prop_map(|pairs| {
                Value::Object(
                    pairs
                        .into_iter()
                        .map(|(key, value)| (key.to_owned(), value))
                        .collect(),
                )
            }),
        ]
    })
}

/// A signed request with `text` in its body, as a preset's provider could send it.
fn signed(name: &str, secret: &Secret, text: &str, now: OffsetDateTime) -> OwnedRequest {
    let verifier = settings_for(name).verifier;
    let body = super::signing::body(text);
    let message = Message {
        method: "POST",
        url: URL,
        headers: &[],
        body: &body,
        id: "msg_1",
        event_type: Some("x.y"),
        now,
    };

    let signer = Signer::new(&verifier, secret).unwrap();
    super::signing::to_request(signer.sign(&message).unwrap(), &body)
}

fn verdict(
    name: &str,
    secret: Secret,
    parts: &OwnedRequest,
    now: OffsetDateTime,
) -> Option<Verdict> {
    let settings = VerifierSettings {
        secrets: vec![secret],
        ..settings_for(name)
    };

    let verifier = Verifier::compile(&settings).ok()?.verifier;
    Some(verifier.verify(&parts.as_request(), now))
}

/// A different printable character. Never the same letter in another case, and never the same
/// digit in the other alphabet of base64.
fn other_character(byte: u8, salt: u8) -> u8 {
    let choices: Vec<u8> = (b'!'..=b'~')
        .filter(|c| !c.eq_ignore_ascii_case(&byte))
        .filter(|c| !matches!((byte, *c), (b'-', b'+') | (b'_', b'/')))
        .collect();
    choices[usize::from(salt) % choices.len()]
}

/// Whether any changed byte of the body must break the signature. Not so if a scheme signs only a
/// part, or a form, which can be written in several ways.
fn signs_every_byte(name: &str) -> bool {
    let verifier = Verifier::compile(&settings_for(name)).unwrap().verifier;
    verifier
        .summary()
        .iter()
        .all(|summary| summary.body_protected)
        && !matches!(name, "twilio" | "braintree")
}

/// Whether a byte of Paystack's `t=…,v1=KEY_ID:…` belongs to the key's id, which is not signed.
fn is_in_key_id(value: &[u8], index: usize) -> bool {
    let (before, rest) = value.split_at(index);
    before.windows(3).any(|part| part == b"v1=") && rest[1..].contains(&b':')
}

/// The index of the header with the signature.
fn signature_header(name: &str, parts: &OwnedRequest) -> Option<usize> {
    let tables = preset(name)?.verifier;
    let table = if tables.is_array() {
        &tables[1]
    } else {
        tables
    };
    let source = table["signature"][0]
        .as_str()?
        .strip_prefix("header:")?
        .replace("{n}", "1");

    parts
        .headers
        .iter()
        .position(|(header, _)| header.eq_ignore_ascii_case(source.as_bytes()))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn random_requests_never_panic_and_are_never_genuine(parts in request(), now in timestamp()) {
        for (name, verifier) in VERIFIERS.iter() {
            let verdict = verifier.verify(&parts.as_request(), now);
            prop_assert!(!matches!(verdict, Verdict::Ok(_)), "{name}: {verdict:?}");
            let _ = verifier.required_keys(&parts.as_request());
        }
    }

    #[test]
    fn random_configurations_never_panic(
        value in configuration(),
        parts in request(),
        now in timestamp()
    ) {
        let settings = VerifierSettings {
            verifier: value.clone(),
            secrets: vec!["secret".into()],
            ..VerifierSettings::default()
        };

        if let Ok(compiled) = Verifier::compile(&settings) {
            let _ = compiled.verifier.verify(&parts.as_request(), now);
            let _ = compiled.verifier.summary();
        }
        let _ = crate::stale_after(&settings);
        let _ = Signer::new(&value, &"secret".into());
    }

    #[test]
    fn signed_requests_are_genuine(
        name in select(signable()), text in "\\PC{0,40}", now in timestamp(), late in -250_i64..250
    ) {
        let parts = signed(name, &secret_for(name), &text, now);
        // Contentful allows 30 seconds.
        let late = if name == "contentful" { late.clamp(0, 30) } else { late.clamp(-170, 170) };

        let actual = verdict(name, secret_for(name), &parts, now + Duration::seconds(late));

        prop_assert!(matches!(actual, Some(Verdict::Ok(_))), "{name}: {actual:?}");
    }

    #[test]
    fn changed_bit_in_the_body_is_rejected(
        name in select(signable()),
        text in "[a-zA-Z0-9 ]{1,40}",
        at in any::<Index>(),
        bit in 0_u8..8,
        now in timestamp()
    ) {
        prop_assume!(signs_every_byte(name));
        let mut parts = signed(name, &secret_for(name), &text, now);
        let index = at.index(parts.body.len());
        parts.body[index] ^= 1 << bit;

        let actual = verdict(name, secret_for(name), &parts, now);

        prop_assert!(!matches!(actual, Some(Verdict::Ok(_))), "{name}: {actual:?}");
    }

    #[test]
    fn changed_character_in_the_signature_is_rejected(
        name in select(signable()),
        text in "[a-z]{1,10}",
        at in any::<Index>(),
        salt in any::<u8>(),
        now in timestamp()
    ) {
        let mut parts = signed(name, &secret_for(name), &text, now);
        let Some(header) = signature_header(name, &parts) else { return Ok(()) };
        let value = &mut parts.headers[header].1;
        let index = at.index(value.len());
        // The space after WorkOS's comma is not part of the time or the signature.
        prop_assume!(value[index] != b' ');
        prop_assume!(name != "paystack" || !is_in_key_id(value, index));
        value[index] = other_character(value[index], salt);

        let actual = verdict(name, secret_for(name), &parts, now);

        prop_assert!(!matches!(actual, Some(Verdict::Ok(_))), "{name}: {actual:?}");
    }

    #[test]
    fn changed_character_in_the_secret_is_rejected(
        name in select(signable()),
        text in "[a-z]{1,10}",
        at in any::<Index>(),
        salt in any::<u8>(),
        now in timestamp()
    ) {
        let parts = signed(name, &secret_for(name), &text, now);
        let mut secret = secret_for(name).expose_secret().as_bytes().to_vec();
        let index = at.index(secret.len());
        secret[index] = other_character(secret[index], salt);
        let secret = Secret::from(String::from_utf8(secret).unwrap());

        let actual = verdict(name, secret, &parts, now);

        prop_assert!(!matches!(actual, Some(Verdict::Ok(_))), "{name}: {actual:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 20, ..ProptestConfig::default() })]

    #[test]
    fn doctor_never_panics_and_is_never_certain_without_proof(
        parts in request(),
        name in select(vec!["github", "stripe", "slack", "square", "twilio", "netlify"]),
        now in timestamp()
    ) {
        let settings = VerifierSettings {
            base_url: Some("https://relay.example".into()),
            ..settings_for(name)
        };

        let diagnosis = examine(&Case { settings: &settings, request: &parts, now, others: &[] });

        prop_assert!(diagnosis.verdict != "ok");
        prop_assert!(diagnosis.verdict != "bad_signature" || !diagnosis.certain, "{diagnosis:?}");
    }
}
