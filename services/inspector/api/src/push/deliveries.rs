//! Deliveries, their attempts, and actions on many of them.

use super::StateWord;
use crate::bulk_replay::ReplayedEvents;
use crate::query;
use hooks_core::api::MAX_PAGE_SIZE;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, FailureReason, SubscriptionId};
use hooks_core::{Timestamp, text_enum};
use hooks_push_api::{
    Debounce, DueReason, ErrorKind, Outcome, SignatureRenewal, SubscriptionState,
};
use postgres_types::{FromSql, Type};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

text_enum! {
    /// Selects deliveries by their state.
    StateFilter {
        /// Pending, and not tried since it was queued.
        Waiting = "waiting",
        /// Pending or being sent after a failed attempt.
        Retrying = "retrying",
        /// A request is open.
        Processing = "processing",
        /// No attempt will follow.
        Failed = "failed",
        /// The receiver has accepted it.
        Delivered = "delivered",
        /// It has ended without a result.
        Cancelled = "cancelled",
        /// It was cancelled because a newer event has replaced it, with `debounce`.
        Replaced = "replaced",
        /// Waits for an attempt, whether or not it is the first.
        Pending = "pending",
        /// Any of `retrying` and `failed`.
        Failures = "failures",
    }
}

impl StateFilter {
    /// The filters that a retry and a cancellation accept.
    pub const UNDELIVERED: [Self; 5] = [
        Self::Waiting,
        Self::Retrying,
        Self::Failed,
        Self::Pending,
        Self::Failures,
    ];

    /// The states of the deliveries that this filter selects.
    pub fn states(self) -> &'static [DeliveryState] {
        use DeliveryState::{Cancelled, Delivered, Failed, Pending, Processing};

        match self {
            Self::Waiting | Self::Pending => &[Pending],
            Self::Retrying => &[Pending, Processing],
            Self::Processing => &[Processing],
            Self::Failed => &[Failed],
            Self::Delivered => &[Delivered],
            Self::Cancelled | Self::Replaced => &[Cancelled],
            Self::Failures => &[Pending, Processing, Failed],
        }
    }

    /// How the filter treats deliveries that are pending or being sent. `Some(true)` selects only
    /// those that have failed before, `Some(false)` only the others, and `None` both.
    pub fn retrying(self) -> Option<bool> {
        match self {
            Self::Waiting => Some(false),
            Self::Retrying | Self::Failures => Some(true),
            _ => None,
        }
    }
}

/// The parameters of `GET /api/deliveries`. Times are those at which the events were received.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct DeliveryQuery {
    /// Only deliveries of this subscription.
    #[param(inline)]
    pub subscription: Option<SubscriptionId>,
    /// Only deliveries of this source.
    pub source: Option<String>,
    /// Only deliveries in this state.
    #[param(inline)]
    pub state: Option<StateFilter>,
    /// Only failures with this error: the `id` of one of a problem's `errors`. Needs
    /// `subscription`.
    pub error: Option<String>,
    /// Received within this period before now, such as `15m`, `24h` or `7d`.
    pub last: Option<String>,
    /// Received at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Received before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// An event that is, was or will be sent to a subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Delivery {
    /// Id of the delivery.
    pub id: DeliveryId,
    /// Id of the subscription.
    pub subscription_id: SubscriptionId,
    /// Name of the subscription.
    pub subscription_name: String,
    /// State of the subscription.
    pub subscription_state: SubscriptionState,
    /// Name of the source.
    pub source: String,
    /// Sequence of the event in its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: Timestamp,
    /// State of the delivery.
    pub state: DeliveryState,
    /// Requests sent so far.
    pub attempts: i32,
    /// How often no request could be sent, as when a script fails. These failures are not part of
    /// `attempts`.
    pub unsent_total: i32,
    /// Requests sent in the current retry cycle.
    pub cycle_attempts: i32,
    /// When the next request is due. Null while it waits for another delivery with the same
    /// ordering key.
    pub next_attempt_at: Option<Timestamp>,
    /// Why the next request is due at that time.
    pub due_reason: DueReason,
    /// While a request is being sent: when another push-worker may take over.
    pub claim_expires_at: Option<Timestamp>,
    /// The push-worker that is sending it.
    pub claimed_by: Option<String>,
    /// Whether it was ever replayed.
    pub replayed: bool,
    /// Whether its subscription belongs to another source. Only administrators can retry or cancel
    /// it then.
    pub from_other_source: bool,
    /// Why it failed.
    pub failure: Option<FailureReason>,
    /// Whether the subscription's script cancelled it.
    pub cancelled_by_script: bool,
    /// Whether the subscription had already received the event, and only a later replay was
    /// cancelled.
    pub delivered_before_cancel: bool,
    /// Whether its subscription has `debounce`.
    pub is_debounced: bool,
    /// With `debounce`: the sequence of the newer event for which it was cancelled.
    pub replaced_by: Option<i64>,
    /// With `debounce`: whether it only waits for newer events, until `next_attempt_at`.
    pub waits_for_period: bool,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it was delivered, failed or was cancelled.
    pub completed_at: Option<Timestamp>,
    /// HTTP status of the last response.
    pub last_status: Option<i32>,
    /// Outcome of the last attempt, or `not_sent` if no request could be sent since.
    pub last_outcome: Option<LastOutcome>,
    /// Why the last attempt failed.
    pub last_error: Option<String>,
    /// The cause of `last_error`, if the relay knows it.
    pub last_error_kind: Option<ErrorKind>,
}

impl Delivery {
    /// The number of entries in the delivery's history: its attempts plus its unsent failures.
    pub fn history_length(&self) -> i32 {
        self.attempts + self.unsent_total
    }

    /// Whether the receiver has accepted the event, and no replay of it is pending or has failed.
    pub fn is_delivered(&self) -> bool {
        self.state == DeliveryState::Delivered || self.delivered_before_cancel
    }

    /// The warning to show before a finished delivery with `debounce` is sent again, because its
    /// event could then arrive after a newer one. None for all other deliveries.
    pub fn resend_warning(&self) -> Option<&'static str> {
        let can_be_resent = self.state.is_final() && self.failure != Some(FailureReason::Expired);
        if !self.is_debounced || !can_be_resent {
            return None;
        }
        Some(Debounce::RESEND_WARNING)
    }

    /// The newer event that has replaced this delivery's event, such as `cms/57`.
    pub fn replacement(&self) -> Option<String> {
        let sequence = self.replaced_by?;
        Some(format!("{}/{sequence}", self.source))
    }

    /// The word that users see for the delivery's state. After a manual retry or a replay, the
    /// delivery counts as waiting again.
    pub fn state_word(&self) -> StateWord {
        let was_tried = self.cycle_attempts > 0 || self.last_outcome == Some(LastOutcome::NotSent);
        match self.state {
            DeliveryState::Pending if was_tried => StateWord::Retrying,
            DeliveryState::Pending => StateWord::Waiting,
            state => state.into(),
        }
    }

    /// The state as pages and the command line show it, such as `Retrying` or
    /// `Waiting, subscription paused`.
    pub fn state_label(&self) -> String {
        if let Some(event) = self.replacement() {
            return format!("Replaced by {event}");
        }

        let word = self.state_word().label();
        let label = match self.state {
            DeliveryState::Pending if self.subscription_state != SubscriptionState::Active => {
                return format!("{word}, subscription {}", self.subscription_state);
            }
            DeliveryState::Pending if self.waits_for_period => "Waiting for newer events",
            DeliveryState::Cancelled if self.delivered_before_cancel => {
                "Delivered, replay cancelled"
            }
            _ => word,
        };
        label.to_owned()
    }
}

text_enum! {
    /// The outcome of the last attempt, unless a worker could not send a request since.
    LastOutcome {
        /// Status 2xx.
        Succeeded = "succeeded",
        /// Status 410.
        Gone = "gone",
        /// Any other status.
        HttpError = "http_error",
        /// Connecting or the whole attempt took too long.
        Timeout = "timeout",
        /// There was no response.
        NetworkError = "network_error",
        /// The destination is not allowed, for example because its address is private.
        NotAllowed = "not_allowed",
        /// The relay could not build the request.
        Unsendable = "unsendable",
        /// No request could be sent since the last attempt. `last_error` says why.
        NotSent = "not_sent",
    }
}

impl From<Outcome> for LastOutcome {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Succeeded => Self::Succeeded,
            Outcome::Gone => Self::Gone,
            Outcome::HttpError => Self::HttpError,
            Outcome::Timeout => Self::Timeout,
            Outcome::NetworkError => Self::NetworkError,
            Outcome::NotAllowed => Self::NotAllowed,
            Outcome::Unsendable => Self::Unsendable,
        }
    }
}

/// A delivery with its attempts and its status.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DeliveryDetail {
    /// The delivery as lists show it.
    #[serde(flatten)]
    pub delivery: Delivery,
    /// What the delivery waits for.
    #[serde(flatten)]
    pub queue: QueuePosition,
    /// The status in words, including what holds the delivery up.
    pub status_message: String,
    /// When the next attempt is planned. Null while the whole subscription waits.
    pub planned_at: Option<Timestamp>,
    /// The attempts, oldest first. Contains at most the newest 500.
    pub attempt_history: Vec<Attempt>,
    /// The failures that sent no request, oldest first. Contains at most the newest 20.
    pub unsent_history: Vec<UnsentFailure>,
    /// Age of the provider's signature, if the receiver may have rejected the last request because
    /// of it. Also set after a success, if the provider's SDK considers that signature expired.
    pub stale_signature_seconds: Option<f64>,
    /// Whether the relay records the error responses of all subscriptions.
    pub record_error_responses: bool,
    /// Whether a retry needs an administrator, because the caller is only an operator and the
    /// subscription's filter now excludes the event. Only pages use this.
    #[serde(skip)]
    pub retry_needs_admin: bool,
}

impl DeliveryDetail {
    /// Merges the attempts and the unsent failures into one numbered list, oldest first.
    pub fn history(&self) -> Vec<(i32, HistoryEntry<'_>)> {
        let mut history = Vec::new();
        for attempt in &self.attempt_history {
            history.push((self.position(attempt), HistoryEntry::Sent(attempt)));
        }
        for unsent in &self.unsent_history {
            history.push((unsent.number, HistoryEntry::Unsent(unsent)));
        }

        history.sort_by_key(|(number, _)| *number);
        history
    }

    /// The number of an attempt in the merged history. Unsent failures already have their numbers,
    /// so attempts get the numbers that remain.
    fn position(&self, attempt: &Attempt) -> i32 {
        // Only the newest unsent failures are stored, but the older ones have used up numbers too.
        let forgotten_count = self.delivery.unsent_total - self.unsent_history.len() as i32;

        let mut number = attempt.number + forgotten_count;
        for unsent in &self.unsent_history {
            if unsent.number <= number {
                number += 1;
            }
        }
        number
    }
}

/// An entry in the history of a delivery.
#[derive(Debug, Clone, Copy)]
pub enum HistoryEntry<'a> {
    /// A request was sent.
    Sent(&'a Attempt),
    /// No request could be sent.
    Unsent(&'a UnsentFailure),
}

/// A failure that sent no request: the script failed, the destination is not allowed, or the
/// request is invalid.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UnsentFailure {
    /// Its position among all attempts and unsent failures of the delivery, starting at 1.
    pub number: i32,
    /// When it happened.
    pub at: Timestamp,
    /// Why no request was sent.
    pub reason: String,
}

/// What a delivery waits for, and how often it could not be sent.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct QueuePosition {
    /// How often a push-worker crashed or lost its connection while it was sending this delivery.
    pub lost_claims: i32,
    /// How much of its retry schedule the delivery has used up: `cycle_attempts`, plus the failures
    /// of that cycle that sent no request.
    pub retry_budget_used: i32,
    /// Why no request could be sent. Null if a request was sent since.
    pub unsent_reason: Option<String>,
    /// Requests of the subscription that are being sent now.
    pub in_flight: i32,
    /// Deliveries of the subscription that are sent before this one; 1001 means more than 1000.
    pub ahead: i64,
    /// With `ordered` or an `ordering_key`: the id of the delivery for which this one waits.
    pub blocked_by: Option<DeliveryId>,
}

/// A request that was sent for a delivery.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Attempt {
    /// Number of the attempt, starting at 1.
    pub number: i32,
    /// When it started.
    pub started_at: Timestamp,
    /// How long the request took, in milliseconds.
    pub duration_ms: i32,
    /// How the request ended.
    pub outcome: Outcome,
    /// HTTP status of the response.
    pub status: Option<i32>,
    /// Why the request failed.
    pub error: Option<String>,
    /// The URL without its query.
    pub url: String,
    /// The push-worker that sent the request.
    pub worker: String,
    /// Whether it finished after another push-worker had taken over.
    pub late: bool,
    /// The beginning of the response body, if it is recorded. For a long error response, it is an
    /// extract.
    pub response: Option<ResponseText>,
    /// Whether the provider's signature was renewed, or why not. Null unless it was too old.
    pub signature: Option<SignatureRenewal>,
    /// The cause of `error`, if the relay knows it.
    pub error_kind: Option<ErrorKind>,
}

/// The beginning of a response body. Invalid UTF-8 is replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResponseText(pub String);

impl<'a> FromSql<'a> for ResponseText {
    fn from_sql(_: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn std::error::Error + Sync + Send>> {
        Ok(Self(String::from_utf8_lossy(raw).into_owned()))
    }

    fn accepts(kind: &Type) -> bool {
        *kind == Type::BYTEA
    }
}

/// Which deliveries to send now: failed ones, and pending ones that wait for a retry. A delivery
/// must match all conditions.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BulkRetry {
    /// Only deliveries of this subscription.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscription: Option<SubscriptionId>,
    /// Only deliveries of this source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Only events received at or after this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
    /// Only events received before this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// HTTP status of the last attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<i32>,
    /// Only failures with this error: the `id` of one of a problem's `errors`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Only `waiting`, `retrying`, `pending` or `failed` deliveries, or only `failures`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<StateFilter>,
    /// Only these deliveries, at most 1,000. Unlike other conditions, this also selects those that
    /// only wait for `debounce`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ids: Option<Vec<DeliveryId>>,
    /// Count the deliveries and change nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// Required to retry all deliveries without any other condition.
    #[serde(default)]
    pub all: bool,
    /// A random UUID that makes the request safe to repeat for a day. The response then comes after
    /// a few seconds, so send the same request again until `remaining` is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action_id: Option<Uuid>,
    /// Continue the action `action_id` with the conditions that it was started with.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resume: bool,
}

/// What a bulk retry did, or would do.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BulkRetryResult {
    /// Number of deliveries.
    pub count: i64,
    /// Their events, in batches of up to 500. Send a batch to `POST /api/events/replay-results` to
    /// count its results. Only the first million events are listed, and none with `dry_run`.
    pub batches: Vec<ReplayedEvents>,
    /// How many of them are pending.
    pub pending: i64,
    /// How many of them have failed.
    pub failed: i64,
    /// How many failed deliveries with `debounce` were marked as replaced and not sent, because
    /// their ordering key has a newer delivery. They are not part of `count`. Always 0 with `ids`,
    /// and with `dry_run`, which counts them as `failed`.
    pub replaced: i64,
    /// With `dry_run`: how many of them the subscription's current filter excludes. They are
    /// retried too.
    pub excluded: i64,
    /// With `dry_run`: how many more it may exclude. They are older than the filter, and too many
    /// to check.
    pub unchecked: i64,
    /// With `dry_run`: a warning if the retry includes failed deliveries of a subscription with
    /// `debounce`. It says that older deliveries are replaced or, with `ids`, that an older event
    /// can arrive last.
    pub resend_warning: Option<String>,
    /// Only if `count` is 0 and no `ids` were given: how many requests the named subscription
    /// has open. A delivery can't be retried until its request has ended.
    pub in_flight: i64,
    /// When the oldest of their events was received.
    pub oldest: Option<Timestamp>,
    /// When the newest of their events was received.
    pub newest: Option<Timestamp>,
    /// Whether the deliveries were only counted.
    pub dry_run: bool,
    /// Only with `action_id`: how many deliveries are left for the next request. The other numbers
    /// are the totals of all requests so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remaining: Option<i64>,
}

impl BulkRetryResult {
    /// The note that pages and commands show if nothing was retried and requests are in flight,
    /// which may be the reason.
    pub fn in_flight_note(&self) -> Option<String> {
        if self.in_flight == 0 {
            return None;
        }

        let are = if self.in_flight == 1 { "is" } else { "are" };
        Some(format!(
            "{} {are} still open, and a delivery can be retried only after its request has failed.",
            crate::quantity::counted(self.in_flight, "request")
        ))
    }

    /// The warning that pages and commands show if the retry includes events that the
    /// subscription's current filter excludes.
    pub fn filter_warning(&self) -> Option<String> {
        let count = match (self.excluded, self.unchecked) {
            (0, 0) => return None,
            (excluded, 0) => excluded.to_string(),
            (excluded, unchecked) => format!("between {excluded} and {}", excluded + unchecked),
        };

        Some(format!(
            "The subscription's current filter excludes {count} of them. A retry sends those too."
        ))
    }
}

/// Which deliveries to cancel. Without `from` and `until`, the pending ones include the events that
/// the subscription has not reached yet.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BulkCancel {
    /// Id of the subscription.
    pub subscription: SubscriptionId,
    /// Only events received at or after this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
    /// Only events received before this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// `pending` (the default), `waiting`, `retrying`, `failed` or `failures`. Cannot be combined
    /// with `include_failed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<StateFilter>,
    /// Also cancel the failed deliveries, so that nobody retries them.
    #[serde(default)]
    pub include_failed: bool,
    /// Count the deliveries and change nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// A random UUID that makes the request safe to repeat for a day. The response then comes after
    /// a few seconds, so send the same request again until `remaining` is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action_id: Option<Uuid>,
    /// Continue the action `action_id` with the conditions that it was started with.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resume: bool,
}

impl BulkCancel {
    /// A dry run stops counting here, so a higher count is a lower bound.
    pub const MAX_EXACT_COUNT: i64 = 10_000;
}

/// What a bulk cancellation did, or would do.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BulkCancelResult {
    /// Number of deliveries. With `dry_run`, a number above 10,000 is a lower bound.
    pub cancelled: i64,
    /// Whether the deliveries were only counted.
    pub dry_run: bool,
    /// Only with `action_id`: how many deliveries are left for the next request. The other numbers
    /// are the totals of all requests so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remaining: Option<i64>,
}
