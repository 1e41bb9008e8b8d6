//! Tests sign-in, sessions and the protection of both.

use crate::support::sign_in::{exhaust_limits, sign_in_with};
use crate::support::test_app::{As, PASSWORD, TestApp};
use hooks_testkit::http::exchange;
use serde_json::json;

#[tokio::test]
async fn invited_user_signs_in_and_out() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let me = app.get(As::Browser(&ada), "/api/me").await;
    assert_eq!(me.status, 200);
    assert_eq!(me.json()["email"], "ada@example.com");
    assert_eq!(me.json()["held_scopes"], json!(["account", "admin"]));

    let out = app.form(Some(&ada), "/logout", &[]).await;
    assert_eq!(out.status, 303);
    assert!(
        out.header("set-cookie")
            .is_some_and(|cookie| cookie.contains("Max-Age=0"))
    );
    assert_eq!(app.get(As::Browser(&ada), "/api/me").await.status, 401);

    let audited = app.audited().await;
    for action in [
        "invite.create",
        "invite.consume",
        "user.create",
        "session.create",
        "session.delete",
    ] {
        assert!(
            audited.contains(&(action.to_owned(), "done".to_owned())),
            "{action} in {audited:?}"
        );
    }
}

#[tokio::test]
async fn session_cookie_is_restricted_to_this_site() {
    let app = TestApp::open_with("trusted_proxies: [127.0.0.1]").await;
    app.user("admin", "ada@example.com", &[]).await;

    let plain = app.try_sign_in("ADA@example.com ", PASSWORD, &[]).await;
    let cookie = plain.header("set-cookie").expect("a cookie").to_owned();
    for part in ["HttpOnly", "SameSite=Lax", "Path=/", "Max-Age=2592000"] {
        assert!(cookie.contains(part), "{cookie}");
    }
    assert!(!cookie.contains("Secure"), "{cookie}");

    let headers = [("X-Forwarded-Proto", "https")];
    let behind_tls = app.try_sign_in("ada@example.com", PASSWORD, &headers).await;
    assert!(
        behind_tls
            .header("set-cookie")
            .is_some_and(|cookie| cookie.contains("Secure"))
    );
    assert!(behind_tls.header("strict-transport-security").is_some());
}

/// Cookies ignore ports, so browsers also send those of every other application on `localhost`.
#[tokio::test]
async fn malformed_cookie_of_another_application_signs_nobody_out() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let head = format!("GET /api/me HTTP/1.1\r\nHost: {}\r\n", app.address());

    for foreign in [
        &b"name=Ren\xe9"[..],
        b"no_value",
        b"=no_name",
        b"",
        b"a=%ff%",
        b"a=\"open",
        br#"settings={"a": [1, 2]}"#,
        b"hooks%5Fsession=other",
    ] {
        let cookies = [foreign, ada.cookie.as_bytes(), foreign].join(&b"; "[..]);
        let request = [head.as_bytes(), b"Cookie: ", &cookies, b"\r\n\r\n"].concat();

        let response = exchange(app.address(), &request).await;

        assert_eq!(response.status, 200, "{}", foreign.escape_ascii());
    }
}

#[tokio::test]
async fn password_guessing_is_limited_per_account_across_addresses() {
    let app = TestApp::open_with("trusted_proxies: [127.0.0.1]").await;
    app.user("admin", "ada@example.com", &[]).await;

    let mut statuses = Vec::new();
    for n in 0..12 {
        let address = format!("203.0.113.{n}");
        let headers = [("X-Forwarded-For", address.as_str())];
        let guess = format!("guess number {n}");
        let response = app.try_sign_in("ada@example.com", &guess, &headers).await;
        statuses.push(response.status);
    }

    assert_eq!(statuses[..8], [401; 8], "{statuses:?}");
    assert_eq!(statuses[8..], [429; 4], "{statuses:?}");

    // Even the right password is rejected, so an attacker cannot tell a correct guess.
    let right = app.try_sign_in("ada@example.com", PASSWORD, &[]).await;
    assert_eq!(right.status, 429);
    assert!(right.text().contains("many attempts; retry in"));

    // After a minute, one more attempt is allowed.
    app.db
        .execute(
            "update rate_limits set full_at = full_at - interval '61 seconds'",
            &[],
        )
        .await;
    let later = app.try_sign_in("ada@example.com", PASSWORD, &[]).await;
    assert_eq!(later.status, 303, "{}", later.text());
}

#[tokio::test]
async fn sessions_expire_and_are_extended_by_use() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let response = app.get(As::Browser(&ada), "/api/me").await;
    assert!(response.header("set-cookie").is_none());

    let age_session = "update sessions
        set last_used_at = now() - interval '2 hours', expires_at = now() + interval '1 hour'";
    app.db.execute(age_session, &[]).await;
    // An open page that loads its parts again, or waits for new events, is not a user.
    for header in [("X-Hooks-Refresh", "1"), ("Accept", "text/event-stream")] {
        let response = app
            .send(As::Browser(&ada), "GET", "/api/me", &[header], b"")
            .await;
        assert_eq!(response.status, 200, "{header:?}");
        assert_eq!(response.header("set-cookie"), None, "{header:?}");
    }

    let used = app.get(As::Browser(&ada), "/api/me").await;
    assert!(
        used.header("set-cookie")
            .is_some_and(|cookie| cookie.contains("Max-Age=2592000")),
        "the cookie is renewed"
    );

    app.db
        .execute("update sessions set expires_at = now()", &[])
        .await;
    assert_eq!(app.get(As::Browser(&ada), "/api/me").await.status, 401);
}

#[tokio::test]
async fn unknown_host_names_are_rejected() {
    let app = TestApp::open_with("inspector: {hosts: [hooks.example.com]}").await;
    let token = app.admin_token().await;

    for (host, status) in [
        ("hooks.example.com", 200),
        ("localhost:8082", 200),
        ("[::1]", 200),
        ("attacker.example", 421),
        ("localhost.attacker.example", 421),
        ("hooks.example.com@attacker.example", 400),
    ] {
        let response = app
            .send(
                As::Token(&token),
                "GET",
                "/api/tokens",
                &[("Host", host)],
                b"",
            )
            .await;
        assert_eq!(response.status, status, "{host}: {}", response.text());
    }
}

#[tokio::test]
async fn oversized_and_malformed_bodies_are_rejected() {
    let app = TestApp::open().await;
    let token = app.admin_token().await;
    let json = [("Content-Type", "application/json")];

    let long = vec![b' '; 70_000];
    let response = app
        .send(As::Token(&token), "POST", "/api/tokens", &json, &long)
        .await;
    assert_eq!(response.status, 413);

    let response = app
        .send(As::Nobody, "POST", "/api/auth/device/start", &json, &long)
        .await;
    assert_eq!(response.status, 413);

    let response = app
        .send(
            As::Token(&token),
            "POST",
            "/api/tokens",
            &json,
            b"{\"name\":",
        )
        .await;
    assert_eq!(response.status, 400);
    assert_eq!(response.json()["error"]["code"], "invalid");

    let response = app
        .send(As::Token(&token), "POST", "/api/tokens", &json, b"[1]")
        .await;
    assert_eq!(response.status, 400);
    assert!(!response.text().contains("NewToken"), "{}", response.text());

    let form = [("Content-Type", "text/plain")];
    let response = app
        .send(As::Token(&token), "POST", "/api/tokens", &form, b"{}x")
        .await;
    assert_eq!(response.status, 415);

    let nul = json!({"name": "a\0b", "scopes": ["alpha"]}).to_string();
    let response = app
        .send(
            As::Token(&token),
            "POST",
            "/api/tokens",
            &json,
            nul.as_bytes(),
        )
        .await;
    assert_eq!(response.status, 400);
}

#[tokio::test]
async fn responses_have_security_headers_and_a_request_id() {
    let app = TestApp::open().await;

    let response = app
        .send(
            As::Nobody,
            "GET",
            "/api/tokens",
            &[("X-Request-Id", "mine-1")],
            b"",
        )
        .await;

    assert_eq!(response.status, 401);
    assert_eq!(response.header("x-request-id"), Some("mine-1"));
    assert_eq!(response.json()["error"]["request_id"], "mine-1");
    assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
    let policy = response
        .header("content-security-policy")
        .expect("a policy");
    assert!(
        policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
        "{policy}"
    );
}

/// Polls a pairing, and returns the status.
async fn poll(app: &TestApp, device_code: &serde_json::Value) -> u16 {
    let body = json!({"device_code": device_code});
    app.call(As::Nobody, "POST", "/api/auth/device/poll", body)
        .await
        .status
}

#[tokio::test]
async fn unauthenticated_clients_do_not_block_a_sign_up_or_the_polls_of_a_pairing() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let invite = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/invites",
            json!({"role": "admin", "sources": []}),
        )
        .await
        .json();
    let started = app
        .call(
            As::Nobody,
            "POST",
            "/api/auth/device/start",
            json!({"scopes": ["alpha"]}),
        )
        .await
        .json();

    let guess = json!("A".repeat(43));
    assert_eq!(poll(&app, &guess).await, 404);

    let response = sign_in_with(&app, "a=1", "ada@example.com", "guess guess guess").await;
    assert_eq!(response.status, 401);

    exhaust_limits(&app).await;
    assert_eq!(poll(&app, &guess).await, 429);
    assert!(poll(&app, &started["device_code"]).await < 300);

    let response = app
        .sign_up(&invite["code"], "ada@example.com", PASSWORD)
        .await;
    assert_eq!(response.status, 303);
    assert_eq!(response.head.header_all("set-cookie").len(), 2);
}
