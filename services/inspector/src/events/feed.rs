//! Follows the event log for the streams that send new events to open pages and API clients. One
//! reader per process serves all streams, and reads nothing while none is open.

use crate::event_log::store::events::{self, EventRow};
use crate::sources::store::sources::{self, SourceHead};
use hooks_core::db::ChangeHint;
use hooks_core::sources::LiveSources;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, Pool, StoreError};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, broadcast, mpsc};
use tokio_util::sync::CancellationToken;

/// If a source has more new events than this at once, pages get a [`LiveUpdate::Jump`] instead.
const MAX_SINGLE_EVENTS: i64 = 100;
/// How many events a slow page may lag behind.
const MAX_LAG_EVENTS: usize = 512;
/// After a poll, the reader pauses for this multiple of the time that it took.
///
/// The pause is needed because each poll reads the heads of all sources, and under load, a
/// notification arrives every 10 ms.
const REST_FACTOR: u32 = 4;
/// The shortest pause after a poll. Without it, one open page raised PostgreSQL's CPU time for each
/// event by a quarter (`bench ingest --console`).
const MIN_REST: Duration = Duration::from_millis(100);
/// The longest pause after a poll. People would notice a longer one.
const MAX_REST: Duration = Duration::from_millis(250);
/// How often the log is read without a notification.
const POLL_EVERY: Duration = Duration::from_secs(1);

/// What open pages receive.
#[derive(Debug, Clone)]
pub enum LiveUpdate {
    /// A new event, and when the statement that read it began.
    Event(Arc<EventRow>, Instant),
    /// The position of a source moves from `from` to `last` without sending the events in between:
    /// either too many arrived at once, or the log lost its newest events in a failover.
    Jump {
        source: String,
        from: i64,
        last: i64,
    },
}

/// Broadcasts new events to all open streams of this process.
#[derive(Debug, Clone)]
pub struct EventFeed {
    updates: broadcast::Sender<LiveUpdate>,
    /// The newest sequence of each source that was sent; None while no page is open.
    sent_heads: Arc<Mutex<Option<HashMap<String, i64>>>>,
}

impl Default for EventFeed {
    fn default() -> Self {
        Self {
            updates: broadcast::channel(MAX_LAG_EVENTS).0,
            sent_heads: Arc::default(),
        }
    }
}

impl EventFeed {
    /// Subscribes to updates and returns the current heads. No event is lost between those two
    /// steps, but some may be reported twice.
    pub async fn join(
        &self,
        pool: &Pool,
    ) -> Result<(broadcast::Receiver<LiveUpdate>, Vec<SourceHead>), StoreError> {
        let receiver = self.updates.subscribe();
        let heads = self.poll(pool).await?;
        Ok((receiver, heads))
    }

    /// Follows the log until shutdown. Without LISTEN, it only polls, which is slower. Passes
    /// notifications about changes of managed sources on to `sources`.
    pub async fn run(
        self,
        pool: Pool,
        sources: LiveSources,
        mut hints: Option<mpsc::Receiver<ChangeHint>>,
        shutdown: CancellationToken,
    ) {
        loop {
            let started_at = Instant::now();
            if let Err(error) = self.poll(&pool).await {
                log::debug!("reading new events failed, will retry: {error}");
            }

            if self.updates.receiver_count() > 0 {
                let rest = started_at.elapsed() * REST_FACTOR;
                tokio::time::sleep(rest.clamp(MIN_REST, MAX_REST)).await;
            }
            tokio::select! {
                () = tokio::time::sleep(POLL_EVERY) => {}
                () = next_hint(&mut hints, &sources) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    /// Sends the updates since the last call, and returns the heads of the sources. While no page
    /// is open, it reads nothing and returns an empty list.
    async fn poll(&self, pool: &Pool) -> Result<Vec<SourceHead>, StoreError> {
        let mut sent_heads = self.sent_heads.lock().await;
        if self.updates.receiver_count() == 0 {
            *sent_heads = None;
            return Ok(Vec::new());
        }

        let db = pool.get().await?;
        let heads = sources::heads(&db).await?;
        let Some(sent_heads) = sent_heads.as_mut() else {
            // The first page has just opened, so nothing is new yet.
            *sent_heads = Some(
                heads
                    .iter()
                    .map(|head| (head.source.clone(), head.sequence))
                    .collect(),
            );
            return Ok(heads);
        };

        for head in &heads {
            let seen = sent_heads.get(&head.source).copied().unwrap_or_default();
            if seen == head.sequence {
                continue;
            }

            for update in updates_since(&db, head, seen).await? {
                // The last page may have closed meanwhile.
                let _ = self.updates.send(update);
            }
            sent_heads.insert(head.source.clone(), head.sequence);
        }
        Ok(heads)
    }
}

/// The updates of a source between a sequence and its head, oldest first.
pub(crate) async fn updates_since(
    db: &Connection,
    head: &SourceHead,
    seen: i64,
) -> Result<Vec<LiveUpdate>, StoreError> {
    let missing_events = head.sequence - seen;
    if (0..=MAX_SINGLE_EVENTS).contains(&missing_events)
        && let Some(at) = head.received_at
    {
        let read_at = Instant::now();
        let rows =
            events::after(db, &head.source, seen, head.sequence, Day::containing(at)).await?;

        // Only the head's day and the day before are read, so some events can be absent.
        if rows.len() as i64 == missing_events {
            return Ok(rows
                .into_iter()
                .map(|row| LiveUpdate::Event(Arc::new(row), read_at))
                .collect());
        }
    }

    Ok(vec![LiveUpdate::Jump {
        source: head.source.clone(),
        from: seen,
        last: head.sequence,
    }])
}

/// Waits for a notification of new events, and then drains the notifications that are queued.
/// Without LISTEN, it never returns.
async fn next_hint(hints: &mut Option<mpsc::Receiver<ChangeHint>>, sources: &LiveSources) {
    let Some(receiver) = hints else {
        return std::future::pending().await;
    };

    let mut has_events = false;
    while !has_events || !receiver.is_empty() {
        match receiver.recv().await {
            Some(ChangeHint::Sources(_) | ChangeHint::Everything) => has_events = true,
            Some(ChangeHint::ManagedSources) => sources.hint(),
            Some(_) => {}
            None => {
                *hints = None;
                return;
            }
        }
    }
}
