//! Subscriptions, their status and their tests.

use super::ResponseText;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::{Timestamp, text_enum};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::settings::{StoredSettings, SubscriptionSettings};
use hooks_push_api::{
    BlockedKey, ErrorKind, KeyPreview, Lag, Outcome, SubscriptionState, WindowReason,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The limit up to which failed deliveries, and the deliveries queued ahead of another, are
/// counted. A count of 1,001 means "more than 1,000".
pub const MAX_COUNTED: i64 = 1_000;
/// How many events in a row a filter must exclude before the status mentions it. It is normal for a
/// filter to exclude a few.
pub const MIN_UNMATCHED: i64 = 10;

/// The parameters of `GET /api/subscriptions`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct SubscriptionQuery {
    /// Only subscriptions of this source.
    pub source: Option<String>,
    /// Only the subscription with this name.
    pub name: Option<String>,
}

/// A subscription.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
#[schema(as = Subscription)]
pub struct Subscription {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Name of the source.
    pub source: String,
    /// Where and how it sends events.
    #[serde(flatten)]
    #[cfg_attr(feature = "rows", from_row(from = "StoredSettings"))]
    pub settings: SubscriptionSettings,
    /// Which of `headers`, `basic_auth`, `oauth2`, `tls` and `transform` are set. Such a setting is
    /// null if the caller is not an administrator, or if the inspector cannot decrypt it.
    pub encrypted_names: Vec<EncryptedSetting>,
    /// When it was created.
    pub created_at: Timestamp,
    /// Who created it, as in the audit log.
    pub created_by: String,
    /// Whether `hooksctl subscriptions apply` has created it.
    pub declared: bool,
    /// When its settings or its secret last changed.
    pub updated_at: Timestamp,
    /// During a secret rotation: until when the previous secret is valid.
    pub previous_secret_until: Option<Timestamp>,
    /// After several rotations: until when each secret before the previous one is valid, the newest
    /// secret first.
    #[serde(default)]
    pub older_secrets_until: Vec<Timestamp>,
    /// Notes on how requests are signed and authenticated. Empty in lists.
    pub notes: Vec<String>,
    /// State of the subscription.
    pub state: SubscriptionState,
    /// Why the subscription is in this state.
    pub state_reason: Option<String>,
    /// Who changed the state.
    pub state_by: Option<String>,
    /// When the state last changed.
    pub state_at: Timestamp,
    /// Whether an administrator has paused it, so that an operator cannot resume it.
    pub paused_by_admin: bool,
    /// Whether its source is paused, so that nothing is sent.
    pub source_paused: bool,
    /// How many events in a row its current filter has excluded.
    pub unmatched: i64,
    /// The last sequence that the subscription has dealt with. Later events have no delivery yet.
    pub cursor: i64,
    /// Number of events after `cursor`. If the subscription has a filter, this is 0 as long as
    /// push-workers apply the filter to new events without delay.
    pub behind: i64,
    /// Deliveries that are pending or being sent; 10001 means more than 10,000.
    pub open: i64,
    /// The events that wait to be sent.
    #[cfg_attr(feature = "rows", from_row(flatten))]
    pub lag: Lag,
    /// Failed deliveries; 1001 means more than 1000.
    pub failed: i64,
    /// Number of failures in a row.
    pub consecutive_failures: i32,
    /// How many requests may be open now. It adapts to the receiver, up to `max_in_flight`.
    pub window: i32,
    /// Why the window is small.
    pub window_reason: Option<WindowReason>,
    /// The time before which no request starts, because the receiver is overloaded or does not
    /// respond.
    pub backoff_until: Option<Timestamp>,
    /// The time since which no request has succeeded.
    pub failing_since: Option<Timestamp>,
    /// While it is failing: the HTTP status of the last response.
    pub last_status: Option<i32>,
    /// While it is failing: the last error.
    pub last_error: Option<String>,
    /// Whether late deliveries get a renewed signature of the provider. False if they should, but
    /// ingest has not handed over the secret. Null if the source or the settings do not allow it.
    pub renews_signatures: Option<bool>,
}

impl Subscription {
    /// The events that wait to be sent, with or without a delivery.
    pub fn pending(&self) -> i64 {
        self.lag.events
    }

    /// The format of the subscription's alerts. Unlike [`SubscriptionSettings::alert_format`], this
    /// also works if the subscription's script has not been decrypted.
    pub fn alert_format(&self) -> Option<AlertFormat> {
        let has_script = self.encrypted_names.contains(&EncryptedSetting::Transform);
        if has_script {
            return None;
        }
        self.settings.alert_format(&self.source)
    }
}

/// The parameters of `PATCH /api/subscriptions/{id}`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct UpdateSubscriptionQuery {
    /// Check the settings and name those that would change, but save nothing.
    #[serde(deserialize_with = "crate::query::flag")]
    pub dry_run: bool,
    /// Change the filter even if it drops waiting events, and cancel their deliveries. Without this,
    /// such a request gets 409 with their number.
    #[serde(deserialize_with = "crate::query::flag")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accept_loss: bool,
}

/// A subscription after an update. After a dry run, it is unchanged.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UpdatedSubscription {
    /// The subscription as it is stored.
    #[serde(flatten)]
    pub subscription: Subscription,
    /// The names of the settings that have changed, or that would change. Secrets are compared,
    /// too.
    pub changed: Vec<String>,
    /// After a dry run: the waiting events that the new filter would exclude, so that the
    /// subscription would never get them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_events: Option<super::WaitingCount>,
    /// A preview of the ordering keys of recent events, if `ordering_key` has a new value.
    pub key_preview: Option<KeyPreview>,
    /// What to check, such as a script that fails for a recent event. A dry run does not try the
    /// script.
    pub warnings: Vec<String>,
}

/// A subscription with its signing secret.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SubscriptionWithSecret {
    /// The subscription as it is stored.
    #[serde(flatten)]
    pub subscription: Subscription,
    /// The signing secret. It cannot be retrieved later.
    pub signing_secret: String,
    /// A preview of the ordering keys of recent events, for a new subscription with `ordering_key`.
    pub key_preview: Option<KeyPreview>,
    /// What to check in a new subscription, such as a script that fails for a recent event.
    pub warnings: Vec<String>,
    /// If requests keep the provider's signature, a note that the receiver can go on checking that
    /// signature, and so needs no `signing_secret`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_advice: Option<String>,
}

/// What to do about a receiver that redirects. A redirect must not count as a success, because
/// every event would be lost if it leads to a sign-in page.
pub const REDIRECT_ADVICE: &str = "Redirects are not followed. If this one leads to a sign-in page, \
    exempt the webhook's path from signing in. If it leads to HTTPS although the receiver has no \
    TLS, keep the URL and add `--header 'X-Forwarded-Proto: https'`. Otherwise change the URL to the \
    redirect's target, as shown by a test.";

/// The status of a subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SubscriptionStatus {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// The status in words, including what holds the subscription up.
    pub status_message: String,
    /// Pending deliveries, including events without a delivery yet.
    pub pending: i64,
    /// Requests being sent now.
    pub in_flight: i32,
    /// When the next pending delivery is due.
    pub next_due: Option<Timestamp>,
    /// Seconds since the oldest pending event arrived.
    pub lag_seconds: Option<f64>,
    /// How many of the newest 200 deliveries have been tried, not counting cancelled ones.
    pub tried: i64,
    /// How many of these were delivered.
    pub delivered: i64,
    /// Number of attempts of the newest 200 deliveries.
    pub attempts: i64,
    /// Number of these attempts that succeeded.
    pub succeeded: i64,
    /// Median duration of these attempts.
    pub median_ms: Option<f64>,
    /// 95th percentile of their durations.
    pub p95_ms: Option<f64>,
    /// In an ordered subscription: the id of the delivery that holds up all others.
    pub blocked_by: Option<DeliveryId>,
    /// With an `ordering_key`: up to 20 failing deliveries for which others wait.
    pub blocked_keys: Vec<BlockedKey>,
}

/// Why the subscription is paused.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PauseRequest {
    /// The reason, which is shown with the subscription. It is cut to 200 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// How to rotate the signing secret.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotateSecretRequest {
    /// The new secret. Default: a random one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// Seconds for which the old secret stays valid, at most 30 days. Secrets of earlier rotations
    /// end by then too. The default is one day, or longer if an earlier overlap lasts longer.
    /// Requests carry a signature for each valid secret. If the signing scheme allows only one
    /// signature, the oldest valid secret signs. 0 switches to the new secret at once.
    #[schema(maximum = 2_592_000)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlap_seconds: Option<u64>,
}

/// A test request to a subscription. It is deleted after about an hour.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct SubscriptionTest {
    /// Id of the test.
    pub id: String,
    /// When the test was requested.
    pub requested_at: Timestamp,
    /// The progress of the test.
    pub state: TestState,
    /// How the request ended, as for an attempt. Null until the test has finished.
    pub outcome: Option<Outcome>,
    /// HTTP status of the response.
    pub status: Option<i32>,
    /// Why the request failed.
    pub error: Option<String>,
    /// How long the request took, in milliseconds.
    pub duration_ms: Option<i32>,
    /// Up to 1,024 bytes of the response body. For a longer error response, this is an extract.
    pub response: Option<ResponseText>,
    /// Whether the request had the signature of the source's provider.
    pub has_provider_signature: bool,
    /// The cause of `error`, if the relay knows it.
    pub error_kind: Option<ErrorKind>,
}

text_enum! {
    /// The progress of a test request.
    TestState {
        /// It waits for a push-worker.
        Pending = "pending",
        /// A push-worker is sending it.
        Sending = "sending",
        /// It has an outcome.
        Finished = "finished",
        /// No push-worker has started it within a minute.
        Expired = "expired",
    }
}

/// A test with its result.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TestResult {
    /// The test request and its response.
    #[serde(flatten)]
    pub test: SubscriptionTest,
    /// A note that is present if the request lacked a signature that the source's real events have.
    pub note: Option<String>,
    /// Why the receiver may have rejected the request, and what to do about it.
    pub advice: Option<String>,
}

impl SubscriptionTest {
    /// A note for a failed test whose status suggests that the handler didn't expect the test's
    /// body.
    pub fn body_note(&self) -> Option<&'static str> {
        if self.outcome == Some(Outcome::Succeeded)
            || !matches!(self.status, Some(400 | 406 | 409 | 415 | 422 | 500))
        {
            return None;
        }

        Some(
            "The body of a test is not the provider's, so your handler may still accept real \
             events. Replay one to check.",
        )
    }
}

/// The `state_by` of a subscription that the relay has disabled by itself.
pub const DISABLED_BY_WORKER: &str = "push-worker";

/// Whether the relay has disabled a subscription because its receiver responded with 410 Gone.
pub fn is_disabled_as_gone(state_by: Option<&str>, state_reason: Option<&str>) -> bool {
    state_by == Some(DISABLED_BY_WORKER) && state_reason == Some("gone")
}

/// Puts a subscription's `state_reason` into words. Workers store the codes `gone` and `failing`,
/// which become phrases. A reason that an operator wrote is returned unchanged.
pub fn describe_state_reason<'a>(state_by: Option<&str>, state_reason: &'a str) -> &'a str {
    match (state_by, state_reason) {
        (Some(DISABLED_BY_WORKER), "gone") => "the receiver responded with 410 Gone",
        (Some(DISABLED_BY_WORKER), "failing") => "no request succeeded for too long",
        _ => state_reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_reason_is_not_taken_for_a_code() {
        assert_eq!(
            describe_state_reason(Some("ada@example.com"), "gone"),
            "gone"
        );
        assert!(describe_state_reason(Some(DISABLED_BY_WORKER), "gone").contains("410"));
    }
}
