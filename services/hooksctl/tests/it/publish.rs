//! `publish`: publishes events of the user's own application.

use crate::support::relay::{as_listener, assert_says, stream_relay};

#[tokio::test]
async fn published_event_is_stored_and_named() {
    let relay = stream_relay("  billing: {verifier: publish}\n").await;
    let token = "hk_publisher_of_the_tests";
    relay.db.add_token(token, "publish", &["billing"]).await;
    let env = [("HOOKS_TOKEN", token)];
    let publish = async |args: &[&str]| {
        as_listener(&relay)
            .run_with(&[&["publish", "billing"], args].concat(), &env)
            .await
    };
    let paid = [
        "invoice.paid",
        r#"{"id": 42}"#,
        "--key",
        "inv-42",
        "-H",
        "X-Region: eu",
    ];

    assert_eq!(publish(&paid).await.expect_success().stdout, "billing/1\n");

    let again = publish(&paid).await.expect_success();
    assert!(
        again.stdout == "billing/1\n" && again.stderr.contains("already there"),
        "{again:?}"
    );

    let row = relay
        .db
        .query_one(
            "select event_type, body, convert_from(headers, 'UTF8') from events",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, &str>(0), "invoice.paid");
    assert_eq!(row.get::<_, &[u8]>(1), &br#"{"id": 42}"#[..]);
    assert!(row.get::<_, &str>(2).contains("X-Region:eu"));

    let output = publish(&["invoice.paid", "{id: 42}"]).await;
    assert_says(&output, 2, &["DATA is not JSON"]);

    let output = publish(&["a", "1", "-H", "X-Region"]).await;
    assert_says(&output, 2, &["no colon"]);

    let output = publish(&["a", "1", "-H", "Host: x"]).await;
    assert_says(&output, 2, &["Host is reserved"]);

    let output = as_listener(&relay).run(&["send", "billing"]).await;
    assert_says(&output, 2, &["hooksctl publish billing"]);

    let checked = as_listener(&relay)
        .run(&["sources", "check"])
        .await
        .expect_success()
        .stdout;
    assert!(checked.contains("/publish/billing"), "{checked}");

    // A listener's token cannot publish.
    let output = as_listener(&relay)
        .run(&["publish", "billing", "a", "1"])
        .await;
    assert_says(&output, 4, &["tokens add --kind publish"]);
}
