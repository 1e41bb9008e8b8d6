//! Requests and settings in which parts of a scheme are missing.

use crate::Secret;
use crate::doctor::{self, Case};
use crate::{Message, OwnedRequest, Signer, Verdict, Verifier, VerifierSettings};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::datetime;

const NOW: OffsetDateTime = datetime!(2026-05-09 14:00 UTC);
const SECRET: &str = "0123456789abcdef0123";

fn signed_request(verifier: &Value) -> OwnedRequest {
    let signer = Signer::new(verifier, &Secret::from(SECRET)).unwrap();
    let url = "https://r.example/in";
    let body = b"{\"id\":1}";
    let message = Message {
        method: "POST",
        url,
        headers: &[],
        body,
        id: "one",
        event_type: None,
        now: NOW,
    };
    let signed = signer.sign(&message).unwrap();

    let bytes =
        |(name, value): &(String, String)| (name.clone().into_bytes(), value.clone().into_bytes());
    OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: signed
            .headers
            .iter()
            .chain(&signed.defaults)
            .map(bytes)
            .collect(),
        body: signed.body.unwrap_or_else(|| body.to_vec()),
        remote_addr: None,
    }
}

fn settings(verifier: Value) -> VerifierSettings {
    VerifierSettings {
        verifier,
        secrets: vec![Secret::from(SECRET)],
        ..VerifierSettings::default()
    }
}

fn verdict(settings: &VerifierSettings, request: &OwnedRequest) -> Verdict {
    Verifier::compile(settings)
        .unwrap()
        .verifier
        .verify(&request.as_request(), NOW)
}

#[test]
fn missing_signed_header_is_named() {
    let settings = settings(json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{header:X-Kind}.{body}",
    }));

    let empty =
        signed_request(&json!({"type": "hmac", "signature": "header:X-Sig", "signed": ".{body}"}));
    // If the sender left the header out, it signed an empty value.
    assert_eq!(verdict(&settings, &empty).as_str(), "ok");

    let mut lost = signed_request(
        &json!({"type": "hmac", "signature": "header:X-Sig", "signed": "push.{body}"}),
    );
    let Verdict::Rejected(rejection) = verdict(&settings, &lost) else {
        panic!("accepted")
    };
    assert_eq!(rejection.reason.as_str(), "missing_header");
    assert!(
        rejection.detail.contains("header X-Kind"),
        "{}",
        rejection.detail
    );

    let diagnosis = doctor::examine(&Case {
        settings: &settings,
        request: &lost,
        now: NOW,
        others: &[],
    });
    assert!(
        diagnosis
            .reasons
            .iter()
            .any(|reason| reason.contains("X-Kind")),
        "{:?}",
        diagnosis.reasons
    );

    lost.headers.push((b"x-kind".to_vec(), b"pull".to_vec()));
    assert_eq!(verdict(&settings, &lost).as_str(), "bad_signature");

    lost.headers.last_mut().unwrap().1 = b"push".to_vec();
    assert_eq!(verdict(&settings, &lost).as_str(), "ok");
}

/// A request with the signature of `text` and a different body.
fn signed_over(text: &[u8], body: &[u8]) -> OwnedRequest {
    let scheme = json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{body}"});
    let signer = Signer::new(&scheme, &Secret::from(SECRET)).unwrap();
    let url = "https://r.example/in";
    let message = Message {
        method: "POST",
        url,
        headers: &[],
        body: text,
        id: "one",
        event_type: None,
        now: NOW,
    };
    let signature = signer.sign(&message).unwrap();

    let headers = signature
        .headers
        .iter()
        .map(|(n, v)| (n.clone().into_bytes(), v.clone().into_bytes()));
    OwnedRequest {
        headers: headers.collect(),
        body: body.to_vec(),
        ..signed_request(&scheme)
    }
}

fn settings_that_sign(what: &str) -> VerifierSettings {
    settings(json!({"type": "hmac", "signature": "header:X-Sig", "signed": what}))
}

#[test]
fn numbers_in_the_body_are_signed_as_written() {
    for number in ["1.50", "1E5", "12345678901234567890123", "-0.0", "7"] {
        let body = format!("{{\"a\":{{\"n\": {number} }},\"b\":1}}");
        let request = signed_over(number.as_bytes(), body.as_bytes());

        assert_eq!(
            verdict(&settings_that_sign("{json:/a/n}"), &request).as_str(),
            "ok",
            "{number}"
        );
    }
}

/// A signature of an empty text would be valid for every body.
#[test]
fn signature_of_an_empty_text_is_rejected() {
    let settings = settings_that_sign("{form:payload}{form:kind}");

    for body in [&b"other=1"[..], b"", b"payload=&kind="] {
        let Verdict::Rejected(rejection) = verdict(&settings, &signed_over(b"", body)) else {
            panic!("accepted")
        };
        assert_eq!(
            rejection.reason.as_str(),
            "missing_header",
            "{}",
            body.escape_ascii()
        );
        assert!(
            rejection.detail.contains("form field payload"),
            "{}",
            rejection.detail
        );
    }

    // One of the two fields is enough.
    assert_eq!(
        verdict(&settings, &signed_over(b"push", b"kind=push")).as_str(),
        "ok"
    );
}

/// A request with the version `v1` or `v2` of HubSpot's legacy signature.
fn hubspot_request(version: &str) -> OwnedRequest {
    let template = match version {
        "v1" => "{secret}{body}",
        _ => "{secret}{method}{url}{body}",
    };

    let mut request = signed_request(&json!({
        "type": "hash", "signature": "header:X-HubSpot-Signature", "signed": template,
        "url": "https://r.example/in",
    }));
    request.headers.push((
        b"x-hubspot-signature-version".to_vec(),
        version.as_bytes().to_vec(),
    ));
    request
}

#[test]
fn only_the_version_that_signs_the_url_needs_a_url() {
    let mut settings = settings("hubspot_legacy".into());
    let warnings = Verifier::compile(&settings).unwrap().warnings;
    assert!(
        warnings
            .iter()
            .any(|warning| warning.contains("public_url")),
        "{warnings:?}"
    );

    assert_eq!(verdict(&settings, &hubspot_request("v1")).as_str(), "ok");
    assert_eq!(
        verdict(&settings, &hubspot_request("v2")).as_str(),
        "config_error"
    );

    settings.public_url = Some("https://r.example/in".into());
    assert_eq!(verdict(&settings, &hubspot_request("v1")).as_str(), "ok");
    assert_eq!(verdict(&settings, &hubspot_request("v2")).as_str(), "ok");
}

#[test]
fn token_that_is_valid_for_every_body_identifies_no_event() {
    let jws = json!({
        "type": "jws", "algorithm": "HS256", "signature": "header:X-Jwt",
        "timestamp": {"from": "claim:iat"},
    });
    let hmac = json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{timestamp}",
        "timestamp": {"from": "header:X-Time"},
    });

    for verifier in [jws, hmac] {
        let Verdict::Ok(verified) =
            verdict(&settings(verifier.clone()), &signed_request(&verifier))
        else {
            panic!("{verifier} is rejected")
        };

        assert_eq!(verified.timestamp, Some(NOW), "{verifier}");
        assert_eq!(verified.dedupe, None, "{verifier}");
    }
}

#[test]
fn token_is_added_to_a_form_body() {
    let verifier = json!({"type": "token", "from": "form:token"});
    let mut request = signed_request(&verifier);
    let settings = settings(verifier);

    assert_eq!(verdict(&settings, &request).as_str(), "ok");
    assert!(request.headers.contains(&(
        b"content-type".to_vec(),
        b"application/x-www-form-urlencoded".to_vec()
    )));

    request.headers[0].1 = b"application/json".to_vec();
    assert_eq!(verdict(&settings, &request).as_str(), "missing_header");
}

#[test]
fn time_beyond_64_bits_is_malformed() {
    let verifier = json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{timestamp}.{body}",
        "timestamp": {"from": "header:X-Time", "max_future": null},
    });

    for (time, expected) in [
        ("99999999999999999999", "malformed"),
        ("9404976600000", "ok"),
    ] {
        let template = format!("{time}.{{body}}");
        let scheme = json!({"type": "hmac", "signature": "header:X-Sig", "signed": template});
        let mut request = signed_request(&scheme);
        request
            .headers
            .push((b"x-time".to_vec(), time.as_bytes().to_vec()));

        assert_eq!(
            verdict(&settings(verifier.clone()), &request).as_str(),
            expected,
            "{time}"
        );
    }
}

fn rejecting_with(status: Value) -> VerifierSettings {
    VerifierSettings {
        reject: Some(json!({"status": status})),
        ..settings(json!("github"))
    }
}

/// Providers disable an endpoint that responds with such a status.
#[test]
fn rejected_requests_never_get_404_410_or_a_redirect() {
    for status in [200, 301, 302, 399, 404, 410, 600] {
        let errors = Verifier::compile(&rejecting_with(json!(status)))
            .map(|_| ())
            .unwrap_err();
        assert!(
            errors.iter().any(|error| error.key == "reject.status"),
            "{status}: {errors:?}"
        );
    }

    for status in [400, 401, 403, 409, 599] {
        let verifier = Verifier::compile(&rejecting_with(json!(status)))
            .unwrap()
            .verifier;
        assert_eq!(verifier.reject_status(crate::Reason::BadSignature), status);
    }
}
