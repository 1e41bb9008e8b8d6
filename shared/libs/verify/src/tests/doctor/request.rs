//! Changes to a request in transit: its body and its URL.

use super::*;

/// Examines a request whose body differs from the one that was signed.
fn diagnose_body(signed: &[u8], received: &[u8]) -> Diagnosis {
    let request = OwnedRequest {
        body: received.to_vec(),
        ..signed_request(&github(), SECRET, signed, URL)
    };
    diagnose(&settings(github(), SECRET), &request)
}

#[test]
fn reformatted_body_is_found() {
    let value: Value = serde_json::from_slice(BODY).unwrap();
    let compact = value.to_string();
    let pretty = serde_json::to_string_pretty(&value).unwrap();

    assert_found(
        &diagnose_body(compact.as_bytes(), pretty.as_bytes()),
        "bad_signature",
        "compact form",
    );
    assert_found(
        &diagnose_body(pretty.as_bytes(), compact.as_bytes()),
        "bad_signature",
        "indented by two",
    );

    let python = br#"{"id": "evt_1", "list": [1, 2]}"#;
    assert_found(
        &diagnose_body(python, br#"{"id":"evt_1","list":[1,2]}"#),
        "bad_signature",
        "a space after each",
    );
    assert_found(
        &diagnose_body(BODY, compact.as_bytes()),
        "bad_signature",
        "non-ASCII characters escaped",
    );
    assert_found(
        &diagnose_body(br#"{"u":"a\/b"}"#, br#"{"u":"a/b"}"#),
        "bad_signature",
        "slashes escaped",
    );
}

#[test]
fn changed_line_break_is_found() {
    assert_found(
        &diagnose_body(b"{}\n", b"{}"),
        "bad_signature",
        "line break at its end was removed",
    );
    assert_found(
        &diagnose_body(b"{}", b"{}\n"),
        "bad_signature",
        "line break or space was added",
    );
    assert_found(
        &diagnose_body(b"a\nb", b"a\r\nb"),
        "bad_signature",
        "became CR LF",
    );
    assert_found(
        &diagnose_body(b"a\r\nb", b"a\nb"),
        "bad_signature",
        "became LF",
    );
}

#[test]
fn converted_body_is_found() {
    assert_found(
        &diagnose_body("Zoë".as_bytes(), b"Zo\xeb"),
        "bad_signature",
        "to Latin-1",
    );
    assert_found(
        &diagnose_body(b"Zo\xeb", "Zoë".as_bytes()),
        "bad_signature",
        "to UTF-8",
    );

    let twice: String = "Zoë".bytes().map(char::from).collect();
    assert_found(
        &diagnose_body("Zoë".as_bytes(), twice.as_bytes()),
        "bad_signature",
        "a second time",
    );
    assert_found(
        &diagnose_body(b"{}", b"\xef\xbb\xbf{}"),
        "bad_signature",
        "byte order mark",
    );
}

#[test]
fn compressed_and_unpacked_bodies_are_found() {
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    packer.write_all(BODY).unwrap();
    let packed = packer.finish().unwrap();

    assert_found(
        &diagnose_body(BODY, &packed),
        "bad_signature",
        "compressed after it was signed",
    );

    let mut request = OwnedRequest {
        body: BODY.to_vec(),
        ..signed_request(&github(), SECRET, &packed, URL)
    };
    request
        .headers
        .push((b"Content-Encoding".to_vec(), b"gzip".to_vec()));

    let diagnosis = diagnose(&settings(github(), SECRET), &request);
    assert!(
        diagnosis
            .reasons
            .iter()
            .any(|reason| reason.contains("unpacked it")),
        "{diagnosis:?}"
    );
}

/// Examines a request that was signed for the URL `signed`, and arrived at `relay` with `target`.
fn diagnose_url(signed: &str, relay: &str, target: &str, headers: &[(&str, &str)]) -> Diagnosis {
    let mut request = signed_request(&json!("square"), SECRET, BODY, signed);
    request.target = target.into();
    request.headers.extend(
        headers
            .iter()
            .map(|(n, v)| (n.as_bytes().to_vec(), v.as_bytes().to_vec())),
    );
    let settings = VerifierSettings {
        base_url: Some(relay.into()),
        ..settings(json!("square"), SECRET)
    };

    diagnose(&settings, &request)
}

#[test]
fn url_changed_by_a_proxy_is_found() {
    let relay = "https://relay.example";
    assert_found(
        &diagnose_url("http://relay.example/in", relay, "/in", &[]),
        "bad_signature",
        "with http, not https",
    );
    assert_found(
        &diagnose_url("https://relay.example/in/", relay, "/in", &[]),
        "bad_signature",
        "slash at the end",
    );

    let by_host = diagnose_url(
        "https://hooks.example/in",
        relay,
        "/in",
        &[("X-Forwarded-Host", "hooks.example")],
    );
    assert_found(&by_host, "bad_signature", "in the request's headers");

    for (signed, header) in [
        (
            "https://hooks.example/in",
            (
                "Forwarded",
                "for=192.0.2.1;proto=https;host=\"hooks.example\"",
            ),
        ),
        (
            "https://relay.example/given/in",
            ("X-Forwarded-Prefix", "/given"),
        ),
        (
            "https://relay.example/given?a=1",
            ("X-Original-URI", "/given?a=1"),
        ),
    ] {
        assert_found(
            &diagnose_url(signed, relay, "/in", &[header]),
            "bad_signature",
            "in the request's headers",
        );
    }

    let port = diagnose_url("https://relay.example:443/in", relay, "/in", &[]);
    assert_found(&port, "bad_signature", "with an explicit port");

    let stripped = diagnose_url("https://relay.example/in", relay, "/prefix/in", &[]);
    assert_found(&stripped, "bad_signature", "first parts of its path");

    let queried = diagnose_url("https://relay.example/in", relay, "/in?added=1", &[]);
    assert_found(&queried, "bad_signature", "without the query");
}

/// Uses a URL without a path and with non-ASCII letters.
#[test]
fn url_may_have_no_path() {
    let short = json!({"preset": "square", "url": "https://relä"});
    let request = signed_request(&json!("square"), SECRET, BODY, "http://relä");
    assert_found(
        &diagnose(&settings(short, SECRET), &request),
        "bad_signature",
        "with http, not https",
    );

    let prefixed = json!({"preset": "square", "url": "https://relay.example"});
    let mut request = signed_request(
        &json!("square"),
        SECRET,
        BODY,
        "https://relay.example/given",
    );
    request
        .headers
        .push((b"X-Original-URI".to_vec(), b"/given".to_vec()));
    assert_found(
        &diagnose(&settings(prefixed, SECRET), &request),
        "bad_signature",
        "in the request's headers",
    );
}

#[test]
fn url_in_the_verifier_is_the_one_that_is_compared() {
    let custom_scheme = json!({"preset": "square", "url": "https://own.example/hooks"});
    let request = signed_request(&json!("square"), SECRET, BODY, "https://own.example/hooks/");

    let diagnosis = diagnose(&settings(custom_scheme, SECRET), &request);

    assert_found(&diagnosis, "bad_signature", "slash at the end");
    assert!(
        diagnosis.reasons[0].contains("verifier's `url`"),
        "{diagnosis:?}"
    );
}
