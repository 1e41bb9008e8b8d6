//! Tests pairing a command line with an account.

use crate::support::test_app::{As, Browser, PASSWORD, RESET_PASSWORDS, TestApp};
use serde_json::{Value, json};

async fn start(app: &TestApp, body: Value) -> Value {
    let response = app
        .call(As::Nobody, "POST", "/api/auth/device/start", body)
        .await;
    assert_eq!(response.status, 200, "{}", response.text());
    response.json()
}

async fn poll(app: &TestApp, pairing: &Value) -> (u16, Value) {
    let response = app
        .call(
            As::Nobody,
            "POST",
            "/api/auth/device/poll",
            json!({"device_code": pairing["device_code"]}),
        )
        .await;
    (response.status, response.json())
}

async fn approve(
    app: &TestApp,
    browser: &Browser,
    pairing: &Value,
    password: &str,
    scopes: &[&str],
) -> u16 {
    let code = pairing["user_code"].as_str().expect("a code");
    let mut fields = vec![("user_code", code), ("password", password)];
    fields.extend(scopes.iter().map(|scope| ("granted_scopes", *scope)));
    app.form(Some(browser), "/device", &fields).await.status
}

#[tokio::test]
async fn paired_command_line_gets_the_granted_scopes() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let pairing = start(&app, json!({"scopes": ["alpha"], "admin": true})).await;
    assert_eq!(pairing["interval"], 5);
    assert_eq!(pairing["expires_in"], 900);
    assert!(
        pairing["verification_uri"]
            .as_str()
            .is_some_and(|uri| uri.ends_with("/device"))
    );
    assert_eq!(
        poll(&app, &pairing).await,
        (202, json!({"status": "pending"}))
    );

    assert_eq!(
        approve(&app, &ada, &pairing, "wrong", &["alpha"]).await,
        401
    );
    assert_eq!(approve(&app, &ada, &pairing, PASSWORD, &[]).await, 400);
    assert_eq!(
        approve(&app, &ada, &pairing, PASSWORD, &["beta"]).await,
        403
    );

    assert_eq!(
        approve(&app, &ada, &pairing, PASSWORD, &["alpha"]).await,
        303
    );
    assert_eq!(
        approve(&app, &ada, &pairing, PASSWORD, &["alpha"]).await,
        409
    );

    let (status, token) = poll(&app, &pairing).await;
    assert_eq!(status, 200);
    assert_eq!(token["scopes"], json!(["alpha"]));
    assert_eq!(token["name"], "device-pairing");
    assert_eq!(poll(&app, &pairing).await.0, 410);

    let text = token["token"].as_str().expect("a token");
    assert_eq!(app.get(As::Token(text), "/api/tokens").await.status, 403);

    let leaks: i64 = app
        .db
        .query_one(
            "select count(*) from pairings p where p::text like '%' || $1 || '%'",
            &[&text],
        )
        .await
        .get(0);
    assert_eq!(leaks, 0);
}

#[tokio::test]
async fn concurrent_polls_fetch_only_one_token() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let pairing = start(&app, json!({})).await;
    assert_eq!(
        approve(&app, &ada, &pairing, PASSWORD, &["account"]).await,
        303
    );

    let ((first_status, first_body), (second_status, second_body)) =
        tokio::join!(poll(&app, &pairing), poll(&app, &pairing));

    let mut statuses = [first_status, second_status];
    statuses.sort();
    assert_eq!(statuses, [200, 410]);

    let token = if first_status == 200 {
        first_body
    } else {
        second_body
    };
    let text = token["token"].as_str().expect("a token");
    assert_eq!(
        app.get(As::Token(text), "/api/me").await.json()["email"],
        "ada@example.com"
    );
}

#[tokio::test]
async fn user_cannot_grant_scopes_they_lack() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let pairing = start(&app, json!({"scopes": ["alpha", "beta"], "admin": true})).await;

    assert_eq!(
        approve(&app, &member, &pairing, PASSWORD, &["admin"]).await,
        403
    );
    assert_eq!(
        approve(&app, &member, &pairing, PASSWORD, &["beta"]).await,
        403
    );

    let code = pairing["user_code"].as_str().expect("a code");
    let fields = [("user_code", code), ("action", "deny")];
    assert_eq!(
        app.form(Some(&member), "/device", &fields).await.status,
        303
    );
    assert_eq!(poll(&app, &pairing).await.0, 403);
}

#[tokio::test]
async fn pairing_codes_expire() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let pairing = start(&app, json!({})).await;

    app.db
        .execute("update pairings set expires_at = now()", &[])
        .await;

    assert_eq!(poll(&app, &pairing).await.0, 410);
    assert_eq!(
        approve(&app, &ada, &pairing, PASSWORD, &["account"]).await,
        410
    );
    assert_eq!(poll(&app, &json!({"device_code": "x"})).await.0, 404);
}

#[tokio::test]
async fn approved_pairing_that_nobody_fetched_expires() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let pairing = start(&app, json!({})).await;
    let status = approve(&app, &ada, &pairing, PASSWORD, &["account"]).await;
    assert_eq!(status, 303);

    let expire = "update pairings set expires_at = now()";
    app.db.execute(expire, &[]).await;

    let (status, body) = poll(&app, &pairing).await;
    assert_eq!(status, 410);
    assert_eq!(body["error"]["code"], "expired");
}

#[tokio::test]
async fn approval_fails_if_a_reset_overtakes_it() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let pairing = start(&app, json!({})).await;

    let approval = approve(&app, &ada, &pairing, PASSWORD, &["account"]);
    assert_eq!(app.db.overtake(approval, RESET_PASSWORDS).await, 401);

    assert_eq!(poll(&app, &pairing).await.0, 202);
}
