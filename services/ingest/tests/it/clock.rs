//! Sequence numbers in a pruned log.

use crate::support::{start_ingest, store_plain};

#[tokio::test]
async fn sequence_numbers_continue_after_pruning() {
    let relay = start_ingest().await;
    for id in ["one", "two", "three"] {
        store_plain(&relay, id).await;
    }

    relay
        .db
        .client()
        .await
        .batch_execute("truncate events; delete from event_days")
        .await
        .expect("prune");

    assert_eq!(
        store_plain(&relay, "one").await,
        4,
        "a pruned event is stored as new, and its number is never reused"
    );
    assert_eq!(store_plain(&relay, "four").await, 5);
}
