//! Managed sources. The tests write their rows as the inspector does, and wait for the reported
//! revision.

use crate::support::managed::{
    MANAGED_SECRET, NEXT_SECRET, assert_retry_later, create, create_github, seal, send, set_secret,
    start, start_on, wait_for, wait_until_applied,
};
use crate::support::{SECRET, event_count, hub, post};
use hooks_core::sources::SecretField;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, get, request};
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::json;
use std::time::{Duration, Instant};

#[tokio::test]
async fn source_is_created_gets_a_secret_rotates_it_and_is_deleted() {
    let relay = start().await;
    let db = &relay.db;
    assert_eq!(send(&relay, "repo", MANAGED_SECRET).await.status, 404);

    create(
        db,
        "repo",
        json!("github"),
        json!({"retention": "7d", "expect_every": "1h"}),
    )
    .await;
    wait_until_applied(db).await;
    let row = "select from sources join source_heads on source = name
        where name = 'repo' and problem is null
            and retention = '7 days' and expect_every = '1 hour'
            and 'x-hub-signature-256' = any(scheme_headers)";
    assert_eq!(
        db.query(row, &[]).await.len(),
        1,
        "the head and the rules come before the revision"
    );

    assert_retry_later(&send(&relay, "repo", MANAGED_SECRET).await, "no secret");
    assert_retry_later(&send(&relay, "repo", "").await, "no secret");
    assert_eq!(event_count(&relay, "repo").await, 0);
    wait_for(
        db,
        "select from source_rejections where source = 'repo' and last_reason = 'needs_secret'",
    )
    .await;

    set_secret(db, "repo", MANAGED_SECRET, 0.0).await;
    wait_until_applied(db).await;
    assert_eq!(send(&relay, "repo", MANAGED_SECRET).await.status, 200);

    set_secret(db, "repo", NEXT_SECRET, 3600.0).await;
    wait_until_applied(db).await;
    assert_eq!(send(&relay, "repo", MANAGED_SECRET).await.status, 200);
    assert_eq!(send(&relay, "repo", NEXT_SECRET).await.status, 200);

    // The end of an overlap is no change in the database.
    set_secret(db, "repo", SECRET, 2.0).await;
    until(TIMEOUT, "the overlap to end", async || {
        send(&relay, "repo", NEXT_SECRET).await.status == 401
    })
    .await;
    assert_eq!(send(&relay, "repo", SECRET).await.status, 200);

    relay.ingest().signal(Signal::Hup);
    relay
        .ingest()
        .wait_log("configuration read again", TIMEOUT)
        .await;
    assert_eq!(send(&relay, "repo", SECRET).await.status, 200);
    assert_eq!(db.query(row, &[]).await.len(), 1, "SIGHUP keeps the rules");

    db.execute(
        "update sources set deleted_at = now() where name = 'repo'",
        &[],
    )
    .await;
    wait_until_applied(db).await;
    assert_eq!(send(&relay, "repo", SECRET).await.status, 404);
}

#[tokio::test]
async fn webhook_waits_for_the_first_load() {
    let db = TestDb::create().await;
    create_github(&db, "repo", json!({})).await;
    let proxy = Proxy::to_database(&db.url_for("ingest")).await;
    proxy.delay_by(Duration::from_millis(20));
    let url = proxy.url(&db.url_for("ingest"));

    let began = Instant::now();
    let relay = start_on(db, &url).await;
    let response = send(&relay, "repo", MANAGED_SECRET).await;

    // On an overloaded machine, the load can outlast the wait.
    let has_waited_in_full = began.elapsed() >= Duration::from_secs(3);
    assert!(
        response.status == 200 || has_waited_in_full,
        "{}",
        response.text()
    );
}

#[tokio::test]
async fn secret_without_an_overlap_revokes_the_one_from_a_handshake() {
    let relay = start().await;
    create(&relay.db, "task", json!("asana"), json!({})).await;
    wait_until_applied(&relay.db).await;

    let handshake = async || {
        relay
            .post_signed(
                "task",
                &vec![("X-Hook-Secret".into(), MANAGED_SECRET.into())],
                b"",
            )
            .await
            .status
    };
    let signed_with = async |secret: &str| {
        let signature = hex::encode(sign::hmac_sha256(secret.as_bytes(), b"{}"));
        relay
            .post_signed("task", &vec![("X-Hook-Signature".into(), signature)], b"{}")
            .await
            .status
    };

    assert_eq!(handshake().await, 204);

    set_secret(&relay.db, "task", NEXT_SECRET, 0.0).await;
    wait_until_applied(&relay.db).await;
    until(TIMEOUT, "the captured secret to be rejected", async || {
        signed_with(MANAGED_SECRET).await == 401
    })
    .await;
    assert_eq!(handshake().await, 401);
    assert_eq!(signed_with(NEXT_SECRET).await, 200);
}

#[tokio::test]
async fn handshakes_work_without_a_secret() {
    let relay = start().await;
    let db = &relay.db;
    create(db, "meta", json!("meta"), json!({})).await;
    let token = seal(db, "meta", SecretField::VerifyToken, "the-token").await;
    db.execute("select set_verify_token('meta', $1)", &[&token])
        .await;
    create(db, "task", json!("asana"), json!({})).await;
    wait_until_applied(db).await;

    let target = "/ingest/meta?hub.mode=subscribe&hub.challenge=11582&hub.verify_token=";
    let response = get(
        relay.address(Program::Ingest),
        &format!("{target}the-token"),
        &[],
    )
    .await;
    assert_eq!(response.text(), "11582");
    let response = get(
        relay.address(Program::Ingest),
        &format!("{target}guess"),
        &[],
    )
    .await;
    assert_eq!(response.status, 401);
    assert_retry_later(&send(&relay, "meta", MANAGED_SECRET).await, "no secret");

    let signed = vec![(
        "X-Hook-Signature".into(),
        hex::encode(sign::hmac_sha256(MANAGED_SECRET.as_bytes(), b"{}")),
    )];
    assert_eq!(relay.post_signed("task", &signed, b"{}").await.status, 503);

    let handshake = relay
        .post_signed(
            "task",
            &vec![("X-Hook-Secret".into(), MANAGED_SECRET.into())],
            b"",
        )
        .await;
    assert_eq!(handshake.header("x-hook-secret"), Some(MANAGED_SECRET));
    assert_eq!(relay.post_signed("task", &signed, b"{}").await.status, 200);

    db.execute(
        r#"update sources set verifier = '"github"' where name = 'task'"#,
        &[],
    )
    .await;
    wait_until_applied(db).await;
    assert_retry_later(&send(&relay, "task", MANAGED_SECRET).await, "no secret");
}

#[tokio::test]
async fn events_are_published_and_credential_locations_are_recorded() {
    let relay = start().await;
    let db = &relay.db;
    create(db, "app", json!("publish"), json!({})).await;
    create(
        db,
        "key",
        json!({"type": "token", "from": "header:X-Pass"}),
        json!({}),
    )
    .await;
    let token = "hk_publisher_of_the_tests_0000000000000000000";
    db.add_token(token, "publish", &["app"]).await;
    wait_until_applied(db).await;

    let bearer = format!("Bearer {token}");
    let event = request(
        "POST",
        "/publish/app",
        &[("Authorization", &bearer)],
        br#"{"type": "a", "data": 1}"#,
    );
    let response = exchange(relay.address(Program::Ingest), &event).await;
    assert_eq!(response.status, 200);

    let webhook = post("app", &hub("d", b"1"), b"1");
    let response = exchange(relay.address(Program::Ingest), &webhook).await;
    assert_ne!(response.status / 100, 2);

    assert_eq!(event_count(&relay, "app").await, 1);
    let with_location = "select from sources where credentials = '{header:X-Pass}'";
    assert_eq!(db.query(with_location, &[]).await.len(), 1);
}
