//! Signs requests as the providers do. This code is independent of the product's, so that a bug
//! cannot hide by being in both. Each function returns the headers that the provider would send.
//! `at` is a Unix time in seconds.

use crate::receiver::Request;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest as _, Sha256};

/// Header names and values.
pub type Headers = Vec<(String, String)>;

/// A valid Standard Webhooks secret (`whsec_` and base64), for tests that need any.
pub const STANDARD_WEBHOOKS_SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

/// A made-up API key of Stripe, which ends with `secret_part`. Tests assemble it, because GitHub
/// may refuse a push that contains such a key.
pub fn stripe_api_key(secret_part: &str) -> String {
    format!("sk_test_{secret_part}")
}

/// Returns the current Unix time in seconds.
pub fn now() -> i64 {
    let since_epoch = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("a clock after 1970");
    i64::try_from(since_epoch.as_secs()).expect("a clock before the year 292277026596")
}

/// HMAC-SHA256 of `message` with `key`.
pub fn hmac_sha256(key: &[u8], message: &[u8]) -> [u8; 32] {
    let mut mac =
        <Hmac<Sha256> as KeyInit>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(message);
    mac.finalize().into_bytes().into()
}

/// Signs as Standard Webhooks does. `secret` is base64, with or without `whsec_`.
pub fn standard_webhooks(secret: &str, id: &str, at: i64, body: &[u8]) -> Headers {
    with_prefix("webhook", secret, id, at, body)
}

/// Signs as Svix does: like [`standard_webhooks`], but with the headers `svix-*`.
pub fn svix(secret: &str, id: &str, at: i64, body: &[u8]) -> Headers {
    with_prefix("svix", secret, id, at, body)
}

fn with_prefix(prefix: &str, secret: &str, id: &str, at: i64, body: &[u8]) -> Headers {
    let key = secret.strip_prefix("whsec_").unwrap_or(secret);
    let key = STANDARD
        .decode(key)
        .expect("the secret after whsec_ is base64");

    let message = [format!("{id}.{at}.").as_bytes(), body].concat();
    let signature = STANDARD.encode(hmac_sha256(&key, &message));

    vec![
        (format!("{prefix}-id"), id.into()),
        (format!("{prefix}-timestamp"), at.to_string()),
        (format!("{prefix}-signature"), format!("v1,{signature}")),
    ]
}

/// Checks `X-Hooks-Signature` as the reference tells receivers to. `secrets` are newest first.
///
/// # Panics
/// Unless the header has exactly one valid signature for each secret.
pub fn assert_signed_by_relay(request: &Request, secrets: &[&str]) {
    let header = request.header("X-Hooks-Signature").expect("a signature");
    let (time, _) = header.split_once(',').expect("a time and a signature");
    let event_id = request.header("X-Hooks-Event-Id").expect("an event id");
    let digest = hex::encode(Sha256::digest(&request.body));
    let signed = format!("{}.{event_id}.{digest}", time.trim_start_matches("t="));

    let mut expected = time.to_owned();
    for secret in secrets {
        let signature = hmac_sha256(secret.as_bytes(), signed.as_bytes());
        expected += &format!(",v3={}", hex::encode(signature));
    }
    assert_eq!(header, expected, "{}", request.path());
}

/// Signs as GitHub does: only the body. The provider id and the event name are unsigned headers.
pub fn github(secret: &str, delivery: &str, event: &str, body: &[u8]) -> Headers {
    let signature = hex::encode(hmac_sha256(secret.as_bytes(), body));
    vec![
        ("X-GitHub-Event".into(), event.into()),
        ("X-GitHub-Delivery".into(), delivery.into()),
        ("X-Hub-Signature-256".into(), format!("sha256={signature}")),
    ]
}

/// Signs as Stripe does, with the time and the signature in one header.
pub fn stripe(secret: &str, at: i64, body: &[u8]) -> Headers {
    let message = [format!("{at}.").as_bytes(), body].concat();
    let signature = hex::encode(hmac_sha256(secret.as_bytes(), &message));
    vec![("Stripe-Signature".into(), format!("t={at},v1={signature}"))]
}

/// Signs as Slack does: the version, the time and the body.
pub fn slack(secret: &str, at: i64, body: &[u8]) -> Headers {
    let message = [format!("v0:{at}:").as_bytes(), body].concat();
    let signature = hex::encode(hmac_sha256(secret.as_bytes(), &message));
    vec![
        ("X-Slack-Request-Timestamp".into(), at.to_string()),
        ("X-Slack-Signature".into(), format!("v0={signature}")),
    ]
}

/// Borrows `headers` in the form that [`crate::http::request`] takes.
pub fn borrowed(headers: &Headers) -> Vec<(&str, &str)> {
    headers
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(headers: &Headers, name: &str) -> String {
        let header = headers.iter().find(|(header_name, _)| header_name == name);
        header
            .map(|(_, value)| value.clone())
            .expect("the header is there")
    }

    /// The example from the Standard Webhooks specification and its libraries.
    #[test]
    fn standard_webhooks_matches_the_specification_example() {
        let body = br#"{"test": 2432232314}"#;

        let headers = standard_webhooks(
            STANDARD_WEBHOOKS_SECRET,
            "msg_p5jXN8AQM9LWM0D4loKWxJek",
            1614265330,
            body,
        );

        let expected = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
        assert_eq!(value(&headers, "webhook-signature"), expected);
    }

    /// The example from GitHub's page on validating webhook deliveries.
    #[test]
    fn github_matches_the_documented_example() {
        let headers = github("It's a Secret to Everybody", "1", "push", b"Hello, World!");

        let expected = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
        assert_eq!(value(&headers, "X-Hub-Signature-256"), expected);
    }

    /// The example from Slack's page on verifying requests.
    #[test]
    fn slack_matches_the_documented_example() {
        let body = b"token=xyzz0WbapA4vBCDEFasx0q6G&team_id=T1DC2JH3J&team_domain=testteamnow&\
            channel_id=G8PSS9T3V&channel_name=foobar&user_id=U2CERLKJA&user_name=roadrunner&\
            command=%2Fwebhook-collect&text=&\
            response_url=https%3A%2F%2Fhooks.slack.com%2Fcommands%2FT1DC2JH3J%2F397700885554\
            %2F96rGlfmibIGlgcZRskXaIFfN&\
            trigger_id=398738663015.47445629121.803a0bc887a14d10d2c447fce8b6703c";

        let headers = slack("8f742231b10e8888abcd99yyyzzz85a5", 1531420618, body);

        let expected = "v0=a2114d57b48eac39b9ad189dd8316235a7b4a8d21a10bd27519666489c69b503";
        assert_eq!(value(&headers, "X-Slack-Signature"), expected);
    }

    #[test]
    fn stripe_signs_time_and_body() {
        let expected = hex::encode(hmac_sha256(b"whsec_x", b"12.{}"));

        assert_eq!(
            value(&stripe("whsec_x", 12, b"{}"), "Stripe-Signature"),
            format!("t=12,v1={expected}")
        );
    }
}
