//! Managed sources. The tests write their rows as the inspector does, and wait for the reported
//! revision.

use crate::support::managed::{
    MANAGED_SECRET, NEXT_SECRET, assert_retry_later, create, seal, send, set_secret, start,
    wait_for, wait_until_applied,
};
use crate::support::{SECRET, event_count};
use hooks_core::sources::SecretField;
use hooks_testkit::http::get;
use hooks_testkit::process::Signal;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::json;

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
