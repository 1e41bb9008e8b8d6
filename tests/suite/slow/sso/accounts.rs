//! Which account an identity gets, and for how long.

use crate::support::sso::Setup;
use crate::support::sso::browser::{Browser, authorization};
use crate::support::sso::provider::{Provider, document};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::ADMIN;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

/// The password of `Relay::user`.
const PASSWORD: &str = "a long enough phrase";
const CONNECTED: &str = "users where oidc_subject is not null";
/// What an administrator's reset of the only user's password does.
const RESET_PASSWORD: &str = "update users set password_hash = 'reset'; delete from sessions";

async fn with_password(setup: &Setup, name: &str) -> Browser {
    let mut browser = setup.browser().await;
    browser
        .post(
            "/login",
            &[
                ("email", &format!("{name}@example.com")),
                ("password", PASSWORD),
            ],
        )
        .await;
    browser
}

/// Creates Ada with a password, and connects her account. Returns her browser, her id and her
/// token.
async fn connected_ada(setup: &Setup) -> (Browser, String, String) {
    let (id, token) = setup.relay.user("ada", "admin", &[]).await;
    let mut browser = with_password(setup, "ada").await;

    let started = browser.start("/me", &[("password", PASSWORD)]).await;
    setup.provider.issue(&started, &json!({}));
    let page = browser.get(&started.callback()).await;
    assert_eq!(setup.count(CONNECTED).await, 1, "{}", page.text());
    assert_eq!(setup.count("audit where action = 'user.connect'").await, 1);
    (browser, id, token)
}

#[tokio::test]
async fn address_of_an_administrator_selects_no_account() {
    let setup = Setup::start().await;
    setup.ada().await;
    setup.relay.user("grace", "admin", &[]).await;
    let invite = setup.invite(ADMIN, "member").await;

    for email in ["ada@example.com", "grace@example.com", "Grace@Example.com"] {
        for (path, advice) in [("/login", "You have no account here"), (&invite, "onnect")] {
            let mut browser = setup.browser().await;
            let started = browser.start(path, &[]).await;
            setup.provider.issue(
                &started,
                &json!({"sub": "mallory", "email": email, "email_verified": true}),
            );

            let page = setup
                .assert_rejected(email, &mut browser, &started.callback())
                .await;
            assert!(page.contains(advice), "{page}");
        }
    }

    setup
        .sign_in(
            &invite,
            &json!({"sub": "mallory", "email": "mallory@example.com"}),
        )
        .await;
    let mut mallory = setup
        .sign_in(
            "/login",
            &json!({"sub": "mallory", "email": "ada@example.com"}),
        )
        .await;
    assert_eq!(mallory.get("/api/users").await.status, 403);
}

#[tokio::test]
async fn same_subject_of_another_issuer_selects_no_account() {
    let mut setup = Setup::start().await;
    setup.ada().await;

    let old = std::mem::replace(&mut setup.provider, Provider::on(Receiver::start().await));
    setup
        .reload(&old.server.url(""), &setup.provider.server.url(""))
        .await;
    let (_, page) = setup.visit("/login", &json!({})).await;

    assert!(
        page.text().contains("You have no account here"),
        "{}",
        page.text()
    );
}

#[tokio::test]
async fn address_comes_from_userinfo_of_the_same_subject_or_from_the_user() {
    let setup = Setup::start().await;
    setup.provider.server.respond(
        "/userinfo",
        document(&json!({"sub": "bob", "email": "bob@example.com"})),
    );

    let (mut ada, page) = setup
        .visit(&setup.invite(ADMIN, "admin").await, &json!({"email": null}))
        .await;
    assert_eq!(setup.count("users").await, 0);

    let page = ada.submit(&page, &[("email", "ada@example.com")]).await;
    let started = authorization(&page).unwrap_or_else(|| panic!("{}", page.text()));
    setup.provider.issue(&started, &json!({"email": null}));
    ada.get(&started.callback()).await;

    setup
        .sign_in(
            &setup.invite(ADMIN, "member").await,
            &json!({"sub": "bob", "email": null}),
        )
        .await;

    let users = setup
        .count("users where email = oidc_subject || '@example.com'")
        .await;
    assert_eq!(users, 2);
}

#[tokio::test]
async fn connecting_needs_the_password_the_same_session_and_an_unused_identity() {
    let setup = Setup::start().await;
    setup.ada().await;
    setup.relay.user("grace", "admin", &[]).await;
    let mut grace = with_password(&setup, "grace").await;
    let mut other = with_password(&setup, "grace").await;

    let wrong_password = grace
        .press("/me", &[("password", "a wrong password")])
        .await;
    assert!(authorization(&wrong_password).is_none());

    let wrong_csrf_token = grace
        .press("/me", &[("password", PASSWORD), ("csrf_token", "x")])
        .await;
    assert!(authorization(&wrong_csrf_token).is_none());

    for (case, session, subject) in [
        ("another session", &other, "grace"),
        ("used identity", &grace, "ada"),
    ] {
        let mut browser = grace.clone();
        let started = browser.start("/me", &[("password", PASSWORD)]).await;
        setup.provider.issue(&started, &json!({"sub": subject}));
        browser.cookies.extend(session.cookies.clone());

        setup
            .assert_rejected(case, &mut browser, &started.callback())
            .await;
        assert_eq!(setup.count(CONNECTED).await, 1, "{case}");
    }

    let started = grace.start("/me", &[("password", PASSWORD)]).await;
    setup.provider.issue(&started, &json!({"sub": "grace"}));
    grace.get(&started.callback()).await;
    assert!(grace.is_signed_in().await && !other.is_signed_in().await);

    let csrf = grace.csrf_token().await;
    let password_change = grace
        .post(
            "/me/password",
            &[("csrf_token", &csrf), ("new_password", PASSWORD)],
        )
        .await;
    assert!(
        password_change.status >= 400,
        "a password would outlast the removal at the provider"
    );
    assert!(!with_password(&setup, "grace").await.is_signed_in().await);
}

#[tokio::test]
async fn connecting_does_not_begin_if_a_reset_overtakes_the_password_check() {
    let setup = Setup::start().await;
    setup.relay.user("ada", "admin", &[]).await;
    let mut ada = with_password(&setup, "ada").await;

    let press = ada.press("/me", &[("password", PASSWORD)]);
    let page = setup.relay.db.overtake(press, RESET_PASSWORD).await;

    assert_eq!(page.status, 401);
    assert!(authorization(&page).is_none());
}

#[tokio::test]
async fn connecting_does_not_undo_a_reset_that_overtakes_the_callback() {
    let setup = Setup::start().await;
    setup.relay.user("ada", "admin", &[]).await;
    let mut ada = with_password(&setup, "ada").await;
    let started = ada.start("/me", &[("password", PASSWORD)]).await;
    setup.provider.issue(&started, &json!({}));

    let callback = started.callback();
    let db = &setup.relay.db;
    db.overtake(ada.get(&callback), RESET_PASSWORD).await;

    assert_eq!(setup.count(CONNECTED).await, 0);
    assert_eq!(setup.count("sessions").await, 0);
}

#[tokio::test]
async fn access_ends_without_a_recent_sign_in_at_the_provider() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let (mut ada, _, token) = connected_ada(&setup).await;
    let users = setup
        .count("users where verified_until - now() between '167 hours' and '168 hours'")
        .await;
    assert_eq!(users, 1);

    let unowned = json!({"name": "ci", "kind": "pat", "scopes": ["admin"]});
    let unowned = relay
        .call(&token, "POST", "/api/tokens", unowned)
        .await
        .json();
    let invite = relay
        .call(&token, "POST", "/api/invites", json!({"role": "admin"}))
        .await
        .json();
    let mut stream = relay.listen(&token, "one").await;

    relay
        .db
        .execute("update users set verified_until = now() + '1 hour'", &[])
        .await;
    relay
        .db
        .execute(
            "update sessions
             set last_used_at = now() - interval '6 days', expires_at = now() + '1 hour'",
            &[],
        )
        .await;
    assert!(ada.is_signed_in().await);
    let users = setup
        .count("users where verified_until > now() + '1 hour'")
        .await;
    assert_eq!(users, 0, "a session prolongs only itself");

    // In reality only time passes, so no trigger may announce the change.
    let expire = "set session_replication_role = replica; update users set verified_until = now()";
    relay
        .db
        .client()
        .await
        .batch_execute(expire)
        .await
        .expect("updated");

    assert!(!ada.is_signed_in().await);
    assert_eq!(relay.get(&token, "/api/me").await.status, 401);
    let stderr = relay
        .try_ctl_with(&["whoami"], &[("HOOKS_TOKEN", &token)])
        .await
        .stderr;
    assert!(stderr.contains("https://hooks.example.com"), "{stderr}");
    assert_eq!(relay.sign_up(&invite["code"], "mallory").await, 410);
    let response = relay
        .get(
            unowned["plaintext"].as_str().expect("a token"),
            "/api/users",
        )
        .await;
    assert_eq!(response.status, 200);
    stream.to_end(TIMEOUT).await;

    setup.sign_in("/login", &json!({})).await;
    assert_eq!(relay.get(&token, "/api/me").await.status, 200);
}

#[tokio::test]
async fn deactivation_and_a_reset_of_the_password_overrule_the_provider() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    relay.user("grace", "admin", &[]).await;
    let (_, id, _) = connected_ada(&setup).await;

    relay
        .ctl(&["users", "deactivate", "ada@example.com", "--yes"])
        .await;

    let mut browser = setup.browser().await;
    let started = browser.start("/login", &[]).await;
    setup.provider.issue(&started, &json!({}));
    setup
        .assert_rejected("deactivated", &mut browser, &started.callback())
        .await;

    let reset = relay
        .call(
            ADMIN,
            "POST",
            &format!("/api/users/{id}/reset-password"),
            json!({"new_password": PASSWORD}),
        )
        .await;

    let users = setup
        .count("users where oidc_subject is null and verified_until is null")
        .await;
    assert_eq!(users, 2, "{}", reset.text());
}

/// Checks that no password can be used to sign in or up, and that Ada cannot get one.
async fn assert_passwords_are_forbidden(setup: &Setup, ada: &mut Browser, ada_id: &str) {
    let relay = &setup.relay;
    let invite = setup.invite(ADMIN, "admin").await;
    let code = invite.split_once('=').expect("a code").1;
    let login = [("email", "grace@example.com"), ("password", PASSWORD)];
    let signup = [
        ("code", code),
        ("email", "bob@example.com"),
        ("name", "Bob"),
        ("password", PASSWORD),
    ];

    for (path, fields) in [("/login", &login[..]), ("/signup", &signup)] {
        let page = setup.browser().await.post(path, fields).await;
        assert_eq!(page.status, 403, "{path}");
    }

    let reset = format!("/api/users/{ada_id}/reset-password");
    let response = relay
        .call(ADMIN, "POST", &reset, json!({"new_password": PASSWORD}))
        .await;
    assert_eq!(response.status, 403);

    let csrf = ada.csrf_token().await;
    let fields = [("csrf_token", csrf.as_str()), ("new_password", PASSWORD)];
    assert_eq!(ada.post("/me/password", &fields).await.status, 403);
}

#[tokio::test]
async fn required_rejects_passwords_until_the_recovery() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let (mut ada, id, _) = connected_ada(&setup).await;
    let (_, token) = relay.user("grace", "admin", &[]).await;
    let mut grace = with_password(&setup, "grace").await;
    let her_invite = setup.invite(&token, "admin").await;
    let mut invited = setup.browser().await;
    let started = invited.start(&her_invite, &[]).await;
    let mut stream = relay.listen(&token, "one").await;

    setup.reload("required: false", "required: true").await;

    stream.to_end(TIMEOUT).await;
    assert!(ada.is_signed_in().await && !grace.is_signed_in().await);
    let rejected = relay.get(&token, "/api/me").await;
    assert!(
        rejected.status == 401 && rejected.text().contains("a link that connects"),
        "{}",
        rejected.text()
    );

    setup
        .provider
        .issue(&started, &json!({"sub": "bob", "email": "bob@example.com"}));
    setup
        .assert_rejected(
            "invite of an unconnected user",
            &mut invited,
            &started.callback(),
        )
        .await;

    assert_passwords_are_forbidden(&setup, &mut ada, &id).await;

    setup.provider.server.clear();
    setup.reload("required: true", "required: false").await;
    let link = relay
        .try_ctl_on_database(&["admin", "init", "--force"])
        .await
        .expect_success()
        .stdout;
    let rescue_code = json!(link.trim().split_once("code=").expect("a link").1);
    assert_eq!(relay.sign_up(&rescue_code, "rescue").await, 303);
    let mut rescue = with_password(&setup, "rescue").await;
    assert_eq!(rescue.get("/api/users").await.status, 200);

    assert!(ada.is_signed_in().await && !grace.is_signed_in().await);
    let her_code = json!(her_invite.split_once('=').expect("a code").1);
    assert_eq!(relay.sign_up(&her_code, "mallory").await, 410);
    assert!(with_password(&setup, "grace").await.is_signed_in().await);
    assert!(
        setup.provider.server.requests().is_empty(),
        "the recovery does not need the provider"
    );
}

#[tokio::test]
async fn required_returns_after_an_inspector_with_an_outdated_file() {
    let setup = Setup::start().await;
    let (_, token) = setup.relay.user("grace", "admin", &[]).await;
    let is_rejected = async || setup.relay.get(&token, "/api/me").await.status == 401;

    setup.reload("required: false", "required: true").await;
    until(TIMEOUT, "the policy", is_rejected).await;

    setup
        .relay
        .db
        .execute("update oidc_policy set required_issuer = null", &[])
        .await;
    until(TIMEOUT * 2, "the restored policy", is_rejected).await;
}

#[tokio::test]
async fn reset_of_a_password_needs_another_administrator_and_revives_no_invite() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let (_, id, token) = connected_ada(&setup).await;
    let invite = relay
        .call(&token, "POST", "/api/invites", json!({"role": "admin"}))
        .await
        .json();
    let reset = format!("/api/users/{id}/reset-password");
    let body = json!({"new_password": PASSWORD});

    let response = relay.call(&token, "POST", &reset, body.clone()).await;
    assert_eq!(response.status, 403);

    relay
        .db
        .execute("update users set verified_until = now()", &[])
        .await;
    assert_eq!(relay.call(ADMIN, "POST", &reset, body).await.status, 204);
    assert_eq!(relay.sign_up(&invite["code"], "mallory").await, 410);
}

#[tokio::test]
async fn another_identity_ends_the_tokens_and_invites_of_the_previous_one() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let (_, id, token) = connected_ada(&setup).await;
    let invite = relay
        .call(&token, "POST", "/api/invites", json!({"role": "admin"}))
        .await
        .json();

    for (subject, status) in [("ada", 200), ("another", 401)] {
        let link = relay
            .call(
                ADMIN,
                "POST",
                &format!("/api/users/{id}/connect-link"),
                json!({}),
            )
            .await
            .json();
        let path = format!("/signup?code={}", link["code"].as_str().expect("a code"));
        setup.sign_in(&path, &json!({"sub": subject})).await;
        assert_eq!(
            relay.get(&token, "/api/me").await.status,
            status,
            "{subject}"
        );
    }

    assert_eq!(relay.sign_up(&invite["code"], "mallory").await, 410);
}

#[tokio::test]
async fn doctor_suggests_no_connecting_while_the_issuer_is_wrong() {
    let setup = Setup::start().await;
    setup.relay.user("grace", "admin", &[]).await;
    setup
        .provider
        .describe(&json!({"issuer": "https://other.example.com"}));

    let doctor = setup.relay.try_ctl_with(&["doctor"], &[]).await.stdout;

    assert!(
        doctor.contains("deactivate EMAIL") && !doctor.contains("connect EMAIL"),
        "{doctor}"
    );
}

#[tokio::test]
async fn link_of_an_administrator_connects_an_account_once() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let (_, token) = relay.user("grace", "admin", &[]).await;

    let doctor = relay.try_ctl_with(&["doctor"], &[]).await.stdout;
    assert!(doctor.contains("grace@example.com"), "{doctor}");

    let link = relay
        .ctl(&["users", "connect", "grace@example.com"])
        .await
        .stdout;
    let path = link
        .trim()
        .strip_prefix("https://hooks.example.com")
        .expect("a link");
    relay
        .sign_up(
            &json!(path.split_once("code=").expect("a code").1),
            "mallory",
        )
        .await;

    setup.reload("required: false", "required: true").await;
    setup.sign_in(path, &json!({"sub": "grace"})).await;
    assert_eq!(setup.count("users").await, 1, "the link creates no account");
    assert_eq!(relay.get(&token, "/api/me").await.status, 200);

    let mut late = setup.browser().await;
    assert!(late.get(path).await.text().contains("already used"));
    let (_, code) = path.split_once("code=").expect("a code");
    assert!(authorization(&late.post("/login/oidc", &[("code", code)]).await).is_none());
}
