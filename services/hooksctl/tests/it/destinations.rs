//! Credentials, paths and scripts: in `subscriptions`, in `hooks.yaml`, and in `forward` and
//! `replay`.

use crate::support::destinations::{SCRIPT, assert_prints, file, store_three};
use crate::support::relay::{add_subscription, as_admin, push_relay, store_demo, store_in};
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use serde_json::json;

#[tokio::test]
async fn options_set_keep_and_remove_credentials() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    let from_file = format!("X-File: @{}", file(&relay, "key", "hunter1\n"));
    let options = [
        "--header",
        &from_file,
        "--basic-auth",
        "me:hunter:2",
        "--preserve-path",
    ];
    add_subscription(&relay, "a", &receiver.url("/a"), &options).await;

    let update = ["subscriptions", "update", "a", "--header", "X-Env: env:KEY"];
    let updated = as_admin(&relay)
        .run_with(&update, &[("KEY", "hunter3")])
        .await;
    assert_prints(
        &updated,
        0,
        &[
            "X-Env: ***, X-File: ***",
            "me:***",
            "appends the event's path",
        ],
    );

    let output = as_admin(&relay).run(&["subscriptions", "list"]).await;
    assert_prints(&output, 0, &["headers,basic_auth,preserve_path"]);

    store_in(&relay, "demo/eu?x=1", "one", b"{}").await;
    let sent = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(sent.target(), "/a/eu?x=1");
    assert_eq!(sent.header("x-file"), Some("hunter1"));
    assert_eq!(sent.header("x-env"), Some("hunter3"));
    assert_eq!(sent.header("authorization"), Some("Basic bWU6aHVudGVyOjI="));

    let oauth2 = json!({
        "token_url": receiver.url("/token"),
        "client_id": "relay",
        "client_secret": "hunter4",
    });
    let oauth2 = format!("@{}", file(&relay, "oauth2.json", &oauth2.to_string()));
    let update = async |more: &[&str]| {
        as_admin(&relay)
            .run(&[&["subscriptions", "update", "a"], more].concat())
            .await
    };

    let output = update(&["--oauth2", &oauth2, "--unset=basic_auth"]).await;
    assert_prints(&output, 0, &["relay at http"]);

    for (option, value) in [
        ("--header", "hunter"),
        ("--header", "X-Key: env:NOT_SET_ANYWHERE"),
        ("--basic-auth", "hunter"),
        ("--oauth2", r#"{"scopes": "hunter"}"#),
        ("--key", "-----BEGIN PRIVATE KEY-----hunter"),
    ] {
        assert_prints(&update(&[option, value]).await, 2, &[option]);
    }
    update(&["--unset=headers", "--unset=oauth2", "--unset=preserve_path"])
        .await
        .expect_success();
    let shown = as_admin(&relay)
        .json(&["subscriptions", "show", "a"])
        .await
        .remove(0);
    assert_eq!(shown["encrypted_names"], json!([]));
    assert_eq!(shown["preserve_path"], json!(false));
}

#[tokio::test]
async fn preview_shows_each_result_and_sends_nothing() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    store_three(&relay).await;
    let add = [
        "subscriptions",
        "add",
        "demo",
        &receiver.url("/a"),
        "--name",
        "a",
        "--header",
        "X-Key: hunter",
    ];
    as_admin(&relay).run(&add).await.expect_success();
    let script = file(&relay, "a.js", SCRIPT);

    let preview = as_admin(&relay)
        .run(&["subscriptions", "preview", "a", "--transform", &script])
        .await;
    assert_prints(
        &preview,
        1,
        &[
            r#"{"text":"got 1"}"#,
            "cancelled by the script",
            "unlucky",
            "console.log: saw 2",
        ],
    );

    let output = as_admin(&relay)
        .run(&["subscriptions", "update", "a", "--transform", &script])
        .await;
    assert_prints(&output, 0, &["6 lines"]);

    store_demo(&relay, "four", b"{\"n\":2}").await;
    let newest = as_admin(&relay)
        .json(&["subscriptions", "preview", "a", "--limit", "1"])
        .await;
    assert_eq!(newest.len(), 1);
    assert_eq!(newest[0]["result"]["outcome"], json!("cancel"));
    assert!(receiver.requests().is_empty());
}
