//! Services that start with another encryption key than that of the stored secrets.

use crate::support::wrong_key::{
    PROGRAMS, WRONG_KEY, add_managed_source, start_with_wrong_key, stopped_relay,
};
use crate::support::{push_relay, store_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn lost_key_can_be_accepted_and_the_secrets_set_again() {
    let mut relay = stopped_relay().await;

    start_with_wrong_key(&mut relay, "true").await;

    for program in PROGRAMS {
        relay.service(program).wait_ready(TIMEOUT).await;
    }
    for [command, name] in [["subscriptions", "orders"], ["sources", "billing"]] {
        let set_secret = [command, "set-secret", name, "--generate-secret", "--now"];
        relay.ctl(&set_secret).await;
    }

    relay.stop().await;
    start_with_wrong_key(&mut relay, "false").await;
    for program in PROGRAMS {
        relay.service(program).wait_ready(TIMEOUT).await;
    }
    store_event(&relay, "shop", &[], b"{}").await;
    relay.receiver.wait_for(1, TIMEOUT).await;
}

#[tokio::test]
async fn one_damaged_secret_does_not_stop_the_others() {
    let mut relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    for name in ["damaged", "sound"] {
        add_managed_source(&relay, name).await;
        relay.add_subscription("shop", name, &[]).await;
    }
    relay.stop().await;
    for damage in [
        "update subscriptions set secret = secret || 'x' where name = 'damaged'",
        "update source_secrets set signing[1] = signing[1] || 'x' where source = 'damaged'",
    ] {
        relay.db.execute(damage, &[]).await;
    }

    relay.start(&PROGRAMS).await;

    store_event(&relay, "sound", &[], b"{}").await;
    store_event(&relay, "shop", &[], b"{}").await;
    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(requests[0].path(), "/sound");
}

#[tokio::test]
async fn ingest_that_needs_no_stored_secret_is_ready_but_replaces_none() {
    let mut relay = push_relay("  pay: {verifier: stripe, secret: whsec_KEY}").await;
    relay.add_subscription("pay", "payments", &[]).await;
    let handed_over = "select count(for_renewal) from source_secrets";
    relay.db.wait_for(handed_over, "1").await;
    let hash = "select md5(for_renewal) from source_secrets";
    let before: String = relay.db.query_one(hash, &[]).await.get(0);

    let launch = relay
        .launch(Program::Ingest)
        .env("HOOKS_SECRET_KEYS", WRONG_KEY);
    relay
        .adopt(Program::Ingest, launch.start_ready(TIMEOUT).await)
        .await;

    let warning = "cannot decrypt a secret for renewing signatures";
    relay.ingest().wait_log(warning, TIMEOUT).await;
    relay.stop().await;
    relay.db.wait_for(hash, &before).await;
}
