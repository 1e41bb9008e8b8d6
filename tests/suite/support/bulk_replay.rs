//! Starts a relay with stored events, and replays them with hooksctl.

use super::shop_relay;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Output, Service};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;

pub const DELIVERED: &str =
    "select count(*) from deliveries where replayed and state = 'delivered'";

/// Stores events, and then adds the subscription `ledger`. Starts no worker.
pub async fn start(db: TestDb, events: usize, options: &[&str]) -> Relay {
    let builder = shop_relay().database(db);
    let relay = builder.start(&[Program::Ingest, Program::Inspector]).await;

    let body = |number| json!({"n": number, "key": number % 5}).to_string();
    let bodies: Vec<_> = (1..=events).map(body).collect();
    relay.db.append_bodies(&NewEvent::of("shop"), &bodies).await;
    relay.add_subscription("shop", "ledger", options).await;
    relay
}

pub fn replay(relay: &Relay, events: &str) -> Service {
    let command = format!("replay {events} --subscription ledger --yes");
    let words: Vec<_> = command.split(' ').collect();
    relay.hooksctl(ADMIN).launch(&words).start()
}

pub async fn expect_success(command: &Service) {
    let status = command.wait_exit(TIMEOUT * 4).await;
    assert!(status.success(), "{}", command.logs());
}

/// The numbers of the replayed events, in the order of their arrival.
pub fn received(relay: &Relay) -> Vec<u64> {
    let requests = relay.receiver.requests();
    requests
        .iter()
        .filter_map(|request| request.json()["n"].as_u64())
        .collect()
}

pub async fn run(relay: &Relay, command: &str) -> Output {
    let words: Vec<_> = command.split(' ').collect();
    relay.try_ctl_with(&words, &[]).await
}

/// Stores `count` events with the provider's id `again`. Another event follows each of them, so
/// they are the odd numbers, and each is a range of its own. Then adds the subscription `ledger`.
pub async fn start_with_repeated_id(count: usize, options: &[&str]) -> Relay {
    let relay = shop_relay().start(&[Program::Inspector]).await;

    let event = NewEvent {
        provider_id: Some("again"),
        ..NewEvent::of("shop")
    };
    let body = |number| json!({"n": number}).to_string();
    let bodies: Vec<_> = (1..=2 * count).map(body).collect();
    relay.db.append_bodies(&event, &bodies).await;
    let others = "update events set provider_id = null where source = 'shop' and sequence % 2 = 0";
    relay.db.execute(others, &[]).await;

    relay.add_subscription("shop", "ledger", options).await;
    relay
}
