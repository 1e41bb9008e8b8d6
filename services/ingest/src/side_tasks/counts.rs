//! Counts requests that were not accepted: those for sources that do not exist, so that `hooksctl doctor` shows a
//! mistyped URL, and those that a source rejected, for `source.rejecting`. Anybody can send them, so names, memory and
//! statements are bounded.

use crate::store;
use hooks_core::db::{Pool, StoreError};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many names are counted between two writes.
const MAX_NAMES: usize = 20;
/// One more than the name of a source can have.
const MAX_CHARACTERS: usize = 64;
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Counts(Arc<Mutex<Unwritten>>);

#[derive(Debug, Default)]
struct Unwritten {
    unknown: BTreeMap<String, i64>,
    rejected: BTreeMap<Arc<str>, Rejections>,
}

/// The number of rejected requests, and the last one.
#[derive(Debug)]
struct Rejections {
    requests: i64,
    at: Instant,
    status: u16,
    reason: &'static str,
}

impl Counts {
    pub fn start(pool: Pool, shutdown: CancellationToken) -> Self {
        let counts = Self::default();
        let written = counts.clone();
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    () = tokio::time::sleep(WRITE_INTERVAL) => {}
                    () = shutdown.cancelled() => return,
                }
                if let Err(reason) = written.write(&pool).await {
                    log::debug!("cannot count requests that were not accepted: {reason}");
                }
            }
        });
        counts
    }

    fn lock(&self) -> MutexGuard<'_, Unwritten> {
        self.0.lock()
    }

    pub fn rejected(&self, source: &Arc<str>, status: u16, reason: &'static str) {
        let rejected = &mut self.lock().rejected;
        let requests = rejected.get(source).map_or(0, |known| known.requests) + 1;
        rejected.insert(
            source.clone(),
            Rejections {
                requests,
                at: Instant::now(),
                status,
                reason,
            },
        );
    }

    /// Counts a request for an unknown source. Returns the name as it is safe to show.
    pub fn unknown(&self, name: &str) -> String {
        let shown = |c: char| if c.is_ascii_graphic() { c } else { '?' };
        let name: String = name.chars().take(MAX_CHARACTERS).map(shown).collect();
        let counts = &mut self.lock().unknown;
        if counts.len() < MAX_NAMES || counts.contains_key(&name) {
            *counts.entry(name.clone()).or_default() += 1;
        }
        name
    }

    async fn write(&self, pool: &Pool) -> Result<(), StoreError> {
        let Unwritten { unknown, rejected } = std::mem::take(&mut *self.lock());
        for (
            source,
            Rejections {
                requests,
                at,
                status,
                reason,
            },
        ) in rejected
        {
            let (connection, status) = (pool.get().await?, i32::from(status));
            let age = at.elapsed().as_secs_f64();
            connection
                .run(
                    store::COUNT_REJECTIONS,
                    &[&&*source, &requests, &age, &status, &reason],
                )
                .await?;
        }
        if !unknown.is_empty() {
            let (names, requests): (Vec<_>, Vec<_>) = unknown.into_iter().unzip();
            let connection = pool.get().await?;
            connection
                .run(store::COUNT_UNKNOWN, &[&names, &requests])
                .await?;
            connection.run(store::PURGE_UNKNOWN, &[]).await?;
        }
        Ok(())
    }
}
