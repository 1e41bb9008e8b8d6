//! The settings `headers`, `basic_auth`, `oauth2`, `tls` and `preserve_path`.

use crate::support::credentials::{
    authorization, delivered, oauth2, recorded_response, subscribe, test_request, unsent_reason,
};
use crate::support::rig::{LONG_WAIT, Rig};
use hooks_http1::destination::Policy;
use hooks_push_api::Outcome;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn headers_and_password_replace_those_of_the_sender_and_echoes_are_masked() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", |request| {
        let key = request.header("x-api-key").unwrap_or_default();
        Script::status(200).body(format!("{} {key}", authorization(request)))
    });
    let settings = json!({
        "headers": {"X-Api-Key": "the-key-of-billing", "X_Tenant": "ours"},
        "basic_auth": {"username": "shop", "password": "p:w"},
        "forward_credentials": true,
        // Ends inside the key.
        "recorded_response_bytes": 30,
    });
    let subscription = subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.event(
        b"{}",
        &[
            ("X_Api_Key", "forged"),
            ("X-Tenant", "forged"),
            ("authorization", "forged"),
        ],
    )
    .await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;
    let test = test_request(&rig, &subscription).await;

    for request in receiver.wait_for(2, TIMEOUT).await {
        assert_eq!(authorization(&request), "Basic c2hvcDpwOnc=");
        assert_eq!(request.header("x-api-key"), Some("the-key-of-billing"));
        assert_eq!(request.header("x_api_key"), None);
        assert_eq!(request.header("x-tenant"), None);
    }
    let recorded = recorded_response(&rig).await;
    assert_eq!(String::from_utf8_lossy(&recorded), "*** ***");
    assert_eq!(test.response.expect("a response").0, "*** ***");
}

#[tokio::test]
async fn echoed_signing_secret_and_forwarded_credential_are_masked() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", |request| {
        let token = request.header("x-gitlab-token").unwrap_or_default();
        Script::status(200).body(format!("{} {token}", authorization(request)))
    });
    let settings =
        json!({"signing": "gitlab", "forward_credentials": true, "recorded_response_bytes": 100});
    subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.event(b"{}", &[("Authorization", "Bearer of-the-sender")])
        .await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;

    let recorded = recorded_response(&rig).await;
    assert_eq!(String::from_utf8_lossy(&recorded), "*** ***");
}

#[tokio::test]
async fn failed_token_request_is_unsendable_even_with_status_410() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let error = r#"{"error":"invalid_client","error_description":"a+b%c:d is wrong"}"#;
    receiver.respond("/token", Script::status(410).body(error));
    let settings = json!({"oauth2": oauth2(&receiver.url("/token"))});
    let subscription = subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.events(1).await;

    let _worker = rig.worker(LONG_WAIT).await;

    let expected =
        "the OAuth2 token request failed: the server responded with status 410 (invalid_client)";
    assert_eq!(unsent_reason(&rig, &subscription).await, expected);
    assert_eq!(
        rig.unsent(&subscription).await.1.counts(),
        ("pending", 0, 0)
    );

    let test = test_request(&rig, &subscription).await;
    assert_eq!(test.outcome, Some(Outcome::Unsendable));
    assert_eq!(test.error, Some(format!("{expected}: *** is wrong")));
    assert!(test.response.is_none() && receiver.requests_to("/").is_empty());
}

#[tokio::test]
async fn token_url_is_checked_before_every_token_request() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let settings = json!({"oauth2": oauth2("http://127.0.0.2:9/token")});
    let subscription = subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.events(1).await;
    let mut config = rig.config("");
    config.push.policy = Policy::parse("127.0.0.1/32").expect("a policy");

    let _worker = rig.start(config, |dependencies| dependencies).await;

    let reason = unsent_reason(&rig, &subscription).await;
    assert!(
        reason.contains("127.0.0.2") && reason.contains("allow_destinations"),
        "{reason}"
    );
}

#[tokio::test]
async fn preserved_path_has_no_credentials_and_stays_inside_the_url() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    for (name, settings) in [
        ("plain", json!({})),
        ("path", json!({"preserve_path": true})),
        (
            "all",
            json!({"preserve_path": true, "forward_credentials": true}),
        ),
    ] {
        subscribe(
            &rig,
            name,
            &receiver.url(&format!("/{name}?id=1")),
            settings,
        )
        .await;
    }

    for target in [
        "/ingest/render/e%2Fu?id=2&token=secret&x=a+b",
        "/ingest/render/..%2fadmin",
    ] {
        let sequence = rig.event(b"{}", &[]).await;
        rig.db
            .execute(
                "update events set target = $1 where sequence = $2",
                &[&target.as_bytes(), &sequence],
            )
            .await;
    }

    let _worker = rig.worker(LONG_WAIT).await;
    delivered(&rig, 4).await;
    let unsent =
        "select from deliveries where sequence = 2 and unsent_reason like 'preserve_path%'";
    until(TIMEOUT, "two unsendable deliveries", async || {
        rig.db.query(unsent, &[]).await.len() == 2
    })
    .await;

    let mut targets: Vec<_> = receiver
        .requests()
        .iter()
        .map(|request| request.target().to_owned())
        .collect();
    targets.sort();
    assert_eq!(
        targets,
        [
            "/all/e%2Fu?id=1&token=secret&x=a+b",
            "/path/e%2Fu?id=1&x=a+b",
            "/plain?id=1",
            "/plain?id=1"
        ]
    );
}
