//! A new encryption key loses no valid secret.

use crate::support::relay::{add_subscription, as_admin, wait_for_hand_over, whole_relay};
use hooks_testkit::process::run;
use hooks_testkit::relay::KEYS;

#[tokio::test]
async fn secrets_of_earlier_rotations_are_encrypted_with_a_new_key() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "a", "http://127.0.0.1:9/", &[]).await;
    wait_for_hand_over(&relay).await;
    for _ in 0..2 {
        let rotate = ["subscriptions", "set-secret", "a", "--generate-secret"];
        as_admin(&relay).run(&rotate).await.expect_success();
    }

    let keys = format!("second:ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8=,{KEYS}");
    let url = relay.db.url();
    let env = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_SECRET_KEYS", keys.as_str()),
    ];
    run("hooksctl", &["admin", "reencrypt"], &env, b"")
        .await
        .expect_success();

    let names_new_key = "(select position('second' in older_secrets[1]) > 0 from subscriptions)";
    relay.db.wait_for(names_new_key, "true").await;
}
