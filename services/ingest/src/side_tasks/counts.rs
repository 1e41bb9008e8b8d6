//! Counts requests that were not accepted: those for sources that do not exist, so that
//! `hooksctl doctor` shows a mistyped URL, and those that a source rejected, for
//! `source.rejecting`. Anybody can send them, so names, memory and statements are bounded.

use crate::sources::senders::Sender;
use crate::store;
use hooks_core::db::{Connection, Pool, StoreError};
use hooks_core::query;
use hooks_core::tasks::restarting;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many names are counted between two writes.
const MAX_NAMES: usize = 20;
/// How many characters of an unknown name are kept: one more than a valid name can have.
const MAX_CHARACTERS: usize = 64;
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// Counts requests in memory, and writes the counts every second. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct RejectionCounts(Arc<Mutex<PendingCounts>>);

/// The counts since the last write.
#[derive(Debug, Default)]
struct PendingCounts {
    unknown: BTreeMap<String, i64>,
    rejected: BTreeMap<Arc<str>, SourceCounts>,
}

/// The rejected requests of one source. Each group is a part of the one before it.
#[derive(Debug, Default)]
struct SourceCounts {
    all: Option<Rejections>,
    /// Those that may be the provider's. Strays must not start, change or end a problem.
    suspects: Option<Rejections>,
    from_provider: Option<Rejections>,
    /// Whether the source could not tell who has sent one of the suspects.
    has_unknown_sender: bool,
}

/// A number of rejected requests, and the last one.
#[derive(Debug, Clone, Copy)]
struct Rejections {
    requests: i64,
    at: Instant,
    status: i32,
    reason: &'static str,
}

impl Rejections {
    fn add_to(mut self, group: &mut Option<Self>) {
        if let Some(earlier) = group {
            self.requests += earlier.requests;
        }
        *group = Some(self);
    }

    fn age_seconds(&self) -> f64 {
        self.at.elapsed().as_secs_f64()
    }
}

impl SourceCounts {
    async fn write(&self, connection: &Connection, source: &str) -> Result<(), StoreError> {
        if let Some(all) = self.all {
            let age_seconds = all.age_seconds();
            let query = query!(store::COUNT_REJECTIONS {
                source,
                requests: all.requests,
                age_seconds,
                reason: all.reason
            });
            connection.run(query).await?;
        }

        if let Some(suspects) = self.suspects {
            let age_seconds = suspects.age_seconds();
            let query = query!(store::COUNT_SUSPECT_REJECTIONS {
                source,
                requests: suspects.requests,
                age_seconds,
                status: suspects.status,
                reason: suspects.reason,
                has_unknown_sender: self.has_unknown_sender
            });
            connection.run(query).await?;
        }

        if let Some(from_provider) = self.from_provider {
            let age_seconds = from_provider.age_seconds();
            let query = query!(store::COUNT_PROVIDER_REJECTIONS {
                source,
                requests: from_provider.requests,
                age_seconds,
                status: from_provider.status,
                reason: from_provider.reason
            });
            connection.run(query).await?;
        }
        Ok(())
    }
}

impl RejectionCounts {
    pub fn start(pool: Pool, shutdown: CancellationToken) -> Self {
        let counts = Self::default();
        let writer = counts.clone();
        tokio::spawn(restarting("rejection counts", async move || {
            writer.keep_writing(&pool, &shutdown).await;
        }));
        counts
    }

    async fn keep_writing(&self, pool: &Pool, shutdown: &CancellationToken) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(WRITE_INTERVAL) => {}
                () = shutdown.cancelled() => return,
            }

            if let Err(reason) = self.write(pool).await {
                log::debug!("cannot count requests that were not accepted: {reason}");
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, PendingCounts> {
        self.0.lock()
    }

    /// Counts a request that a source has rejected.
    pub fn add_rejected(
        &self,
        source: &Arc<str>,
        sender: Sender,
        status: u16,
        reason: &'static str,
    ) {
        let rejection = Rejections {
            requests: 1,
            at: Instant::now(),
            status: i32::from(status),
            reason,
        };

        let mut pending = self.lock();
        let counts = pending.rejected.entry(source.clone()).or_default();
        rejection.add_to(&mut counts.all);
        match sender {
            Sender::Stray => {}
            Sender::Unknown => {
                rejection.add_to(&mut counts.suspects);
                counts.has_unknown_sender = true;
            }
            Sender::Provider => {
                rejection.add_to(&mut counts.suspects);
                rejection.add_to(&mut counts.from_provider);
            }
        }
    }

    /// Counts a request for an unknown source. Returns the name as it is safe to show.
    pub fn add_unknown(&self, name: &str) -> String {
        let printable = |c: char| if c.is_ascii_graphic() { c } else { '?' };
        let name: String = name.chars().take(MAX_CHARACTERS).map(printable).collect();

        let counts = &mut self.lock().unknown;
        if counts.len() < MAX_NAMES || counts.contains_key(&name) {
            *counts.entry(name.clone()).or_default() += 1;
        }
        name
    }

    async fn write(&self, pool: &Pool) -> Result<(), StoreError> {
        let PendingCounts { unknown, rejected } = std::mem::take(&mut *self.lock());

        for (source, counts) in rejected {
            let connection = pool.get().await?;
            counts.write(&connection, &source).await?;
        }

        if !unknown.is_empty() {
            let (names, requests): (Vec<_>, Vec<_>) = unknown.into_iter().unzip();

            let connection = pool.get().await?;
            let query = query!(store::COUNT_UNKNOWN { names, requests });
            connection.run(query).await?;
            connection.run(query!(store::PURGE_UNKNOWN)).await?;
        }
        Ok(())
    }
}
