//! Tests invites and the administration of users.

use crate::support::test_app::{As, PASSWORD, TestApp};
use serde_json::json;

#[tokio::test]
async fn invite_works_only_once() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    let invite = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/invites",
            json!({"role": "member", "sources": ["alpha"]}),
        )
        .await
        .json();
    assert_eq!(invite["role"], "member");

    let code = invite["code"].as_str().expect("a code");
    let stored: i64 = app
        .db
        .query_one(
            "select count(*) from invites where code_hash::text like '%' || $1 || '%'",
            &[&code],
        )
        .await
        .get(0);
    assert_eq!(stored, 0);

    let code = json!(code.to_lowercase());
    let response = app.sign_up(&code, "n@example.com", "short").await;
    assert_eq!(response.status, 400);

    let emails = ["n@example.com", "m@example.com"];
    let [first, second] = emails.map(|email| app.sign_up(&code, email, PASSWORD));
    let (first, second) = tokio::join!(first, second);
    let mut statuses = [first.status, second.status];
    statuses.sort();
    assert_eq!(statuses, [303, 409], "{} {}", first.text(), second.text());

    let response = app.sign_up(&json!("AAAA"), "x@example.com", PASSWORD).await;
    assert_eq!(response.status, 404);

    let delete = format!("/api/invites/{}", invite["id"].as_str().expect("an id"));
    let response = app
        .call(As::Token(&admin), "DELETE", &delete, json!(null))
        .await;
    assert_eq!(response.status, 409);
}

#[tokio::test]
async fn revoked_invite_cannot_be_used() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    for by in ["id", "code"] {
        let invite = app
            .call(
                As::Token(&admin),
                "POST",
                "/api/invites",
                json!({"role": "member"}),
            )
            .await
            .json();

        let path = format!("/api/invites/{}", invite[by].as_str().expect("a name"));
        let response = app
            .call(As::Token(&admin), "DELETE", &path, json!(null))
            .await;
        assert_eq!(response.status, 204);

        let response = app
            .sign_up(&invite["code"], "n@example.com", PASSWORD)
            .await;
        assert_eq!(response.status, 410);
    }

    let list = app
        .get(As::Token(&admin), "/api/invites?consumed=false")
        .await
        .json();
    assert_eq!(list["items"].as_array().map(Vec::len), Some(2));
}

#[tokio::test]
async fn deactivation_ends_all_access_but_spares_the_last_administrator() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let pat = app.token("pat", &["account"], Some(member.user_id)).await;
    let path = format!("/api/users/{}/deactivate", member.user_id);

    let response = app
        .call(As::Browser(&ada), "POST", &path, json!({"confirm": "x"}))
        .await;
    assert_eq!(response.status, 400);

    let done = app
        .call(
            As::Browser(&ada),
            "POST",
            &path,
            json!({"confirm": "MEM@example.com"}),
        )
        .await;
    assert_eq!(done.status, 200);
    assert_eq!(
        done.json(),
        json!({"tokens_revoked": 1, "sessions_ended": 1, "unowned_tokens": []})
    );
    assert_eq!(app.get(As::Browser(&member), "/api/me").await.status, 401);
    assert_eq!(app.get(As::Token(&pat), "/api/me").await.status, 401);

    let response = app
        .call(
            As::Browser(&ada),
            "POST",
            &path,
            json!({"confirm": "mem@example.com"}),
        )
        .await;
    assert_eq!(response.status, 409);

    let response = app.try_sign_in("mem@example.com", PASSWORD, &[]).await;
    assert_eq!(response.status, 403);

    let own = format!("/api/users/{}/deactivate", ada.user_id);
    let rejected = app
        .call(
            As::Browser(&ada),
            "POST",
            &own,
            json!({"confirm": "ada@example.com"}),
        )
        .await;
    assert_eq!(rejected.status, 409);
    assert_eq!(rejected.json()["error"]["code"], "last_admin");

    let demote = app
        .call(
            As::Browser(&ada),
            "PATCH",
            &format!("/api/users/{}", ada.user_id),
            json!({"role": "member"}),
        )
        .await;
    assert_eq!(demote.status, 409);

    let back = format!("/api/users/{}/reactivate", member.user_id);
    let response = app
        .call(As::Browser(&ada), "POST", &back, json!(null))
        .await;
    assert_eq!(response.status, 204);

    app.sign_in("mem@example.com").await;
}

#[tokio::test]
async fn reset_ends_the_session_of_a_sign_in_that_overtakes_it() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    let path = format!("/api/users/{}/reset-password", member.user_id);
    let body = json!({"new_password": "another fine password"});
    let reset = app.call(As::Token(&admin), "POST", &path, body);
    let sign_in = "select from users for no key update;
        insert into sessions (id, user_id, secret_hash, expires_at, user_agent)
        select gen_random_uuid(), id, sha256('x'), now() + interval '1 day', '' from users";
    assert_eq!(app.db.overtake(reset, sign_in).await.status, 204);

    assert!(app.db.query("select from sessions", &[]).await.is_empty());
}

#[tokio::test]
async fn audit_log_is_filtered_and_exported() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.call(
        As::Browser(&ada),
        "POST",
        "/api/tokens",
        json!({"name": "=cmd", "scopes": ["alpha"]}),
    )
    .await;

    let of_ada = app
        .get(
            As::Browser(&ada),
            "/api/audit?actor=ada@example.com&action=token.",
        )
        .await
        .json();
    let events = of_ada["items"].as_array().expect("a list");
    assert_eq!(events.len(), 1, "{of_ada}");
    assert_eq!(events[0]["action"], "token.create");
    assert_eq!(events[0]["target_type"], "token");
    assert_eq!(events[0]["actor_user_id"], json!(ada.user_id));
    assert_eq!(events[0]["address"], "127.0.0.1");

    let csv = app
        .get(As::Browser(&ada), "/api/audit/export?outcome=done")
        .await;
    assert_eq!(
        csv.header("content-disposition"),
        Some("attachment; filename=\"audit.csv\"")
    );
    let total: i64 = app
        .db
        .query_one("select count(*) from audit", &[])
        .await
        .get(0);
    assert_eq!(csv.text().lines().count() as i64, total + 1);

    let lines = app
        .get(As::Browser(&ada), "/api/audit/export?format=jsonl")
        .await
        .text();
    assert_eq!(lines.lines().count() as i64, total);
    for line in lines.lines() {
        serde_json::from_str::<serde_json::Value>(line).expect("JSON");
    }

    let response = app
        .get(As::Browser(&ada), "/api/audit?from=yesterday")
        .await;
    assert_eq!(response.status, 400);

    let sql = "select count(*) from audit
        where details::text like '%hk!_%' escape '!' or details::text like '%horse%'";
    let secrets: i64 = app.db.query_one(sql, &[]).await.get(0);
    assert_eq!(secrets, 0);
}

/// Runs `hooksctl admin init`, and returns the code of the invite if it prints one.
async fn bootstrap_invite(app: &TestApp) -> Option<String> {
    let url = app.db.url();
    let env = [("HOOKS_DATABASE_URL", url.as_str())];
    let output = hooks_testkit::process::run("hooksctl", &["admin", "init"], &env, b"").await;

    let (_, code) = output.stdout.trim().split_once("code=")?;
    Some(code.to_owned())
}

#[tokio::test]
async fn first_administrator_signs_up_with_a_bootstrap_invite() {
    let app = TestApp::open().await;

    let unused = bootstrap_invite(&app).await.expect("an invite");
    let code = bootstrap_invite(&app).await.expect("another");

    let created = app.sign_up(&json!(code), "ada@example.com", PASSWORD).await;
    let ada = app.browser(&created).await;
    let me = app.get(As::Browser(&ada), "/api/me").await.json();
    assert_eq!(me["role"], "admin");

    assert!(bootstrap_invite(&app).await.is_none());

    let response = app.sign_up(&json!(unused), "a@example.com", PASSWORD).await;
    assert_eq!(response.status, 409);

    assert_eq!(
        app.audited().await[0],
        ("invite.create".to_owned(), "done".to_owned())
    );
}
