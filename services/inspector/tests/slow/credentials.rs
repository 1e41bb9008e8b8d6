//! Tests how credentials, certificates and scripts of subscriptions are saved and shown.

use crate::support::credentials::{
    InspectorProcess, SCRIPT, SUBSCRIPTIONS, URL, assert_rejected, identity, new_subscription,
    oauth2,
};
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::sealed::Keyring;
use hooks_testkit::process::run;
use hooks_testkit::relay::KEYS;
use serde_json::{Value, json};

#[tokio::test]
async fn mask_keeps_a_secret_unless_it_would_go_to_a_new_origin() {
    let process = InspectorProcess::start().await;
    let token_url = "https://127.0.0.1:8/token";
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}, "oauth2": oauth2(token_url, "hunter2")}))
        .await;

    let kept = json!({
        "url": format!("{URL}/2"),
        "headers": {"x-key": "***", "B": "b"},
        "oauth2": oauth2(token_url, "***"),
    });
    assert_eq!(process.patch(&path, kept).await, json!(["headers", "url"]));
    let stored = process.stored(KEYS).await;
    assert_eq!(stored["headers"], json!({"B": "b", "x-key": "hunter2"}));
    assert_eq!(stored["oauth2"]["client_secret"], "hunter2");

    let moved = "https://127.0.0.1:7/in";
    for (changes, parts) in [
        (
            json!({"url": moved}),
            ["headers.x-key", "oauth2.client_secret", "new origin"],
        ),
        (
            json!({"url": "http://127.0.0.1:9/in", "headers": {"B": "***"}}),
            ["headers.B", "`url`", "new origin"],
        ),
        (
            json!({"oauth2": oauth2(moved, "***")}),
            ["oauth2.client_secret", "`token_url`", "new origin"],
        ),
        (
            json!({"headers": {"C": "***"}}),
            ["headers.C", "***", "none is stored"],
        ),
    ] {
        assert_rejected(&process.call("PATCH", &path, changes).await, 400, &parts);
    }

    // The database also rejects a new URL with the same credentials.
    let client = process.app.db.client_for("inspector").await;
    let error = client
        .execute("update hooks_relay.subscriptions set url = $1", &[&moved])
        .await;
    assert!(
        format!("{error:?}").contains("has encrypted settings"),
        "{error:?}"
    );
    assert_eq!(process.stored(KEYS).await, stored);

    process
        .patch(
            &path,
            json!({"url": moved, "headers": {"X-Key": "new"}, "oauth2": null}),
        )
        .await;
    assert_eq!(
        process.stored(KEYS).await["headers"],
        json!({"X-Key": "new"})
    );
}

/// OAuth 2 settings whose token URL has this port.
fn oauth2_at(port: u16, params: Value) -> Value {
    let mut client = oauth2(&format!("https://127.0.0.1:{port}/token"), "chosen");
    client["params"] = params;
    client
}

#[tokio::test]
async fn new_token_url_gets_no_stored_key_or_parameter() {
    let process = InspectorProcess::start().await;
    let (cert, key) = identity();
    let tls = json!({"cert": cert, "key": key});
    let path = process.create(json!({"tls": tls})).await;
    let params = json!({"A": "hunter2-upper", "a": "hunter2-lower"});
    let masks = json!({"A": "***", "a": "***"});

    let first = process
        .call("PATCH", &path, json!({"oauth2": oauth2_at(8, json!({}))}))
        .await;
    assert_rejected(&first, 400, &["tls.key", "`token_url`", "new origin"]);

    process
        .patch(
            &path,
            json!({"oauth2": oauth2_at(8, params.clone()), "tls": tls}),
        )
        .await;
    assert_eq!(
        process
            .patch(&path, json!({"oauth2": oauth2_at(8, masks.clone())}))
            .await,
        json!([])
    );

    let moved = process
        .call("PATCH", &path, json!({"oauth2": oauth2_at(7, masks)}))
        .await;
    assert_rejected(&moved, 400, &["tls.key", "oauth2.params.a", "`token_url`"]);
    assert_eq!(process.stored(KEYS).await["oauth2"]["params"], params);
}

#[tokio::test]
async fn dry_run_compares_secrets_and_saves_nothing() {
    let process = InspectorProcess::start().await;
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await
        + "?dry_run=1";
    let state = "select concat(s, (select count(*) from audit)) from subscriptions s";
    let before: String = process.app.db.query_one(state, &[]).await.get(0);

    let same = json!({"url": URL, "headers": {"X-Key": "hunter2"}, "tls": {}, "transform": null});
    assert_eq!(process.patch(&path, same).await, json!([]));

    let other = json!({"headers": {"X-Key": "other"}, "where": "type=a", "preserve_path": true});
    assert_eq!(
        process.patch(&path, other).await,
        json!(["headers", "preserve_path", "where"])
    );

    assert_rejected(
        &process
            .call("PATCH", &path, json!({"transform": "("}))
            .await,
        400,
        &["transform"],
    );

    let after: String = process.app.db.query_one(state, &[]).await.get(0);
    assert_eq!(after, before);
}

#[tokio::test]
async fn invalid_settings_are_rejected_when_created_and_when_edited() {
    let process = InspectorProcess::start().await;
    let path = process.create(json!({})).await;
    let (cert, _) = identity();
    let (_, other_key) = identity();

    for (settings, part) in [
        (
            json!({"url": "https://u:hunter2@example.com/"}),
            "--basic-auth",
        ),
        (
            json!({"basic_auth": "u:hunter2"}),
            "basic_auth: must be a mapping",
        ),
        (
            json!({"basic_auth": {"username": "u", "password": "***"}}),
            "basic_auth.password",
        ),
        (json!({"headers": {"Host": "hunter2"}}), "headers.Host"),
        (
            json!({"oauth2": oauth2("http://169.254.169.254/", "hunter2")}),
            "oauth2.token_url: 169.254",
        ),
        (json!({"tls": {"ca": "hunter2"}}), "tls.ca"),
        (json!({"tls": {"cert": cert, "key": "hunter2"}}), "tls.key"),
        (json!({"tls": {"cert": cert, "key": other_key}}), "tls.key"),
        (
            json!({"transform": "\nfunction handler( {"}),
            "transform: line 2",
        ),
        (json!({"transform": "const a = 1;"}), "handler"),
        (json!({"transform": " ".repeat(65_537)}), "64 KiB"),
    ] {
        assert_rejected(
            &process
                .call("POST", SUBSCRIPTIONS, new_subscription(settings.clone()))
                .await,
            400,
            &[part],
        );
        assert_rejected(&process.call("PATCH", &path, settings).await, 400, &[part]);
    }
}

#[tokio::test]
async fn deleted_subscription_keeps_no_credentials() {
    let process = InspectorProcess::start().await;
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await;

    assert_eq!(process.call("DELETE", &path, Value::Null).await.status, 204);

    let left = process
        .app
        .db
        .query(
            "select from subscriptions where encrypted_settings is not null",
            &[],
        )
        .await;
    assert!(left.is_empty());
}

#[tokio::test]
async fn settings_that_cannot_be_decrypted_hide_nothing_and_can_be_replaced() {
    let process = InspectorProcess::start().await;
    let broken = process
        .create(json!({"name": "a", "headers": {"A": "a"}, "transform": SCRIPT}))
        .await;
    process
        .create(json!({"name": "b", "headers": {"B": "b"}}))
        .await;
    let copy = "update subscriptions
        set encrypted_settings = (select encrypted_settings from subscriptions
            where name = 'b')";
    process.app.db.execute(copy, &[]).await;

    let listed = process.call("GET", SUBSCRIPTIONS, Value::Null).await.json();
    let headers: Vec<_> = listed["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|one| &one["headers"])
        .collect();
    assert_eq!(headers, [&Value::Null, &json!({"B": "***"})]);

    let response = process.call("GET", &broken, Value::Null).await;
    assert!(response.text().contains("cannot decrypt"));

    assert_rejected(
        &process
            .call("PATCH", &broken, json!({"headers": null}))
            .await,
        409,
        &["headers, transform"],
    );

    let replaced = process
        .patch(&broken, json!({"headers": {"A": "new"}, "transform": null}))
        .await;
    assert_eq!(replaced, json!(["headers", "transform"]));
    assert_eq!(
        process.call("GET", &broken, Value::Null).await.json()["headers"],
        json!({"A": "***"})
    );
}

#[tokio::test]
async fn reencrypt_covers_the_settings() {
    let process = InspectorProcess::start().await;
    process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await;

    let new_key = Keyring::mint("k2").expose_secret().to_owned();
    let url = process.app.db.url();
    let both = format!("{new_key},{}", KEYS);
    let env = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_SECRET_KEYS", &both),
    ];
    run("hooksctl", &["admin", "reencrypt"], &env, b"")
        .await
        .expect_success();

    assert_eq!(
        process.stored(&new_key).await["headers"],
        json!({"X-Key": "hunter2"})
    );
}
