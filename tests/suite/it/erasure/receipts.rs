//! The receipt of an erasure names its events, and no others. `programs/restore.rs` uses one after
//! a real restore.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::{ADDRESS, SOURCES, has_address};
use crate::support::receipts::erase_from;
use crate::support::{store_event, whole_relay};
use hooks_testkit::relay::ADMIN;

#[tokio::test]
async fn receipt_has_no_content_and_spares_another_event_with_the_same_number() {
    let relay = whole_relay(SOURCES).await;
    store_event(&relay, "shop", &[], ADDRESS.as_bytes()).await;
    let erase = ["events", "erase", "--containing", ADDRESS, "--yes"];

    let receipt = relay.ctl(&erase).await.stdout;

    assert!(!has_address(&receipt), "{receipt}");
    let line = receipt.lines().last().expect("a line");
    assert!(line.starts_with("shop/1 "), "{receipt}");
    let page = relay.get(ADMIN, "/events/shop/1").await;
    assert!(page.text().contains(line), "{}", page.text());

    let repeated = erase_from(&relay, &receipt).await.expect_success();
    assert!(repeated.stderr.contains("erased 0 events"), "{repeated:?}");

    let other = whole_relay(SOURCES).await;
    store_event(&other, "shop", &[], b"of somebody else").await;
    let output = erase_from(&other, &receipt).await.expect_success();
    assert!(output.stderr.contains("Keeping 1 event"), "{output:?}");
    assert_eq!(erased_events(&other).await, "");
}
