//! Sources with their listeners, handshakes and rejected requests.

mod managed;

pub use managed::{
    ChangedSource, DEFAULT_OVERLAP_SECONDS, NewSource, NewSourceSecret, SourceChange,
    SourceSettings,
};

use crate::overview::Point;
use hooks_core::{Timestamp, text_enum};
use hooks_ingest_api::recovery::Recovery;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

text_enum! {
    /// Where a source is defined.
    ManagedBy {
        /// In hooks.yaml, or built in. The API cannot change it.
        File = "file",
        /// In the database.
        Api = "api",
    }
}

text_enum! {
    /// Whether a source accepts events.
    SourceStatus {
        /// It accepts events.
        Active = "active",
        /// It responds to events with 503 until it has a secret.
        NeedsSecret = "needs_secret",
        /// It responds with 503, because ingest cannot use its settings or secrets.
        Invalid = "invalid",
        /// It was deleted, or removed from hooks.yaml. It responds with 404, and its events stay
        /// readable.
        Deleted = "deleted",
    }
}

/// The `status_reason` of a managed source that hooks.yaml turns off.
pub const TURNED_OFF: &str = "hooks.yaml has `managed_sources: false`";

/// A source that is defined in hooks.yaml or the database, or that exists only in the event log.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Source {
    /// The last part of the source's URL.
    pub name: String,
    /// Whether the source is defined, in hooks.yaml or through the API. If not, only its past
    /// events exist.
    pub configured: bool,
    /// Where the source is defined.
    pub managed_by: ManagedBy,
    /// Whether the source accepts events.
    pub status: SourceStatus,
    /// Why the status is `invalid`, or `deleted` although nobody deleted the source. Only
    /// administrators see it.
    pub status_reason: Option<String>,
    /// The explicitly set settings of a managed source. Only administrators see them.
    pub settings: Option<SourceSettings>,
    /// The retention that applies to the source's events, such as `30d` or `forever`, wherever it
    /// was set. Only administrators see it.
    pub retention: Option<String>,
    /// Until this time, an earlier secret of a managed source is valid too.
    pub previous_secret_expires_at: Option<Timestamp>,
    /// Whether hooks.yaml defines the source although a managed source has the same name. The file
    /// wins.
    pub overrides_managed: bool,
    /// Whether events are stored but not delivered.
    pub paused: bool,
    /// Why the last request was rejected, such as `bad_signature`. Null unless the source is
    /// rejecting requests that seem to come from its provider.
    pub rejecting: Option<String>,
    /// The preset that verifies requests, or `custom`.
    pub verifier: Option<String>,
    /// How requests are verified, one line per check.
    pub checks: Vec<String>,
    /// Whether verification detects a changed body.
    pub body_protected: bool,
    /// Whether verification detects a changed timestamp.
    pub time_protected: bool,
    /// The URL to enter at the provider.
    pub url: Option<String>,
    /// Sequence of the newest event; 0 if there is none.
    pub last_sequence: i64,
    /// When its newest event was received.
    pub last_received_at: Option<Timestamp>,
    /// Sequence of the newest event that the provider has sent. Samples from `hooksctl send` and
    /// recovered events don't count, because hooks signs them itself.
    pub last_provider_sequence: Option<i64>,
    /// When the event of `last_provider_sequence` was received.
    pub last_provider_received_at: Option<Timestamp>,
    /// Number of connected listeners.
    pub listeners: i64,
    /// Number of subscriptions.
    pub subscriptions: i64,
    /// Events in the last hour. Null if there are not enough samples.
    pub last_hour: Option<i64>,
}

/// A source with its recent activity.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SourceDetail {
    /// The source as lists show it.
    #[serde(flatten)]
    pub source: Source,
    /// The newest handshakes, newest first.
    pub handshakes: Vec<Handshake>,
    /// Events per minute over the last day, oldest first.
    pub rate: Vec<Point>,
    /// The state of the source's recovery. Null without `recover`, and for members.
    pub recovery: Option<Recovery>,
    /// The stored events that its first subscription would skip by default. Null if there are none,
    /// or if the source has a subscription.
    pub unsent: Option<UnsentEvents>,
}

/// The events that a source has stored while it had no subscription.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct UnsentEvents {
    /// They follow this sequence, so a subscription gets them if this is its `start`. It is 0,
    /// unless a deleted subscription has dealt with earlier events.
    pub after: i64,
    /// How many there are.
    pub count: i64,
}

impl UnsentEvents {
    /// The sentence with which commands and pages offer these events.
    pub fn describe(&self, source: &str) -> String {
        let events = crate::quantity::counted(self.count, "event");
        format!("{source} has stored {events} that no subscription has received.")
    }
}

/// A provider's challenge to confirm the URL, and how ingest responded.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Handshake {
    /// When the request arrived.
    pub at: Timestamp,
    /// The kind of handshake.
    pub kind: String,
    /// How ingest responded, such as `answered`.
    pub outcome: String,
}

/// The permission for a provider to replace its source's secret.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SecretWindow {
    /// Name of the source.
    pub source: String,
    /// Until this time, the next handshake of the provider sets or replaces the secret.
    pub renewable_until: Timestamp,
}

/// The parameters of `GET /api/listeners`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct ListenerQuery {
    /// Only listeners of this source.
    pub source: Option<String>,
}

/// A connected client that receives the events of a source.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Listener {
    /// Id of the connection.
    pub id: Uuid,
    /// Name of the source.
    pub source: String,
    /// Id of the token with which it has connected.
    pub token_id: Uuid,
    /// Name of that token.
    pub token_name: Option<String>,
    /// Email address of the token's owner, if it has one.
    pub owner_email: Option<String>,
    /// For a `hooksctl forward` that reports its results, the scheme, host and port of its target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forward_target: Option<String>,
    /// Id of the token's owner, if it has one.
    #[serde(skip)]
    pub owner_id: Option<Uuid>,
    /// When it connected.
    pub since: Timestamp,
    /// Sequence up to which the listener has received events.
    pub cursor: i64,
    /// Events between `cursor` and the newest event.
    pub behind: i64,
    /// When the connection was last known to be open.
    pub seen_at: Timestamp,
}

impl Listener {
    /// How many more events the listener must receive to reach `sequence`. Sequences can have gaps,
    /// so the result is capped at `behind`, which counts only events that exist.
    pub fn events_until(&self, sequence: i64) -> i64 {
        (sequence - self.cursor).min(self.behind)
    }
}

/// A request that ingest rejected.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct RejectedRequest {
    /// Id of the rejected request.
    pub id: i64,
    /// Name of the source.
    pub source: String,
    /// When the request arrived.
    pub at: Timestamp,
    /// The kind of problem, such as `bad_signature`, `missing_header` or `stale`.
    pub verdict: String,
    /// The HTTP status that the sender received.
    pub status: i32,
    /// Whether the cause is proven. Otherwise it is the most likely one.
    pub certain: bool,
    /// Explanations, the most helpful first.
    pub reasons: Vec<String>,
    /// HTTP method of the request.
    pub method: String,
    /// Size of the whole body.
    pub body_bytes: i64,
}

/// A rejected request with its headers and body.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RejectedRequestDetail {
    /// The request as lists show it.
    #[serde(flatten)]
    pub rejected: RejectedRequest,
    /// Path and query of the request. Credentials are masked.
    pub target: String,
    /// Name and value of each header in their original order, duplicates included. Credentials are
    /// masked.
    #[schema(value_type = Vec<Vec<String>>)]
    pub headers: Vec<(String, String)>,
    /// Names of the headers that the source's scheme reads or signs, in lower case.
    pub scheme_headers: Vec<String>,
    /// IP address of the sender.
    pub remote_addr: Option<String>,
    /// The first 64 KiB of the body.
    pub body_base64: String,
}
