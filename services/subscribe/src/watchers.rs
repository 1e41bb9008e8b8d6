//! Background tasks for open streams: they cut streams with invalid tokens or stalled readers, and
//! maintain the `listeners` table.

use crate::hub::Hub;
use crate::registry::{CutReason, ReadProgress, Registry};
use crate::store::{self, Database, Token};
use hooks_postgres::StoreError;
use hooks_telemetry::tasks::restarting;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

/// How often to check the tokens of open streams. A stream must end within ten seconds after its
/// token is revoked, even if the notification is lost.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often to update the `listeners` table.
const LISTENER_WRITE_INTERVAL: Duration = Duration::from_secs(5);
/// When a forwarder connects or leaves, the table is updated after this delay. The delay limits the
/// writes that a client can cause by reconnecting again and again.
const FORWARD_WRITE_DELAY: Duration = Duration::from_millis(500);
/// How often to update the last use of the tokens of open streams.
const TOKEN_USE_INTERVAL: Duration = Duration::from_secs(60);
/// How many times a stream's progress is sampled within `stall_timeout`.
const STALL_SAMPLES: u32 = 6;
/// The minimum time between two samples, which matters if `stall_timeout` is very short.
const MIN_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// The stall timeout of a client whose streams wait for memory. Behind a proxy, progress shows in
/// steps of about 100 KB, for which a slow reader needs several seconds.
const BLOCKED_STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Cuts the streams whose token is no longer valid, or no longer allows them.
pub async fn watch_tokens(hub: Arc<Hub>, registry: Registry) {
    loop {
        tokio::select! {
            () = sleep(TOKEN_CHECK_INTERVAL) => {}
            () = hub.token_hint.notified() => {}
        }

        check_tokens(&hub, &registry).await;
    }
}

async fn check_tokens(hub: &Hub, registry: &Registry) {
    let checked_ids = registry.tokens();
    if checked_ids.is_empty() {
        return;
    }

    let Some(rows) = hub.valid_tokens(&checked_ids).await else {
        log::debug!("cannot check the tokens of open streams");
        return;
    };
    let valid_tokens: HashMap<Uuid, Token> =
        rows.into_iter().map(|token| (token.id, token)).collect();

    registry.cut_where(CutReason::Token, |stream| {
        // A stream that has started meanwhile was checked at its start.
        if checked_ids.binary_search(&stream.token_id).is_err() {
            return false;
        }

        match valid_tokens.get(&stream.token_id) {
            Some(token) => !stream.is_allowed_for(token),
            None => true,
        }
    });
}

/// Cuts streams that have made no progress for `limit`: the server did not poll them, and the
/// client's kernel acknowledged no byte.
pub async fn watch_stalls(registry: Registry, limit: Duration) {
    let mut samples: HashMap<Uuid, ProgressSample> = HashMap::new();
    loop {
        sleep((limit / STALL_SAMPLES).max(MIN_SAMPLE_INTERVAL)).await;

        let stalled = find_stalled(&registry, &mut samples, limit);
        if !stalled.is_empty() {
            registry.cut_where(CutReason::Stalled, |stream| stalled.contains(&stream.id));
        }
    }
}

/// Cuts the stalled streams of a client early while its other streams wait for memory. Otherwise,
/// if many machines share a token, a few stalled ones would block the rest for `stall_timeout`.
pub async fn watch_memory(hub: Arc<Hub>, registry: Registry) {
    let mut samples = HashMap::new();
    loop {
        sleep(BLOCKED_STALL_TIMEOUT / STALL_SAMPLES).await;

        let mut blocked = hub.page_memory.blocked_clients();
        blocked.extend(hub.message_memory.blocked_clients());
        if blocked.is_empty() {
            samples.clear();
            continue;
        }

        let stalled = find_stalled(&registry, &mut samples, BLOCKED_STALL_TIMEOUT);
        registry.cut_where(CutReason::Stalled, |stream| {
            stalled.contains(&stream.id) && blocked.contains(&stream.client_id)
        });
    }
}

/// The progress of a reader, and since when it has not changed.
struct ProgressSample {
    progress: ReadProgress,
    since: Instant,
}

/// Samples every stream, and returns the ids of those that have made no progress for `limit`.
fn find_stalled(
    registry: &Registry,
    samples: &mut HashMap<Uuid, ProgressSample>,
    limit: Duration,
) -> HashSet<Uuid> {
    let now = Instant::now();
    let mut earlier_samples = std::mem::take(samples);
    let mut stalled = HashSet::new();

    for stream in registry.all() {
        let progress = stream.progress();
        // Without unacknowledged bytes the reader is idle, not stalled.
        if progress.unacknowledged_bytes == 0 {
            continue;
        }

        let since = match earlier_samples.remove(&stream.id) {
            Some(earlier) if earlier.progress == progress => earlier.since,
            _ => now,
        };
        if now - since >= limit {
            stalled.insert(stream.id);
        }
        samples.insert(stream.id, ProgressSample { progress, since });
    }

    stalled
}

/// Tokens that were used since the last write to the database. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct TokenUse(Arc<Mutex<HashSet<Uuid>>>);

impl TokenUse {
    pub fn add(&self, token: Uuid) {
        self.0.lock().insert(token);
    }

    fn take(&self) -> HashSet<Uuid> {
        std::mem::take(&mut *self.0.lock())
    }
}

/// Writes the open streams and the tokens in use to the database until shutdown, then deletes the
/// rows of the streams. A failed write is retried in the next round: these rows are informational
/// only.
pub fn publish_listeners(
    instance: Uuid,
    registry: Registry,
    token_use: TokenUse,
    database: Database,
    shutdown: CancellationToken,
) -> JoinHandle<()> {
    tokio::spawn(restarting("listeners", async move || {
        let mut tick = interval(LISTENER_WRITE_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut has_rows = false;
        let mut open_recorded_at = Instant::now();

        loop {
            let forwarders_changed = async {
                registry.forwarders_changed().await;
                sleep(FORWARD_WRITE_DELAY).await;
            };
            tokio::select! {
                _ = tick.tick() => {}
                () = forwarders_changed => {}
                () = shutdown.cancelled() => break,
            }

            if let Err(error) = write_listeners(instance, &registry, &mut has_rows, &database).await
            {
                log::debug!("cannot write the listeners: {error}");
            }

            let mut tokens = token_use.take();
            if open_recorded_at.elapsed() >= TOKEN_USE_INTERVAL {
                open_recorded_at = Instant::now();
                tokens.extend(registry.tokens());
            }
            record_use(tokens, &database).await;
        }

        if has_rows {
            let deleting = database.run(async move |connection| {
                store::delete_listeners(&connection, instance, &[]).await
            });
            let _ = deleting.await;
        }
    }))
}

/// Makes the `listeners` table match the open streams.
///
/// `has_rows` tracks whether the table may contain rows of this instance, so that an idle process
/// writes nothing.
async fn write_listeners(
    instance: Uuid,
    registry: &Registry,
    has_rows: &mut bool,
    database: &Database,
) -> Result<(), StoreError> {
    let rows = registry.rows();
    if rows.is_empty() && !*has_rows {
        return Ok(());
    }

    *has_rows = true;
    let is_empty = rows.is_empty();
    database
        .run(async move |connection| {
            let connected_ids: Vec<Uuid> = rows.iter().map(|row| row.id).collect();
            store::delete_listeners(&connection, instance, &connected_ids).await?;
            store::upsert_listeners(&connection, instance, &rows).await
        })
        .await?;

    *has_rows = !is_empty;
    Ok(())
}

async fn record_use(tokens: HashSet<Uuid>, database: &Database) {
    if tokens.is_empty() {
        return;
    }

    let mut ids: Vec<Uuid> = tokens.into_iter().collect();
    ids.sort_unstable();

    let result = database
        .run(async move |connection| store::record_token_use(&connection, &ids).await)
        .await;
    if let Err(error) = result {
        log::debug!("cannot write the last use of tokens: {error}");
    }
}
