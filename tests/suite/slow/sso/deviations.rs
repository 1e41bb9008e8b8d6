//! Providers that deviate from the standards, or whose settings are wrong.

use crate::support::sso::provider::{CODE, document, parameter, tokens, unsigned};
use crate::support::sso::{CLIENT_SECRET, Setup};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::ADMIN;
use serde_json::json;

const EXPIRED: &str = "AADSTS7000222: expired";

fn rejection(status: u16, code: &str, description: &str) -> Script {
    let body = json!({"error": code, "error_description": description});
    Script::status(status).body(body.to_string())
}

async fn doctor(setup: &Setup) -> String {
    setup.relay.try_ctl_with(&["doctor"], &[]).await.stdout
}

#[tokio::test]
async fn secret_is_sent_unencoded_to_a_provider_that_does_not_decode_it() {
    let setup = Setup::start().await;
    let server = &setup.provider.server;
    let invite = setup.invite(ADMIN, "admin").await;

    for (path, expected_requests) in [(invite.as_str(), 2), ("/login", 1)] {
        let mut browser = setup.browser().await;
        let started = browser.start(path, &[]).await;
        let token = setup.provider.issue(&started, &json!({}));
        let unencoded = BASE64_STANDARD.encode(format!("hooks:{CLIENT_SECRET}"));
        server.clear();
        server.respond_with("/token", move |request| {
            if request.header("authorization") != Some(&format!("Basic {unencoded}")) {
                return rejection(403, "unauthorized_client", "");
            }
            tokens(&token)
        });

        browser.get(&started.callback()).await;
        assert!(browser.is_signed_in().await, "{path}");
        assert_eq!(server.requests_to("/token").len(), expected_requests);
    }
}

#[tokio::test]
async fn expired_secret_is_explained_to_administrators_only() {
    let setup = Setup::start().await;
    let server = &setup.provider.server;
    setup.ada().await;
    let description = format!("{EXPIRED}: {CLIENT_SECRET}");

    // `doctor` needs no sign-in to find it.
    server.respond("/token", rejection(401, "invalid_client", &description));
    let report = doctor(&setup).await;
    assert!(report.contains("AADSTS7000222"), "{report}");
    assert!(!report.contains(CLIENT_SECRET), "{report}");

    // This provider checks the code first, so only a real sign-in reveals it.
    server.respond_with("/token", move |request| {
        if parameter(&request.body, "code") != CODE {
            return rejection(400, "invalid_grant", "unknown code");
        }
        rejection(401, "invalid_client", &description)
    });
    let mut browser = setup.browser().await;
    let callback = browser.start("/login", &[]).await.callback();
    let page = setup
        .assert_rejected("expired", &mut browser, &callback)
        .await;
    assert!(
        page.contains("client_secret") && !page.contains(EXPIRED),
        "{page}"
    );

    let report = doctor(&setup).await;
    assert!(report.contains("AADSTS7000222"), "{report}");
    assert!(!report.contains(CLIENT_SECRET), "{report}");

    // A success ends the warning, and an unauthenticated client's invented code raises none.
    setup.sign_in("/login", &json!({})).await;
    server.respond("/token", rejection(400, "invalid_grant", "unknown code"));
    let callback = browser.start("/login", &[]).await.callback();
    browser.get(&callback).await;

    let status = setup.relay.get(ADMIN, "/api/oidc").await.json();
    assert!(
        status["problem"].is_null() && status["last_failure"].is_null(),
        "{status}"
    );
}

#[tokio::test]
async fn unused_members_may_have_any_type() {
    let setup = Setup::start().await;
    let server = &setup.provider.server;
    let mut browser = setup.browser().await;
    let started = browser
        .start(&setup.invite(ADMIN, "admin").await, &[])
        .await;

    let claims = json!({"phone_number": 5551234, "address": "London", "amr": "pwd", "email": null});
    let token = setup.provider.issue(&started, &claims);
    let response = json!({"id_token": token, "access_token": "access", "expires_in": "3599"});
    server.respond("/token", document(&response));
    let info = json!({"sub": "ada", "email": "ada@example.com", "phone_number": 5551234});
    server.respond("/userinfo", document(&info));

    let page = browser.get(&started.callback()).await;
    assert!(browser.is_signed_in().await, "{}", page.text());
}

#[tokio::test]
async fn rejected_id_token_is_explained() {
    let setup = Setup::start().await;
    let provider = &setup.provider;
    setup.ada().await;

    for (algorithm, changes, cause) in [
        ("HS256", json!({}), "RS256"),
        ("EdDSA", json!({"sub": 7}), "must be a string"),
        // The signature also covers the claims that decide nothing about validity.
        (
            "EdDSA",
            json!({"email": "mallory@example.com"}),
            "do not verify",
        ),
    ] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        let genuine = provider.issue(&started, &json!({"iat": 1, "exp": 4_000_000_000_u32}));
        let signature = genuine.rsplit('.').next().expect("a signature");

        let mut claims = provider.claims(&started, &changes);
        claims["iat"] = json!(1);
        claims["exp"] = json!(4_000_000_000_u32);
        let token = format!("{}.{signature}", unsigned(algorithm, "first", &claims));
        provider.server.respond("/token", tokens(&token));

        let page = setup
            .assert_rejected(cause, &mut browser, &started.callback())
            .await;
        assert!(page.contains(cause), "{page}");
    }

    // Glewlwyd responds like this if it signs with HS256.
    provider.server.respond("/keys", Script::status(403));
    let status = setup.relay.get(ADMIN, "/api/oidc").await.text();
    assert!(status.contains("change that to RS256"), "{status}");
}
