//! Counts requests that were not accepted: those for sources that do not exist, so that
//! `hooksctl doctor` shows a mistyped URL, and those that a source rejected, for
//! `source.rejecting`. Anybody can send them, so names, memory and statements are bounded.

use crate::sources::senders::Sender;
use crate::store;
use hooks_core::db::{Pool, StoreError};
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
    rejected: BTreeMap<Arc<str>, Rejections>,
    /// Those of `rejected` that look like the provider's.
    from_provider: BTreeMap<Arc<str>, Rejections>,
}

/// The number of rejected requests, and the last one.
#[derive(Debug, Clone, Copy)]
struct Rejections {
    requests: i64,
    at: Instant,
    status: u16,
    reason: &'static str,
    /// Whether none of them has an unknown sender.
    is_classified: bool,
}

impl Rejections {
    fn add_to(mut self, counts: &mut BTreeMap<Arc<str>, Self>, source: &Arc<str>) {
        if let Some(earlier) = counts.get(source) {
            self.requests += earlier.requests;
            self.is_classified &= earlier.is_classified;
        }
        counts.insert(source.clone(), self);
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
            status,
            reason,
            is_classified: sender != Sender::Unknown,
        };

        let mut counts = self.lock();
        rejection.add_to(&mut counts.rejected, source);
        if sender == Sender::Provider {
            rejection.add_to(&mut counts.from_provider, source);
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
        let PendingCounts {
            unknown,
            rejected,
            from_provider,
        } = std::mem::take(&mut *self.lock());

        for (name, rejections) in rejected {
            let connection = pool.get().await?;
            let source = name.as_ref();
            let status = i32::from(rejections.status);
            let age_seconds = rejections.at.elapsed().as_secs_f64();

            let query = query!(store::COUNT_REJECTIONS {
                source,
                requests: rejections.requests,
                age_seconds,
                status,
                reason: rejections.reason,
                is_classified: rejections.is_classified
            });
            connection.run(query).await?;

            if let Some(rejections) = from_provider.get(&name) {
                let status = i32::from(rejections.status);
                let age_seconds = rejections.at.elapsed().as_secs_f64();

                let query = query!(store::COUNT_PROVIDER_REJECTIONS {
                    source,
                    requests: rejections.requests,
                    age_seconds,
                    status,
                    reason: rejections.reason
                });
                connection.run(query).await?;
            }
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
