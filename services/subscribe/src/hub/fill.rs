//! Fills the ring of one source while it has listeners.

use super::connection::PinnedConnection;
use super::feed::Feed;
use super::reader::{self, PageRequest};
use crate::store;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The task that reads a source's new events into its ring.
pub(super) struct Feeder {
    pub feed: Arc<Feed>,
    pub pinned: PinnedConnection,
    /// How long to keep the ring after the last listener has left.
    pub ring_idle: Duration,
    /// How many bytes of stored events a new ring starts with.
    pub initial_bytes: i64,
}

impl Feeder {
    /// Runs until the source has had no listener for `ring_idle`, or until shutdown.
    pub async fn run(&self, shutdown: &CancellationToken) {
        tokio::select! {
            () = self.feed() => {}
            () = shutdown.cancelled() => {}
        }
    }

    async fn feed(&self) {
        let mut heads = self.feed.watch_head();
        loop {
            heads.borrow_and_update();
            if self.feed.tail().is_none() {
                self.load().await;
            }
            while self.is_behind() {
                self.extend().await;
            }

            tokio::select! {
                _ = heads.changed() => {}
                () = tokio::time::sleep(self.ring_idle) => {
                    if self.feed.retire(self.ring_idle) {
                        return;
                    }
                }
            }
        }
    }

    fn is_behind(&self) -> bool {
        self.feed
            .tail()
            .is_some_and(|tail| tail < self.feed.head().sequence)
    }

    /// Creates the ring from the newest events. Retries until that succeeds.
    async fn load(&self) {
        loop {
            let connection = self.pinned.connection().await;
            let generation = self.feed.generation();
            let request = self.request(0);

            let reading = async {
                let replayed = self.feed.replayed_events();
                let gone = store::gone_among(&connection, &request.source, replayed).await?;
                let page = reader::newest(&connection, &request, self.initial_bytes).await?;
                Ok((page, gone))
            };

            if let Some((page, gone)) = self.pinned.run(&connection, reading).await
                && self.feed.load(generation, page, &gone)
            {
                return;
            }
        }
    }

    /// Reads one page of new events into the ring.
    async fn extend(&self) {
        let connection = self.pinned.connection().await;
        let request = self.request(self.feed.tail().unwrap_or(0));

        let reading = reader::tail(&connection, &request, self.feed.newest_at());
        if let Some(page) = self.pinned.run(&connection, reading).await {
            self.feed.extend(page);
        }
    }

    fn request(&self, after: i64) -> PageRequest {
        PageRequest {
            source: Arc::clone(&self.feed.source),
            after,
            head: self.feed.head(),
            fresh_from: None,
            resumes: false,
        }
    }
}
