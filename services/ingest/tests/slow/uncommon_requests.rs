//! The less common requests of providers: late retries, subaccounts and other methods.

use crate::support::{SECRET, create_past_days, event_count, ingest_with};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{hmac_sha256, now};
use serde_json::json;

const SOURCES: &str = "
sources:
  linear: {verifier: linear, secret: s3cret-of-the-tests}
  linear-off: {verifier: linear, secret: s3cret-of-the-tests, dedupe_window: 'off'}
  mail: {verifier: mailgun, secret: s3cret-of-the-tests}
  sms: {verifier: twilio, secret: s3cret-of-the-tests, public_url: 'https://relay.example/sms'}
  posts: {verifier: twilio, secret: s3cret-of-the-tests, public_url: 'https://relay.example/sms', methods: [POST]}
  chat: {verifier: whatsapp, secret: s3cret-of-the-tests}
  desk: {verifier: intercom, secret: s3cret-of-the-tests}
";

fn mac(key: &str, text: &str) -> String {
    hex::encode(hmac_sha256(key.as_bytes(), text.as_bytes()))
}

async fn send(
    relay: &Relay,
    method: &str,
    target: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> RawResponse {
    exchange(
        relay.address(Program::Ingest),
        &request(
            method,
            &format!("/ingest/{target}"),
            headers,
            body.as_bytes(),
        ),
    )
    .await
}

async fn types(relay: &Relay, source: &str) -> Vec<String> {
    let sql = "select array_agg(event_type order by sequence) from events where source = $1";
    relay.db.query_one(sql, &[&source]).await.get(0)
}

#[tokio::test]
async fn late_linear_retry_is_stored_once_whatever_its_id_and_time() {
    let relay = ingest_with(SOURCES).await;
    create_past_days(&relay).await;
    let start = now();

    for source in ["linear", "linear-off"] {
        let post = async |id: &str, hours_ago: i64, action: &str, webhook: &str| {
            let time = (start - hours_ago * 3600) * 1000;
            let body = format!(
                r#"{{"action":"{action}","webhookTimestamp":{time},"webhookId":"{webhook}"}}"#
            );
            let signature = mac(SECRET, &body);
            send(
                &relay,
                "POST",
                source,
                &[("Linear-Signature", &signature), ("Linear-Delivery", id)],
                &body,
            )
            .await
        };

        assert_eq!(post("a", 9, "create", "w").await.text(), "stale\n");
        assert_eq!(post("a", -1, "create", "w").await.text(), "future\n");
        assert_eq!(post("a", 7, "create", "w").await.sequence(), 1);

        relay.db.age_events(source, "8 hours").await;
        for (id, hours_ago) in [("a", 7), ("forged", 7), ("", 7), ("a", 0)] {
            assert_eq!(
                post(id, hours_ago, "create", "w").await.sequence(),
                1,
                "{source}: {id}, {hours_ago}"
            );
        }

        assert_eq!(post("a", 7, "update", "w").await.sequence(), 2);
        assert_eq!(post("a", 7, "create", "x").await.sequence(), 3);
    }
}

#[tokio::test]
async fn token_of_a_mailgun_subaccount_is_stored_once() {
    let relay = ingest_with(SOURCES).await;
    let time = now().to_string();
    let post = async |own: &str, parent: &str, event: &str| {
        let [own, parent] = [own, parent].map(|key| mac(key, &format!("{time}abc")));
        let proof = json!({
            "timestamp": time, "token": "abc", "signature": own, "parent-signature": parent
        });
        let body = json!({"signature": proof, "event-data": {"event": event}}).to_string();
        send(&relay, "POST", "mail", &[], &body).await.status
    };

    assert_eq!(post("sub", "stranger", "failed").await, 401);
    assert_eq!(post("sub", SECRET, "opened").await, 200);
    assert_eq!(post("other", SECRET, "failed").await, 200);
    assert_eq!(post(SECRET, "sub", "failed").await, 200);

    assert_eq!(types(&relay, "mail").await, ["opened"]);
}

#[tokio::test]
async fn twilio_events_have_a_type_with_post_and_get() {
    let relay = ingest_with(SOURCES).await;
    let received = "fBnaTVCm9ovAhjAsmi0tufp9f9E=";
    let sent = "kL3avyBsFPshP80Q/awEEC9BSk4=";

    for (method, target, signature, body, status) in [
        (
            "POST",
            "sms",
            "AD95mTj1YFGcQ3Gr+4/8fLvOQKc=",
            "SmsStatus=received&Body=hi",
            200,
        ),
        ("GET", "sms?SmsStatus=received&Body=hi", received, "", 200),
        ("GET", "sms?MessageStatus=sent", sent, "", 200),
        ("GET", "sms?MessageStatus=sent", sent, "", 200),
        ("GET", "sms?MessageStatus=failed", sent, "", 401),
        ("GET", "sms?MessageStatus=sent", sent, "Body=forged", 401),
        ("GET", "posts?MessageStatus=sent", sent, "", 405),
    ] {
        let headers = [
            ("X-Twilio-Signature", signature),
            ("I-Twilio-Idempotency-Token", "same"),
        ];
        assert_eq!(
            send(&relay, method, target, &headers, body).await.status,
            status,
            "{target} {body}"
        );
    }

    assert_eq!(types(&relay, "sms").await, ["received", "received", "sent"]);
}

#[tokio::test]
async fn unsigned_query_does_not_make_a_contentful_event_new() {
    let secret = "c".repeat(64);
    let time = (now() * 1000).to_string();
    let source = format!(
        "{{verifier: contentful, secret: {secret}, public_url: 'https://relay.example/cms', skew_window: 1h}}"
    );
    let relay = ingest_with(&format!("{SOURCES}  cms: {source}\n")).await;

    let names = [
        "x-contentful-idempotency-key",
        "x-contentful-signed-headers",
        "x-contentful-timestamp",
    ];
    let list = names.join(",");
    let signed = [
        (names[0], "same"),
        (names[1], list.as_str()),
        (names[2], time.as_str()),
    ];
    let lines = signed
        .map(|(name, value)| format!("{name}:{value}"))
        .join(";");
    let signature = mac(&secret, &format!("GET\n/cms\n{lines}\n"));
    let mut headers = signed.to_vec();
    headers.push(("x-contentful-signature", signature.as_str()));

    for target in ["cms", "cms?", "cms??&id=forged"] {
        assert_eq!(
            send(&relay, "GET", target, &headers, "").await.sequence(),
            1,
            "{target}"
        );
    }
}

#[tokio::test]
async fn other_spelling_of_the_url_does_not_make_a_hubspot_event_new() {
    let source =
        format!("{{verifier: hubspot, secret: {SECRET}, public_url: 'https://relay.example/crm'}}");
    let relay = ingest_with(&format!("{SOURCES}  crm: {source}\n")).await;

    let time = (now() * 1000).to_string();
    let signed = format!("GEThttps://relay.example/crm?at=1:2{time}");
    let signature = BASE64_STANDARD.encode(hmac_sha256(SECRET.as_bytes(), signed.as_bytes()));
    let headers = [
        ("X-HubSpot-Signature-v3", signature.as_str()),
        ("X-HubSpot-Request-Timestamp", time.as_str()),
    ];

    for target in ["crm?at=1:2", "crm?at=1%3A2"] {
        assert_eq!(
            send(&relay, "GET", target, &headers, "").await.sequence(),
            1,
            "{target}"
        );
    }
}

#[tokio::test]
async fn whatsapp_event_has_its_field_as_type() {
    let relay = ingest_with(SOURCES).await;
    let body = r#"{"object":"whatsapp_business_account","entry":[{"changes":[{"field":"account_update"}]}]}"#;
    let signature = format!("sha256={}", mac(SECRET, body));

    send(
        &relay,
        "POST",
        "chat",
        &[("X-Hub-Signature-256", &signature)],
        body,
    )
    .await;

    assert_eq!(types(&relay, "chat").await, ["account_update"]);
}

#[tokio::test]
async fn intercom_can_check_the_url() {
    let relay = ingest_with(SOURCES).await;

    assert_eq!(send(&relay, "HEAD", "desk", &[], "").await.status, 200);
    assert_eq!(event_count(&relay, "desk").await, 0);
}
