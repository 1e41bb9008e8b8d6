//! Rejected requests and handshakes are recorded after the response and within limits. The secret
//! of a handshake is stored before the response.

use crate::support::SECRET;
use crate::support::rejected_requests::{SOURCES, row_count, start, wait_for_rows};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::relay::{KEYS, Program, Relay};
use hooks_testkit::{TIMEOUT, sign, until};

/// Posts a request with a GitHub signature made with `secret`.
async fn post_github(relay: &Relay, source: &str, secret: &str, body: &[u8]) -> RawResponse {
    let headers = sign::github(secret, "d", "push", body);
    relay.post(source, &sign::borrowed(&headers), body).await
}

#[tokio::test]
async fn rejected_request_is_stored_with_its_cause() {
    let relay = start(SOURCES, KEYS).await;

    let response = post_github(&relay, "hub", "another-s3cret-entirely", b"{}").await;
    assert_eq!(response.status, 401);

    wait_for_rows(&relay, "rejected_requests", "hub", 1).await;
    let row = relay
        .db
        .query_one("select * from rejected_requests where source = 'hub'", &[])
        .await;
    let reasons: Vec<String> = row.get("reasons");
    assert!(reasons[0].contains("source `other`"), "{reasons:?}");
    assert_eq!(row.get::<_, &str>("verdict"), "bad_signature");
    assert_eq!(row.get::<_, i32>("status"), 401);
    assert!(row.get::<_, bool>("certain"));
    assert_eq!(row.get::<_, &[u8]>("body"), &b"{}"[..]);
    assert_eq!(row.get::<_, i64>("body_bytes"), 2);
    assert_eq!(row.get::<_, &[u8]>("target"), b"/ingest/hub");
}

#[tokio::test]
async fn head_of_a_rejected_request_is_stored_as_sent() {
    let relay = start(SOURCES, KEYS).await;
    let head = "POST /ingest/key?b=%2F&a HTTP/1.1\r\nX-ZULU: 2 \r\nhOST: h\r\n\
                x-Key: the-key-of-someone\r\nX-Alpha:\r\nx-zulu: 1\r\nContent-LENGTH: 2\r\n\
                Connection: close\r\n\r\n{}";

    let response = exchange(relay.address(Program::Ingest), head.as_bytes()).await;
    assert_eq!(response.status, 401);

    wait_for_rows(&relay, "rejected_requests", "key", 1).await;
    let row = relay
        .db
        .query_one("select * from rejected_requests where source = 'key'", &[])
        .await;
    assert_eq!(row.get::<_, &[u8]>("target"), b"/ingest/key?b=%2F&a");
    assert_eq!(
        String::from_utf8_lossy(row.get("headers")),
        "X-ZULU:2\nhOST:h\nx-Key:***\nX-Alpha:\nx-zulu:1\nContent-LENGTH:2\nConnection:close\n"
    );
}

#[tokio::test]
async fn credentials_are_masked_and_long_bodies_truncated() {
    let relay = start(SOURCES, KEYS).await;
    let body = vec![b'x'; 100_000];
    let headers = [
        ("X-Key", "the-key-of-someone"),
        ("Authorization", "Bearer abc"),
        ("X-Copy", SECRET),
    ];

    assert_eq!(relay.post("key", &headers, &body).await.status, 401);

    wait_for_rows(&relay, "rejected_requests", "key", 1).await;
    let row = relay
        .db
        .query_one("select * from rejected_requests where source = 'key'", &[])
        .await;
    let headers = String::from_utf8(row.get("headers")).expect("text");
    for secret in ["the-key-of-someone", "abc", SECRET] {
        assert!(!headers.contains(secret), "{headers}");
    }
    assert_eq!(row.get::<_, &[u8]>("body").len(), 65_536);
    assert_eq!(row.get::<_, i64>("body_bytes"), 100_000);
}

#[tokio::test]
async fn token_of_another_source_is_masked_everywhere() {
    let own = "{type: token, from: 'header:X-Acme', secret: acmes+own/token}";
    let sources = format!(
        "sources:\n  hub: {{verifier: github, secret: 0123456789abcdef}}\n  acme: {{verifier: {own}}}\n"
    );
    let relay = start(&sources, KEYS).await;
    let headers = [("X-Acme", "acmes+own/token")];
    let target = "/ingest/hub?key=acmes%2Bown%2Ftoken";
    let body = b"{\"key\":\"acmes+own/token\"}";

    let response = exchange(
        relay.address(Program::Ingest),
        &request("POST", target, &headers, body),
    )
    .await;
    assert_eq!(response.status, 401, "{}", response.text());

    wait_for_rows(&relay, "rejected_requests", "hub", 1).await;
    let row = relay
        .db
        .query_one("select target, headers, body from rejected_requests", &[])
        .await;
    let text = |column: &str| String::from_utf8_lossy(row.get::<_, &[u8]>(column)).into_owned();
    assert_eq!(text("target"), "/ingest/hub?key=***");
    assert_eq!(text("body"), r#"{"key":"***"}"#);
    assert!(
        text("headers").contains("***") && !text("headers").contains("acmes"),
        "{}",
        text("headers")
    );
}

/// The doctor must also find the causes when the requests come over HTTP.
#[tokio::test]
async fn doctor_finds_causes_of_requests_received_over_http() {
    let names = ["compacted", "crlf", "older", "doubled", "late", "forged"];
    let line = |name: &str| match name {
        "doubled" | "late" => format!("  {name}: {{verifier: slack, secret: {SECRET}}}\n"),
        _ => format!("  {name}: {{verifier: github, secret: {SECRET}}}\n"),
    };
    let lines: String = names.iter().map(|name| line(name)).collect();
    let relay = start(&format!("sources:\n{lines}"), KEYS).await;

    let github = |secret: &str, signed: &[u8]| sign::github(secret, "d", "push", signed);
    let slack = |at: i64| sign::slack(SECRET, at, b"{}");
    let mut doubled = slack(sign::now());
    doubled.push(("X-Slack-Signature".into(), "v0=00".into()));

    // Each request goes to its own source, because only one request per second and source is
    // stored.
    type SignedRequest<'t> = (&'t str, Vec<(String, String)>, &'t [u8]);
    let older = vec![("X-Hub-Signature".into(), "sha1=00".into())];
    let pretty = b"{\n  \"a\": 1\n}";
    let cases: [(SignedRequest<'_>, &str, &str, bool); 6] = [
        (
            ("compacted", github(SECRET, pretty), b"{\"a\":1}"),
            "bad_signature",
            "indented by two",
            true,
        ),
        (
            ("crlf", github(SECRET, b"a\nb"), b"a\r\nb"),
            "bad_signature",
            "became CR LF",
            true,
        ),
        (
            ("older", older, b"{}"),
            "missing_header",
            "X-Hub-Signature-256",
            true,
        ),
        (("doubled", doubled, b"{}"), "malformed", "twice", true),
        (
            ("late", slack(sign::now() - 100_000), b"{}"),
            "stale",
            "signature is right",
            true,
        ),
        (
            ("forged", github("of-somebody-else", b"{}"), b"{}"),
            "bad_signature",
            "No common mistake explains this",
            false,
        ),
    ];

    for ((source, headers, body), verdict, expected, certain) in cases {
        let response = relay.post(source, &sign::borrowed(&headers), body).await;
        assert_eq!(
            (response.status, response.text()),
            (401, format!("{verdict}\n")),
            "{source}"
        );

        wait_for_rows(&relay, "rejected_requests", source, 1).await;
        let sql = "select verdict, reasons, certain from rejected_requests where source = $1";
        let row = relay.db.query_one(sql, &[&source]).await;
        let reasons: Vec<String> = row.get("reasons");
        assert_eq!(row.get::<_, &str>("verdict"), verdict, "{source}");
        assert_eq!(row.get::<_, bool>("certain"), certain, "{source}");
        assert!(
            reasons.iter().any(|reason| reason.contains(expected)),
            "{source}: {reasons:?}"
        );
    }
}

/// The doctor does not examine a truncated body, so the stored verdict is the one in the response.
#[tokio::test]
async fn truncated_body_keeps_its_original_verdict() {
    let relay = start(
        &format!(
            "sources:\n  long: {{verifier: slack, secret: {SECRET}, body_size_limit: 4MiB}}\n"
        ),
        KEYS,
    )
    .await;
    let body = vec![b'x'; 2 * 1024 * 1024];
    let headers = sign::slack(SECRET, sign::now() - 100_000, &body);

    let response = relay.post("long", &sign::borrowed(&headers), &body).await;
    assert_eq!((response.status, response.text()), (401, "stale\n".into()));

    wait_for_rows(&relay, "rejected_requests", "long", 1).await;
    let row = relay
        .db
        .query_one(
            "select verdict, reasons, certain from rejected_requests",
            &[],
        )
        .await;
    let reasons: Vec<String> = row.get("reasons");
    assert_eq!(row.get::<_, &str>("verdict"), "stale");
    assert!(!row.get::<_, bool>("certain"));
    assert!(
        reasons[0].contains("(27 hours) ago") && reasons[1].contains("longer"),
        "{reasons:?}"
    );
}

#[tokio::test]
async fn rejected_requests_are_limited_per_second_and_per_source() {
    let relay = start(SOURCES, KEYS).await;
    relay
        .db
        .execute(
            "insert into rejected_requests
                 (source, verdict, status, certain, reasons, method, target, headers, body,
                     body_bytes)
             select 'hub', 'stale', 401, true, '{}', 'POST', '', '', '', 0
                 from generate_series(1, 150)",
            &[],
        )
        .await;

    for _ in 0..20 {
        assert_eq!(post_github(&relay, "hub", "wrong", b"{}").await.status, 401);
        assert_eq!(
            post_github(&relay, "quiet", "wrong", b"{}").await.status,
            401
        );
    }

    wait_for_rows(&relay, "rejected_requests", "hub", 100).await;
    let sql =
        "select count(*) from rejected_requests where source = 'hub' and verdict = 'bad_signature'";
    let fresh: i64 = relay.db.query_one(sql, &[]).await.get(0);
    assert!((1..20).contains(&fresh), "{fresh}");
    assert_eq!(row_count(&relay, "rejected_requests", "quiet").await, 0);
}

#[tokio::test]
async fn response_does_not_wait_for_storing_the_rejected_request() {
    let relay = start(SOURCES, KEYS).await;
    let holder = relay.db.client().await;
    let lock = "begin; lock table rejected_requests in exclusive mode";
    holder.batch_execute(lock).await.expect("the lock");

    for source in ["hub", "other"] {
        assert_eq!(
            post_github(&relay, source, "wrong", b"{}").await.status,
            401
        );
    }

    // The write still waits for the lock although the requests above are answered.
    until(TIMEOUT, "a write that still waits", async || {
        let waits =
            "select from pg_locks where relation = 'rejected_requests'::regclass and not granted";
        relay.db.query(waits, &[]).await.len() == 1
    })
    .await;
    assert_eq!(row_count(&relay, "rejected_requests", "hub").await, 0);

    holder
        .batch_execute("rollback")
        .await
        .expect("the end of the lock");
    assert_eq!(relay.post("key", &[], b"{}").await.status, 401);
    wait_for_rows(&relay, "rejected_requests", "key", 1).await;
}

#[tokio::test]
async fn rejected_requests_are_deleted_after_a_day() {
    let db = TestDb::create().await;
    // `gone` stands for a source that is no longer configured.
    db.execute(
        "insert into rejected_requests
             (source, at, verdict, status, certain, reasons, method, target, headers, body,
                 body_bytes)
         select source, clock_timestamp() - age, 'stale', 401, true, '{}', 'POST', '', '', '', 0
         from unnest('{hub,gone}'::text[]) as source,
              unnest('{23 hours 59 minutes,1 day 1 minute,3 days}'::interval[]) as age",
        &[],
    )
    .await;

    let relay = Relay::builder(SOURCES)
        .database(db)
        .start(&[Program::Ingest])
        .await;

    wait_for_rows(&relay, "rejected_requests", "hub", 1).await;
    wait_for_rows(&relay, "rejected_requests", "gone", 1).await;
    let query =
        "select min(clock_timestamp() - at) < interval '1 day' as fresh from rejected_requests";
    assert!(relay.db.query_one(query, &[]).await.get::<_, bool>("fresh"));
}

#[tokio::test]
async fn handshake_secret_is_stored_encrypted_and_used_immediately() {
    let relay = start(SOURCES, KEYS).await;

    let response = relay
        .post("task", &[("X-Hook-Secret", "captured-in-the-test")], b"{}")
        .await;
    assert_eq!(response.status, 204);
    assert_eq!(
        response.header("x-hook-secret"),
        Some("captured-in-the-test")
    );

    let row = relay
        .db
        .query_one(
            "select sealed from captured_secrets where source = 'task'",
            &[],
        )
        .await;
    let sealed: Vec<u8> = row.get("sealed");
    assert!(!sealed.windows(8).any(|part| part == b"captured"));

    let digest = hex::encode(sign::hmac_sha256(b"captured-in-the-test", b"{}"));
    let response = relay
        .post("task", &[("X-Hook-Signature", &digest)], b"{}")
        .await;
    assert_eq!(response.status, 200);

    let response = relay
        .post("task", &[("X-Hook-Secret", "of-an-attacker")], b"{}")
        .await;
    assert_eq!(response.status, 401);

    let response = relay
        .post("task", &[("X-Hook-Signature", &digest)], b"{}")
        .await;
    assert_eq!(response.status, 200);

    wait_for_rows(&relay, "handshakes", "task", 1).await;
    assert_eq!(row_count(&relay, "captured_secrets", "task").await, 1);
}

#[tokio::test]
async fn handshake_gets_503_if_its_secret_cannot_be_stored() {
    let relay = start(SOURCES, "").await;

    let response = relay
        .post("task", &[("X-Hook-Secret", "captured-in-the-test")], b"{}")
        .await;

    assert_eq!(response.status, 503);
    assert_eq!(response.header("x-hook-secret"), None);
    assert_eq!(row_count(&relay, "captured_secrets", "task").await, 0);
}

#[tokio::test]
async fn xero_gets_a_401_without_a_body() {
    let sources = format!("sources:\n  xero: {{verifier: xero, secret: {SECRET}}}\n");
    let relay = start(&sources, KEYS).await;
    let forged = request(
        "POST",
        "/ingest/xero",
        &[("x-xero-signature", "AAAA")],
        b"{}",
    );

    let response = exchange(relay.address(Program::Ingest), &forged).await;

    assert_eq!((response.status, &*response.text()), (401, ""));
}
