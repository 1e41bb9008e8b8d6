//! Tests the API for tokens.

use crate::support::test_app::{As, TestApp};
use hooks_testkit::TIMEOUT;
use serde_json::json;

#[tokio::test]
async fn administrator_creates_lists_and_revokes_tokens() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    let created = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/tokens",
            json!({"name": "ci", "scopes": ["alpha, beta", "nosuch"]}),
        )
        .await;
    assert_eq!(created.status, 201, "{}", created.text());
    let created = created.json();
    assert_eq!(created["scopes"], json!(["alpha", "beta", "nosuch"]));
    assert_eq!(created["kind"], "listener");
    assert_eq!(created["unknown_sources"], json!(["nosuch"]));
    assert!(
        created["plaintext"]
            .as_str()
            .is_some_and(|text| text.starts_with("hk_"))
    );

    let list = app.get(As::Token(&admin), "/api/tokens").await.json();
    assert_eq!(list["items"][0]["name"], "ci");
    assert!(
        !list
            .to_string()
            .contains(created["plaintext"].as_str().expect("text"))
    );

    let id = created["id"].as_str().expect("an id");
    let revoke = format!("/api/tokens/{id}/revoke");
    let response = app
        .call(As::Token(&admin), "POST", &revoke, json!(null))
        .await;
    assert_eq!(response.status, 204);

    let response = app
        .call(As::Token(&admin), "POST", &revoke, json!(null))
        .await;
    assert_eq!(response.status, 404);

    let list = app.get(As::Token(&admin), "/api/tokens").await.json();
    assert!(!list.to_string().contains(id));
    let list = app
        .get(As::Token(&admin), "/api/tokens?include_revoked=1")
        .await
        .json();
    assert!(list.to_string().contains(id));
}

#[tokio::test]
async fn token_pages_are_linked() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    for n in 0..5 {
        app.token("listener", &[&format!("s{n}")], None).await;
    }

    let mut path = "/api/tokens?limit=2".to_owned();
    let mut seen = Vec::new();
    loop {
        let page = app.get(As::Token(&admin), &path).await.json();
        let names = page["items"].as_array().expect("a list").iter();
        seen.extend(names.map(|token| token["name"].as_str().unwrap_or_default().to_owned()));
        match page["next"].as_str() {
            Some(next) => path = next.to_owned(),
            None => break,
        }
    }

    assert_eq!(
        seen,
        [
            "listener s4",
            "listener s3",
            "listener s2",
            "listener s1",
            "listener s0",
            "pat admin"
        ]
    );

    let response = app.get(As::Token(&admin), "/api/tokens?cursor=x").await;
    assert_eq!(response.status, 400);

    let response = app.get(As::Token(&admin), "/api/tokens?limit=501").await;
    assert_eq!(response.status, 400);

    let response = app.get(As::Token(&admin), "/api/tokens?nosuch=1").await;
    assert_eq!(response.status, 400);
}

#[tokio::test]
async fn repeated_request_with_an_idempotency_key_creates_once() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let headers = [
        ("Content-Type", "application/json"),
        ("Idempotency-Key", "k-1"),
    ];
    let body = json!({"name": "once", "scopes": ["alpha"]}).to_string();

    let first = app
        .send(
            As::Token(&admin),
            "POST",
            "/api/tokens",
            &headers,
            body.as_bytes(),
        )
        .await;
    let second = app
        .send(
            As::Token(&admin),
            "POST",
            "/api/tokens",
            &headers,
            body.as_bytes(),
        )
        .await;

    assert_eq!(first.status, 201, "{}", second.text());
    assert_eq!(second.status, 201, "{}", second.text());
    assert_eq!(first.json(), second.json());
    assert_eq!(second.header("idempotent-replayed"), Some("true"));

    let other = json!({"name": "other", "scopes": ["alpha"]}).to_string();
    let mismatch = app
        .send(
            As::Token(&admin),
            "POST",
            "/api/tokens",
            &headers,
            other.as_bytes(),
        )
        .await;
    assert_eq!(mismatch.status, 422);
    assert_eq!(mismatch.json()["error"]["code"], "idempotency_mismatch");

    // The same key of another caller is independent, and the stored response is encrypted.
    let somebody = app.admin_token().await;
    let third = app
        .send(
            As::Token(&somebody),
            "POST",
            "/api/tokens",
            &headers,
            body.as_bytes(),
        )
        .await;
    assert_ne!(first.json()["id"], third.json()["id"]);
    let count: i64 = app
        .db
        .query_one("select count(*) from tokens where name = 'once'", &[])
        .await
        .get(0);
    assert_eq!(count, 2);

    let text = first.json()["plaintext"]
        .as_str()
        .expect("text")
        .as_bytes()
        .to_vec();
    let leaks: i64 = app
        .db
        .query_one(
            "select count(*) from idempotency_keys where position($1 in response) > 0",
            &[&text],
        )
        .await
        .get(0);
    assert_eq!(leaks, 0);
}

fn new_token(scopes: serde_json::Value, kind: &str) -> serde_json::Value {
    json!({"name": "t", "scopes": scopes, "kind": kind})
}

#[tokio::test]
async fn user_cannot_create_tokens_with_scopes_they_lack() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let path = "/api/me/tokens";

    for (scopes, kind, status) in [
        (json!(["alpha"]), "listener", 201),
        (json!(["beta"]), "listener", 403),
        (json!(["alpha"]), "publish", 403),
        (json!(["admin"]), "pat", 403),
        (json!([]), "pat", 400),
        (json!(["alpha"]), "bearer", 400),
    ] {
        let response = app
            .call(
                As::Browser(&member),
                "POST",
                path,
                new_token(scopes.clone(), kind),
            )
            .await;
        assert_eq!(
            response.status,
            status,
            "{scopes} {kind}: {}",
            response.text()
        );
    }

    let pat = app
        .call(
            As::Browser(&admin),
            "POST",
            path,
            new_token(json!(["account"]), "pat"),
        )
        .await
        .json();

    // A personal token without `admin` cannot create one that has it.
    let pat = pat["plaintext"].as_str().expect("text");
    let response = app
        .call(
            As::Token(pat),
            "POST",
            path,
            new_token(json!(["admin"]), "pat"),
        )
        .await;
    assert_eq!(response.status, 403);

    let response = app
        .call(
            As::Token(pat),
            "POST",
            path,
            new_token(json!(["beta"]), "listener"),
        )
        .await;
    assert_eq!(response.status, 201);
}

#[tokio::test]
async fn revocation_notifies_the_subscribe_service() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let target = hooks_postgres::DatabaseTarget::parse(&hooks_core::Secret::from(app.db.url()))
        .expect("a URL");
    let (mut hints, _state) = hooks_postgres::listen(target, "test");
    assert_eq!(
        hints.recv().await,
        Some(hooks_core::db::ChangeHint::Everything)
    );

    let created = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/tokens",
            json!({"name": "x", "scopes": ["alpha"]}),
        )
        .await
        .json();
    let path = format!(
        "/api/tokens/{}/revoke",
        created["id"].as_str().expect("an id")
    );
    let response = app
        .call(As::Token(&admin), "POST", &path, json!(null))
        .await;
    assert_eq!(response.status, 204);

    let hint = tokio::time::timeout(TIMEOUT, hints.recv()).await;
    assert_eq!(hint, Ok(Some(hooks_core::db::ChangeHint::Tokens)));
}
