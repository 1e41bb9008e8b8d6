//! Messages that name a remedy. Each test takes the remedy from the message, and applies it.

use crate::support::remedies::{code, explanation, follow, submit};
use crate::support::{KEY, post_with_key, shop_relay, store_event, whole_relay, with_sources};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, sign};
use serde_json::{Value, json};

const SERVICES: [Program; 2] = [Program::Ingest, Program::Inspector];
const HMAC: &str = "type: hmac, signature: 'header:X-Sig', signed: '{body}'";

async fn start(sources: &str) -> Relay {
    let builder = Relay::builder(&with_sources(sources));
    builder.with_admin().start(&SERVICES).await
}

async fn call_ingest(
    relay: &Relay,
    method: &str,
    source: &str,
    headers: &[(&str, &str)],
) -> RawResponse {
    let bytes = request(method, &format!("/ingest/{source}"), headers, b"");
    exchange(relay.address(Program::Ingest), &bytes).await
}

#[tokio::test]
async fn raw_sns_message_is_explained_only_to_operators() {
    let verifier = "{verifier: {preset: sns, topic_arns: ['arn:aws:sns:us-east-1:1:a']}}";
    let relay = start(&format!("  raw: {verifier}\n  other: {verifier}")).await;
    let kind = ("x-amz-sns-message-type", "Notification");

    let headers = [kind, ("x-amz-sns-rawdelivery", "true")];
    let raw = relay.post("raw", &headers, br#"{"order": 1}"#).await;
    let other = relay.post("other", &[kind], br#"{"order": 1}"#).await;

    assert_eq!((raw.status, raw.text()), (401, other.text()));
    let advice = "Turn off raw message delivery";
    assert!(explanation(&relay, "raw").await.contains(advice));
    assert!(!explanation(&relay, "other").await.contains(advice));
}

/// Signs as Standard Webhooks does, but with the secret's text as the key.
async fn post_signed_with_text(relay: &Relay, source: &str, secret: &str) -> u16 {
    let encoded = format!("whsec_{}", STANDARD.encode(secret));
    let headers = sign::standard_webhooks(&encoded, "msg_1", sign::now(), b"{}");
    relay.post_signed(source, &headers, b"{}").await.status
}

#[tokio::test]
async fn secret_that_is_used_as_text_gets_the_key_setting() {
    // The first is not base64. The second happens to be, so only its signatures fail.
    let secrets = ["whsec_plain-text_secret!", "0123456789abcdef01234567"];
    let source = |name: &str, key: &str, secret: &str| {
        format!(
            "  {name}: {{verifier: {{preset: standard_webhooks, {key}}}, secret: '{secret}'}}\n"
        )
    };
    let relay = start(&source("second", "", secrets[1])).await;

    assert_eq!(
        post_signed_with_text(&relay, "second", secrets[1]).await,
        401
    );
    let explained = explanation(&relay, "second").await;

    let invalid = with_sources(&source("first", "", secrets[0]));
    relay.config.rewrite(&invalid);
    let checked = relay.try_ctl_with(&["sources", "check"], &[]).await;
    let error = format!("{}{}", checked.stdout, checked.stderr);
    assert!(error.contains("is not base64"), "{error}");
    assert!(!error.contains("plain-text"), "{error}");

    let first = source("first", code(&error, "key:"), secrets[0]);
    let second = source("second", code(&explained, "key:"), secrets[1]);
    let relay = relay.restart(&with_sources(&(first + &second))).await;
    for (name, secret) in ["first", "second"].into_iter().zip(secrets) {
        assert_eq!(post_signed_with_text(&relay, name, secret).await, 202);
    }
}

#[tokio::test]
async fn source_that_responds_with_202_gets_the_ack_setting() {
    let source = |ack: &str| {
        format!(
            "  shop: {{verifier: {{type: token, from: 'header:X-Api-Key'}}, secret: KEY, {ack}}}"
        )
    };
    let explain = async |relay: &Relay, name: &str| {
        let command = ["sources", "explain", name];
        relay.try_ctl_with(&command, &[]).await.stderr
    };
    let relay = start(&source("")).await;
    assert_eq!(post_with_key(&relay, "shop", &[], b"1").await.status, 202);

    let advice = explain(&relay, "shop").await;
    let setting = advice.lines().find(|line| line.starts_with("  ack:"));
    let changed = with_sources(&source(setting.expect("a setting")));
    let relay = relay.restart(&changed).await;
    assert_eq!(post_with_key(&relay, "shop", &[], b"2").await.status, 200);
    assert!(!explain(&relay, "shop").await.contains("202"));

    let verifier = "{type: token, from: 'header:X-Api-Key'}";
    let add = [
        "sources",
        "add",
        "api",
        "--verifier",
        verifier,
        "--generate-secret",
    ];
    let added = relay.ctl(&add).await;
    let key = [("X-Api-Key", added.stdout.trim())];
    assert_eq!(relay.post("api", &key, b"1").await.status, 202);

    follow(&relay, &explain(&relay, "api").await, "respond with 200").await;
    assert_eq!(relay.post("api", &key, b"2").await.status, 200);
}

#[tokio::test]
async fn unsigned_test_of_the_url_gets_the_challenge_setting() {
    let source = |name: &str, challenge: &str| {
        format!("  {name}: {{verifier: {{{HMAC}, {challenge}}}, secret: KEY}}\n")
    };
    let test_urls = async |relay: &Relay| {
        let post = relay.post("post", &[], br#"{"type": "ping"}"#).await;
        let get = call_ingest(relay, "GET", "get", &[]).await;
        let options = call_ingest(relay, "OPTIONS", "options", &[]).await;
        [post.status, get.status, options.status]
    };
    let names = ["post", "get", "options"];
    let relay = start(&names.map(|name| source(name, "")).concat()).await;
    assert_eq!(test_urls(&relay).await, [401, 405, 405]);

    let mut sources = String::new();
    for name in names {
        let advice = explanation(&relay, name).await;
        sources += &source(name, code(&advice, "challenge:"));
    }
    let relay = relay.restart(&with_sources(&sources)).await;
    assert_eq!(test_urls(&relay).await, [200; 3]);

    // Events are still verified and stored.
    let event = br#"{"type": "paid"}"#;
    let signature = hex::encode(sign::hmac_sha256(KEY.as_bytes(), event));
    for name in names {
        assert_eq!(relay.post(name, &[], event).await.status, 401);
        let stored = relay.post(name, &[("X-Sig", &signature)], event).await;
        assert_eq!(stored.sequence(), 1);
    }
}

#[tokio::test]
async fn event_by_get_gets_the_methods_setting() {
    let source = |methods: &str| {
        format!("  sms: {{verifier: {{type: token, from: 'query:key'}}, secret: KEY, {methods}}}\n")
    };
    let others = "  unsigned: {verifier: generic_api_key, secret: KEY}
  bare: {verifier: generic_api_key, secret: KEY}";
    let sms = |text: &str| format!("sms?key={KEY}&msisdn=1&text={text}");
    let relay = start(&(source("") + others)).await;

    call_ingest(&relay, "GET", &sms("hi"), &[]).await;
    call_ingest(&relay, "GET", "unsigned?msisdn=1&text=hi", &[]).await;
    call_ingest(&relay, "GET", "bare", &[("X-Api-Key", KEY)]).await;
    for name in ["sms", "unsigned", "bare"] {
        let advice = explanation(&relay, name).await;
        assert!(!advice.contains("challenge"), "{advice}");
    }

    let advice = explanation(&relay, "sms").await;
    let corrected = source(code(&advice, "methods:"));
    let relay = relay.restart(&with_sources(&corrected)).await;
    for (text, sequence) in [("hi", 1), ("bye", 2)] {
        let stored = call_ingest(&relay, "GET", &sms(text), &[]).await;
        assert_eq!(stored.sequence(), sequence);
    }
}

#[tokio::test]
async fn preflight_is_explained_only_to_operators() {
    let relay = shop_relay().start(&SERVICES).await;
    let headers = [
        ("Origin", "https://app.example.com"),
        ("Access-Control-Request-Method", "POST"),
    ];

    let response = call_ingest(&relay, "OPTIONS", "shop", &headers).await;
    assert_eq!(response.status, 405);
    assert_eq!(response.text(), "method not allowed\n");

    let advice = explanation(&relay, "shop").await;
    assert!(advice.contains("Ingest has no CORS"), "{advice}");
    assert!(!advice.contains("`methods`"), "{advice}");
}

#[tokio::test]
async fn words_of_the_console_and_of_other_tools_lead_to_our_commands() {
    let relay = shop_relay().start(&SERVICES).await;
    relay.add_subscription("shop", "billing", &[]).await;

    let listed = relay.try_ctl_with(&["subscriptions", "list"], &[]).await;
    assert!(listed.stdout.contains("billing"), "{listed:?}");

    let singular = relay.try_ctl_with(&["subscription", "list"], &[]).await;
    let listed = follow(&relay, &singular.stderr, "list subscriptions").await;
    assert!(listed.stdout.contains("billing"), "{listed:?}");

    for (word, command) in [("listen", " forward "), ("retry", " deliveries retry ")] {
        let output = relay.try_ctl_with(&[word], &[]).await;
        assert_eq!(output.code(), 2, "{output:?}");
        assert!(output.stderr.contains(command), "{output:?}");
        assert!(!output.stderr.contains("login"), "{output:?}");
    }
}

/// Starts a relay with two bounces of SES as SNS wraps them. `ses/2` is permanent, for Ada.
async fn relay_with_bounces() -> Relay {
    let relay = whole_relay("  ses: {verifier: generic_api_key, secret: KEY}").await;
    for (kind, address) in [
        ("Transient", "bob@example.com"),
        ("Permanent", "ada@example.com"),
    ] {
        let recipients = json!([{"emailAddress": address}]);
        let message = json!({"bounce": {"bounceType": kind, "bouncedRecipients": recipients}});
        let body = json!({"Subject": "{no JSON", "Message": message.to_string()});
        store_event(&relay, "ses", &[], body.to_string().as_bytes()).await;
    }
    relay
}

#[tokio::test]
async fn path_into_a_string_with_json_gets_a_filter_that_matches() {
    let relay = relay_with_bounces().await;
    let try_filter = async |filter: &str| {
        relay
            .ctl(&["filters", "try", "ses", "--where", filter])
            .await
    };
    let path = "Message.bounce.bounceType=Permanent";

    for filter in [
        path,
        "Message.bounce.bounceType^=Perm method=POST",
        "Message.bounce.bouncedRecipients[0].emailAddress=ada@example.com",
        r#"{"$or": [{"body": {"Message": {"bounce": {"bounceType": "Permanent"}}}}]}"#,
    ] {
        let tried = try_filter(filter).await;
        assert!(tried.stdout.starts_with("0 of"), "{tried:?}");

        let better = try_filter(code(&tried.stderr, "body.Message*=")).await;
        let expected = "1 of the last 2 events match: ses/2\n";
        assert!(better.stdout.starts_with(expected), "{better:?}");
        assert_eq!(better.stderr, "");
    }

    // An excluded value is never suggested, and other strings are not taken for JSON.
    let negated = try_filter("Message.bounce.bounceType!=Permanent").await;
    assert!(negated.stderr.contains("*=TEXT`"), "{negated:?}");
    let other = try_filter("Subject.a=1").await.stderr;
    assert!(other.contains("has no field `Subject.a`"), "{other}");

    let added = relay
        .add_subscription("ses", "wrong", &["--where", path])
        .await;
    let advice = code(&added.stderr, "body.Message*=");
    relay
        .add_subscription("ses", "right", &["--where", advice, "--after", "0"])
        .await;
    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    assert!(String::from_utf8_lossy(&requests[0].body).contains("Permanent"));

    let shown: Vec<Value> = relay
        .hooksctl(ADMIN)
        .json(&["subscriptions", "show", "wrong"])
        .await;
    let id = shown[0]["id"].as_str().expect("an id");
    let tried = submit(&relay, &format!("/subscriptions/{id}/try"), "").await;
    let url = relay.receiver.url("/form");
    let created = submit(
        &relay,
        "/subscriptions",
        &format!("source=ses&name=form&url={url}&where={path}"),
    )
    .await;
    for page in [tried, created] {
        assert!(page.contains(&format!("<code>{advice}</code>")), "{page}");
    }
}

#[tokio::test]
async fn search_finds_words_of_json_inside_strings_and_explains_paths_into_it() {
    let relay = relay_with_bounces().await;

    for search in [&["ses", "ada@example.com"][..], &["ada@example.com"]] {
        let found = relay
            .ctl(&[&["events", "list"], search].concat())
            .await
            .stdout;
        assert!(
            found.contains("ses/2") && !found.contains("ses/1"),
            "{found}"
        );
    }

    let path = "/events?q=Message.bounce.bounceType%3DPermanent";
    let page = relay.get(ADMIN, path).await.text();
    assert!(page.contains("Message*=Permanent"), "{page}");

    let found = relay
        .get(ADMIN, "/events?q=body.Message*%3Dada@example.com")
        .await;
    assert_eq!(found.text().matches(" id=\"event-ses-").count(), 1);
}
