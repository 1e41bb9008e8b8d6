//! What the inspector accepts from a provider and from a returning browser.

use crate::support::sso::browser::{Browser, authorization};
use crate::support::sso::provider::{CODE, DISCOVERY, new_key, parameter, signed, tokens};
use crate::support::sso::{CLIENT_SECRET, Setup};
use crate::support::store_event;
use hooks_testkit::http::get;
use hooks_testkit::process::Launch;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::relay::{ADMIN, KEYS, Program};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn client_secret_is_in_the_body_if_the_provider_accepts_only_that() {
    let setup = Setup::start().await;
    setup
        .provider
        .describe(&json!({"token_endpoint_auth_methods_supported": ["client_secret_post"]}));

    setup.ada().await;

    assert_eq!(
        parameter(
            &setup.provider.server.requests_to("/token")[0].body,
            "client_secret"
        ),
        CLIENT_SECRET
    );
}

#[tokio::test]
async fn new_key_is_fetched_but_not_for_every_token() {
    let setup = Setup::start().await;
    let provider = &setup.provider;
    let key = new_key();
    setup.ada().await;
    provider.publish(&key, "second");

    for id in ["second", "invented"] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        provider.server.respond(
            "/token",
            tokens(&signed(&key, id, &provider.claims(&started, &json!({})))),
        );

        browser.get(&started.callback()).await;
        assert_eq!(browser.is_signed_in().await, id == "second", "{id}");
    }

    assert_eq!(provider.server.requests_to("/keys").len(), 2);
}

#[tokio::test]
async fn new_key_is_fetched_although_no_id_announces_it() {
    let mut setup = Setup::start().await;
    setup.ada().await;

    setup.provider.key = new_key();
    setup.provider.publish(&setup.provider.key, "first");

    setup.sign_in("/login", &json!({})).await;
}

#[tokio::test]
async fn token_endpoint_can_neither_redirect_nor_send_too_much() {
    let setup = Setup::start().await;
    let server = &setup.provider.server;
    setup.ada().await;

    for status in [302, 307] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        server.respond(
            "/token",
            Script::status(status).header("Location", server.url("/elsewhere")),
        );
        setup
            .assert_rejected("redirect", &mut browser, &started.callback())
            .await;
    }
    assert!(server.requests_to("/elsewhere").is_empty());

    let mut browser = setup.browser().await;
    let started = browser.start("/login", &[]).await;
    setup
        .provider
        .issue(&started, &json!({"padding": "x".repeat(1 << 20)}));
    setup
        .assert_rejected("too large", &mut browser, &started.callback())
        .await;
}

/// Checks that accepting the invite does not lead to the provider, and that the page says why.
async fn assert_stops(setup: &Setup, invite: &str, reason: &str) {
    let page = setup.browser().await.press(invite, &[]).await;
    assert!(
        authorization(&page).is_none() && page.text().contains(reason),
        "{reason}: {}",
        page.text()
    );
}

#[tokio::test]
async fn discovery_needs_a_trusted_certificate_the_same_issuer_and_https() {
    let certificate = Certificate::self_signed(&["localhost"]);
    let pem = certificate.pem();
    let mut setup = Setup::on(Receiver::start_tls(certificate).await).await;
    let invite = setup.invite(ADMIN, "admin").await;

    assert_stops(&setup, &invite, "certificate").await;
    assert!(setup.provider.server.requests().is_empty());

    let ca_file = setup.relay.config.add_file("ca.pem", pem);
    let trusting = Launch::service("hooks-inspector")
        .config(setup.relay.config.path())
        .envs([setup.relay.db.env_for("inspector")])
        .env("HOOKS_SECRET_KEYS", KEYS)
        .env("SSL_CERT_FILE", ca_file.display().to_string());

    let with_slash = setup.provider.server.url("/");
    let plain = "http://id.example.com/authorize";
    for (changes, reason) in [
        (json!({"issuer": with_slash}), with_slash.as_str()),
        (json!({"authorization_endpoint": plain}), "HTTPS"),
        (json!({"token_endpoint": plain}), "HTTPS"),
        (json!({"userinfo_endpoint": plain}), "HTTPS"),
        (json!({"jwks_uri": plain}), "HTTPS"),
    ] {
        setup.provider.describe(&changes);
        setup
            .relay
            .adopt(Program::Inspector, trusting.start_ready(TIMEOUT).await)
            .await;
        assert_stops(&setup, &invite, reason).await;
    }

    setup.provider.describe(&json!({}));
    setup
        .relay
        .adopt(Program::Inspector, trusting.start_ready(TIMEOUT).await)
        .await;
    setup.ada().await;
}

/// One inspector waits for more exchanges than it has database connections. Another one waits for
/// discovery.
#[tokio::test]
async fn silent_provider_delays_only_those_who_sign_in() {
    let setup = Setup::start().await;
    let relay = &setup.relay;
    let server = &setup.provider.server;
    let mut ada = setup.ada().await;
    server.respond("/token", Script::hang());
    server.respond(DISCOVERY, Script::hang());
    server.clear();

    let second = relay.launch(Program::Inspector).start_ready(TIMEOUT).await;
    assert!(
        server.requests().is_empty(),
        "the start does not need the provider"
    );

    let mut waiting = tokio::task::JoinSet::new();
    for _ in 0..12 {
        let mut browser = setup.browser().await;
        let callback = browser.start("/login", &[]).await.callback();
        waiting.spawn(async move { browser.get(&callback).await });
        let mut browser = Browser::new(second.address().await);
        waiting.spawn(async move { browser.press("/login", &[]).await });
    }
    until(TIMEOUT, "all exchanges at once", async || {
        server.requests_to("/token").len() == 12 && server.peak_in_flight() > 12
    })
    .await;

    assert!(ada.is_signed_in().await);
    store_event(relay, "one", &[], b"{}").await;
    for inspector in [relay.inspector(), &second] {
        assert_eq!(
            get(inspector.admin().await, "/readyz", &[]).await.status,
            200
        );
    }

    for page in waiting.join_all().await {
        assert!(
            page.status > 500 && page.text().contains("provider cannot be used"),
            "{}: {}",
            page.status,
            page.text()
        );
    }

    assert_eq!(setup.count("sessions").await, 1);
    setup.sign_in("/login", &json!({})).await;
}

#[tokio::test]
async fn unauthenticated_client_at_the_same_address_locks_nobody_out() {
    let setup = Setup::start().await;
    let mut known = setup.ada().await;
    known.cookies.remove("hooks_session");
    let mut newcomer = setup.browser().await;
    let mut stranger = setup.browser().await;

    // Any web page can make a browser send these, also in the middle of a sign-in.
    let started = newcomer.start("/login", &[]).await;
    for _ in 0..25 {
        assert_eq!(stranger.get("/login/oidc").await.status, 403);
        assert_eq!(newcomer.get("/login/oidc?state=x&code=x").await.status, 403);
    }
    setup.provider.issue(&started, &json!({}));
    newcomer.get(&started.callback()).await;
    assert!(newcomer.is_signed_in().await);
    assert!(setup.count("audit where outcome = 'rejected'").await < 5);

    // Starts are limited, also with an invented cookie, but a known browser has its own limit.
    for name in known.cookies.keys() {
        stranger.cookies.insert(name.clone(), "invented".to_owned());
    }
    until(TIMEOUT, "the limit of the address", async || {
        stranger.clone().post("/login/oidc", &[]).await.status == 429
    })
    .await;

    let started = known.start("/login", &[]).await;
    setup.provider.issue(&started, &json!({}));
    known.get(&started.callback()).await;
    assert!(known.is_signed_in().await);
}

#[tokio::test]
async fn callback_works_once_and_only_in_the_browser_that_started() {
    let setup = Setup::start().await;
    setup.ada().await;

    for case in [
        "no cookie",
        "another cookie",
        "wrong state",
        "no state",
        "token in the query",
        "late",
        "second use",
        "error",
    ] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        let token = setup.provider.issue(&started, &json!({}));
        let state = started.get("state");

        let mut callback = started.callback();
        match case {
            "no cookie" => browser.cookies.clear(),
            "another cookie" => _ = browser.start("/login", &[]).await,
            "wrong state" => callback.push('0'),
            "no state" => callback = format!("/login/oidc?code={CODE}"),
            "token in the query" => {
                callback = format!("/login/oidc?state={state}&id_token={token}")
            }
            "late" => {
                _ = setup
                    .relay
                    .db
                    .execute("update oidc_requests set expires_at = now()", &[])
                    .await
            }
            "second use" => assert!(browser.clone().get(&callback).await.status < 400),
            _ => {
                callback = format!(
                    "/login/oidc?state={state}&error=access_denied&error_description=call-mallory"
                )
            }
        }

        let page = setup.assert_rejected(case, &mut browser, &callback).await;
        assert_eq!(page.contains("access_denied"), case == "error");

        let audit: String = setup
            .relay
            .db
            .query_one("select json_agg(audit)::text from audit", &[])
            .await
            .get(0);
        let written = page + &audit + &setup.relay.inspector().logs();
        for hidden in [CODE, CLIENT_SECRET, &state, &token, "call-mallory"] {
            assert!(!written.contains(hidden), "{case}: {hidden}");
        }
    }
}
