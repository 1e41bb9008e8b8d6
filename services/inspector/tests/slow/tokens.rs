//! Tests the API for tokens.

use crate::support::test_app::{As, TestApp};
use hooks_core::ExposeSecret as _;
use serde_json::json;

/// The reasons of rejected tokens in the audit log, oldest first.
async fn rejected(app: &TestApp) -> Vec<String> {
    let sql = "select details->>'reason' as reason from audit
        where action = 'token.use' and outcome = 'rejected' order by id";
    app.db
        .query(sql, &[])
        .await
        .iter()
        .map(|row| row.get("reason"))
        .collect()
}

/// Sends each invalid token to a protected and to a public route.
async fn try_all(app: &TestApp, tokens: &[&String]) {
    for token in tokens {
        assert_eq!(app.get(As::Token(token), "/api/tokens").await.status, 401);

        // On public routes, callers with an invalid token count as anonymous. The token is audited
        // nevertheless.
        let response = app.get(As::Token(token), "/api/openapi.json").await;
        assert_eq!(response.status, 200);
    }
}

#[tokio::test]
async fn rejected_token_is_audited_once_per_minute() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let gone = app.user("member", "gone@example.com", &["alpha"]).await;
    let revoked = app.token("pat", &["admin"], None).await;
    let expired = app.token("pat", &["admin"], None).await;
    let of_gone = app.token("pat", &["account"], Some(gone.user_id)).await;

    for (sql, token) in [
        (
            "update tokens set revoked_at = now() where secret_hash = $1",
            &revoked,
        ),
        (
            "update tokens set expires_at = now() where secret_hash = $1",
            &expired,
        ),
    ] {
        app.db
            .execute(sql, &[&hooks_core::secrets::token::hash(token)])
            .await;
    }
    app.db
        .execute(
            "update users set deactivated_at = now() where email = 'gone@example.com'",
            &[],
        )
        .await;

    let strangers: Vec<String> = (0..3)
        .map(|_| {
            hooks_core::secrets::token::mint()
                .expose_secret()
                .to_owned()
        })
        .collect();
    let bad = [&revoked, &expired, &of_gone].into_iter().chain(&strangers);
    let bad: Vec<&String> = bad.collect();

    try_all(&app, &bad).await;
    let once = ["revoked", "expired", "owner_deactivated", "unknown"];
    assert_eq!(rejected(&app).await, once);

    // After a minute, they are recorded again.
    let later = "update rate_limits set full_at = full_at - interval '1 minute'";
    app.db.execute(later, &[]).await;
    try_all(&app, &bad).await;
    assert_eq!(rejected(&app).await, [once, once].concat());

    let rows = app
        .get(As::Browser(&admin), "/api/audit?action=token.use")
        .await;
    assert!(
        rows.text().contains("token pat admin") && rows.text().contains("127.0.0.1"),
        "{}",
        rows.text()
    );

    let page = app
        .get(As::Browser(&admin), "/audit?action=token.use")
        .await
        .text();
    assert!(page.contains("The token “pat admin”"), "{page}");

    for token in bad {
        assert!(
            !rows.text().contains(token.as_str()),
            "the audit log contains a token"
        );
        let hash = hex::encode(hooks_core::secrets::token::hash(token));
        assert!(
            !rows.text().contains(&hash),
            "the audit log contains the hash of a token"
        );
    }
}

#[tokio::test]
async fn unknown_tokens_from_many_addresses_do_not_fill_the_audit_log() {
    let app = TestApp::open_with("trusted_proxies: [127.0.0.1]").await;
    let token = hooks_core::secrets::token::mint();

    for n in 0..40 {
        let address = format!("192.0.2.{n}");
        let headers = [("X-Forwarded-For", address.as_str())];
        let response = app
            .send(
                As::Token(token.expose_secret()),
                "GET",
                "/api/tokens",
                &headers,
                b"",
            )
            .await;
        assert_eq!(response.status, 401, "{}", response.text());
    }

    let audited = rejected(&app).await.len();
    assert!((30..40).contains(&audited), "{audited}");
}

#[tokio::test]
async fn token_can_revoke_itself_and_only_tokens_of_its_owner() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let pat = app.token("pat", &["account"], Some(member.user_id)).await;
    let of_ada = app
        .call(
            As::Browser(&ada),
            "POST",
            "/api/me/tokens",
            json!({"name": "a", "scopes": ["account"]}),
        )
        .await
        .json();
    let foreign = format!(
        "/api/me/tokens/{}/revoke",
        of_ada["id"].as_str().expect("an id")
    );

    let response = app
        .call(As::Token(&pat), "POST", &foreign, json!(null))
        .await;
    assert_eq!(response.status, 404);

    let response = app
        .call(
            As::Browser(&member),
            "POST",
            "/api/me/tokens/self/revoke",
            json!(null),
        )
        .await;
    assert_eq!(response.status, 400);

    let response = app
        .call(
            As::Token(&pat),
            "POST",
            "/api/me/tokens/self/revoke",
            json!(null),
        )
        .await;
    assert_eq!(response.status, 204);
    assert_eq!(app.get(As::Token(&pat), "/api/me").await.status, 401);
}
