//! A request that is signed again keeps its form, and changes only where it must.

use super::signing::{NOW, body, settings_for, signable};
use crate::config::scheme_tree;
use crate::keys::encoding::Encoding;
use crate::{Message, OwnedRequest, Signer, Verdict, Verifier, VerifierSettings};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::datetime;

const LATER: OffsetDateTime = datetime!(2023-11-28 08:00:00 UTC);
const URL_ENCODED: &str = "application/x-www-form-urlencoded; charset=utf-8";

fn request(headers: &[(&str, &str)], body: &[u8]) -> OwnedRequest {
    OwnedRequest {
        method: "POST".into(),
        target: "/ingest/test?x=1".into(),
        headers: headers
            .iter()
            .map(|&(name, value)| (name.into(), value.into()))
            .collect(),
        body: body.to_vec(),
        remote_addr: None,
    }
}

fn assert_accepted(settings: &VerifierSettings, request: &OwnedRequest, now: OffsetDateTime) {
    let verifier = Verifier::compile(settings).unwrap().verifier;
    let verdict = verifier.verify(&request.as_request(), now);
    assert!(
        matches!(verdict, Verdict::Ok(_)),
        "{}: {verdict:?}",
        settings.verifier
    );
}

/// Signs a request, sorts its headers, and checks that it is valid.
fn sign(settings: &VerifierSettings, request: &OwnedRequest, now: OffsetDateTime) -> OwnedRequest {
    let url = format!("https://relay.example{}", request.target);
    let message = Message {
        method: &request.method,
        url: &url,
        headers: &request.headers,
        body: &request.body,
        id: "msg_1",
        event_type: Some("x.y"),
        now,
    };
    let changes = Signer::from_settings(settings)
        .unwrap()
        .sign(&message)
        .unwrap();

    let mut signed = request.clone();
    signed.headers = changes.resulting_headers(&message);
    signed.headers.sort();
    for (name, value) in &changes.query {
        let parameter = format!("&{name}={value}");
        signed.target = signed.target.replace(&parameter, "") + &parameter;
    }
    if let Some(body) = changes.body {
        signed.body = body;
    }

    assert_accepted(settings, &signed, now);
    signed
}

fn header_names(request: &OwnedRequest) -> Vec<&str> {
    request
        .headers
        .iter()
        .map(|(name, _)| std::str::from_utf8(name).unwrap())
        .collect()
}

#[test]
fn every_alternative_of_every_preset_keeps_its_form() {
    for preset in signable() {
        let settings = settings_for(preset);
        for mut table in scheme_tree::tables(&settings.verifier) {
            table.map.remove("preset");
            let alternative = VerifierSettings {
                verifier: Value::Object(table.map),
                ..settings_for(preset)
            };
            let unsigned = if alternative.verifier["signed"]
                .to_string()
                .contains("{form:")
            {
                request(&[("Content-Type", URL_ENCODED)], b"payload=%7b+%7d")
            } else {
                request(&[("Content-Type", "application/json")], &body("Zoë"))
            };
            let original = sign(&alternative, &unsigned, NOW);

            assert_eq!(sign(&settings, &original, NOW), original, "{preset}");

            let later = sign(&settings, &original, LATER);
            assert_accepted(&alternative, &later, LATER);
            assert_eq!(header_names(&later), header_names(&original), "{preset}");
            assert_eq!(later.body.len(), original.body.len(), "{preset}");
        }
    }
}

#[test]
fn family_of_headers_is_kept() {
    for (preset, names) in [
        (
            "shopify",
            "X-Shopify-Hmac-Sha256 X-Shopify-Topic X-Shopify-Webhook-Id",
        ),
        (
            "shopify",
            "shopify-hmac-sha256 shopify-topic shopify-webhook-id",
        ),
        ("svix", "svix-id svix-signature svix-timestamp"),
        ("svix", "webhook-id webhook-signature webhook-timestamp"),
        (
            "forgejo",
            "X-Gitea-Delivery X-Gitea-Event-Type X-Gitea-Signature",
        ),
    ] {
        let headers: Vec<_> = names.split(' ').map(|name| (name, "old")).collect();

        let signed = sign(&settings_for(preset), &request(&headers, b"{}"), NOW);

        assert_eq!(header_names(&signed).join(" "), names);
    }
}

#[test]
fn new_event_of_shopify_has_only_the_classic_headers() {
    let signed = sign(&settings_for("shopify"), &request(&[], b"{}"), NOW);

    assert_eq!(
        header_names(&signed),
        [
            "X-Shopify-Hmac-Sha256",
            "X-Shopify-Topic",
            "X-Shopify-Webhook-Id"
        ]
    );
}

#[test]
fn mail_changes_only_in_its_time_and_signature() {
    const SIGNATURE: &str = "10659863cb864adde113441387f1843cf2cfb4ebb89ccb65ad689f47175130ed";
    let multipart = "\
        --b\r\nContent-Disposition: form-data; name=\"timestamp\"\r\n\r\nTIME\r\n\
        --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n\0&token=\r\n\
        --b\r\nContent-Disposition: form-data; name=\"token\"\r\n\r\nabc\r\n\
        --b\r\nContent-Disposition: form-data; name=\"signature\"\r\n\r\nHMAC\r\n--b--\r\n";
    let url_encoded = "timestamp=TIME&body-mime=a+b%2fc%20&signature=HMAC&token=abc&flag";
    let json =
        r#"{"n": 1.50, "signature": {"timestamp": "TIME", "token": "abc", "signature": "HMAC"}}"#;

    for (content_type, template) in [
        ("multipart/form-data; boundary=b", multipart),
        (URL_ENCODED, url_encoded),
        ("application/json", json),
    ] {
        let mail = |time: &str, signature: &str| {
            let body = template.replace("TIME", time).replace("HMAC", signature);
            request(&[("Content-Type", content_type)], body.as_bytes())
        };

        for old_signature in ["0".repeat(64), "***".to_owned()] {
            let signed = sign(&settings_for("mailgun"), &mail("1", &old_signature), NOW);
            assert_eq!(signed, mail("1700000000", SIGNATURE), "{content_type}");
        }
    }
}

#[test]
fn unsigned_multipart_form_gets_the_missing_fields() {
    let form = b"--b\r\nContent-Disposition: form-data; name=\"to\"\r\n\r\nme\r\n--b--\r\n";
    let unsigned = request(&[("Content-Type", "multipart/form-data; boundary=b")], form);

    let signed = sign(&settings_for("mailgun"), &unsigned, NOW);

    assert!(signed.body.ends_with(form));
}

#[test]
fn token_keeps_its_header_and_its_other_claims() {
    let encode = |value: Value| Encoding::Base64Url.encode(value.to_string().as_bytes());
    let header = encode(json!({"alg": "HS256", "kid": "first"}));
    let claims = encode(json!({"iss": "APIkey", "nbf": 100, "exp": 400, "sha256": ""}));
    let token = format!("{header}.{claims}.AAAA");
    let original = request(&[("Authorization", token.as_str())], b"{}");

    let signed = sign(&settings_for("livekit"), &original, NOW);

    let new_claims = encode(json!({
        "iss": "APIkey",
        "nbf": 100,
        "exp": NOW.unix_timestamp() + 300,
        "sha256": "RBNvo1WzZ4oRRq0W9+hknpT7T8If536DEMBg9hyq/4o=",
    }));
    let (_, new_token) = &signed.headers[0];
    assert!(new_token.starts_with(format!("{header}.{new_claims}.").as_bytes()));
}
