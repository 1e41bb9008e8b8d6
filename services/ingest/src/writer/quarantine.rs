//! The quarantine is for held webhooks that keep failing while the database stores other events.
//! They wait outside their source's queue, so that newer events can overtake them.

use super::held::HeldJobs;
use super::{HoldLimit, StoreJob};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// The first pause between attempts. It is long, because storing such a webhook can crash a
/// database server that has too little memory.
const MIN_PAUSE: Duration = Duration::from_secs(30);
/// The longest pause. Such a webhook may be held for days, and every attempt has that risk.
const MAX_PAUSE: Duration = Duration::from_secs(3600);
/// How long before the end of its [`HoldLimit`] a job gets its last attempt.
const LAST_ATTEMPT_MARGIN: Duration = Duration::from_secs(5);

/// The jobs that are quarantined until their next attempt.
#[derive(Debug, Default)]
pub struct Quarantine {
    by_source: HashMap<Arc<str>, HeldJobs>,
}

impl Quarantine {
    pub fn len(&self) -> usize {
        self.by_source.values().map(HeldJobs::len).sum()
    }

    /// Returns the quarantined jobs of one source, so that a job can be added.
    pub fn of_source(&mut self, source: &Arc<str>) -> &mut HeldJobs {
        self.by_source.entry(source.clone()).or_default()
    }

    /// The quarantined jobs of each source.
    pub fn sources(&mut self) -> impl Iterator<Item = &mut HeldJobs> {
        self.by_source.values_mut()
    }

    pub fn remove_where(&mut self, select: impl Fn(&StoreJob) -> bool) -> Vec<StoreJob> {
        let mut removed = Vec::new();
        for held in self.by_source.values_mut() {
            removed.extend(held.remove_where(&select));
        }

        self.by_source.retain(|_, held| held.len() > 0);
        removed
    }
}

/// When to try a job again. The pause is as long as the job has waited so far, so it doubles each
/// time. The last attempt comes shortly before the job would expire.
pub fn next_attempt(job: &StoreJob, now: OffsetDateTime) -> Instant {
    let mut pause = job.waiting_since.elapsed().clamp(MIN_PAUSE, MAX_PAUSE);

    if let HoldLimit::Until(hold_until) = job.origin.hold_limit()
        && let Ok(until_last_attempt) = Duration::try_from(hold_until - now - LAST_ATTEMPT_MARGIN)
    {
        pause = pause.min(until_last_attempt);
    }
    Instant::now() + pause
}
