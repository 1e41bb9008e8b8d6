//! Shows a delivery with its history and explains its status.

use super::error::OperatorError;
use super::ordering::key_of_delivery;
use super::store::deliveries::{attempts, by_ids};
use super::store::statements::{SHOW_DELIVERY, SIGNED_AT};
use crate::event_log::schemes::Schemes;
use crate::wording::{backing_off, capped, counted, state_cause, time_left};
use hooks_core::Timestamp;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, FailureReason};
use hooks_inspector_api::push::{Attempt, Delivery, DeliveryDetail, QueuePosition, UnsentFailure};
use hooks_postgres::{Connection, FromRow, StoreError, in_one_snapshot, query, unless_locked};
use hooks_push_api::{
    DueReason, Outcome, RetrySchedule, SignatureRenewal, SigningScheme, SubscriptionState,
    WindowReason,
};
use serde_json::Value;
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};
use tokio_postgres::types::Json;

/// What determines when a delivery is sent.
#[derive(FromRow)]
struct SendConditions {
    id: DeliveryId,
    #[from_row(flatten)]
    queue: QueuePosition,
    unsent_history: Json<Vec<UnsentFailure>>,
    source_paused: bool,
    awaits_restore: bool,
    erased: bool,
    now: OffsetDateTime,
    signing: SigningScheme,
    ordered: bool,
    has_ordering_key: bool,
    /// The sequence of the delivery with the same ordering key that this one waits for.
    blocker_sequence: Option<i64>,
    /// How often that delivery has failed since its retry schedule last started.
    blocker_failures: Option<i32>,
    window_size: i32,
    rate: Option<f32>,
    capacity: i32,
    state_reason: Option<String>,
    state_by: Option<String>,
    backoff_until: Option<OffsetDateTime>,
    window_reason: Option<WindowReason>,
    /// The subscription's own retry schedule.
    schedule: Option<Value>,
}

/// The maximum age of a signature that receivers usually accept.
const USUAL_SIGNATURE_TOLERANCE: Duration = Duration::minutes(5);

/// Reads a delivery with its history and its status.
///
/// `schedule` is the retry schedule for subscriptions that don't have their own.
///
/// # Errors
/// [`OperatorError::NoDelivery`] if the delivery does not exist.
pub async fn show(
    db: &Connection,
    id: &DeliveryId,
    schedule: &RetrySchedule,
    schemes: &Schemes,
) -> Result<DeliveryDetail, OperatorError> {
    let detail = show_all(db, std::slice::from_ref(id), schedule, Some(schemes))
        .await?
        .pop();
    detail.ok_or_else(|| OperatorError::NoDelivery(id.to_owned()))
}

/// Reads the deliveries with these ids, in this order. Missing ones are left out.
///
/// If `schemes` is given, the status of a delivery that waits behind the head of its ordering key
/// shows the key's value, which is read from the event. The schemes say whether the key is a
/// credential, and when a provider's signature expires.
///
/// # Errors
/// If a statement fails.
pub async fn show_all(
    db: &Connection,
    ids: &[DeliveryId],
    schedule: &RetrySchedule,
    schemes: Option<&Schemes>,
) -> Result<Vec<DeliveryDetail>, OperatorError> {
    // Without one snapshot, the status could say "Sending" above the result of that attempt.
    let (mut all_conditions, deliveries, mut attempts) = in_one_snapshot(db, async {
        let conditions: Vec<SendConditions> = db.list(query!(SHOW_DELIVERY { ids })).await?;
        let deliveries = by_ids(db, ids).await?;
        let attempts = attempts(db, ids).await?;
        Ok::<_, StoreError>((conditions, deliveries, attempts))
    })
    .await?;

    let mut details = Vec::new();
    for delivery in deliveries {
        let Some(index) = all_conditions.iter().position(|row| row.id == delivery.id) else {
            continue;
        };
        let conditions = all_conditions.swap_remove(index);

        let mut history: Vec<Attempt> = attempts
            .extract_if(.., |(id, _)| *id == delivery.id)
            .map(|(_, attempt)| attempt)
            .collect();
        let scheme = schemes.and_then(|schemes| schemes.get(&delivery.source));
        let lifetime = scheme.and_then(|scheme| scheme.signature_lifetime);
        let signature_age =
            stale_signature_age(db, &delivery, &conditions.signing, lifetime, &history).await?;
        history.reverse();

        let mut key = None;
        if let Some(schemes) = schemes
            && conditions.blocker_sequence.is_some()
        {
            key = key_of_delivery(db, schemes, &delivery.id).await?;
        }

        details.push(DeliveryDetail {
            status_message: conditions.status_message(&delivery, schedule, key.as_deref()),
            planned_at: conditions.planned_at(&delivery),
            delivery,
            queue: conditions.queue,
            attempt_history: history,
            record_error_responses: false,
            retry_needs_admin: false,
            unsent_history: conditions.unsent_history.0,
            stale_signature_seconds: signature_age.map(Duration::as_seconds_f64),
        });
    }

    Ok(details)
}

/// Whether the attempt got a 4xx response that concerns the request itself, not timing or rate
/// limits.
fn is_rejected(attempt: &Attempt) -> bool {
    attempt
        .status
        .is_some_and(|status| (400..500).contains(&status) && !matches!(status, 408 | 410 | 429))
}

/// Returns the age of the provider's signature, if that age may have made the receiver discard the
/// last attempt. Even a successful attempt is suspect, because some handlers respond with 200 to a
/// signature that is older than `lifetime`. `history` has the newest attempt first.
async fn stale_signature_age(
    db: &Connection,
    delivery: &Delivery,
    signing: &SigningScheme,
    lifetime: Option<std::time::Duration>,
    history: &[Attempt],
) -> Result<Option<Duration>, OperatorError> {
    let Some(last_attempt) = history.iter().find(|attempt| !attempt.late) else {
        return Ok(None);
    };
    let had_original_signature = signing.keeps_provider_signature()
        && last_attempt.signature != Some(SignatureRenewal::Renewed);
    let may_be_dropped = is_rejected(last_attempt) || last_attempt.outcome == Outcome::Succeeded;
    if !may_be_dropped || !had_original_signature {
        return Ok(None);
    }

    let usual_limit = is_rejected(last_attempt).then_some(USUAL_SIGNATURE_TOLERANCE.unsigned_abs());
    let Some(max_age) = lifetime.into_iter().chain(usual_limit).min() else {
        return Ok(None);
    };

    let query = query!(SIGNED_AT {
        source: delivery.source,
        sequence: delivery.sequence,
        received_at: delivery.received_at.0
    });
    let row = unless_locked(db, async { Ok(db.row(query).await?) }).await?;
    let signed_at: Option<OffsetDateTime> = row.and_then(|row| row.get("provider_timestamp"));

    let age = signed_at.map(|signed_at| last_attempt.started_at.0 - signed_at);
    Ok(age.filter(|age| *age > max_age))
}

impl SendConditions {
    fn planned_at(&self, delivery: &Delivery) -> Option<Timestamp> {
        if delivery.state != DeliveryState::Pending || self.why_not_sending(delivery).is_some() {
            return None;
        }
        delivery.next_attempt_at.filter(|at| at.0 > self.now)
    }

    fn status_message(
        &self,
        delivery: &Delivery,
        schedule: &RetrySchedule,
        key: Option<&str>,
    ) -> String {
        if let Some(event) = delivery.replacement() {
            return format!("Replaced by {event}.");
        }

        match delivery.state {
            DeliveryState::Delivered => "Delivered.".to_owned(),
            DeliveryState::Cancelled if delivery.delivered_before_cancel => {
                "Delivered. A later replay was cancelled.".to_owned()
            }
            DeliveryState::Cancelled if delivery.cancelled_by_script => {
                "Cancelled by the subscription's script.".to_owned()
            }
            DeliveryState::Cancelled if self.erased => {
                "Cancelled, because the event was erased.".to_owned()
            }
            DeliveryState::Cancelled => "Cancelled by an operator.".to_owned(),
            DeliveryState::Failed => {
                let message = self.failed_message(delivery);
                match delivery.resend_warning() {
                    Some(warning) => format!("{message} {warning}"),
                    None => message,
                }
            }
            DeliveryState::Processing => self.processing_message(delivery),
            DeliveryState::Pending => self
                .why_not_sending(delivery)
                .unwrap_or_else(|| self.pending_message(delivery, schedule, key)),
        }
    }

    fn failed_message(&self, delivery: &Delivery) -> String {
        let message = match delivery.failure {
            Some(FailureReason::Exhausted) => return self.exhausted_message(delivery),
            Some(FailureReason::Gone) => "Given up: the receiver responded with 410 Gone.",
            Some(FailureReason::Expired) => {
                "Given up: retention deleted the event before it could be sent."
            }
            Some(FailureReason::LostClaims) => {
                "Given up: workers crashed repeatedly while sending it."
            }
            None => "Given up.",
        };
        message.to_owned()
    }

    fn exhausted_message(&self, delivery: &Delivery) -> String {
        let attempts = counted(delivery.history_length(), "attempt");
        let retry_budget_used = self.queue.retry_budget_used;
        let since_retry = if retry_budget_used < delivery.history_length() {
            format!(", {retry_budget_used} since the last retry")
        } else {
            String::new()
        };

        format!("Given up after {attempts}{since_retry}. Retry it to start again.")
    }

    fn processing_message(&self, delivery: &Delivery) -> String {
        let has_valid_claim = delivery.claim_expires_at.is_some_and(|at| at.0 > self.now);
        if has_valid_claim {
            return "Sending.".to_owned();
        }

        match self.why_not_sending(delivery) {
            Some(reason) => format!("A worker stopped while sending it. {reason}"),
            None => "A worker stopped while sending it. Another one takes over.".to_owned(),
        }
    }

    fn pending_message(
        &self,
        delivery: &Delivery,
        schedule: &RetrySchedule,
        key: Option<&str>,
    ) -> String {
        let Some(Timestamp(due)) = delivery.next_attempt_at else {
            return self.behind_head_message(delivery, key);
        };

        if due > self.now {
            let wait = time_left((due - self.now).as_seconds_f64().max(1.0));
            if delivery.waits_for_period {
                return format!("It is sent in {wait}, unless a newer event replaces it.");
            }
            if delivery.due_reason == DueReason::RetryAfter {
                return format!("Next attempt in {wait}, as the receiver asked (Retry-After).");
            }

            let custom_schedule = self
                .schedule
                .as_ref()
                .and_then(|value| RetrySchedule::from_value(value).ok());
            let scheduled = custom_schedule.as_ref().unwrap_or(schedule).max_attempts();

            // Entries from before the retry schedule last restarted have numbers in the history
            // too, so add them to both figures.
            let unscheduled = (delivery.history_length() - self.queue.retry_budget_used).max(0);
            let number = unscheduled + self.queue.retry_budget_used + 1;
            let max_attempts = i64::from(unscheduled) + i64::from(scheduled);
            return format!("Next attempt in {wait} (attempt {number} of {max_attempts}).");
        }

        if self.ordered && self.queue.ahead > 0 {
            format!(
                "Waiting for {}, to keep the order.",
                capped(self.queue.ahead, "earlier event")
            )
        } else if self.queue.in_flight >= self.window_size {
            format!(
                "Waiting: {} in progress, as many as the receiver gets at a time.",
                counted(self.queue.in_flight, "request")
            )
        } else if self.capacity == 0 && self.rate.is_some() {
            "Waiting for the subscription's rate limit.".to_owned()
        } else {
            "Sending next.".to_owned()
        }
    }

    fn behind_head_message(&self, delivery: &Delivery, key: Option<&str>) -> String {
        let Some(sequence) = self.blocker_sequence else {
            return "Next in the order of its key.".to_owned();
        };

        let key = key.map(|key| format!(" ({key})")).unwrap_or_default();
        let reason = if self.has_ordering_key {
            format!("has the same key{key}")
        } else {
            "is sent first".to_owned()
        };
        let failed = match self.blocker_failures.unwrap_or_default() {
            0 => String::new(),
            1 => " and has failed once".to_owned(),
            count => format!(" and has failed {count} times"),
        };

        format!(
            "Waiting for {}/{sequence}, which {reason}{failed}.",
            delivery.source
        )
    }

    /// Explains why the whole subscription is sending nothing. None if it can send.
    fn why_not_sending(&self, delivery: &Delivery) -> Option<String> {
        if delivery.subscription_state != SubscriptionState::Active {
            let cause = state_cause(self.state_by.as_deref(), self.state_reason.as_deref());
            return Some(format!(
                "The subscription is {}{cause}.",
                delivery.subscription_state
            ));
        }
        if self.source_paused {
            return Some("The source is paused.".to_owned());
        }
        if self.awaits_restore {
            return Some("The database was restored, and nobody has confirmed that.".to_owned());
        }

        let backoff_until = self.backoff_until.filter(|at| *at > self.now)?;
        Some(backing_off(self.window_reason, backoff_until - self.now))
    }
}

/// Formats a time as RFC 3339, in whole seconds.
pub(super) fn show_time(at: OffsetDateTime) -> String {
    at.replace_nanosecond(0)
        .unwrap_or(at)
        .format(&Rfc3339)
        .unwrap_or_default()
}
