//! Mistakes in the settings: wrong secrets and wrong schemes.

use super::*;

#[test]
fn white_space_around_the_secret_is_found() {
    let request = signed_request(&github(), SECRET, BODY, URL);

    for (copied, words) in [
        ("\n", "ends in a line break"),
        ("\r\n", "ends in a line break"),
        ("  ", "white space around"),
    ] {
        let diagnosis = diagnose(&settings(github(), &format!("{SECRET}{copied}")), &request);
        assert_found(&diagnosis, "bad_signature", words);
    }

    let request = signed_request(&github(), &format!("{SECRET}\n"), BODY, URL);
    assert_found(
        &diagnose(&settings(github(), SECRET), &request),
        "bad_signature",
        "lacks a line break",
    );
}

#[test]
fn quotes_around_the_secret_are_found() {
    let request = signed_request(&github(), SECRET, BODY, URL);

    for quoted in [format!("\"{SECRET}\""), format!("'{SECRET}'")] {
        assert_found(
            &diagnose(&settings(github(), &quoted), &request),
            "bad_signature",
            "is in quotes",
        );
    }
}

#[test]
fn secret_changed_by_a_file_format_is_found() {
    for (original, configured, words) in [
        ("1234e10", "12340000000000", "a YAML file"),
        ("1234e10", "1.234e+13", "a YAML file"),
        ("7300E12", "7300000000000000.0", "a YAML file"),
        ("0x12ab", "4779", "a YAML file"),
        ("123.10", "123.1", "a YAML file"),
        ("+123", "123", "a YAML file"),
        (
            "pa$$word-of-some-length",
            "pa$word-of-some-length",
            "turn `$$` into one `$`",
        ),
        (
            "pa$word-of-some-length",
            "pa$$word-of-some-length",
            "write a single `$`",
        ),
        (SECRET, &format!("NAME='{SECRET}'"), "a variable's name"),
        (SECRET, &format!("\u{feff}{SECRET}\r\n"), "byte order mark"),
    ] {
        let request = signed_request(&github(), original, BODY, URL);

        assert_found(
            &diagnose(&settings(github(), configured), &request),
            "bad_signature",
            words,
        );
    }
}

#[test]
fn quotes_that_prevent_decoding_the_secret_are_found() {
    let request = signed_request(&json!("standard_webhooks"), WHSEC, BODY, URL);

    for copied in [format!("\"{WHSEC}\""), format!("{WHSEC}\n")] {
        let diagnosis = diagnose(&settings(json!("standard_webhooks"), &copied), &request);

        assert_eq!(diagnosis.verdict, "config_error");
        assert!(
            diagnosis.reasons[0].contains("matches without"),
            "{diagnosis:?}"
        );
    }
}

#[test]
fn literal_and_decoded_whsec_secrets_are_distinguished() {
    let decoded = json!({"preset": "standard_webhooks"});
    let literal =
        json!({"preset": "standard_webhooks", "key": {"strip_prefix": [], "encoding": "utf8"}});

    let request = signed_request(&literal, WHSEC, BODY, URL);
    assert_found(
        &diagnose(&settings(decoded.clone(), WHSEC), &request),
        "bad_signature",
        "nothing decoded",
    );

    let request = signed_request(&decoded, WHSEC, BODY, URL);
    assert_found(
        &diagnose(&settings(literal, WHSEC), &request),
        "bad_signature",
        "decoded from base64",
    );

    // Stripe's secret is the whole text.
    let request = signed_request(&json!("stripe"), "whsec_test_secret_long", BODY, URL);
    let diagnosis = diagnose(&settings(json!("stripe"), "test_secret_long"), &request);
    assert_found(&diagnosis, "bad_signature", "lacks the `whsec_`");
}

#[test]
fn wrong_signature_encoding_is_found() {
    let hex = json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{body}"});
    let base64 = json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{body}", "encoding": "base64",
    });

    let diagnosis = diagnose(
        &settings(hex.clone(), SECRET),
        &signed_request(&base64, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "bad_signature", "encoded in base64");

    let diagnosis = diagnose(
        &settings(base64, SECRET),
        &signed_request(&hex, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "bad_signature", "encoded in hexadecimal");
}

#[test]
fn wrong_digest_and_wrong_format_are_found() {
    let sha512 = json!({"preset": "github", "algorithm": "sha512"});
    let diagnosis = diagnose(
        &settings(github(), SECRET),
        &signed_request(&sha512, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "bad_signature", "SHA512");

    let bare = json!({"preset": "github", "format": "{sig}"});
    let diagnosis = diagnose(
        &settings(github(), SECRET),
        &signed_request(&bare, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "bad_signature", "contains only the signature");
}

#[test]
fn secret_of_another_source_is_found_and_named() {
    let request = signed_request(&github(), "secret-of-the-other-source", BODY, URL);

    assert_found(
        &diagnose(&settings(github(), SECRET), &request),
        "bad_signature",
        "source `other-source`",
    );
}

#[test]
fn wrong_value_next_to_a_right_signature_is_found() {
    let mut request = signed_request(&json!("box"), SECRET, BODY, URL);
    for (name, value) in &mut request.headers {
        if name.eq_ignore_ascii_case(b"box-signature-version") {
            *value = b"2".to_vec();
        }
    }

    let diagnosis = diagnose(&settings(json!("box"), SECRET), &request);

    assert_found(&diagnosis, "bad_signature", "The signature is right");
    assert!(
        diagnosis.reasons[1].contains("box-signature-version"),
        "{diagnosis:?}"
    );

    // The same with a custom scheme.
    let custom_scheme = json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{body}",
        "require": [{"at": "header:X-V", "equals": "1"}]});
    let request = signed_request(
        &json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{body}"}),
        SECRET,
        BODY,
        URL,
    );
    assert_found(
        &diagnose(&settings(custom_scheme, SECRET), &request),
        "bad_signature",
        "The signature is right",
    );

    let words = explanation(json!("cloudevents"), &[("Authorization", SECRET)], b"{}");
    assert!(
        words.starts_with("The token is right") && words.contains("`Bearer `"),
        "{words}"
    );
}

#[test]
fn each_cause_is_reported_once() {
    // OpenAI's secrets are decoded if they have the prefix, and plain text otherwise. Here the
    // prefix is missing.
    let request = signed_request(&json!("openai"), WHSEC, BODY, URL);
    let bare = WHSEC.strip_prefix("whsec_").unwrap();
    let diagnosis = diagnose(&settings(json!("openai"), bare), &request);
    assert_found(&diagnosis, "bad_signature", "lacks the `whsec_`");
    assert_eq!(diagnosis.reasons.len(), 2, "{diagnosis:?}");

    let base64 = json!({"preset": "github", "encoding": "base64"});
    let diagnosis = diagnose(
        &settings(github(), SECRET),
        &signed_request(&base64, SECRET, BODY, URL),
    );
    assert_found(&diagnosis, "bad_signature", "encoded in base64");
    assert_eq!(diagnosis.reasons.len(), 2, "{diagnosis:?}");
}

#[test]
fn scheme_of_another_provider_is_found() {
    let mut request = signed_request(&json!("bitbucket"), SECRET, BODY, URL);
    let mut others = signed_request(&github(), "another-secret-entirely", BODY, URL).headers;
    // Bitbucket uses the name of GitHub's older header.
    others.retain(|(name, _)| name != b"X-Hub-Signature");
    request.headers.extend(others);

    let diagnosis = diagnose(&settings(github(), SECRET), &request);

    assert_found(&diagnosis, "bad_signature", "verifier: bitbucket");
}

#[test]
fn standard_is_named_before_the_presets_that_share_its_header() {
    let request = signed_request(&json!("standard_webhooks"), WHSEC, BODY, URL);

    let diagnosis = diagnose(&settings(json!("github"), SECRET), &request);

    let hint = &diagnosis.reasons[1];
    assert!(hint.contains("headers of standard_webhooks, "), "{hint}");
}
