//! `--containing` selects an address, id or word only as a whole, and reports the other matches.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::SOURCES;
use crate::support::{KEY, store_event, whole_relay};
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::ADMIN;

#[tokio::test]
async fn id_is_found_behind_pages_of_longer_ids() {
    let relay = whole_relay(SOURCES).await;
    let mut bodies = vec!["id=cus_10"; 2500];
    bodies.push("id=cus_1");
    relay.db.append_bodies(&NewEvent::of("old"), &bodies).await;

    let erase = ["events", "erase", "--containing", "cus_1", "--yes"];
    let report = relay.hooksctl(ADMIN).json(&erase).await.remove(0);

    assert_eq!(erased_events(&relay).await, "old/2501");
    assert_eq!(report["partial"].as_array().map(Vec::len), Some(2500));
}

#[tokio::test]
async fn other_normal_form_is_erased_and_other_accents_are_reported() {
    let relay = whole_relay(SOURCES).await;
    for body in ["Zoë", "Zoe\u{308}", r#""ZOE\u0308""#, "Zo&euml;", "Zoe"] {
        store_event(&relay, "shop", &[], body.as_bytes()).await;
    }

    let erase = ["events", "erase", "--containing", "Zoë", "--yes"];
    let messages = relay.ctl(&erase).await.stderr;

    assert_eq!(erased_events(&relay).await, "shop/1 shop/2 shop/3 shop/4");
    assert!(messages.contains("part in body: Zoe"), "{messages}");
}

#[tokio::test]
async fn surroundings_show_neither_credentials_nor_control_characters() {
    let relay = whole_relay(SOURCES).await;
    let with_key = format!("{KEY} for Lovelace");
    store_event(&relay, "shop", &[], with_key.as_bytes()).await;
    store_event(&relay, "shop", &[], br"\u001b[2J Lovelace").await;
    store_event(&relay, "shop", &[("Cookie", "a=Lovelace; b=s3cret")], b"").await;

    let list = ["events", "list", "--containing", "lovelace"];
    let table = relay.ctl(&list).await.stdout;

    for expected in [
        "body: *** for Lovelace",
        r"body: \u{1b}[2J Lovelace",
        "header Cookie: ***",
    ] {
        assert!(table.contains(expected), "{table}");
    }
}
