//! Tests sign-in, sessions and the protection of both.

use crate::support::sign_in::{exhaust_limits, sign_in_with, without_form_keys};
use crate::support::test_app::{As, MANUAL, PASSWORD, RESET_PASSWORDS, TestApp};
use hooks_core::service::Addresses;

#[tokio::test]
async fn sign_ins_beyond_the_limit_do_not_fill_the_audit_log() {
    let app = TestApp::open().await;
    let sign_in = async || {
        app.try_sign_in("ada@example.com", "guess guess guess", &[])
            .await
            .status
    };

    for _ in 0..100 {
        if sign_in().await == 429 {
            break;
        }
    }

    // No attempt is regained, however slow the machine is.
    app.db
        .execute(
            "update rate_limits set full_at = full_at + interval '1 hour'",
            &[],
        )
        .await;
    for _ in 0..5 {
        assert_eq!(sign_in().await, 429);
    }

    let rows = app
        .db
        .query(
            "select id from audit where details->>'reason' = 'rate_limited'",
            &[],
        )
        .await;
    assert_eq!(rows.len(), 1);
}

#[tokio::test]
async fn password_guessing_is_limited_per_address_across_accounts_and_instances() {
    let app = TestApp::open_with("trusted_proxies: [127.0.0.1]").await;
    let running = hooks_inspector::app::build(
        crate::support::test_app::config(&app.db, "trusted_proxies: [127.0.0.1]"),
        &Addresses::free(),
        &MANUAL,
        Default::default(),
    )
    .expect("a second instance");
    let second = TestApp {
        db: hooks_testkit::db::TestDb::create().await,
        running,
        began: app.began,
    };

    let mut tried = 0;
    let mut rejected = 0;
    // On a slow machine, attempts are regained meanwhile, so more than 20 may succeed.
    while rejected < 3 && tried < 100 {
        let email = format!("user{tried}@example.com");
        let headers = [("X-Forwarded-For", "198.51.100.7")];
        let instance = if tried % 2 == 0 { &app } else { &second };
        let response = instance
            .try_sign_in(&email, "guess guess guess", &headers)
            .await;
        rejected += usize::from(response.status == 429);
        tried += 1;
    }

    assert!(rejected == 3, "{rejected} of {tried} were refused");

    let other = [("X-Forwarded-For", "198.51.100.8")];
    let response = app
        .try_sign_in("x@example.com", "guess guess guess", &other)
        .await;
    assert_eq!(response.status, 401);
}

/// Signs in with a new browser, and returns the cookie that outlasts its session.
async fn known_browser(app: &TestApp, email: &str) -> String {
    let response = sign_in_with(app, "a=1", email, PASSWORD).await;
    let cookie = String::from_utf8_lossy(response.head.header_all("set-cookie")[1]).into_owned();
    assert!(
        cookie.starts_with("hooks_browser_") && cookie.contains("HttpOnly"),
        "{cookie}"
    );
    cookie.split(';').next().expect("a cookie").to_owned()
}

#[tokio::test]
async fn wrong_passwords_do_not_lock_out_a_known_browser() {
    const ADA: &str = "ada@example.com";
    let app = TestApp::open().await;
    app.user("admin", ADA, &[]).await;
    app.user("member", "eve@example.com", &["alpha"]).await;
    let laptop = known_browser(&app, ADA).await;
    let phone = known_browser(&app, ADA).await;
    let eves = known_browser(&app, "eve@example.com").await;

    let response = sign_in_with(&app, "a=1", ADA, "guess guess guess").await;
    assert_eq!(response.status, 401);
    exhaust_limits(&app).await;

    let (name, _) = laptop.split_once('=').expect("a name");
    let (_, eves_secret) = eves.split_once('=').expect("a secret");
    for cookie in ["a=1", &eves, &format!("{name}={eves_secret}")] {
        assert_eq!(
            sign_in_with(&app, cookie, ADA, PASSWORD).await.status,
            429,
            "{cookie}"
        );
    }

    let response = app
        .send(As::Nobody, "GET", "/api/me", &[("Cookie", &laptop)], b"")
        .await;
    assert_eq!(response.status, 401);

    // A stolen cookie allows eight guesses, and one more per minute. It locks out no other browser.
    let mut guesses = 0;
    while sign_in_with(&app, &phone, ADA, "guess guess guess")
        .await
        .status
        == 401
    {
        guesses += 1;
        assert!(guesses < 15);
    }
    assert!(guesses >= 8, "{guesses}");

    exhaust_limits(&app).await;
    assert_eq!(sign_in_with(&app, &phone, ADA, PASSWORD).await.status, 429);
    let response = sign_in_with(&app, &laptop, ADA, PASSWORD).await;

    // A new password makes the other browsers unknown.
    let mut ada = app.browser(&response).await;
    ada.cookie = format!("{}; {laptop}", ada.cookie);
    let new = "another long phrase";
    let change = [("current_password", PASSWORD), ("new_password", new)];
    let changed = app.form(Some(&ada), "/me/password", &change).await;
    assert_eq!(changed.status, 303, "{}", changed.text());

    app.db
        .execute(
            "delete from rate_limits where key like 'login-browser%'",
            &[],
        )
        .await;
    assert_eq!(sign_in_with(&app, &phone, ADA, new).await.status, 429);
    assert_eq!(sign_in_with(&app, &laptop, ADA, new).await.status, 303);
}

#[tokio::test]
async fn wrong_password_and_unknown_account_get_the_same_response() {
    let app = TestApp::open().await;
    app.user("admin", "ada@example.com", &[]).await;

    let mut texts = Vec::new();
    for email in ["ada@example.com", "nobody@example.com"] {
        let response = app.try_sign_in(email, "wrong wrong wrong", &[]).await;
        assert_eq!(response.status, 401);
        texts.push(without_form_keys(&response).replace(email, ""));
    }

    assert_eq!(texts[0], texts[1]);
    let rejected: Vec<_> = app
        .audited()
        .await
        .into_iter()
        .filter(|(_, outcome)| outcome == "rejected")
        .collect();
    assert_eq!(rejected.len(), 2, "{rejected:?}");
}

#[tokio::test]
async fn sign_in_replaces_a_planted_session() {
    let app = TestApp::open().await;
    let first = app.user("admin", "ada@example.com", &[]).await;

    // The browser sends a session cookie that an attacker may have planted. Signing in must create
    // a new session and end that one.
    let response = sign_in_with(&app, &first.cookie, "ada@example.com", PASSWORD).await;

    let second = app.browser(&response).await;
    assert_ne!(first.cookie, second.cookie);
    assert_eq!(app.get(As::Browser(&first), "/api/me").await.status, 401);
    assert_eq!(app.get(As::Browser(&second), "/api/me").await.status, 200);

    // Invented ids and secrets do not work either.
    let invented = format!("hooks_session={}.{}", uuid::Uuid::new_v4(), "A".repeat(43));
    let response = app
        .send(As::Nobody, "GET", "/api/me", &[("Cookie", &invented)], b"")
        .await;
    assert_eq!(response.status, 401);

    let (id, _) = second.cookie.split_once('.').expect("id and secret");
    let guessed = format!("{id}.{}", "A".repeat(43));
    let response = app
        .send(As::Nobody, "GET", "/api/me", &[("Cookie", &guessed)], b"")
        .await;
    assert_eq!(response.status, 401);
}

#[tokio::test]
async fn sign_in_fails_if_a_reset_or_deactivation_overtakes_it() {
    let deactivate = "select from users for update; update users set deactivated_at = now()";

    for change in [RESET_PASSWORDS, deactivate] {
        let app = TestApp::open().await;
        app.user("member", "mem@example.com", &["alpha"]).await;
        app.db.execute("delete from sessions", &[]).await;

        let sign_in = app.try_sign_in("mem@example.com", PASSWORD, &[]);
        let response = app.db.overtake(sign_in, change).await;

        assert_eq!(response.status, 401, "{change}");
        assert!(app.db.query("select from sessions", &[]).await.is_empty());
        let rejection = ("session.create".to_owned(), "rejected".to_owned());
        assert!(app.audited().await.contains(&rejection));
    }
}
