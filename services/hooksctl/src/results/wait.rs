//! Waits for a busy subscription, within the limits of docs/design/delivery.md#bulk-replay.

use crate::error::CommandError;
use crate::output::{Screen, hooksctl, printable, with_commands};
use anyhow::Result;
use hooks_inspector_api::bulk_replay::BusySubscription;
use std::time::{Duration, Instant};

/// The shortest and the longest pause before asking again.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// When a wait is first reported, and how often after that.
const FIRST_NOTICE: Duration = Duration::from_secs(10);
const NOTICE_INTERVAL: Duration = Duration::from_secs(60);
/// How long to wait without progress before failing. This is longer than the ten minutes that
/// probes can take to notice that a receiver is back.
const STALL_LIMIT: Duration = Duration::from_secs(15 * 60);

/// Paces the polling while a subscription works through a batch of queued deliveries, or until it
/// has room for the next batch.
pub struct SubscriptionWait {
    began_at: Instant,
    /// How long after `began_at` the wait is reported next.
    next_notice: Duration,
    /// When `pending` last decreased.
    progressed_at: Instant,
    /// The subscription's backlog in the previous response.
    pending: i64,
}

impl SubscriptionWait {
    pub fn begin() -> Self {
        let now = Instant::now();
        Self {
            began_at: now,
            next_notice: FIRST_NOTICE,
            progressed_at: now,
            pending: 0,
        }
    }

    /// Sleeps until it is time to poll again. Tells the user the reason for a long wait, and fails
    /// after [`STALL_LIMIT`] without progress.
    pub async fn pause(&mut self, screen: &Screen, busy: &BusySubscription) -> Result<()> {
        if busy.pending() < self.pending {
            self.progressed_at = Instant::now();
        }
        self.pending = busy.pending();

        let mut reason = printable(&busy.to_string());
        if self.progressed_at.elapsed() >= FIRST_NOTICE {
            let purpose = "check the receiver and the push-workers";
            reason = with_commands(&reason, &[(purpose, &hooksctl!("doctor"))]);
        }
        if self.progressed_at.elapsed() > STALL_LIMIT {
            return Err(CommandError::failed(format!("no progress: {reason}")).into());
        }

        let waited = self.began_at.elapsed();
        if waited > self.next_notice {
            screen.note(&format!("Waiting: {reason}"));
            self.next_notice = waited + NOTICE_INTERVAL;
        }

        // Short pauses keep a fast receiver busy. They grow, so that a long wait costs little.
        let pause = (waited / 10).clamp(MIN_PAUSE, MAX_PAUSE);
        tokio::time::sleep(pause).await;
        Ok(())
    }
}
