//! The messages from the claiming loop to attempts, and from attempts to the recorder.

use crate::attempt::recheck::Recheck;
use crate::attempt::subscription::PreparedSubscription;
use crate::limits::script_queue::ScriptReservation;
use crate::limits::slots::Slot;
use crate::limits::window::{PendingSample, RequestSample};
use crate::store::{AttemptRecord, ClaimedDelivery, FetchedEvent};
use crate::work::result::AttemptResult;
use hooks_core::event::delivery::SubscriptionId;
use hooks_push_api::Outcome;
use std::sync::Arc;
use std::time::Instant;
use time::OffsetDateTime;

/// A claimed delivery with everything that is needed to send it.
#[derive(Debug)]
pub struct Job {
    pub claim: ClaimedDelivery,
    pub subscription: Arc<PreparedSubscription>,
    /// Whether the subscription had no recent failures at the time of the claim.
    pub was_healthy: bool,
    /// When this worker began the claim.
    pub claim_began: Instant,
    pub fetched: Arc<FetchedEvent>,
    /// The time of the claim, by the database's clock.
    pub claimed_at: OffsetDateTime,
    /// The earliest possible end of the lease.
    pub lease_until: Instant,
    pub recheck: Arc<Recheck>,
    /// Reports the request's result to the subscription's window. None for an ordered subscription,
    /// which has no window.
    pub pending_sample: Option<PendingSample>,
    /// The delivery's reservation in the script queue, if the subscription has a script.
    pub reservation: Option<ScriptReservation>,
    pub slot: Slot,
}

/// How a job has ended. The job's slot is freed once the recorder has stored this report.
#[derive(Debug)]
pub enum JobReport {
    /// The job has a result.
    Finished(Box<FinishedAttempt>),
    /// The job has sent nothing, and doesn't count against the delivery's retries.
    Skipped(SkipReason, ClaimedDelivery, Slot),
}

/// Why a job has ended without a result.
#[derive(Debug, Clone, Copy)]
pub enum SkipReason {
    /// The delivery must not be sent now, so the worker releases the claim.
    Release,
    /// The event no longer exists, so the delivery fails.
    Expired,
    /// The script has cancelled the delivery.
    Cancelled,
    /// The event was erased, so the delivery is cancelled.
    Erased,
}

impl JobReport {
    /// Whether recording this report can make a delivery claimable: either the same delivery, or
    /// the next one with its ordering key (invariant "one request per key").
    pub fn may_make_claimable(&self) -> bool {
        match self {
            Self::Finished(finished) => finished.subscription.settings.has_keys(),
            Self::Skipped(..) => true,
        }
    }

    /// Whether the receiver has accepted the delivery.
    pub fn is_success(&self) -> bool {
        matches!(self, Self::Finished(finished) if finished.record.result.is_success())
    }

    /// Whether a claim that has measured the subscription before this report is recorded can still
    /// take its next delivery afterwards.
    ///
    /// Such a claim counts this request as open, so it needs room for another, unless the
    /// subscription is ordered. Only a success qualifies, because recording a failure may need the
    /// lock that the claim holds.
    pub fn can_overlap_with_claim(&self) -> bool {
        let Self::Finished(finished) = self else {
            return false;
        };

        let settings = &finished.subscription.settings;
        let is_sequential = settings.ordered || settings.has_keys() && settings.max_in_flight > 1;
        is_sequential && self.is_success() && finished.slot.is_only_one()
    }

    pub fn subscription(&self) -> &SubscriptionId {
        match self {
            Self::Finished(finished) => &finished.claim.subscription,
            Self::Skipped(_, claim, _) => &claim.subscription,
        }
    }
}

/// Why a job ended before it sent its request.
#[derive(Debug)]
pub enum EarlyExit {
    /// The job has no result, and doesn't count against the delivery's retries.
    Skip(SkipReason),
    /// The request cannot be built, or the destination cannot be used.
    Fail(Box<AttemptResult>),
}

impl From<SkipReason> for EarlyExit {
    fn from(reason: SkipReason) -> Self {
        Self::Skip(reason)
    }
}

impl From<AttemptResult> for EarlyExit {
    fn from(failure: AttemptResult) -> Self {
        Self::Fail(Box::new(failure))
    }
}

/// The record of an attempt, with the parts of its [`Job`] that are needed after it is stored.
#[derive(Debug)]
pub struct FinishedAttempt {
    pub record: AttemptRecord,
    pub ended_at: Instant,
    pub claim: ClaimedDelivery,
    pub subscription: Arc<PreparedSubscription>,
    /// Whether the subscription had no recent failures at the time of the claim.
    pub was_healthy: bool,
    /// When this worker began the claim.
    pub claim_began: Instant,
    /// Reports the result to the subscription's window. None if no request was sent, or if the
    /// subscription is ordered.
    pub pending_sample: Option<PendingSample>,
    pub slot: Slot,
}

impl FinishedAttempt {
    /// Lets the subscription's window adapt to this result.
    pub fn update_window(&mut self) {
        let Some(pending_sample) = self.pending_sample.take() else {
            return;
        };

        // The window counts only 2xx as a success, so report any of `success_statuses` as 200.
        let result = &self.record.result;
        let status = if result.is_success() {
            Some(200)
        } else {
            result.status
        };

        pending_sample.finish(RequestSample {
            status,
            response_time: result.response_time,
            retry_after: result.retry_after,
            is_retry: self.claim.retry_budget_used > 0,
            has_timed_out: result.outcome == Outcome::Timeout,
        });
    }
}
