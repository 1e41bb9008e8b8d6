//! Hints when no signature matches, missing headers, and wrong times.

use super::*;

#[test]
fn test_event_with_a_live_secret_is_only_a_hint() {
    let request = signed_request(
        &json!("stripe"),
        "whsec_of_test_mode_x",
        br#"{"id":"evt_1","livemode":false}"#,
        URL,
    );

    let diagnosis = diagnose(&settings(json!("stripe"), "whsec_of_live_mode_x"), &request);

    assert!(!diagnosis.certain);
    assert!(
        diagnosis
            .reasons
            .iter()
            .any(|reason| reason.contains("test mode event")),
        "{diagnosis:?}"
    );
    assert!(
        diagnosis
            .reasons
            .last()
            .unwrap()
            .starts_with("No common mistake explains this")
    );
}

#[test]
fn api_key_in_place_of_the_secret_is_the_first_reason() {
    let request = signed_request(&json!("stripe"), "whsec_of_the_endpoint", BODY, URL);

    let diagnosis = diagnose(
        &settings(json!("stripe"), "sk_test_of_the_account"),
        &request,
    );

    assert!(
        diagnosis.reasons[0].starts_with("The source's secret looks like an API key"),
        "{diagnosis:?}"
    );
}

#[test]
fn missing_time_or_id_is_not_reported_as_unsigned() {
    for (preset, removed_header) in [
        ("standard_webhooks", "webhook-timestamp"),
        ("standard_webhooks", "webhook-id"),
        ("slack", "X-Slack-Request-Timestamp"),
    ] {
        let secret = if preset == "slack" { SECRET } else { WHSEC };
        let mut request = signed_request(&json!(preset), secret, BODY, URL);
        request
            .headers
            .retain(|(name, _)| !name.eq_ignore_ascii_case(removed_header.as_bytes()));

        let diagnosis = diagnose(&settings(json!(preset), secret), &request);

        assert_found(&diagnosis, "missing_header", removed_header);
        assert!(
            diagnosis.reasons[1].contains("signature itself is there"),
            "{diagnosis:?}"
        );
        assert_eq!(diagnosis.reasons.len(), 2, "{diagnosis:?}");
    }

    // SNS messages have the signature in the body, so no header is missing.
    assert!(
        !explanation(json!("aws_sns"), &[], b"{\"Type\":\"Notification\"}").contains("headers")
    );
}

#[test]
fn wrong_verify_token_is_not_blamed_on_the_secret() {
    let request = OwnedRequest {
        method: "GET".into(),
        target: "/in?hub.mode=subscribe&hub.challenge=1&hub.verify_token=wrong".into(),
        headers: Vec::new(),
        body: Vec::new(),
        remote_addr: None,
    };
    let meta = VerifierSettings {
        verify_token: Some(Secret::from("the-right-token")),
        ..settings(json!("meta"), SECRET)
    };

    let diagnosis = diagnose(&meta, &request);

    assert_found(
        &diagnosis,
        "bad_signature",
        "enter the same value at the provider",
    );
    assert_eq!(diagnosis.reasons.len(), 1, "{diagnosis:?}");
}

#[test]
fn missing_header_and_found_ones_are_named() {
    let request = signed_request(&json!("stripe"), SECRET, BODY, URL);

    let diagnosis = diagnose(&settings(github(), SECRET), &request);

    assert_found(
        &diagnosis,
        "missing_header",
        "X-Hub-Signature-256 is missing",
    );
    assert!(diagnosis.reasons[1].contains("stripe"), "{diagnosis:?}");

    let unsigned = OwnedRequest {
        headers: vec![(b"Accept".to_vec(), b"*/*".to_vec())],
        ..request
    };
    let diagnosis = diagnose(&settings(github(), SECRET), &unsigned);
    assert!(
        diagnosis.reasons[1].contains("no secret is set there"),
        "{diagnosis:?}"
    );
}

#[test]
fn repeated_header_is_named() {
    let mut request = signed_request(&json!("slack"), SECRET, BODY, URL);
    request
        .headers
        .push((b"x-slack-signature".to_vec(), b"v0=00".to_vec()));

    let diagnosis = diagnose(&settings(json!("slack"), SECRET), &request);

    assert_found(&diagnosis, "malformed", "twice");
}

#[test]
fn wrong_clock_is_reported_in_seconds() {
    let five_minutes = json!({"preset": "slack", "timestamp": {"max_age": 300}});
    let slack = settings(five_minutes, SECRET);
    let request = signed_request(&json!("slack"), SECRET, BODY, URL);

    let late = diagnose_at(NOW + Duration::seconds(1234), &slack, &request);
    assert_found(&late, "stale", "1234 s");
    assert!(late.reasons[1].contains("clocks"));

    let early = diagnose_at(NOW - Duration::seconds(1234), &slack, &request);
    assert_found(&early, "future", "1234 s");
}

#[test]
fn timestamp_in_milliseconds_is_found() {
    let seconds = json!("slack");
    let millis = json!({"preset": "slack", "timestamp": {"unit": "ms"}});

    let diagnosis = diagnose(
        &settings(seconds.clone(), SECRET),
        &signed_request(&millis, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "future", "signature is right");
    assert!(
        diagnosis.reasons[1].contains("in milliseconds"),
        "{diagnosis:?}"
    );

    let diagnosis = diagnose(
        &settings(millis, SECRET),
        &signed_request(&seconds, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "stale", "signature is right");
    assert!(diagnosis.reasons[1].contains("in seconds"), "{diagnosis:?}");
}

#[test]
fn wrong_unit_is_not_blamed_on_a_clock() {
    let five_minutes = json!({"preset": "slack", "timestamp": {"max_age": 300}});
    let slack = settings(five_minutes, SECRET);
    let millis = json!({"preset": "slack", "timestamp": {"unit": "ms"}});

    let delayed = diagnose_at(
        NOW + Duration::hours(3),
        &slack,
        &signed_request(&millis, SECRET, BODY, URL),
    );

    assert_found(&delayed, "future", "signature is right");
    let words = &delayed.reasons[1];
    assert!(
        words.contains("in milliseconds") && words.contains("signed 10800 s (3 hours) ago"),
        "{words}"
    );

    // No scheme uses microseconds.
    let body = [b"v0:1700000000000000:", BODY].concat();
    let custom_scheme = json!({
        "type": "hmac",
        "signature": "header:X-Slack-Signature",
        "format": "v0={sig}",
        "signed": "{body}",
    });
    let mut request = OwnedRequest {
        body: BODY.to_vec(),
        ..signed_request(&custom_scheme, SECRET, &body, URL)
    };
    request.headers.push((
        b"X-Slack-Request-Timestamp".to_vec(),
        b"1700000000000000".to_vec(),
    ));

    let micros = diagnose(&slack, &request);
    assert_found(&micros, "future", "signature is right");
    assert!(micros.reasons[1].contains("in another unit"), "{micros:?}");
}

fn wrongly_signed_form(method: &str, target: &str, body: &[u8]) -> OwnedRequest {
    let form = [
        ("Content-Type", "application/x-www-form-urlencoded"),
        ("X-Hub-Signature-256", "sha256=00"),
    ];
    let headers = form.map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()));

    OwnedRequest {
        method: method.into(),
        target: target.into(),
        headers: headers.to_vec(),
        body: body.to_vec(),
        remote_addr: None,
    }
}

/// Slack and others answer some requests without any signature.
#[test]
fn unsigned_handshake_proves_nothing() {
    for request in [
        wrongly_signed_form("POST", "/in", b"ssl_check=1"),
        wrongly_signed_form(
            "GET",
            "/in?challenge=abc&crc_token=abc&bt_challenge=0123456789abcdef0123",
            b"",
        ),
    ] {
        let diagnosis = diagnose(&settings(github(), SECRET), &request);

        assert_eq!(diagnosis.verdict, "bad_signature");
        assert!(!diagnosis.certain, "{diagnosis:?}");
        assert!(
            diagnosis
                .reasons
                .last()
                .unwrap()
                .starts_with("No common mistake explains this"),
            "{diagnosis:?}"
        );
    }

    // A signed handshake proves its secret.
    let zoom = br#"{"event":"endpoint.url_validation","payload":{"plainToken":"abc"}}"#;
    let request = signed_request(&json!("zoom"), SECRET, zoom, URL);
    let diagnosis = diagnose(&settings(json!("zoom"), &format!("{SECRET}\n")), &request);
    assert_found(&diagnosis, "bad_signature", "ends in a line break");
}

#[test]
fn signature_headers_of_all_schemes_are_recognized() {
    for (name, preset) in [
        ("X-Gitlab-Token", "gitlab"),
        ("X-Twilio-Signature", "twilio"),
        ("x-contentful-signature", "contentful"),
        ("PAYPAL-TRANSMISSION-SIG", "paypal"),
        ("X-DocuSign-Signature-2", "docusign"),
        ("Plaid-Verification", "plaid"),
    ] {
        let words = explanation(github(), &[(name, "x")], b"{}");
        assert!(
            words.contains(preset) && !words.contains("None of the request's headers"),
            "{name}: {words}"
        );
    }

    let words = explanation(github(), &[("X-Acme-Signature", "x")], b"{}");
    assert!(
        words.contains("Perhaps") && words.contains("a scheme of its own"),
        "{words}"
    );
}

#[test]
fn older_digest_is_mentioned_only_for_sha1() {
    let older = "older SHA-1 header";
    let words = explanation(github(), &[("X-Hub-Signature", "sha1=00")], b"{}");
    assert!(
        words.contains(older) && words.contains("algorithm: sha1"),
        "{words}"
    );

    let accepted = json!({
        "preset": "github",
        "algorithm": "sha1",
        "signature": "header:X-Hub-Signature",
        "format": "sha1={sig}",
    });
    let request = signed_request(&accepted, SECRET, b"{}", URL);
    assert_eq!(
        diagnose(&settings(accepted, SECRET), &request).verdict,
        "ok"
    );

    // Bitbucket sends SHA-256 in this header, and other schemes use neither header.
    assert!(!explanation(github(), &[("X-Hub-Signature", "sha256=00")], b"{}").contains(older));
    assert!(
        !explanation(json!("stripe"), &[("X-Hub-Signature", "sha1=00")], b"{}").contains(older)
    );
}

fn explanation_with_encoding(encoding: &str, body: &[u8]) -> String {
    let headers = [
        ("X-Hub-Signature-256", "sha256=00"),
        ("Content-Encoding", encoding),
    ];
    explanation(github(), &headers, body)
}

#[test]
fn body_is_reported_as_unpacked_only_if_it_is_text() {
    assert!(explanation_with_encoding("br", b"{\"a\":1}\n").contains("unpacked it"));

    for (encoding, body) in [
        ("br", &b"\x0b\x02\x80{}\x03"[..]),
        ("zstd", b"\x28\xb5\x2f\xfd\x04"),
        ("deflate", b"\x78\x9c\xab\xae\x05\x00"),
        ("gzip", b"\x1f\x8b\x08\x00"),
        ("identity", b"{}"),
    ] {
        let words = explanation_with_encoding(encoding, body);
        assert!(!words.contains("unpacked"), "{encoding}");
    }
}
