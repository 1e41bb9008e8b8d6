//! The settings `headers`, `basic_auth`, `oauth2`, `tls` and `preserve_path`.

use crate::support::credentials::{
    authorization, delivered, issue_tokens, oauth2, recorded_response, subscribe, test_request,
    unsent_reason,
};
use crate::support::rig::{LONG_WAIT, Rig, settings_context};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::ErrorKind;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};

#[tokio::test]
async fn echo_in_a_mix_of_encodings_is_not_stored() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond(
        "/",
        Script::status(200).body(r"SEKRET/a%2Bb%3Dc, SEKRET\/a%2bb\u003dc."),
    );
    let settings =
        json!({"headers": {"X-Api-Key": "SEKRET/a+b=c"}, "recorded_response_bytes": 100});
    let subscription = subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.events(1).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;

    let recorded = recorded_response(&rig).await;
    assert_eq!(String::from_utf8_lossy(&recorded), "***, ***.");
    assert_eq!(
        test_request(&rig, &subscription)
            .await
            .response
            .expect("a response")
            .0,
        "***, ***."
    );
}

#[tokio::test]
async fn echoed_query_of_the_url_is_masked() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/in", |request| {
        Script::status(200).body(format!("{} hunter/2", request.target()))
    });
    let url = receiver.url("/in?v=1.0&sig=hunter%2f2&without-name");
    subscribe(&rig, "one", &url, json!({"recorded_response_bytes": 100})).await;
    rig.events(1).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;

    let recorded = recorded_response(&rig).await;
    assert_eq!(
        String::from_utf8_lossy(&recorded),
        "/in?v=1.0&sig=***&*** ***"
    );
}

#[tokio::test]
async fn rejected_or_expired_token_is_replaced() {
    for (status, expires_in) in [(401, json!(3600)), (500, json!(0.001))] {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        issue_tokens(&receiver, expires_in);
        receiver.respond_in_turn("/", [Script::status(status), Script::status(200)]);
        let settings =
            json!({"oauth2": oauth2(&receiver.url("/token")), "retry": {"schedule": ["1s"]}});
        subscribe(&rig, "one", &receiver.url("/"), settings).await;
        rig.events(1).await;

        let _worker = rig.worker("").await;
        delivered(&rig, 1).await;

        let requests = receiver.requests_to("/");
        assert_eq!(
            requests.iter().map(authorization).collect::<Vec<_>>(),
            ["Bearer token-1", "Bearer token-2"]
        );
    }
}

#[tokio::test]
async fn secret_is_sent_as_it_is_to_a_server_that_does_not_decode_it() {
    // `id:ab%2Bc%2Fd%3D` and `id:ab+c/d=`
    let encoded = "Basic aWQ6YWIlMkJjJTJGZCUzRA==";
    let plain = "Basic aWQ6YWIrYy9kPQ==";
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/token", move |request| {
        if authorization(request) == plain {
            Script::status(200).body(r#"{"access_token":"token","expires_in":0.000001}"#)
        } else {
            Script::status(401).body(r#"{"error":"invalid_client"}"#)
        }
    });
    let settings = |secret: &str| {
        let oauth2 = json!({
            "token_url": receiver.url("/token"),
            "client_id": "id",
            "client_secret": secret,
        });
        json!({"oauth2": oauth2, "ordered": true})
    };
    subscribe(&rig, "one", &receiver.url("/"), settings("ab+c/d=")).await;
    rig.events(2).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 2).await;

    let requests = receiver.requests_to("/token");
    assert_eq!(
        requests.iter().map(authorization).collect::<Vec<_>>(),
        [encoded, plain, plain]
    );

    for (name, secret, total) in [("one-form", "wrong", 4), ("two-forms", "wrong=", 6)] {
        // Without deliveries, only the test requests a token.
        let settings = json!({"oauth2": settings(secret)["oauth2"], "where": "type=none"});
        test_request(
            &rig,
            &subscribe(&rig, name, &receiver.url("/"), settings).await,
        )
        .await;
        assert_eq!(receiver.requests_to("/token").len(), total);
    }
}

#[tokio::test]
async fn only_a_test_shows_the_details_of_a_failed_token_request() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/expired", |request| {
        let text = format!("AADSTS7000222: {} is expired.", authorization(request));
        Script::status(401)
            .body(json!({"error": "invalid_client", "error_description": text}).to_string())
    });
    receiver.respond(
        "/moved",
        Script::redirect("https://example.com/v2?key=s3cret"),
    );
    receiver.respond("/nested", Script::redirect("blob:".repeat(13_000)));
    receiver.respond(
        "/huge",
        Script::status(200).body(json!({"access_token": "t".repeat(300_000)}).to_string()),
    );

    let moved = "to https://example.com (status 302); set token_url to the final URL";
    let mut cases = Vec::new();
    for (path, error, detail) in [
        (
            "/expired",
            "401 (invalid_client)",
            ": AADSTS7000222: *** is expired.",
        ),
        ("/moved", moved, ": https://example.com/v2"),
        (
            "/nested",
            "to an invalid URL (status 302); set token_url to the final URL",
            ": an invalid URL",
        ),
        ("/huge", "longer than the limit of 256 KiB", ""),
    ] {
        let settings = json!({"oauth2": oauth2(&receiver.url(path))});
        cases.push((
            subscribe(&rig, &path[1..], &receiver.url("/"), settings).await,
            error,
            detail,
        ));
    }
    rig.events(1).await;

    let _worker = rig.worker(LONG_WAIT).await;

    for (subscription, error, detail) in cases {
        let reason = unsent_reason(&rig, &subscription).await;
        assert!(reason.ends_with(error), "{reason}");
        assert_eq!(
            test_request(&rig, &subscription).await.error,
            Some(reason + detail)
        );
    }
}

#[tokio::test]
async fn token_of_18_kilobytes_is_used() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let token = "t".repeat(18_000);
    receiver.respond(
        "/token",
        Script::status(200).body(json!({"access_token": token}).to_string()),
    );
    subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"oauth2": oauth2(&receiver.url("/token"))}),
    )
    .await;
    rig.events(1).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;

    assert_eq!(
        authorization(&receiver.requests_to("/")[0]),
        format!("Bearer {token}")
    );
}

#[tokio::test]
async fn subscriptions_never_use_the_connections_or_sessions_of_others() {
    let rig = Rig::new().await;
    let server = Certificate::from_openssl();
    let ca = server.pem();
    let a = Certificate::self_signed(&["a"]);
    let b = Certificate::self_signed(&["b"]);
    let receiver = Receiver::start_tls(server.accepting_clients(&[&a, &b])).await;
    let identities = [("/a", Some(&a)), ("/b", Some(&b)), ("/none", None)];
    for (path, identity) in identities {
        // Every third connection closes, so that later ones resume sessions.
        let count = AtomicUsize::new(0);
        receiver.respond_with(path, move |_| {
            match count.fetch_add(1, Ordering::SeqCst) % 3 {
                0 => Script::status(200).closing(),
                _ => Script::status(200),
            }
        });
        let cert = identity.map(Certificate::pem);
        let key = identity.map(Certificate::key_pem);
        subscribe(
            &rig,
            &path[1..],
            &receiver.url(path),
            json!({"tls": {"ca": ca, "cert": cert, "key": key}}),
        )
        .await;
    }
    rig.many_events(60).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 180).await;

    for (path, identity) in identities {
        let expected = identity.map(Certificate::der);
        assert!(
            receiver
                .requests_to(path)
                .iter()
                .all(|request| request.client_certificate == expected),
            "{path}"
        );
    }
    assert!(receiver.connections() < 180, "connections are reused");

    let other_ca = json!({"tls": {"ca": a.pem()}});
    for (name, settings) in [("machine", json!({})), ("other", other_ca)] {
        let subscription = subscribe(&rig, name, &receiver.url("/untrusting"), settings).await;
        assert_eq!(
            test_request(&rig, &subscription).await.error_kind,
            Some(ErrorKind::Tls),
            "{name}"
        );
    }
    assert!(receiver.requests_to("/untrusting").is_empty());
}

#[tokio::test]
async fn ca_replaces_the_machines_authorities_except_for_token_requests() {
    let rig = Rig::new().await;
    let [public, private] = [(); 2].map(|()| Certificate::self_signed(&["localhost"]));
    let roots = ConfigFile::write(&public.pem());
    let tls = json!({"ca": private.pem()});
    let public = Receiver::start_tls(public).await;
    let private = Receiver::start_tls(private).await;
    let file = ConfigFile::write(&rig.yaml(""));
    let launch = Program::PushWorker.launch(&file);
    let _worker = launch
        .env("SSL_CERT_FILE", roots.path().display().to_string())
        .start_ready(TIMEOUT)
        .await;

    for (name, server) in [("public", &public), ("private", &private)] {
        issue_tokens(server, Value::Null);
        let settings = json!({"tls": tls, "oauth2": oauth2(&server.url("/token"))});
        let test = test_request(
            &rig,
            &subscribe(&rig, name, &private.url("/"), settings).await,
        )
        .await;
        assert_eq!(test.status, Some(200), "{test:?}");
    }

    let replaced = subscribe(&rig, "replaced", &public.url("/"), json!({"tls": tls})).await;
    assert_eq!(
        test_request(&rig, &replaced).await.error_kind,
        Some(ErrorKind::Tls)
    );
}

#[tokio::test]
async fn missing_client_certificate_is_reported_as_such() {
    let rig = Rig::new().await;
    let server = Certificate::self_signed(&["localhost"]);
    let client = Certificate::self_signed(&["a"]);
    let settings = json!({"tls": {"ca": server.pem()}});
    let receiver = Receiver::start_tls(server.requiring_clients(&[&client])).await;
    let subscription = subscribe(&rig, "one", &receiver.url("/"), settings).await;

    let _worker = rig.worker("").await;
    let test = test_request(&rig, &subscription).await;

    assert_eq!(
        test.error.as_deref(),
        Some("TLS failed: the server requires a client certificate")
    );
    assert_eq!(test.error_kind, Some(ErrorKind::Tls));
}

#[tokio::test]
async fn nothing_is_sent_if_the_settings_cannot_be_decrypted() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let subscription = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"headers": {"X-Key": "k"}}),
    )
    .await;
    rig.db
        .execute("update subscriptions set encrypted_settings = secret", &[])
        .await;
    rig.events(1).await;

    let _worker = rig.worker("").await;

    assert!(
        unsent_reason(&rig, &subscription)
            .await
            .starts_with("cannot decrypt the settings")
    );
    assert!(receiver.requests().is_empty());
}

#[tokio::test]
async fn concurrent_attempts_share_one_token_until_an_edit() {
    let rig = Rig::new().await;
    let server = Receiver::start().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    let token = Script::status(200).body(r#"{"access_token":"first-token","expires_in":"3600"}"#);
    server.respond("/token", token.after(gate.clone()));
    receiver.respond_with("/", |request| {
        Script::status(200).body(authorization(request))
    });

    let mut settings = oauth2(&server.url("/token"));
    settings["scopes"] = json!(["a", "b"]);
    settings["params"] = json!({"audience": "https://x"});
    let id = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"oauth2": settings, "recorded_response_bytes": 99}),
    )
    .await;
    rig.many_events(50).await;

    let _worker = rig.worker("").await;
    until(TIMEOUT, "several attempts to wait", async || {
        gate.waiting() > 0 && rig.count("processing").await > 1
    })
    .await;
    gate.open();
    delivered(&rig, 50).await;

    let [request] = &server.requests()[..] else {
        panic!("{:?}", server.requests())
    };

    // `my+id:a%2Bb%25c%3Ad`
    assert_eq!(authorization(request), "Basic bXkraWQ6YSUyQmIlMjVjJTNBZA==");
    assert_eq!(
        request.body,
        b"grant_type=client_credentials&scope=a+b&audience=https%3A%2F%2Fx"
    );
    assert!(
        receiver
            .requests()
            .iter()
            .all(|request| authorization(request) == "Bearer first-token")
    );

    let recorded: Vec<u8> = rig
        .db
        .query_one("select distinct response from attempts", &[])
        .await
        .get(0);
    assert_eq!(recorded, b"Bearer ***");

    issue_tokens(&server, Value::Null);
    let mut settings = oauth2(&server.url("/token"));
    settings["client_auth"] = json!("body");
    let change = json!({"oauth2": settings});
    let operator = rig.operator().await;
    let change = change.as_object().expect("an object");
    subscriptions::update(
        &operator,
        &settings_context(),
        &id,
        change,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("updated");
    rig.events(1).await;
    assert_eq!(
        authorization(&receiver.wait_for(51, TIMEOUT).await[50]),
        "Bearer token-1"
    );
    let request = &server.requests()[1];
    assert_eq!(
        request.body,
        b"grant_type=client_credentials&client_id=my+id&client_secret=a%2Bb%25c%3Ad"
    );
    assert_eq!(request.header("authorization"), None);
}
