//! Publishing over HTTP.

use crate::support::{event_count, ingest_with, plain, post};
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const TOKEN: &str = "hk_publisher_of_the_tests_0000000000000000000";
const YAML: &str = "
sources:
  billing: {verifier: publish, body_size_limit: 1KiB}
  other: {verifier: publish}
  wrapped: {verifier: publish, envelope: true}
  plain: {verifier: standard_webhooks, secret: whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw}
";

async fn start() -> Relay {
    let relay = ingest_with(YAML).await;
    relay
        .db
        .add_token(TOKEN, "publish", &["billing", "plain", "gone", "wrapped"])
        .await;
    relay
}

async fn publish(relay: &Relay, source: &str, more: &[(&str, &str)], body: &str) -> RawResponse {
    let authorization = format!("Bearer {TOKEN}");
    let headers = [&[("Authorization", authorization.as_str())], more].concat();
    exchange(
        relay.address(Program::Ingest),
        &request(
            "POST",
            &format!("/publish/{source}"),
            &headers,
            body.as_bytes(),
        ),
    )
    .await
}

/// The lines of a successful response.
fn lines(response: &RawResponse) -> Vec<Value> {
    assert_eq!(response.status, 200, "{}", response.text());
    response
        .text()
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect()
}

fn sequences(lines: &[Value]) -> Vec<Value> {
    lines.iter().map(|line| line["sequence"].clone()).collect()
}

#[tokio::test]
async fn published_event_is_stored_as_written() {
    let relay = start().await;
    let body = r#"{"type": "invoice.paid", "key": "inv-42", "headers": {"X-Region": "eu"}, "data": {"id":  4.20}}"#;

    let stored = lines(&publish(&relay, "billing", &[], body).await);

    let row = relay
        .db
        .query_one(
            "select event_id, event_type, provider_id, convert_from(headers, 'UTF8'),
                 convert_from(body, 'UTF8'), convert_from(target, 'UTF8'),
                 body_sha256 = sha256(body)
             from events where source = 'billing'",
            &[],
        )
        .await;
    assert_eq!(
        stored,
        [json!({"id": row.get::<_, &str>(0), "sequence": 1})]
    );
    let text = |column: usize| row.get::<_, &str>(column).to_owned();
    assert_eq!(text(1), "invoice.paid");
    assert_eq!(text(2), "inv-42");
    assert_eq!(text(5), "/publish/billing");
    assert_eq!(text(3), "Content-Type:application/json\nX-Region:eu\n");
    assert_eq!(text(4), r#"{"id":  4.20}"#);
    assert!(row.get::<_, bool>(6));
}

#[tokio::test]
async fn duplicate_request_with_an_idempotency_key_stores_nothing_new() {
    let relay = start().await;
    let event = |number: i32| format!("{{\"type\":\"a\",\"data\":{number}}}\n");
    let batch: String = (1..=40).map(event).collect();
    let key = [("Idempotency-Key", "request-1")];

    let first = lines(&publish(&relay, "billing", &key, &batch).await);
    assert_eq!(
        sequences(&first),
        (1..=40).map(Value::from).collect::<Vec<_>>()
    );

    let duplicates = lines(&publish(&relay, "billing", &key, &batch).await);
    assert_eq!(sequences(&duplicates), sequences(&first));
    assert!(
        duplicates.iter().all(|line| line["duplicate"] == true),
        "{duplicates:?}"
    );

    // Another body or type under the same key is another event.
    for other in [r#"{"type":"a","data":0}"#, r#"{"type":"b","data":1}"#] {
        assert!(lines(&publish(&relay, "billing", &key, other).await)[0]["id"].is_string());
    }

    // Without a key, equal events are different events.
    for _ in 0..2 {
        publish(&relay, "billing", &[], &event(1)).await;
    }

    assert_eq!(event_count(&relay, "billing").await, 44);
}

#[tokio::test]
async fn invalid_event_is_rejected_and_nothing_of_its_request_is_stored() {
    let relay = start().await;
    let good = r#"{"type":"a","data":1}"#;
    let too_many = good.repeat(40);
    let long_type = format!(r#"{{"type":"{}","data":1}}"#, "x".repeat(256));

    for (body, status, expected_message) in [
        ("", 400, "the body is empty"),
        ("{}", 400, "missing field `type`"),
        (r#"{"type":"a"}"#, 400, "missing field `data`"),
        (
            r#"{"type":"a","data":1,"more":2}"#,
            400,
            "unknown field `more`",
        ),
        (
            r#"{"type":"","data":1}"#,
            400,
            "type must have 1 to 255 bytes",
        ),
        (&long_type, 400, "type must have 1 to 255 bytes"),
        (
            r#"{"type":"a","data":1,"key":"a\nb"}"#,
            400,
            "key must have",
        ),
        (
            r#"{"type":"a","data":1,"headers":{"X-A":"a\r\nX-B: b"}}"#,
            400,
            "X-A contains a line break",
        ),
        (
            r#"{"type":"a","data":1,"headers":{"X-A\n":"a"}}"#,
            400,
            "a name is not valid",
        ),
        (
            r#"{"type":"a","data":1,"headers":{"X-Hooks-Event-Id":"a"}}"#,
            400,
            "X-Hooks-Event-Id is reserved",
        ),
        (
            r#"{"type":"a","data":1,"headers":{"content-length":"9"}}"#,
            400,
            "content-length is reserved",
        ),
        (
            r#"{"type":"a","data":1,"headers":{"X-A":1}}"#,
            400,
            "X-A must be a string",
        ),
        (r#"{"type":"a","data":{"#, 400, "EOF"),
        (
            &[too_many.as_str(), &too_many].concat(),
            413,
            "at most 1024 bytes",
        ),
    ] {
        let before = if body.is_empty() { "" } else { good };
        let response = publish(&relay, "billing", &[], &format!("{before}\n{body}")).await;

        assert_eq!(response.status, status, "{body}: {}", response.text());
        assert!(
            response.text().contains(expected_message),
            "{body}: {}",
            response.text()
        );
    }

    assert_eq!(event_count(&relay, "billing").await, 0);
}

#[tokio::test]
async fn only_a_publish_token_with_the_source_in_its_scopes_publishes() {
    let relay = start().await;
    for kind in ["listener", "pat"] {
        relay
            .db
            .add_token(&format!("hk_{kind}"), kind, &["billing", "admin"])
            .await;
    }

    relay
        .db
        .add_token("hk_revoked", "publish", &["billing"])
        .await;
    relay
        .db
        .execute(
            "update tokens set revoked_at = now() where secret_hash = sha256('hk_revoked')",
            &[],
        )
        .await;

    relay
        .db
        .add_token("hk_expired", "publish", &["billing"])
        .await;
    relay
        .db
        .execute(
            "update tokens set expires_at = now() where secret_hash = sha256('hk_expired')",
            &[],
        )
        .await;

    let event = br#"{"type":"a","data":1}"#;
    for token in [
        "",
        "hk_nobody",
        "hk_listener",
        "hk_pat",
        "hk_revoked",
        "hk_expired",
    ] {
        let authorization = format!("Bearer {token}");
        let headers = [("Authorization", authorization.as_str())];
        let response = exchange(
            relay.address(Program::Ingest),
            &request("POST", "/publish/billing", &headers, event),
        )
        .await;
        assert_eq!(response.status, 401, "{token}");
        assert_eq!(
            response.header("www-authenticate"),
            Some("Bearer"),
            "{token}"
        );
    }

    let event = r#"{"type":"a","data":1}"#;
    for (source, status, expected_message) in [
        ("other", 403, "cannot publish to this source"),
        ("gone", 404, "unknown source"),
        ("plain", 400, "verifier: publish"),
    ] {
        let response = publish(&relay, source, &[], event).await;
        assert_eq!(response.status, status, "{source}");
        assert!(
            response.text().contains(expected_message),
            "{}",
            response.text()
        );
    }

    // A webhook cannot reach the source, whatever its signature.
    let webhook = exchange(
        relay.address(Program::Ingest),
        &post("billing", &plain("m", b"{}"), b"{}"),
    )
    .await;
    assert_eq!(
        (webhook.status, webhook.text()),
        (401, "missing_header\n".into())
    );

    let stored: i64 = relay
        .db
        .query_one("select count(*) from events", &[])
        .await
        .get(0);
    assert_eq!(stored, 0);
}

#[tokio::test]
async fn body_of_an_invalid_event_is_not_logged() {
    let relay = start().await;

    let response = publish(
        &relay,
        "billing",
        &[],
        r#""encoded twice, with a password""#,
    )
    .await;
    assert_eq!(response.status, 400);

    until(TIMEOUT, "the log line", async || {
        relay.ingest().logs().contains("bad_event")
    })
    .await;
    assert!(
        !relay.ingest().logs().contains("with a password"),
        "{}",
        relay.ingest().logs()
    );
}

#[tokio::test]
async fn known_token_does_not_wait_for_unknown_ones_and_can_be_revoked() {
    let relay = start().await;
    let event = r#"{"type":"a","data":1}"#;
    lines(&publish(&relay, "billing", &[], event).await);

    // The first use of a token updates its row, so this lock blocks every connection that checks
    // it.
    relay
        .db
        .add_token("hk_unknown", "publish", &["billing"])
        .await;
    let locker = relay.db.client_for("inspector").await;
    let lock = "begin; select from tokens where secret_hash = sha256('hk_unknown') for update";
    locker.batch_execute(lock).await.expect("the lock");

    let unknown = request(
        "POST",
        "/publish/billing",
        &[("Authorization", "Bearer hk_unknown")],
        b"",
    );
    let flood = futures_util::future::join_all(
        (0..8).map(|_| exchange(relay.address(Program::Ingest), &unknown)),
    );
    let known = async {
        let blocked = "select from pg_stat_activity
            where datname = current_database() and pg_blocking_pids(pid) <> '{}'";
        until(TIMEOUT, "a blocked check", async || {
            !relay.db.query(blocked, &[]).await.is_empty()
        })
        .await;
        lines(&publish(&relay, "billing", &[], event).await);
        locker
            .batch_execute("rollback")
            .await
            .expect("the rollback");
    };
    tokio::join!(flood, known);

    relay
        .db
        .execute("update tokens set revoked_at = now()", &[])
        .await;
    assert_eq!(publish(&relay, "billing", &[], event).await.status, 401);
}

#[tokio::test]
async fn envelope_has_the_type_and_duplicates_are_compared_on_the_data() {
    let relay = start().await;
    let body = r#"{"type": "order.\"placed", "key": "42", "data": {"id":  4.20}}"#;

    lines(&publish(&relay, "wrapped", &[], body).await);
    assert_eq!(
        lines(&publish(&relay, "wrapped", &[], body).await)[0]["duplicate"],
        true
    );

    let row = relay
        .db
        .query_one(
            "select convert_from(body, 'UTF8'), body_sha256 = sha256(body) from events",
            &[],
        )
        .await;
    let stored: &str = row.get(0);
    assert!(
        stored.starts_with(r#"{"type":"order.\"placed","timestamp":"20"#),
        "{stored}"
    );
    assert!(
        stored.ends_with(r#"Z","data":{"id":  4.20}}"#) && row.get::<_, bool>(1),
        "{stored}"
    );
}

#[tokio::test]
async fn large_event_is_accepted_but_large_headers_are_not_even_parsed() {
    let relay = start().await;
    let zeros = format!("[{}0]", "0,".repeat(1 << 20));

    let in_headers = format!(r#"{{"type":"a","data":1,"headers":{{"X-A":{zeros}}}}}"#);
    let response = publish(&relay, "wrapped", &[], &in_headers).await;
    assert_eq!(response.status, 400);
    assert!(response.text().contains("headers: too long"));

    let in_data = format!(r#"{{"type":"a","data":{zeros}}}"#);
    assert_eq!(
        lines(&publish(&relay, "wrapped", &[], &in_data).await).len(),
        1
    );
}
