//! Handshakes, and requests that they reject.

use crate::Secret;
use crate::keys::mac::{Hash, MacKey};
use crate::request::recorded::OwnedRequest;
use crate::{
    ChallengeResponse, ExposeSecret as _, Message, Reason, Renewer, Signer, Verdict, Verifier,
    VerifierSettings,
};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::datetime;

const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);

fn parse_header(line: &str) -> crate::Header {
    let (name, value) = line.split_once(": ").unwrap();
    (name.as_bytes().to_vec(), value.as_bytes().to_vec())
}

/// Builds a request. `headers` have the format `Name: value`.
fn request(method: &str, target: &str, headers: &[&str], body: &str) -> OwnedRequest {
    OwnedRequest {
        method: method.into(),
        target: target.into(),
        headers: headers.iter().copied().map(parse_header).collect(),
        body: body.as_bytes().to_vec(),
        remote_addr: None,
    }
}

fn settings(verifier: Value, secrets: &[&str]) -> VerifierSettings {
    VerifierSettings {
        verifier,
        secrets: secrets.iter().map(|secret| Secret::from(*secret)).collect(),
        verify_token: Some("verify-me".into()),
        cloudevents_origins: vec!["sender.example".into()],
        ..VerifierSettings::default()
    }
}

fn verdict(settings: &VerifierSettings, parts: &OwnedRequest) -> Verdict {
    Verifier::compile(settings)
        .unwrap()
        .verifier
        .verify(&parts.as_request(), NOW)
}

fn response(settings: &VerifierSettings, parts: &OwnedRequest) -> ChallengeResponse {
    match verdict(settings, parts) {
        Verdict::Challenge(response) => response,
        other => panic!("{other:?}"),
    }
}

fn rejection_reason(settings: &VerifierSettings, parts: &OwnedRequest) -> Reason {
    match verdict(settings, parts) {
        Verdict::Rejected(rejection) => rejection.reason,
        other => panic!("{other:?}"),
    }
}

/// A handshake in which the relay echoes a query parameter.
struct Echo {
    preset: &'static str,
    method: &'static str,
    parameter: &'static str,
    rest_of_query: &'static str,
    max_length: usize,
}

impl Echo {
    /// The path and query that ask for `value` to be echoed.
    fn target(&self, value: &str) -> String {
        format!("/in?{}={value}{}", self.parameter, self.rest_of_query)
    }
}

const ECHOES: [Echo; 3] = [
    Echo {
        preset: "meta",
        method: "GET",
        parameter: "hub.challenge",
        rest_of_query: "&hub.verify_token=verify-me",
        max_length: 500,
    },
    Echo {
        preset: "dropbox",
        method: "GET",
        parameter: "challenge",
        rest_of_query: "",
        max_length: 500,
    },
    Echo {
        preset: "microsoft_graph",
        method: "POST",
        parameter: "validationToken",
        rest_of_query: "",
        max_length: 2000,
    },
];

#[test]
fn echoes_are_plain_text_and_forbid_sniffing() {
    for echo in ECHOES {
        let preset = echo.preset;
        let parts = request(echo.method, &echo.target("abc%3Cb%3E"), &[], "");

        let response = response(&settings(json!(preset), &["secret"]), &parts);

        assert_eq!(response.body, b"abc<b>", "{preset}");
        assert_eq!(response.kind, "echo");
        for line in [
            ("content-type", "text/plain"),
            ("x-content-type-options", "nosniff"),
        ] {
            assert!(
                response.headers.contains(&(line.0.into(), line.1.into())),
                "{preset}: {:?}",
                response.headers
            );
        }
    }
}

#[test]
fn long_values_and_control_characters_are_not_echoed() {
    for echo in ECHOES {
        let preset = echo.preset;
        let max_length = echo.max_length;
        let settings = settings(json!(preset), &["secret"]);
        let handshake_with = |value: &str| request(echo.method, &echo.target(value), &[], "");

        assert_eq!(
            response(&settings, &handshake_with(&"a".repeat(max_length)))
                .body
                .len(),
            max_length,
            "{preset}"
        );

        for bad in ["", "a%0D%0Ab", "a%00b", "%ff", &"a".repeat(max_length + 1)] {
            assert_eq!(
                rejection_reason(&settings, &handshake_with(bad)),
                Reason::Malformed,
                "{preset} {bad}"
            );
        }
    }
}

#[test]
fn echoes_need_the_right_method() {
    for echo in ECHOES {
        let preset = echo.preset;
        let other_method = if echo.method == "GET" { "POST" } else { "GET" };
        let parts = request(other_method, &echo.target("abc"), &[], "");

        assert_eq!(
            rejection_reason(&settings(json!(preset), &["secret"]), &parts),
            Reason::MissingHeader,
            "{preset}"
        );
    }

    let crc = request("POST", "/in?crc_token=abc", &[], "");
    assert_eq!(
        rejection_reason(&settings(json!("x_twitter"), &["secret"]), &crc),
        Reason::MissingHeader
    );
}

#[test]
fn meta_handshake_needs_the_verify_token() {
    let mut settings = settings(json!("meta"), &["secret"]);
    let target = "/in?hub.challenge=1&hub.verify_token=";
    let handshake_with = |token: &str| request("GET", &format!("{target}{token}"), &[], "");

    assert_eq!(response(&settings, &handshake_with("verify-me")).body, b"1");
    for wrong in ["verify-mf", "verify-me2", "", "Verify-Me"] {
        assert_eq!(
            rejection_reason(&settings, &handshake_with(wrong)),
            Reason::BadSignature,
            "{wrong}"
        );
    }

    settings.verify_token = None;
    let compiled = Verifier::compile(&settings).unwrap();
    assert!(
        compiled
            .warnings
            .iter()
            .any(|warning| warning.contains("verify_token"))
    );
    assert_eq!(
        rejection_reason(&settings, &handshake_with("")),
        Reason::BadSignature
    );
}

/// The response is the same HMAC as the signature of a body, so anything that looks like a body
/// must not be signed.
#[test]
fn x_handshake_does_not_sign_possible_events() {
    let settings = settings(json!("x_twitter"), &["secret"]);
    let handshake_with = |token: &str| request("GET", &format!("/in?crc_token={token}"), &[], "");

    assert_eq!(
        response(&settings, &handshake_with("abc-123_x")).kind,
        "hmac"
    );
    assert!(
        response(&settings, &handshake_with(&"a".repeat(500)))
            .body
            .starts_with(b"{\"response_token\":\"sha256=")
    );

    for bad in [
        "%7B%22a%22%3A1%7D",
        "%5B1%5D",
        "a%20b",
        "a%22",
        "a%5Cb",
        "%7D",
        "%5D",
        "",
        &"a".repeat(501),
    ] {
        assert_eq!(
            rejection_reason(&settings, &handshake_with(bad)),
            Reason::Malformed,
            "{bad}"
        );
    }

    // Frameworks read a form into the same object as JSON.
    for form in ["for_user_id%3D1", "a%26b", "a%255B0%255D"] {
        assert_eq!(
            rejection_reason(&settings, &handshake_with(form)),
            Reason::Malformed,
            "{form}"
        );
    }
    assert_eq!(
        response(&settings, &handshake_with("YW%2B%2FYg%3D%3D")).kind,
        "hmac"
    );
}

/// Zoom's handshake for this token, signed with the secret `old`.
fn zoom_handshake(token: &str) -> OwnedRequest {
    let signer = Signer::new(&json!("zoom"), &Secret::from("old")).unwrap();
    let body =
        json!({"event": "endpoint.url_validation", "payload": {"plainToken": token}}).to_string();
    let message = Message {
        method: "POST",
        url: "https://relay.example/in",
        headers: &[],
        body: body.as_bytes(),
        id: "",
        event_type: None,
        now: NOW,
    };

    let headers = signer.sign(&message).unwrap().headers.into_iter();
    let headers = headers
        .map(|(name, value)| (name.into(), value.into()))
        .collect();
    OwnedRequest {
        headers,
        ..request("POST", "/in", &[], &body)
    }
}

/// Otherwise, during a rotation, the old secret could obtain signatures of the new one for any
/// time.
#[test]
fn zoom_handshake_does_not_sign_possible_events() {
    let settings = settings(json!("zoom"), &["new", "old"]);

    assert_eq!(
        response(&settings, &zoom_handshake("qgg8vlvZRS6UYooatFL8Aw")).kind,
        "hmac"
    );
    assert_eq!(
        rejection_reason(
            &settings,
            &zoom_handshake(r#"v0:1800000000:{"event":"forged"}"#)
        ),
        Reason::Malformed
    );
}

#[test]
fn braintree_handshake_signs_only_20_to_32_hex_digits() {
    let settings = settings(
        json!({"preset": "braintree", "public_key": "pub"}),
        &["private"],
    );
    let handshake_with = |text: &str| request("GET", &format!("/in?bt_challenge={text}"), &[], "");

    for good in ["0123456789abcdef0123", "0123456789abcdef0123456789abcdef"] {
        assert!(
            response(&settings, &handshake_with(good))
                .body
                .starts_with(b"pub|"),
            "{good}"
        );
    }

    for bad in [
        "0123456789abcdef012",
        "0123456789abcdef0123456789abcdef0",
        "0123456789ABCDEF0123",
        "PG5vdGlmaWNhdGlvbj4K",
    ] {
        assert_eq!(
            rejection_reason(&settings, &handshake_with(bad)),
            Reason::Malformed,
            "{bad}"
        );
    }

    let posted = request("POST", "/in?bt_challenge=0123456789abcdef0123", &[], "");
    assert_eq!(rejection_reason(&settings, &posted), Reason::MissingHeader);
}

#[test]
fn zoom_and_slack_handshakes_need_a_signature() {
    let zoom = request(
        "POST",
        "/in",
        &[],
        r#"{"event":"endpoint.url_validation","payload":{"plainToken":"x"}}"#,
    );
    assert_eq!(
        rejection_reason(&settings(json!("zoom"), &["secret"]), &zoom),
        Reason::MissingHeader
    );

    let slack = request(
        "POST",
        "/in",
        &[],
        r#"{"type":"url_verification","challenge":"x"}"#,
    );
    assert_eq!(
        rejection_reason(&settings(json!("slack"), &["secret"]), &slack),
        Reason::MissingHeader
    );
}

#[test]
fn values_in_a_json_response_are_escaped() {
    let scheme = json!({
        "type": "token", "from": "header:X-Token",
        "challenge": [{
            "when": {"header": "X-Ask"}, "signed": false,
            "respond": {
                "headers": {"Content-Type": "application/json"},
                "body": "{\"got\":\"{header:X-Ask}\"}",
            },
        }],
    });
    let parts = request("POST", "/in", &[r#"X-Ask: a","admin":"\"#], "");

    let response = response(&settings(scheme, &["secret"]), &parts);

    let body: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(body, json!({"got": r#"a","admin":"\"#}));
}

#[test]
fn secret_is_accepted_only_while_there_is_none() {
    let asana = request("POST", "/in", &["X-Hook-Secret: captured"], "");
    let notion = request("POST", "/in", &[], r#"{"verification_token":"captured"}"#);

    for (preset, parts) in [("asana", &asana), ("notion", &notion)] {
        let response = response(&settings(json!(preset), &[]), parts);

        assert_eq!(
            response
                .store_secret
                .as_ref()
                .map(|secret| secret.expose_secret()),
            Some("captured"),
            "{preset}"
        );
        assert_eq!(response.kind, "store_secret");
        assert_eq!(
            rejection_reason(&settings(json!(preset), &["known"]), parts),
            Reason::MissingHeader,
            "{preset}"
        );
    }

    let echoed = response(&settings(json!("asana"), &[]), &asana);
    assert_eq!(echoed.status, 204);
    assert_eq!(
        echoed.headers,
        vec![("X-Hook-Secret".into(), "captured".into())]
    );
}

#[test]
fn new_secret_is_accepted_until_handshake_until() {
    let parts = request("POST", "/in", &["X-Hook-Secret: second"], "");
    let mut settings = settings(json!("asana"), &["first"]);

    settings.handshake_until = Some(NOW + time::Duration::minutes(10));
    let stored = response(&settings, &parts).store_secret;
    assert_eq!(
        stored.as_ref().map(|secret| secret.expose_secret()),
        Some("second")
    );

    settings.handshake_until = Some(NOW);
    assert_eq!(rejection_reason(&settings, &parts), Reason::MissingHeader);
}

#[test]
fn source_without_a_secret_accepts_no_events_and_says_why() {
    let settings = settings(json!("notion"), &[]);
    assert!(
        Verifier::compile(&settings)
            .unwrap()
            .warnings
            .iter()
            .any(|w| w.contains("handshake"))
    );

    let signature = format!("X-Notion-Signature: sha256={}", "00".repeat(32));
    let event = request("POST", "/in", &[&signature], "{}");
    let Verdict::Rejected(rejection) = verdict(&settings, &event) else {
        panic!("not rejected")
    };

    assert_eq!(rejection.reason, Reason::ConfigError);
    assert!(
        rejection.detail.contains("waits for the handshake"),
        "{}",
        rejection.detail
    );
}

#[test]
fn cloud_events_senders_are_accepted_by_origin() {
    let mut settings = settings(json!("cloudevents"), &["token"]);
    let ask = |headers: &[&str]| request("OPTIONS", "/in", headers, "");
    let origin = "WebHook-Request-Origin: sender.example";

    let actual = response(&settings, &ask(&[origin, "WebHook-Request-Rate: 120"]));
    let has = |name: &str, value: &str| actual.headers.contains(&(name.into(), value.into()));
    assert!(has("WebHook-Allowed-Origin", "sender.example") && has("WebHook-Allowed-Rate", "120"));
    assert!(has("Allow", "POST"));
    assert_eq!(actual.kind, "origin");

    for other in [
        "WebHook-Request-Origin: sender.example.evil",
        "WebHook-Request-Origin: SENDER.example",
    ] {
        assert_eq!(
            rejection_reason(&settings, &ask(&[other])),
            Reason::BadSignature
        );
    }
    assert_eq!(
        rejection_reason(&settings, &ask(&[])),
        Reason::MissingHeader
    );
    assert_eq!(
        rejection_reason(&settings, &request("POST", "/in", &[origin], "")),
        Reason::MissingHeader
    );

    settings.cloudevents_origins = vec!["*".into()];
    assert_eq!(
        response(&settings, &ask(&["WebHook-Request-Origin: anyone.example"])).status,
        200
    );
}

#[test]
fn unsigned_hmac_handshake_must_restrict_its_input() {
    let scheme = json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{body}",
        "challenge": [{
            "when": {"query": "ask"}, "signed": false,
            "respond": {"body": "{hmac_hex:query:ask}"},
        }],
    });

    let errors = Verifier::compile(&settings(scheme, &["secret"])).unwrap_err();

    assert_eq!(errors[0].key, "verifier.challenge[0].accept");
}

/// A scheme whose handshake responds with the HMAC of the query parameter `ask`.
fn custom(signed: bool, accept: &Value) -> Value {
    json!({
        "type": "hmac", "signature": "header:X-Sig", "signed": "{body}",
        "challenge": [{
            "when": {"query": "ask"}, "signed": signed, "accept": accept,
            "respond": {"body": "{hmac_hex:query:ask}"},
        }],
    })
}

/// A signature of the body does not cover the query, so a signed handshake is no better.
#[test]
fn accept_must_keep_json_objects_out_of_the_signed_value() {
    let patterns = [
        ".+",
        r"\S{1,50}",
        "[^:]+",
        r#"\{"id":\d+\}"#,
        "[ -~]+",
        "a)|(?:b",
    ];
    let wrong = patterns.map(|pattern| json!({"query:ask": pattern}));

    for accept in wrong.iter().chain([&json!({"query:other": "[a-z]+"})]) {
        for signed in [false, true] {
            let errors =
                Verifier::compile(&settings(custom(signed, accept), &["secret"])).unwrap_err();
            assert_eq!(errors[0].key, "verifier.challenge[0].accept", "{accept}");
        }
    }

    assert!(
        Verifier::compile(&settings(
            custom(false, &json!({"query:ask": r"\w{1,50}"})),
            &["secret"]
        ))
        .is_ok()
    );
}

/// The hex HMAC that the handshake of [`custom`] returns.
fn obtain_hmac(settings: &VerifierSettings, text: &str) -> String {
    let handshake = request("GET", &format!("/in?ask={text}"), &[], "");
    String::from_utf8(response(settings, &handshake).body).unwrap()
}

fn assert_proves_nothing(settings: &VerifierSettings, forged: &OwnedRequest) {
    let Verdict::Rejected(rejection) = verdict(settings, forged) else {
        panic!("{forged:?} is accepted")
    };
    assert!(rejection.detail.contains("proves nothing"), "{rejection:?}");
}

#[test]
fn no_verifier_of_a_source_accepts_what_its_handshake_has_signed() {
    let custom_scheme = custom(false, &json!({"query:ask": "[A-Za-z0-9._-]+"}));
    let jws = json!({"type": "jws", "algorithm": "HS256", "signature": "header:X-Token"});
    let settings = settings(json!([custom_scheme, "stripe", jws]), &["secret"]);

    let header = format!("X-Sig: {}", obtain_hmac(&settings, "word"));
    assert_proves_nothing(&settings, &request("POST", "/in", &[&header], "word"));

    let header = format!(
        "Stripe-Signature: t=1700000000,v1={}",
        obtain_hmac(&settings, "1700000000.word")
    );
    assert_proves_nothing(&settings, &request("POST", "/in", &[&header], "word"));

    // `{"alg":"HS256"}` and `{}`.
    let input = "eyJhbGciOiJIUzI1NiJ9.e30";
    let signature = URL_SAFE_NO_PAD.encode(hex::decode(obtain_hmac(&settings, input)).unwrap());
    assert_proves_nothing(
        &settings,
        &request(
            "POST",
            "/in",
            &[&format!("X-Token: {input}.{signature}")],
            "{}",
        ),
    );
}

#[test]
fn twilio_rejects_what_a_handshake_has_signed() {
    let custom_scheme = custom(false, &json!({"query:ask": "[a-z:/.]+"}));
    let mut settings = settings(json!([custom_scheme, "twilio"]), &["secret"]);
    settings.public_url = Some("https://e.x/in".into());

    let digest = hex::decode(obtain_hmac(&settings, "https://e.x/inab")).unwrap();
    let signature = format!("X-Twilio-Signature: {}", STANDARD.encode(digest));
    let algorithm = "X-Twilio-Webhooks-Signature-Settings: algorithm=HMAC_SHA256";
    let forged = request("POST", "/in", &[&signature, algorithm], "a=b");

    assert_proves_nothing(&settings, &forged);
}

/// A request that Stripe has signed with the secret `secret`.
fn stripe_request(body: &str) -> OwnedRequest {
    let digest =
        MacKey::new(Hash::Sha256, b"secret").digest(format!("1700000000.{body}").as_bytes());
    let header = format!("Stripe-Signature: t=1700000000,v1={}", hex::encode(digest));
    request("POST", "/in", &[&header], body)
}

/// A process that does not have the handshake yet could have stored such an event.
#[test]
fn signature_from_a_handshake_is_not_renewed() {
    let settings = settings(
        json!([custom(false, &json!({"query:ask": "[a-z0-9.]+"})), "stripe"]),
        &["secret"],
    );
    let id = Verifier::compile(&settings).unwrap().verifier.renewals()[0]
        .unwrap()
        .id;
    let renewer = Renewer::read(&Renewer::export(&settings).unwrap());
    let renew = |body: &str| renewer.renew(id, &stripe_request(body).as_request(), NOW);

    assert!(renew("{}").is_some());
    assert!(renew("word").is_none());
}

#[test]
fn slack_ssl_check_must_be_a_form() {
    let settings = settings(json!("slack"), &["secret"]);
    let form = "Content-Type: application/x-www-form-urlencoded";

    assert_eq!(
        response(&settings, &request("POST", "/in", &[form], "ssl_check=1")).status,
        200
    );
    assert_eq!(
        rejection_reason(&settings, &request("POST", "/in", &[form], "ssl_check=2")),
        Reason::MissingHeader
    );

    let json = "Content-Type: application/json";
    assert_eq!(
        rejection_reason(&settings, &request("POST", "/in", &[json], "ssl_check=1")),
        Reason::MissingHeader
    );
}

#[test]
fn check_without_a_parameter_is_an_error() {
    let verifier = json!({"preset": "github", "challenge": [{
        "when": {"method": "GET"},
        "signed": false,
        "check": {"setting": "verify_token"},
        "respond": {"status": 200},
    }]});
    let settings = settings(verifier, &["a-long-enough-secret"]);

    let errors = Verifier::compile(&settings).unwrap_err();

    assert!(
        errors
            .iter()
            .any(|error| error.key.ends_with("check.query")),
        "{errors:?}"
    );
}

#[test]
fn response_header_that_the_server_overrides_causes_a_warning() {
    for (content_type, expected) in [("text/javascript", 1), ("text/xml", 0)] {
        let respond = json!({"headers": {"Content-Type": content_type}});
        let challenge = json!({"when": {"method": "GET"}, "signed": false, "respond": respond});

        for verifier in [
            json!({"preset": "github", "challenge": [challenge]}),
            json!({"preset": "github", "ack": {"content_type": content_type}}),
        ] {
            let warnings = Verifier::compile(&settings(verifier, &["secret"]))
                .unwrap()
                .warnings;
            let about_header = warnings.iter().filter(|text| text.contains("Content-Type"));
            assert_eq!(about_header.count(), expected, "{warnings:?}");
        }
    }
}
