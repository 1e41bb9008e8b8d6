//! Background tasks for open streams: they cut streams with invalid tokens or stalled readers, and maintain the
//! `listeners` table.

use crate::hub::Hub;
use crate::registry::{Cut, Registry};
use crate::store::{self, Database, Token};
use hooks_core::db::StoreError;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

/// Streams of a revoked token must end within ten seconds, even if the notification is lost.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(5);
const LISTENER_WRITE_INTERVAL: Duration = Duration::from_secs(5);
/// How often to update the last use of the tokens of open streams.
const TOKEN_USE_INTERVAL: Duration = Duration::from_secs(60);

fn until_shutdown(
    shutdown: CancellationToken,
    work: impl Future<Output = ()> + Send + 'static,
) -> JoinHandle<()> {
    tokio::spawn(async move {
        tokio::select! {
            () = work => {}
            () = shutdown.cancelled() => {}
        }
    })
}

/// Cuts the streams that their token may no longer read.
pub fn watch_tokens(
    hub: Arc<Hub>,
    registry: Registry,
    database: Database,
    shutdown: CancellationToken,
) -> JoinHandle<()> {
    until_shutdown(shutdown, async move {
        loop {
            tokio::select! {
                () = sleep(TOKEN_CHECK_INTERVAL) => {}
                () = hub.token_hint.notified() => {}
            }
            if let Err(error) = check_tokens(&registry, &database).await {
                log::debug!("cannot check the tokens of open streams: {error}");
            }
        }
    })
}

async fn check_tokens(registry: &Registry, database: &Database) -> Result<(), StoreError> {
    let used = registry.tokens();
    if used.is_empty() {
        return Ok(());
    }
    let ids = used.clone();
    let valid = database
        .run(async move |connection| store::valid_tokens(&connection, &ids).await)
        .await?;
    let valid: HashMap<Uuid, Token> = valid.into_iter().map(|token| (token.id, token)).collect();
    // A stream that has started meanwhile was checked at its start.
    registry.cut_where(Cut::Token, |stream| {
        used.binary_search(&stream.token_id).is_ok()
            && !valid
                .get(&stream.token_id)
                .is_some_and(|token| stream.is_allowed_for(token))
    });
    Ok(())
}

/// Cuts streams that have made no progress for `limit`: the server did not poll them, and the client's kernel
/// acknowledged no byte.
pub fn watch_stalls(
    registry: Registry,
    limit: Duration,
    shutdown: CancellationToken,
) -> JoinHandle<()> {
    until_shutdown(shutdown, async move {
        let mut seen: HashMap<Uuid, Observed> = HashMap::new();
        loop {
            sleep((limit / 6).max(Duration::from_millis(50))).await;
            let stalled = find_stalled(&registry, &mut seen, limit);
            if !stalled.is_empty() {
                registry.cut_where(Cut::Stalled, |stream| stalled.contains(&stream.id));
            }
        }
    })
}

/// The progress of a reader, and since when it has not changed.
struct Observed {
    progress: (u64, usize),
    since: Instant,
}

fn find_stalled(
    registry: &Registry,
    seen: &mut HashMap<Uuid, Observed>,
    limit: Duration,
) -> HashSet<Uuid> {
    let now = Instant::now();
    let mut before = std::mem::take(seen);
    let mut stalled = HashSet::new();
    for stream in registry.all() {
        let progress = stream.progress();
        // Without unacknowledged bytes the reader is idle, not stalled.
        if progress.1 == 0 {
            continue;
        }
        let since = match before.remove(&stream.id) {
            Some(earlier) if earlier.progress == progress => earlier.since,
            _ => now,
        };
        if now - since >= limit {
            stalled.insert(stream.id);
        }
        seen.insert(stream.id, Observed { progress, since });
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

/// Writes the open streams and the tokens in use to the database until shutdown, then deletes the rows of the streams.
/// A failed write is retried in the next round: these rows are informational only.
pub fn publish_listeners(
    instance: Uuid,
    registry: Registry,
    used: TokenUse,
    database: Database,
    shutdown: CancellationToken,
) -> JoinHandle<()> {
    tokio::spawn(async move {
        let mut tick = interval(LISTENER_WRITE_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut has_rows = false;
        let mut open_recorded_at = Instant::now();
        loop {
            tokio::select! {
                _ = tick.tick() => {}
                () = shutdown.cancelled() => break,
            }
            if let Err(error) = write_listeners(instance, &registry, &mut has_rows, &database).await
            {
                log::debug!("cannot write the listeners: {error}");
            }
            let mut tokens = used.take();
            if open_recorded_at.elapsed() >= TOKEN_USE_INTERVAL {
                open_recorded_at = Instant::now();
                tokens.extend(registry.tokens());
            }
            record_use(tokens, &database).await;
        }
        if has_rows {
            let deleted = database.run(async move |connection| {
                store::delete_listeners(&connection, instance, &[]).await
            });
            let _ = deleted.await;
        }
    })
}

/// `has_rows`: the table may contain rows of this instance.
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
            let staying: Vec<Uuid> = rows.iter().map(|row| row.id).collect();
            store::delete_listeners(&connection, instance, &staying).await?;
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
    let recorded = database
        .run(async move |connection| store::record_token_use(&connection, &ids).await)
        .await;
    if let Err(error) = recorded {
        log::debug!("cannot write the last use of tokens: {error}");
    }
}
