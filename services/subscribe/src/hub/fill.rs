//! The task that reads a source's new events into its feed, while the source has listeners.

use super::connection::PinnedConnection;
use super::feed::Feed;
use super::reader::{self, PageRequest};
use crate::store;
use std::sync::Arc;
use std::time::Duration;

/// Keeps the feed's ring buffer current, until the source has had no listener for `ring_idle`. A
/// new ring starts with up to `initial_bytes` of stored events.
pub(super) async fn fill(
    feed: &Feed,
    pinned: &PinnedConnection,
    initial_bytes: i64,
    ring_idle: Duration,
) {
    let mut heads = feed.watch_head();
    loop {
        heads.borrow_and_update();
        if feed.tail().is_none() {
            load(feed, pinned, initial_bytes).await;
        }
        while is_behind(feed) {
            extend(feed, pinned).await;
        }

        tokio::select! {
            _ = heads.changed() => {}
            () = tokio::time::sleep(ring_idle) => {
                if feed.retire(ring_idle) {
                    return;
                }
            }
        }
    }
}

fn is_behind(feed: &Feed) -> bool {
    feed.tail().is_some_and(|tail| tail < feed.head().sequence)
}

/// Creates the ring from the newest events. Retries until that succeeds.
async fn load(feed: &Feed, pinned: &PinnedConnection, initial_bytes: i64) {
    loop {
        let connection = pinned.connection().await;
        let generation = feed.generation();
        let request = page_request(feed, 0);

        let reading = async {
            let replayed = feed.replayed_events();
            let gone = store::gone_among(&connection, &request.source, replayed).await?;
            let page = reader::newest(&connection, &request, initial_bytes).await?;
            Ok((page, gone))
        };

        if let Some((page, gone)) = pinned.run(&connection, reading).await
            && feed.load(generation, page, &gone)
        {
            return;
        }
    }
}

/// Reads one page of new events into the ring.
async fn extend(feed: &Feed, pinned: &PinnedConnection) {
    let connection = pinned.connection().await;
    let request = page_request(feed, feed.tail().unwrap_or(0));

    let reading = reader::tail(&connection, &request, feed.newest_at());
    if let Some(page) = pinned.run(&connection, reading).await {
        feed.extend(page);
    }
}

fn page_request(feed: &Feed, after: i64) -> PageRequest {
    PageRequest {
        source: Arc::clone(&feed.source),
        after,
        head: feed.head(),
        fresh_from: None,
        resumes: false,
    }
}
