//! Fills the ring of one source while it has listeners.

use super::feed::Feed;
use super::link::Link;
use super::reader::{self, PageRequest};
use crate::store;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

pub(super) struct Feeder {
    pub feed: Arc<Feed>,
    pub link: Link,
    /// How long to keep the ring after the last listener has left.
    pub ring_idle: Duration,
    pub first_bytes: i64,
}

impl Feeder {
    /// Runs until the source has had no listener for `ring_idle`, or until shutdown.
    pub async fn run(self, shutdown: CancellationToken) {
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

    async fn load(&self) {
        loop {
            let connection = self.link.connection().await;
            let (resets, request) = (self.feed.resets(), self.request(0));
            let read = async {
                let erased = store::erased_among(
                    &connection,
                    &request.source,
                    &self.feed.replayed_sequences(),
                )
                .await?;
                Ok((
                    reader::newest(&connection, &request, self.first_bytes).await?,
                    erased,
                ))
            };
            if let Some(((base, page), erased)) = self.link.run(&connection, read).await
                && self.feed.load(resets, base, page, &erased)
            {
                return;
            }
        }
    }

    async fn extend(&self) {
        let connection = self.link.connection().await;
        let request = self.request(self.feed.tail().unwrap_or(0));
        let newest_at = self.feed.newest_at();
        if let Some(page) = self
            .link
            .run(&connection, reader::tail(&connection, &request, newest_at))
            .await
        {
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
