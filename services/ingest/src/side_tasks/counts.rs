//! Counts requests that were not accepted. Requests for unknown sources let `hooksctl status` show
//! a mistyped URL, and requests that a source has rejected can raise the problem `rejecting`.
//! Anybody can send such requests, so the names, memory and statements are all limited.
//!
//! Some providers test a URL with a [`SignatureCheck`]: one correctly signed request (the *verified
//! check*) and several wrongly signed ones. Those wrong signatures are *excused*, so that they
//! raise no problem. A wrong signature is *undecided* while its verified check may still arrive.

use crate::sources::senders::ApparentSender;
use crate::store;
use hooks_postgres::{Connection, Pool, StoreError, query};
use hooks_telemetry::tasks::restarting;
use hooks_verify::SignatureCheck;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// The maximum number of unknown source names that are counted between two writes.
const MAX_NAMES: usize = 20;
/// How many characters of an unknown name are kept: one more than a valid name can have.
const MAX_CHARACTERS: usize = 64;
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// How many wrong signatures may come with one verified check. Xero sends three.
const WRONG_SIGNATURES_PER_CHECK: usize = 3;
/// The maximum number of a source's wrong signatures that one write can excuse. Each takes an SQL
/// statement.
const MAX_UNDECIDED: usize = 4 * WRONG_SIGNATURES_PER_CHECK;

/// Counts requests in memory, and writes the counts every second. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct RejectionCounts(Arc<Mutex<PendingCounts>>);

/// The counts since the last write.
#[derive(Debug, Default)]
struct PendingCounts {
    unknown: BTreeMap<String, i64>,
    rejected: BTreeMap<Arc<str>, SourceCounts>,
}

/// The rejected requests of one source. `all` includes `suspects`, which includes `from_provider`.
#[derive(Debug, Default)]
struct SourceCounts {
    all: Option<RejectionTally>,
    /// The requests that may have come from the provider. Strays, such as requests from scanners,
    /// are left out, because they must not start, change or end a problem.
    suspects: Option<RejectionTally>,
    from_provider: Option<RejectionTally>,
    /// Whether ingest couldn't tell who sent at least one of the `suspects`.
    has_unknown_sender: bool,
    /// Wrong signatures that may belong to a [`SignatureCheck`], oldest first. While undecided,
    /// they count only in `all`.
    undecided: Vec<RejectionTally>,
    verified_checks: usize,
}

/// A number of rejected requests, with the time, status and reason of the last one.
#[derive(Debug, Clone, Copy)]
struct RejectionTally {
    requests: i64,
    at: Instant,
    status: i32,
    reason: &'static str,
}

impl RejectionTally {
    fn add_to(mut self, group: &mut Option<Self>) {
        if let Some(earlier) = group {
            self.requests += earlier.requests;
            // An undecided rejection is added late, so it can be older than the group's last one.
            self.at = self.at.max(earlier.at);
        }
        *group = Some(self);
    }

    fn age_seconds(&self) -> f64 {
        self.at.elapsed().as_secs_f64()
    }
}

impl SourceCounts {
    fn add_from_provider(&mut self, rejection: RejectionTally) {
        rejection.add_to(&mut self.suspects);
        rejection.add_to(&mut self.from_provider);
    }

    /// Records verified checks, and drops the undecided rejections that belong to one.
    ///
    /// The matching happens in the database, because the requests of one check can reach several
    /// processes.
    async fn excuse(&mut self, connection: &Connection, source: &str) -> Result<(), StoreError> {
        if self.verified_checks > 0 {
            let expected = self.verified_checks * WRONG_SIGNATURES_PER_CHECK;
            let expected = expected.min(MAX_UNDECIDED) as i32;
            let query = query!(store::INSERT_SIGNATURE_CHECK { source, expected });
            connection.run(query).await?;
        }

        let window_seconds = SignatureCheck::WINDOW.as_secs_f64();
        while let Some(newest) = self.undecided.last() {
            let age_seconds = newest.age_seconds();
            let query = query!(store::EXCUSE_WRONG_SIGNATURE {
                source,
                age_seconds,
                window_seconds
            });
            if connection.row(query).await?.is_none() {
                break;
            }
            self.undecided.pop();
        }
        Ok(())
    }

    /// Counts the undecided rejections as the provider's if no later check could explain them.
    fn count_unexplained(&mut self, now: Instant) {
        let are_too_many = self.undecided.len() > WRONG_SIGNATURES_PER_CHECK;

        for rejection in std::mem::take(&mut self.undecided) {
            if are_too_many || now.duration_since(rejection.at) > SignatureCheck::WINDOW {
                self.add_from_provider(rejection);
            } else {
                self.undecided.push(rejection);
            }
        }
    }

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
        sender: ApparentSender,
        status: u16,
        reason: &'static str,
    ) {
        let rejection = RejectionTally {
            requests: 1,
            at: Instant::now(),
            status: i32::from(status),
            reason,
        };

        let mut pending = self.lock();
        let counts = pending.rejected.entry(source.clone()).or_default();
        rejection.add_to(&mut counts.all);
        match sender {
            ApparentSender::Stray => {}
            ApparentSender::Unknown => {
                rejection.add_to(&mut counts.suspects);
                counts.has_unknown_sender = true;
            }
            ApparentSender::ProviderTestingUrl if counts.undecided.len() < MAX_UNDECIDED => {
                counts.undecided.push(rejection);
            }
            ApparentSender::Provider | ApparentSender::ProviderTestingUrl => {
                counts.add_from_provider(rejection)
            }
        }
    }

    /// Counts the correctly signed request of a [`SignatureCheck`].
    pub fn add_verified_check(&self, source: &Arc<str>) {
        let mut pending = self.lock();
        let counts = pending.rejected.entry(source.clone()).or_default();
        counts.verified_checks += 1;
    }

    /// Keeps rejections for the next write, because their check may still arrive.
    fn keep_undecided(&self, source: Arc<str>, mut undecided: Vec<RejectionTally>) {
        if undecided.is_empty() {
            return;
        }

        let mut pending = self.lock();
        let counts = pending.rejected.entry(source).or_default();
        undecided.append(&mut counts.undecided);
        counts.undecided = undecided;
    }

    /// Counts a request for an unknown source. Returns a form of the name that is safe to show.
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

        for (source, mut counts) in rejected {
            let connection = pool.get().await?;
            counts.excuse(&connection, &source).await?;
            counts.count_unexplained(Instant::now());
            counts.write(&connection, &source).await?;
            self.keep_undecided(source, counts.undecided);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_wrong_signature_counts_once_no_check_has_followed() {
        let at = Instant::now();
        let mut counts = SourceCounts::default();
        counts.undecided.push(RejectionTally {
            requests: 1,
            at,
            status: 401,
            reason: "bad_signature",
        });

        counts.count_unexplained(at + SignatureCheck::WINDOW);
        assert!(counts.from_provider.is_none());

        counts.count_unexplained(at + SignatureCheck::WINDOW + WRITE_INTERVAL);
        assert_eq!(counts.from_provider.map(|group| group.requests), Some(1));
        assert!(counts.undecided.is_empty());
    }
}
