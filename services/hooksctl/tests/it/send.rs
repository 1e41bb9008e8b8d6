//! `send`: sends test events without a provider.

use crate::support::relay::{as_listener, assert_says, stream_relay, stream_relay_from};
use crate::support::send::{OTHERS, config_with};
use hooks_testkit::port;
use serde_json::Value;

#[tokio::test]
async fn samples_have_the_headers_and_encoding_of_their_provider() {
    let relay = stream_relay_from(&config_with(&["shopify", "twilio"])).await;
    let stored = async |args: &[&str], sequence: i64| {
        as_listener(&relay)
            .run(&[&["send"], args].concat())
            .await
            .expect_success();
        let sql = "select headers, body from events where source = $1 and sequence = $2";
        let row = relay.db.query_one(sql, &[&args[0], &sequence]).await;
        ["headers", "body"].map(|column| String::from_utf8_lossy(row.get(column)).into_owned())
    };

    let [headers, body] = stored(&["shopify", "--type", "orders/paid"], 1).await;
    assert!(headers.contains("X-Shopify-Topic:orders/paid"), "{headers}");
    let order: Value = serde_json::from_str(&body).expect("JSON");
    assert_eq!(
        order["admin_graphql_api_id"],
        format!("gid://shopify/Order/{}", order["id"])
    );

    let [headers, body] = stored(&["twilio"], 1).await;
    assert!(
        headers.contains("Content-Type:application/x-www-form-urlencoded"),
        "{headers}"
    );
    assert!(body.contains("&From=%2B1202"), "{body}");

    let [headers, _] = stored(&["twilio", "--data", "{}"], 2).await;
    assert!(
        headers.contains("Content-Type:application/json"),
        "{headers}"
    );
}

#[tokio::test]
async fn errors_name_the_cause() {
    let relay = stream_relay(OTHERS).await;

    let output = as_listener(&relay).run(&["send", "nosuch"]).await;
    assert_says(&output, 3, &["nosuch", "demo"]);

    let nowhere = format!("http://127.0.0.1:{}", port::free());
    let output = as_listener(&relay)
        .run_with(&["send", "demo"], &[("HOOKS_INGEST", &nowhere)])
        .await;
    assert_says(&output, 5, &["nothing is listening", "--ingest"]);

    let output = as_listener(&relay)
        .run(&["send", "demo", "--data", "@/nowhere/body"])
        .await;
    assert_says(&output, 2, &["--data", "/nowhere/body"]);

    // Ingest has another secret.
    let other = relay.config.add_file(
        "other.yaml",
        "sources:\n  demo:\n    verifier: standard_webhooks\n    \
         secret: whsec_b3RoZXItc2VjcmV0LW90aGVyLXNlY3JldA==\n  \
         new:\n    verifier: github\n    secret: a-new-secret-of-the-tests\n  waiting:\n    \
         verifier: notion\n",
    );
    let other = other.display().to_string();
    let output = as_listener(&relay)
        .run(&["send", "demo", "--config", &other])
        .await;
    assert_says(&output, 4, &["bad_signature", "SIGHUP"]);

    let output = as_listener(&relay)
        .run(&["send", "new", "--config", &other])
        .await;
    assert_says(&output, 3, &["`new`", "SIGHUP"]);

    let waiting = as_listener(&relay)
        .run(&["send", "waiting", "--config", &other])
        .await;
    assert_says(&waiting, 2, &["sources.waiting.secrets", "needed to sign"]);

    let output = as_listener(&relay)
        .run(&["send", "demo", "--config", "/nowhere.yaml"])
        .await;
    assert_says(&output, 2, &["/nowhere.yaml"]);
}
