//! What can't be undone says what it costs, and a rotation keeps the promises of earlier ones.

use crate::support::irreversible::{call, shop};
use crate::support::push::LOOPBACK;
use crate::support::source_pages::{Admin, SECRET, assert_has};
use serde_json::json;

const WEEK_SECONDS: u32 = 7 * 86_400;

#[tokio::test]
async fn format_that_would_end_an_overlap_is_refused_until_the_overlap_is_ended() {
    let ada = Admin::open(LOOPBACK).await;
    let (_, path) = shop(&ada).await;
    let rotate = format!("{path}/rotate-secret");
    let plain = json!({"secret": "this is not base64 at all", "overlap_seconds": 0});
    call(&ada, "POST", &rotate, plain).await;
    ada.submit(&rotate, &[("previous", "overlap")]).await;

    for (signing, reason) in [
        ("github", "room for one signature"),
        ("standard_webhooks", "a previous secret is still valid"),
    ] {
        let refused = call(&ada, "PATCH", &path, json!({"signing": signing})).await;
        assert_eq!(refused.status, 400, "{}", refused.text());
        assert_has(&refused.text(), &[reason, "without an overlap"]);
    }

    let kept = call(&ada, "PATCH", &path, json!({"signing": "stripe"})).await;
    assert!(kept.json()["previous_secret_until"].is_string(), "{kept:?}");

    ada.submit(&rotate, &[("previous", "now")]).await;
    let changed = call(&ada, "PATCH", &path, json!({"signing": "github"})).await;
    assert_eq!(changed.status, 200, "{}", changed.text());
}

#[tokio::test]
async fn subscription_has_at_most_ten_valid_secrets() {
    let ada = Admin::open(LOOPBACK).await;
    let (_, path) = shop(&ada).await;
    let rotate = format!("{path}/rotate-secret");

    for older in 0..9 {
        let rotated = call(&ada, "POST", &rotate, json!({})).await.json();
        let ends = rotated["older_secrets_until"].as_array().expect("a list");
        assert_eq!(ends.len(), older, "{rotated}");
    }

    let refused = call(&ada, "POST", &rotate, json!({})).await;
    assert_has(&refused.text(), &["has 10 valid secrets"]);
    let at_once = call(&ada, "POST", &rotate, json!({"overlap_seconds": 0})).await;
    assert_eq!(at_once.json()["older_secrets_until"], json!([]));
}

#[tokio::test]
async fn second_rotation_of_a_source_keeps_a_longer_overlap_unless_told_otherwise() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let rotate = async |secret: &str, seconds: u32| {
        let input = json!({"secret": format!("{SECRET}{secret}"), "overlap_seconds": seconds});
        call(&ada, "POST", "/sources/pay/secret", input).await
    };
    rotate("2", WEEK_SECONDS).await;

    assert_has(
        &ada.page("/sources/pay/rotate").await,
        &["Stays valid until 20"],
    );
    let third = format!("{SECRET}3");
    let fields = [("secret", third.as_str()), ("previous", "overlap")];
    ada.submit("/sources/pay/rotate", &fields).await;

    let valid_in_six_days = "(select count(*) from source_secrets, unnest(signing_until) ends_at \
        where ends_at > now() + '6 days')";
    ada.app.db.wait_for(valid_in_six_days, "2").await;

    let shortened = rotate("4", 60).await;
    assert_has(&shortened.text(), &["earlier rotations now end"]);
    ada.app.db.wait_for(valid_in_six_days, "0").await;
}
