//! The list of sources.

use crate::support::relay::{as_admin, push_relay, store_demo};

#[tokio::test]
async fn sources_are_listed_with_their_last_sequence() {
    let relay = push_relay("").await;
    store_demo(&relay, "one", b"1").await;

    let sources = as_admin(&relay).json(&["sources", "list"]).await;

    let demo = sources.iter().find(|source| source["name"] == "demo");
    assert_eq!(demo.expect("in the list")["last_sequence"], 1);
}
