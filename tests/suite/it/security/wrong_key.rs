//! Services that start with another encryption key than that of the stored secrets.

use crate::support::wrong_key::{PROGRAMS, start_with_wrong_key, stopped_relay};
use crate::support::{post_with_key, store_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::{ADMIN, Program};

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
