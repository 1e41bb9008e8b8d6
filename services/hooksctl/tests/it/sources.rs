//! `sources check`: shows what each source checks and what it does not.

use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Output, run};
use serde_json::Value;

const YAML: &str = "
public_url: https://relay.example
sources:
  shop:
    verifier: stripe
    secret: whsec_0123456789abcdef
  code:
    verifier: {preset: github, id: null}
    secret: 0123456789abcdef
  chat:
    verifier: telegram
    secret: 0123456789abcdef
    paused: true
    public_url: https://hooks.example/chat
  slack:
    verifier: slack
    skew_window: 5m
    secret: 0123456789abcdef
    dedupe_window: off
  calls:
    verifier: twilio
    secret: 0123456789abcdef
  own:
    verifier:
      type: hmac
      signature: header:X-Sig
      signed: \"{timestamp}.{body}\"
      timestamp: {from: \"header:X-Time\", max_age: 60}
    secret: 0123456789abcdef
    reject: {status: 403}
  both:
    verifier: {combine: all, of: [github, {type: basic}]}
    secret: user:0123456789abcdef
  either:
    verifier: {combine: any, of: [github, {type: basic}]}
    secret: user:0123456789abcdef
  fenced:
    verifier: {combine: all, of: [{type: ip, allow: [192.0.2.0/24]}, slack]}
    secret: 0123456789abcdef
  till:
    verifier: {preset: square, url: \"https://pub.example/in/till\"}
    secret: 0123456789abcdef
    public_url: https://hooks.example/till
  store:
    verifier: shopify
    secret: 0123456789abcdef
";

async fn check(arguments: &[&str]) -> Output {
    let config = ConfigFile::write(YAML);
    let path = config.path().display().to_string();
    let arguments = [&["sources", "check", path.as_str()][..], arguments].concat();
    run("hooksctl", &arguments, &[], b"").await.expect_success()
}

/// The lines of one source, with white space collapsed.
fn lines_of(text: &str, source: &str) -> Vec<String> {
    let mut lines = text
        .lines()
        .skip_while(|line| line.split(' ').next() != Some(source));
    let head = lines
        .next()
        .unwrap_or_else(|| panic!("no {source} in {text}"));
    let squeezed = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    std::iter::once(head)
        .chain(lines.take_while(|line| line.starts_with("  ")))
        .map(squeezed)
        .collect()
}

const TIME_UNPROTECTED: &str =
    "not protected the time (no timestamp is signed: a copy works while its secret or token does)";
const BODY_AND_TIME_UNPROTECTED: &str = "not protected the body (it could be changed on the way); \
                    the time (no timestamp is signed: a copy works while its secret or token does)";

#[tokio::test]
async fn check_lists_what_each_source_protects_and_what_not() {
    let text = check(&[]).await.stdout;
    let expected: [(&str, &[&str]); 11] = [
        ("both", &["rule all 2 must hold", TIME_UNPROTECTED]),
        (
            "either",
            &[
                "rule any one of 2 is enough",
                TIME_UNPROTECTED,
                BODY_AND_TIME_UNPROTECTED,
            ],
        ),
        (
            "fenced",
            &["checked the sender's address", "not protected nothing"],
        ),
        ("till", &["address https://pub.example/in/till"]),
        (
            "store",
            &[
                "duplicates the same id, event type and body within 3 days, \
                 read from header:shopify-webhook-id, \
               header:X-Shopify-Event-Id, header:X-Shopify-Webhook-Id, header:shopify-topic, \
               header:X-Shopify-Topic; only at the same URL",
            ],
        ),
        (
            "shop",
            &[
                "preset stripe",
                "checked HMAC-SHA256 in header Stripe-Signature, at most 5 minutes old",
                "not protected nothing",
                "duplicates the same id and version within 3 days, read from json:/id, json:/api_version",
                "handshakes none",
                "masked nothing",
                "response 200, empty",
                "rejected with 401",
                "address https://relay.example/ingest/shop",
            ],
        ),
        (
            "code",
            &[
                "preset github",
                TIME_UNPROTECTED,
                "duplicates no id: only the same Idempotency-Key and body within 1 day",
            ],
        ),
        (
            "chat",
            &[
                "chat (paused: events are stored and held)",
                "checked token in header X-Telegram-Bot-Api-Secret-Token",
                BODY_AND_TIME_UNPROTECTED,
                "masked header:X-Telegram-Bot-Api-Secret-Token",
                "address https://hooks.example/chat",
            ],
        ),
        (
            "slack",
            &[
                "handshakes echo; fixed",
                "duplicates only the same Idempotency-Key and body within 1 day (dedupe_window: \
                 off)",
            ],
        ),
        ("calls", &["response 200 <Response/> (text/xml)"]),
        (
            "own",
            &[
                "preset none, a scheme of its own",
                "duplicates no id: the same signed content, its timestamp included, within 3 days",
                "response 202, empty",
                "rejected with 403",
            ],
        ),
    ];

    for (source, expected_lines) in expected {
        let lines = lines_of(&text, source);
        for line in expected_lines {
            assert!(
                lines.iter().any(|actual| actual == line),
                "{source}: no {line:?} in {lines:#?}"
            );
        }
    }
}

#[tokio::test]
async fn check_of_a_name_shows_only_this_source() {
    let config = ConfigFile::write(YAML);
    let path = config.path().display().to_string();
    let check = ["sources", "check", "shop", "--config", &path];

    let text = run("hooksctl", &check, &[], b"")
        .await
        .expect_success()
        .stdout;

    assert!(
        text.lines()
            .filter(|line| !line.starts_with(' '))
            .eq(["shop"]),
        "{text}"
    );
}

#[tokio::test]
async fn check_says_how_to_connect_the_provider_and_warns_about_an_api_key() {
    let api_key = hooks_testkit::sign::stripe_api_key("0123456789abcdef");
    let config = ConfigFile::write(&format!(
        "sources:\n  shop: {{verifier: stripe, secret: {api_key}}}\n"
    ));
    let path = config.path().display().to_string();

    let output = run("hooksctl", &["sources", "check", &path], &[], b"")
        .await
        .expect_success();

    assert!(
        output
            .stderr
            .contains("warning: sources.shop: secret looks like an API key"),
        "{}",
        output.stderr
    );

    let lines = lines_of(&output.stdout, "shop");
    for start in [
        "setup In the Stripe",
        "secret Open",
        "retries In live",
        "documentation https://docs.stripe",
    ] {
        assert!(
            lines.iter().any(|line| line.starts_with(start)),
            "no {start:?} in {lines:#?}"
        );
    }
    assert!(!output.stdout.contains("0123456789") && !output.stderr.contains("0123456789"));
}

#[tokio::test]
async fn check_prints_json() {
    let text = check(&["--json"]).await.stdout;
    let sources: Vec<Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let shop = sources
        .iter()
        .find(|source| source["name"] == "shop")
        .unwrap();
    assert_eq!(shop["preset"], "stripe");
    assert_eq!(shop["verification"][0]["dedupe_id"][0], "json:/id");
    assert_eq!(shop["url"], "https://relay.example/ingest/shop");
    assert!(!text.contains("0123456789abcdef"), "a secret is shown");
}

/// If all parts must hold, it is enough that one of them covers something.
#[tokio::test]
async fn gaps_that_another_part_covers_are_not_reported() {
    let output = check(&[]).await;
    for (source, lines) in [("both", 0), ("fenced", 0), ("either", 1), ("chat", 1)] {
        let of_body =
            |line: &&str| line.contains(&format!("sources.{source}:")) && line.contains("the body");
        assert_eq!(
            output.stderr.lines().filter(of_body).count(),
            lines,
            "{source}: {}",
            output.stderr
        );
    }
    for (source, gap) in [
        ("both", BODY_AND_TIME_UNPROTECTED),
        ("fenced", TIME_UNPROTECTED),
        ("fenced", BODY_AND_TIME_UNPROTECTED),
    ] {
        let lines = lines_of(&output.stdout, source);
        assert!(
            !lines.iter().any(|line| line == gap),
            "{source}: {lines:#?}"
        );
    }
}

#[tokio::test]
async fn missing_public_url_is_explained() {
    let yaml = "sources:\n  code:\n    verifier: github\n    secret: 0123456789abcdef\n";
    let config = ConfigFile::write(yaml);
    let path = config.path().display().to_string();

    let output = run("hooksctl", &["sources", "check", &path], &[], b"")
        .await
        .expect_success();

    let expected = "address /ingest/code of ingest; set ingest_url to see the whole address";
    assert_eq!(lines_of(&output.stdout, "code").last().unwrap(), expected);
}
