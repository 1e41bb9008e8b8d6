//! Tests invites and the administration of users.

use crate::support::test_app::{As, PASSWORD, RESET_PASSWORDS, TestApp};
use serde_json::json;

#[tokio::test]
async fn password_change_ends_the_other_sessions() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let elsewhere = app.sign_in("ada@example.com").await;

    for (current, new, status) in [
        ("wrong", "another fine password", 401),
        (PASSWORD, "short", 400),
        (PASSWORD, "another fine password", 303),
    ] {
        let fields = [("current_password", current), ("new_password", new)];
        let response = app.form(Some(&ada), "/me/password", &fields).await;
        assert_eq!(response.status, status, "{}", response.text());
    }
    assert_eq!(
        app.get(As::Browser(&elsewhere), "/api/me").await.status,
        401
    );
    assert_eq!(app.get(As::Browser(&ada), "/api/me").await.status, 200);

    let reset = format!("/api/users/{}/reset-password", ada.user_id);
    let response = app
        .call(
            As::Browser(&ada),
            "POST",
            &reset,
            json!({"new_password": "a third fine password"}),
        )
        .await;
    assert_eq!(response.status, 204);
    assert_eq!(app.get(As::Browser(&ada), "/api/me").await.status, 401);
}

#[tokio::test]
async fn password_change_does_not_undo_a_reset_that_overtakes_it() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let fields = [
        ("current_password", PASSWORD),
        ("new_password", "another fine password"),
    ];
    let change = app.form(Some(&ada), "/me/password", &fields);
    assert_eq!(app.db.overtake(change, RESET_PASSWORDS).await.status, 401);

    let reset_users = "select from users where password_hash = 'reset'";
    assert_eq!(app.db.query(reset_users, &[]).await.len(), 1);
}

#[tokio::test]
async fn audit_export_is_cut_off_when_its_administrator_is_demoted() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let two_batches = "insert into audit (actor, action, subject)
        select 'a', 'b', 'c' from generate_series(1, 600)";
    app.db.execute(two_batches, &[]).await;

    let export = app.get(As::Browser(&ada), "/api/audit/export");
    let demote = "lock table audit; update users set role = 'member'";
    let response = app.db.overtake(export, demote).await;

    assert_eq!(response.status, 200);
    assert!(!response.complete);
}
