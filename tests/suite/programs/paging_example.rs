//! Runs the Python program at the top of the stream's reference, which must miss no event.

use crate::support::shop_relay;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::{ADMIN, Program};
use hooks_testkit::{TIMEOUT, until};
use time::{Duration, OffsetDateTime};

const REFERENCE: &str = include_str!("../../../docs/reference/stream.md");

#[tokio::test]
async fn example_reads_every_event_in_order_through_an_outage_and_a_restart() {
    let (_, example) = REFERENCE.split_once("```python\n").expect("an example");
    let (example, _) = example.split_once("```").expect("its end");

    let relay = shop_relay()
        .start(&[Program::Ingest, Program::Subscribe])
        .await;
    let proxy = Proxy::to(relay.address(Program::Subscribe)).await;
    let stale = NewEvent {
        signed_at: Some(OffsetDateTime::now_utc() - Duration::DAY),
        ..NewEvent::of("shop")
    };
    let folder = tempfile::tempdir().expect("a folder");
    let launch = Launch::binary("/usr/bin/env")
        .args(["python3", "-u", "-c", example, "shop"])
        .env("HOOKS_SERVER", format!("http://{}", proxy.addr()))
        .env("HOOKS_TOKEN", ADMIN)
        .dir(folder.path());

    // More than two pages.
    relay.db.append_copies(&stale, 120).await;
    let first = launch.start();
    first.wait_log("120 b'{}'", TIMEOUT).await;

    proxy.refuse().await;
    first.wait_log("trying again", TIMEOUT).await;
    relay.db.append(&stale).await;
    proxy.pass().await;
    until(TIMEOUT, "the cursor to be saved", async || {
        let cursor = std::fs::read_to_string(folder.path().join("shop.cursor"));
        cursor.is_ok_and(|cursor| cursor == "121")
    })
    .await;
    first.signal(Signal::Kill);
    first.wait_exit(TIMEOUT).await;

    relay.db.append(&stale).await;
    let second = launch.start();
    second.wait_log("122 b'{}'", TIMEOUT).await;

    let expected = Vec::from_iter((1..=122).map(|sequence| format!("{sequence} b'{{}}'")));
    let output = [first.stdout(), second.stdout()].join("\n");
    assert_eq!(Vec::from_iter(output.lines()), expected);
}
