//! Sends replayed events to all current listeners, or to the one that a request names.

use super::Hub;
use super::reader;
use crate::store::{self, ReplayRow};
use hooks_postgres::{Connection, ListenState};
use std::sync::Arc;

/// The task that reads replay requests, and adds their events to the feeds.
pub(super) struct ReplayWatcher {
    pub hub: Arc<Hub>,
    pub listen: ListenState,
    /// The number of the last request that was processed. It starts at [`Hub::replay_start`], so
    /// that requests from before the start of this process are ignored.
    pub last_number: Option<i64>,
}

impl ReplayWatcher {
    pub async fn run(mut self) {
        loop {
            let connection = self.hub.pinned.connection().await;
            while self.process_new(&connection).await == Some(true) {}

            tokio::select! {
                () = self.hub.replay_hint.notified() => {}
                () = tokio::time::sleep(self.listen.poll_interval()) => {}
            }
        }
    }

    /// Processes the next requests. Returns whether there were any, or None if a read failed.
    async fn process_new(&mut self, connection: &Arc<Connection>) -> Option<bool> {
        let pinned = self.hub.pinned.clone();
        let Some(last_number) = self.last_number else {
            self.last_number = Some(self.hub.replay_start().await.ok()?);
            return Some(false);
        };

        let rows = pinned
            .run(connection, store::replays(connection, last_number))
            .await?;
        for row in &rows {
            self.publish(connection, row).await?;
            self.last_number = Some(row.number);
        }
        Some(!rows.is_empty())
    }

    /// Adds one replay to its feed, if that is active. Returns `None` if the connection was lost.
    async fn publish(&self, connection: &Arc<Connection>, row: &ReplayRow) -> Option<()> {
        let feed = self.hub.feed(&row.source).filter(|feed| feed.is_active());
        let Some(feed) = feed else { return Some(()) };

        // The event is read again if the feed has got a new generation during the read.
        loop {
            let generation = feed.generation();
            let reading = reader::replay(connection, &row.source, row.sequence, row.received_at);
            let Some(event) = self.hub.pinned.run(connection, reading).await? else {
                log::warn!(source = row.source, seq = row.sequence;
                    "skipping a replay: the event is no longer stored");
                return Some(());
            };

            if feed.add_replay(generation, event, row.listener_id) {
                feed.metrics.replays.inc();
                return Some(());
            }
        }
    }
}
