//! Logs contain no bodies, signatures, tokens or passwords at any level, because more users can
//! read logs than events.

use crate::support::{SECRET, TOKEN, github_relay, make_token, signed};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::pg::ROLE_PASSWORD;
use hooks_testkit::process::{Signal, run};
use hooks_testkit::relay::{ADMIN, KEYS, PASSWORD, Program};
use hooks_testkit::sign::{borrowed, hmac_sha256};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const BODY: &[u8] = br#"{"customer":"body-of-an-accepted-event"}"#;
const REJECTED_BODY: &[u8] = br#"{"customer":"body-of-a-rejected-request"}"#;
const AUTHORIZATION: &str = "Bearer credential-of-a-provider";

/// Makes every service handle private data. Returns the logs of all services and of
/// `hooksctl migrate`.
async fn log_of_everything(level: &str) -> String {
    let relay = github_relay("")
        .env("HOOKS_LOG_LEVEL", level)
        .start(&Program::ALL)
        .await;
    relay.add_subscription("one", "hook", &[]).await;
    make_token(&relay.db).await;
    let mut stream = relay.listen(TOKEN, "one?since=0").await;

    let ingest = relay.address(Program::Ingest);
    let accepted = request("POST", "/ingest/one", &borrowed(&signed("d-1", BODY)), BODY);
    assert_eq!(exchange(ingest, &accepted).await.status, 200);

    let mut headers = signed("d-2", BODY);
    headers.push(("Authorization".into(), AUTHORIZATION.into()));
    let rejected = request("POST", "/ingest/one", &borrowed(&headers), REJECTED_BODY);
    assert_eq!(exchange(ingest, &rejected).await.status, 401);
    relay.receiver.wait_for(1, TIMEOUT).await;
    stream.next_message(TIMEOUT).await;

    let download = relay
        .call(ADMIN, "GET", "/api/events/one/1/body", Value::Null)
        .await;
    assert_eq!(download.body, BODY);

    let invite = relay
        .call(ADMIN, "POST", "/api/invites", json!({"role": "admin"}))
        .await
        .json();
    assert_eq!(relay.sign_up(&invite["code"], "ada").await, 303);
    assert_eq!(relay.sign_in("ada").await.status, 303);

    let database = relay.db.url();
    let env = [
        ("HOOKS_DATABASE_URL", database.as_str()),
        ("HOOKS_REPORTS_PASSWORD", ROLE_PASSWORD),
        ("HOOKS_LOG_LEVEL", level),
    ];
    let mut log = run("hooksctl", &["migrate", "--take-roles"], &env, b"")
        .await
        .expect_success()
        .stderr;

    for service in relay.services() {
        service.signal(Signal::Term);
        service.wait_exit(TIMEOUT).await;
        log += &service.logs();
    }
    log
}

/// The forms in which a library may print bytes.
fn printed(bytes: &[u8]) -> [String; 3] {
    let list: Vec<_> = bytes.iter().map(u8::to_string).collect();
    [
        String::from_utf8_lossy(bytes).into_owned(),
        hex::encode(bytes),
        list.join(", "),
    ]
}

#[tokio::test]
async fn no_body_signature_token_or_password_is_logged_at_any_level() {
    let signature = hmac_sha256(SECRET.as_bytes(), BODY);
    let signature_as_sent = hex::encode(signature);
    let private: [(&str, &[u8]); 13] = [
        ("an event's body", BODY),
        ("a rejected request's body", REJECTED_BODY),
        ("a signature", &signature),
        ("a signature as sent", signature_as_sent.as_bytes()),
        ("a provider's credential", AUTHORIZATION.as_bytes()),
        ("a source's secret", SECRET.as_bytes()),
        ("a listener's token", TOKEN.as_bytes()),
        ("the hash of a listener's token", &Sha256::digest(TOKEN)),
        ("an administrator's token", ADMIN.as_bytes()),
        (
            "the hash of an administrator's token",
            &Sha256::digest(ADMIN),
        ),
        ("a person's password", PASSWORD.as_bytes()),
        ("a database password", ROLE_PASSWORD.as_bytes()),
        ("the key of secrets at rest", KEYS.as_bytes()),
    ];

    for level in ["debug", "trace"] {
        let log = log_of_everything(level).await;

        assert!(log.contains(" DEBUG "), "{level} has no effect: {log}");
        for (what, bytes) in private {
            for text in printed(bytes) {
                let line = log.lines().find(|line| line.contains(&text));
                assert!(line.is_none(), "{what} is logged at {level}: {line:?}");
            }
        }
    }
}
