//! Our own samples don't show that a provider is connected, and a provider's deliberately wrong
//! signatures don't show that it is rejected.

use crate::support::pages::{assert_has, page};
use crate::support::receiver_outage::system_events;
use crate::support::{KEY, push_relay};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, sign};
use serde_json::{Value, json};

const STRIPE: &str = "  pay: {verifier: stripe, secret: KEY, expect_every: 1h}";
const XERO: &str = "  pay: {verifier: xero, secret: KEY}";
const SETUP: &str = "/sources/pay/setup";
const PROVIDER_REJECTIONS: &str = "select sum(provider_requests) from source_rejections";
const HAS_LISTED_REJECTION: &str = "select count(*) > 0 from rejected_requests";

async fn stripe_sends(relay: &Relay, secret: &str, more_headers: &[(&str, &str)]) -> u16 {
    let body = br#"{"id": "evt_1", "type": "invoice.paid"}"#;
    let signature = sign::stripe(secret, sign::now(), body);
    let mut headers = sign::borrowed(&signature);
    headers.extend_from_slice(more_headers);

    relay.post("pay", &headers, body).await.status
}

/// Sends one request of Xero's "Intent to receive" for each secret.
async fn xero_checks(relay: &Relay, secrets: &[&str]) {
    let body = br#"{"events": [], "firstEventSequence": 0}"#;
    for secret in secrets {
        let signature = BASE64_STANDARD.encode(sign::hmac_sha256(secret.as_bytes(), body));
        let headers = [("x-xero-signature", signature.as_str())];

        let response = relay.post("pay", &headers, body).await;
        assert_eq!(response.status, if *secret == KEY { 200 } else { 401 });
    }
}

async fn source(relay: &Relay) -> Value {
    relay.get(ADMIN, "/api/sources/pay").await.json()
}

/// Moves the rejections beyond the alert's delay, and waits for the alert.
async fn expect_alert(relay: &Relay) {
    let age = "update source_rejections set first_at = first_at - interval '6 minutes',
        provider_first_at = provider_first_at - interval '6 minutes',
        provider_last_at = provider_last_at - interval '6 minutes'";
    relay.db.execute(age, &[]).await;
    system_events(relay, "rejecting.opened").await;
}

#[tokio::test]
async fn sample_does_not_certify_a_wrong_secret() {
    let relay = push_relay(STRIPE).await;
    for _ in 0..3 {
        assert_eq!(stripe_sends(&relay, "the real secret", &[]).await, 401);
    }
    relay.db.wait_for(PROVIDER_REJECTIONS, "3").await;
    relay.db.wait_for(HAS_LISTED_REJECTION, "true").await;

    relay.ctl(&["send", "pay", "--count", "2"]).await;
    let url = format!("{}/ingest/pay", relay.url(Program::Ingest));
    let direct = ["send", "stripe", "--to", &url, "--sign-with=stripe:env:KEY"];
    relay
        .try_ctl_with(&direct, &[("KEY", KEY)])
        .await
        .expect_success();

    assert_has(&page(&relay, SETUP).await, &["A request was rejected"]);
    expect_alert(&relay).await;
}

#[tokio::test]
async fn sample_is_delivered_but_only_the_provider_completes_the_setup() {
    let relay = push_relay(STRIPE).await;
    relay.add_subscription("pay", "shop", &[]).await;

    relay.ctl(&["send", "pay"]).await;
    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(requests[0].header("x-hooks-sample"), None);
    assert_has(
        &page(&relay, SETUP).await,
        &["has signed this event itself"],
    );
    assert_has(&page(&relay, "/").await, &["Connect a provider"]);

    assert_eq!(stripe_sends(&relay, KEY, &[]).await, 200);
    assert_has(&page(&relay, SETUP).await, &["It works. Event pay/2"]);

    relay.ctl(&["send", "pay", "--count", "2"]).await;
    assert_has(&page(&relay, SETUP).await, &["It works. Event pay/2"]);
}

#[tokio::test]
async fn sample_does_not_end_a_silence() {
    let relay = push_relay(STRIPE).await;
    relay.ctl(&["send", "pay"]).await;
    let is_expected = "select count(*) from sources where expect_every is not null";
    relay.db.wait_for(is_expected, "1").await;

    let age = "update sources set expected_since = now() - interval '2 hours' where name = 'pay'";
    relay.db.execute(age, &[]).await;

    system_events(&relay, "silent.opened").await;
}

#[tokio::test]
async fn mark_affects_neither_duplicates_nor_verification_and_blames_no_provider() {
    let relay = push_relay(STRIPE).await;
    let mark = [("X-Hooks-Sample", "1")];

    assert_eq!(stripe_sends(&relay, KEY, &[]).await, 200);
    assert_eq!(stripe_sends(&relay, KEY, &mark).await, 200);
    assert_eq!(source(&relay).await["last_sequence"], json!(1));

    assert_eq!(stripe_sends(&relay, "wrong", &mark).await, 401);
    relay.db.wait_for(HAS_LISTED_REJECTION, "true").await;
    assert_has(&page(&relay, SETUP).await, &["It works."]);

    assert_eq!(stripe_sends(&relay, "wrong", &[]).await, 401);
    let counts = "select sum(provider_requests) || ' of ' || sum(total) from source_rejections";
    relay.db.wait_for(counts, "1 of 2").await;
}

#[tokio::test]
async fn verified_check_excuses_a_few_wrong_signatures_before_or_after_it() {
    let relay = push_relay(XERO).await;
    let total = "select sum(total) from source_rejections";
    let excused = "select sum(excused) from signature_checks";

    xero_checks(&relay, &["wrong"; 3]).await;
    relay.db.wait_for(total, "3").await;
    xero_checks(&relay, &[KEY]).await;
    relay.db.wait_for(excused, "3").await;

    xero_checks(&relay, &[KEY, "wrong", "wrong", "wrong"]).await;
    relay.db.wait_for(total, "6").await;
    relay.db.wait_for(excused, "6").await;
    relay.db.wait_for(HAS_LISTED_REJECTION, "true").await;

    assert_has(&page(&relay, SETUP).await, &["It works."]);
    let explain = ["sources", "explain", "pay"];
    assert_has(
        &relay.try_ctl_with(&explain, &[]).await.stdout,
        &["on purpose"],
    );
    let problems = relay.get(ADMIN, "/api/problems").await;
    assert_eq!(problems.status, 200);
    assert!(!problems.text().contains(r#""pay""#), "{}", problems.text());

    xero_checks(&relay, &["wrong"; 4]).await;
    relay.db.wait_for(PROVIDER_REJECTIONS, "4").await;
    assert_eq!(source(&relay).await["rejecting"], "bad_signature");
}

#[tokio::test]
async fn wrong_key_for_xero_alerts_despite_a_sample_of_its_check() {
    let relay = push_relay(XERO).await;
    relay.ctl(&["send", "pay", "-d", r#"{"events": []}"#]).await;

    xero_checks(&relay, &["the real key", "wrong", "wrong", "wrong"]).await;

    relay.db.wait_for(PROVIDER_REJECTIONS, "4").await;
    expect_alert(&relay).await;
}
