//! What the inspector accepts from a provider and from a returning browser.

use crate::support::sso::provider::{
    CODE, DISCOVERY, encode, new_key, now, parameter, signed, tokens, unsigned,
};
use crate::support::sso::{CLIENT_SECRET, Setup};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use sha2::{Digest as _, Sha256};

#[tokio::test]
async fn invalid_id_token_creates_no_session() {
    let setup = Setup::start().await;
    let provider = &setup.provider;
    setup.ada().await;

    for changes in [
        json!({"nonce": "another"}),
        json!({"nonce": null}),
        json!({"iss": provider.server.url("/")}),
        json!({"aud": "another"}),
        json!({"aud": []}),
        json!({"azp": "another"}),
        json!({"aud": ["hooks", "another"], "azp": "another"}),
        json!({"exp": now() - 90}),
        json!({"sub": "ADA"}),
    ] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        provider.issue(&started, &changes);

        setup
            .assert_rejected(&changes.to_string(), &mut browser, &started.callback())
            .await;
    }

    for case in ["another key", "none", "EdDSA"] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[]).await;
        let claims = provider.claims(&started, &json!({}));
        let token = match case {
            "another key" => signed(&new_key(), "first", &claims),
            algorithm => format!("{}.", unsigned(algorithm, "first", &claims)),
        };
        provider.server.respond("/token", tokens(&token));

        setup
            .assert_rejected(case, &mut browser, &started.callback())
            .await;
    }

    setup.sign_in("/login", &json!({"exp": now() - 1})).await;
    setup
        .sign_in(
            "/login",
            &json!({"aud": ["another", "hooks"], "azp": "hooks"}),
        )
        .await;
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

#[tokio::test]
async fn exchange_proves_the_client_and_leads_only_to_our_pages() {
    let setup = Setup::start().await;
    setup.ada().await;

    for (next, expected) in [
        ("/events?source=one", "/events?source=one"),
        ("//evil.example", "/"),
    ] {
        let mut browser = setup.browser().await;
        let started = browser.start("/login", &[("next", next)]).await;
        setup.provider.issue(&started, &json!({}));
        assert_eq!(
            browser.get(&started.callback()).await.header("location"),
            Some(expected)
        );

        let exchange = setup
            .provider
            .server
            .requests_to("/token")
            .pop()
            .expect("an exchange");
        let verifier = parameter(&exchange.body, "code_verifier");
        assert_eq!(
            started.get("code_challenge"),
            encode(Sha256::digest(&verifier))
        );
        assert!(!started.0.as_str().contains(&verifier));

        let basic = format!(
            "Basic {}",
            BASE64_STANDARD.encode("hooks:secret%3Aof%2Bthe%2Fclient")
        );
        assert_eq!(exchange.header("authorization"), Some(basic.as_str()));
    }

    assert_eq!(setup.provider.server.requests_to(DISCOVERY).len(), 1);
}
