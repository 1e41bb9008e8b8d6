//! Tests the kit's relay. The first test is the example of `tests/README.md`.

use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::{Program, Relay};

#[tokio::test]
async fn webhook_is_pushed() {
    let yaml = "
push: {allow_destinations: [loopback]}
sources: {shop: {verifier: generic_api_key, secret: key-of-the-shop}}";
    let programs = [Program::Ingest, Program::Inspector, Program::PushWorker];
    let relay = Relay::builder(yaml).with_admin().start(&programs).await;
    relay.add_subscription("shop", "app", &[]).await;

    let key = ("X-Api-Key", "key-of-the-shop");
    relay.post("shop", &[key], b"paid").await;

    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(requests[0].body, b"paid");
}

#[tokio::test]
async fn only_the_named_services_start() {
    let relay = Relay::builder("sources: {}")
        .start(&[Program::Subscribe])
        .await;

    assert_eq!(relay.services().count(), 1);
    let running = "select string_agg(service, ',') from service_instances";
    relay.db.wait_for(running, "subscribe").await;
}
