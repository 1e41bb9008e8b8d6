//! Services that start with another encryption key than that of the stored secrets.

use crate::support::{KEY, post_with_key, push_relay, store_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;

/// Has the id of the right key, so that only decrypting can tell them apart.
const WRONG_KEY: &str = "k1:Hx4dHBsaGRgXFhUUExIREA8ODQwLCgkIBwYFBAMCAQA=";
const PROGRAMS: [Program; 3] = [Program::Ingest, Program::PushWorker, Program::Inspector];

/// A stopped relay with the source `shop` in its file, the managed source `billing`, and the
/// subscription `orders` to `shop`.
async fn stopped_relay() -> Relay {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    add_managed_source(&relay, "billing").await;
    relay.add_subscription("shop", "orders", &[]).await;
    relay.stop().await;
    relay
}

async fn add_managed_source(relay: &Relay, name: &str) {
    let source = json!({"name": name, "verifier": "generic_api_key", "secret": KEY});
    let response = relay.call(ADMIN, "POST", "/api/sources", source).await;
    assert_eq!(response.status, 201, "{}", response.text());
}

async fn start_with_wrong_key(relay: &mut Relay, accepts_new_key: &str) {
    for program in PROGRAMS {
        let launch = relay
            .launch(program)
            .env("HOOKS_SECRET_KEYS", WRONG_KEY)
            .env("HOOKS_ACCEPT_NEW_KEY", accepts_new_key);
        relay.adopt(program, launch.start()).await;
    }
}

#[tokio::test]
async fn wrong_key_makes_no_service_ready_and_costs_no_attempt() {
    let mut relay = stopped_relay().await;

    start_with_wrong_key(&mut relay, "").await;

    for program in PROGRAMS {
        let service = relay.service(program);
        for expected in ["HOOKS_SECRET_KEYS decrypts none", "restore the key `k1`"] {
            service.wait_not_ready(expected, TIMEOUT).await;
        }
    }
    store_event(&relay, "shop", &[], b"{}").await;
    let needs_key = post_with_key(&relay, "billing", &[], b"{}").await;
    assert_eq!(needs_key.status, 503);

    // A secret under the wrong key would make that key look right.
    let url = relay.receiver.url("/new");
    let add = relay
        .hooksctl(ADMIN)
        .run(&["subscriptions", "add", "shop", &url])
        .await;
    assert!(add.stderr.contains("restore the key `k1`"), "{add:?}");

    let reported = "select count(*) from service_instances where has_wrong_keys";
    relay.db.wait_for(reported, "3").await;
    let status = relay.hooksctl(ADMIN).run(&["status"]).await;
    assert_eq!(status.code(), 1, "{status:?}");
    assert!(status.stdout.contains("decrypts none"), "{status:?}");

    // The stop would record a claim, if the worker had made one.
    relay.stop().await;
    let deliveries = "select count(*) from deliveries";
    relay.db.wait_for(deliveries, "0").await;

    relay.start(&[Program::PushWorker]).await;
    relay.receiver.wait_for(1, TIMEOUT).await;
}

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
