//! Keeps the heads of all sources with listeners current. Reads them on every notification, and
//! also polls slowly, because notifications can be lost. Also reopens the pinned connection
//! when it breaks.

use super::Hub;
use crate::store::{self, SourceHead};
use hooks_core::db::ChangeHint;
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, ListenState};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// A connection that lasted longer than this resets the reconnect delay.
const STABLE_AFTER: Duration = Duration::from_secs(3);

/// The task that reads the heads, and passes notifications on to the other tasks.
pub(super) struct HeadWatcher {
    pub hub: Arc<Hub>,
    /// The notifications from LISTEN. None if the service only polls.
    pub hints: Option<mpsc::Receiver<ChangeHint>>,
    pub listen: ListenState,
    /// The heads that this task read last. A lower head means that a failover has lost events.
    pub last_heads: HashMap<String, SourceHead>,
    /// The sequences of feeds that were ahead of this task's last read. That is normal if a new
    /// listener has read the head just after this task did. But if the next read is still behind,
    /// the log has become shorter.
    pub unconfirmed: HashMap<String, i64>,
}

/// Why the watcher stops waiting.
enum WakeUp {
    /// These sources have new events.
    Sources(Vec<String>),
    /// A poll is due, or any source may have new events.
    AllSources,
    ConnectionLost,
}

impl HeadWatcher {
    pub async fn run(mut self) {
        let mut pause = Backoff::default();
        loop {
            let connection = self.hub.pinned.open(&mut pause).await;
            let opened_at = Instant::now();
            self.follow(&connection).await;

            // Keep the delay if the connection failed soon after opening, or this loop would
            // reconnect too fast.
            if opened_at.elapsed() > STABLE_AFTER {
                pause.reset();
                self.hub.pinned.clear_error();
            }

            self.hub.pinned.discard(&connection);
            pause.wait().await;
        }
    }

    /// Reads heads until the connection is lost.
    async fn follow(&mut self, connection: &Arc<Connection>) {
        let mut wake_up = WakeUp::AllSources;
        let mut polled_at = Instant::now();

        loop {
            let names = match wake_up {
                WakeUp::Sources(names) => self.hub.active_among(&names),
                WakeUp::AllSources => {
                    polled_at = Instant::now();
                    self.hub.active_sources()
                }
                WakeUp::ConnectionLost => return,
            };

            let is_usable = self.read_heads(connection, names).await;
            if !is_usable {
                return;
            }

            wake_up = self.next_wake_up(connection, polled_at).await;
        }
    }

    /// Waits for a notification, the next poll, or the loss of the connection.
    ///
    /// Only a read of all heads postpones the next poll. Otherwise a busy source would hide a lost
    /// notification of another.
    async fn next_wake_up(&mut self, connection: &Arc<Connection>, polled_at: Instant) -> WakeUp {
        let is_listening = self.listen.is_healthy();
        self.hub.metrics.listen_healthy.set(is_listening.into());
        let next_poll = polled_at + self.listen.poll_interval();

        loop {
            if Instant::now() >= next_poll {
                return WakeUp::AllSources;
            }

            tokio::select! {
                hint = next_hint(&mut self.hints) => match hint {
                    ChangeHint::Sources(names) => return WakeUp::Sources(names),
                    ChangeHint::Everything => {
                        self.hub.replay_hint.notify_one();
                        self.hub.token_hint.notify_one();
                        return WakeUp::AllSources;
                    }
                    ChangeHint::Replay => self.hub.replay_hint.notify_one(),
                    ChangeHint::Tokens => self.hub.token_hint.notify_one(),
                    ChangeHint::ManagedSources => self.hub.live_sources.hint(),
                    ChangeHint::Push => {}
                },
                () = self.hub.pinned.wait_until_lost(connection) => return WakeUp::ConnectionLost,
                () = sleep_until(next_poll) => {}
            }
        }
    }

    /// Reads the heads of these sources. Returns whether the connection is still usable.
    async fn read_heads(&mut self, connection: &Arc<Connection>, names: Vec<String>) -> bool {
        if names.is_empty() {
            return !connection.is_broken();
        }

        self.hub.metrics.head_reads.inc();
        let reading = store::heads(connection, &names);
        let Some(rows) = self.hub.pinned.run(connection, reading).await else {
            return false;
        };

        if rows.iter().any(|row| row.is_standby) {
            log::warn!("the database server is a standby; looking for the primary");
            return false;
        }

        for row in rows {
            self.update(row.source, row.head);
        }
        true
    }

    /// Passes a head on to its feed, or resets the feed if the log has become shorter.
    fn update(&mut self, source: String, head: SourceHead) {
        let Some(feed) = self.hub.feed(&source) else {
            return;
        };

        let previous_head = self.last_heads.insert(source.clone(), head);
        let previous_sequence = previous_head.map(|head| head.sequence);

        let feed_sequence = feed.head().sequence;
        let unconfirmed_sequence = if feed_sequence > head.sequence {
            self.unconfirmed.insert(source.clone(), feed_sequence)
        } else {
            self.unconfirmed.remove(&source)
        };

        if let Some(before) = previous_sequence.max(unconfirmed_sequence)
            && before > head.sequence
        {
            log::warn!(source, before, now = head.sequence;
                "the log became shorter: commits were lost in a failover");
            self.unconfirmed.remove(&source);
            feed.reset(head);
        } else {
            feed.advance_head(head);
        }
    }
}

/// Waits for the next hint; for ever if LISTEN is off.
async fn next_hint(hints: &mut Option<mpsc::Receiver<ChangeHint>>) -> ChangeHint {
    if let Some(receiver) = hints {
        match receiver.recv().await {
            Some(hint) => return hint,
            None => *hints = None,
        }
    }
    std::future::pending().await
}
