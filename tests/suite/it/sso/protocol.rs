//! What the inspector accepts from a provider and from a returning browser.

use crate::support::sso::Setup;
use crate::support::sso::provider::{
    DISCOVERY, encode, new_key, now, parameter, signed, tokens, unsigned,
};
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
