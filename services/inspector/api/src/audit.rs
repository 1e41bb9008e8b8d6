//! The audit log.

use crate::query;
use hooks_core::api::MAX_PAGE_SIZE;
use hooks_core::{Timestamp, text_enum};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// Formats an actor for use in a sentence: `by ada@example.com`, or `by the API token “deploy”` for
/// a token without an owner.
pub fn by(actor: &str) -> String {
    match actor.strip_prefix("token ") {
        Some(name) => format!("by the API token “{name}”"),
        None => format!("by {actor}"),
    }
}

/// An action or a sign-in, including rejected ones.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct AuditEvent {
    /// Id of the entry.
    pub id: String,
    /// When it was recorded.
    pub at: Timestamp,
    /// Who acted: an email address, `token NAME`, or `anonymous`.
    pub actor: String,
    /// Id of the user who acted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor_user_id: Option<Uuid>,
    /// Id of the token that the request used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor_token_id: Option<Uuid>,
    /// Id of the browser session that the request used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor_session_id: Option<Uuid>,
    /// The client's IP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The id under which the server's log lists the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// What was done, such as `token.create`.
    pub action: String,
    /// Whether the action took place.
    pub outcome: AuditOutcome,
    /// The kind of object that the action concerns, such as `token`. It may be empty.
    pub target_type: String,
    /// Id or name of that object.
    pub target_id: String,
    /// Number of objects changed.
    pub affected: i64,
    /// Details that depend on the action. Never contains secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
}

text_enum! {
    /// Every action that the audit log records, named after its object and its verb.
    ///
    /// [`AuditEvent::action`] stays text, because the log can have entries of other versions.
    #[expect(missing_docs, reason = "the console's audit page describes each action")]
    AuditAction {
        SessionCreate = "session.create",
        SessionDelete = "session.delete",
        UserCreate = "user.create",
        UserUpdate = "user.update",
        UserDeactivate = "user.deactivate",
        UserReactivate = "user.reactivate",
        UserConnect = "user.connect",
        UserPasswordReset = "user.password_reset",
        UserPasswordChange = "user.password_change",
        DevicePairingApprove = "device_pairing.approve",
        DevicePairingStart = "device_pairing.start",
        DevicePairingDeny = "device_pairing.deny",
        InviteCreate = "invite.create",
        InviteRevoke = "invite.revoke",
        InviteConsume = "invite.consume",
        TokenCreate = "token.create",
        TokenRevoke = "token.revoke",
        TokenUse = "token.use",
        SourceCreate = "source.create",
        SourceRestore = "source.restore",
        SourceUpdate = "source.update",
        SourceDelete = "source.delete",
        SourceSetSecret = "source.set_secret",
        SourceRecover = "source.recover",
        SourceAcceptSecret = "source.accept_secret",
        SourceShowSecret = "source.show_secret",
        ProblemDismiss = "problem.dismiss",
        SubscriptionCreate = "subscription.create",
        SubscriptionUpdate = "subscription.update",
        SubscriptionDelete = "subscription.delete",
        SubscriptionPause = "subscription.pause",
        SubscriptionResume = "subscription.resume",
        SubscriptionRotateSecret = "subscription.rotate_secret",
        SubscriptionTest = "subscription.test",
        DeliveryRetry = "delivery.retry",
        DeliveryCancel = "delivery.cancel",
        DeliveryCancelMany = "delivery.cancel_many",
        EventReplay = "event.replay",
        EventReplayToListeners = "event.replay_to_listeners",
        EventErase = "event.erase",
        EventExport = "event.export",
        EventRedeliver = "event.redeliver",
    }
}

text_enum! {
    /// Whether an action took place.
    AuditOutcome {
        /// It took place.
        Done = "done",
        /// It was rejected, and changed nothing.
        Rejected = "rejected",
    }
}

/// The parameters of `GET /api/audit`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct AuditQuery {
    /// Only this actor: an email address, `token NAME`, or the id of a user, token or session.
    pub actor: Option<String>,
    /// Only this action, or a group that ends with a dot, such as `token.`.
    pub action: Option<String>,
    /// Only this target, as `<type>:<id>`.
    pub target: Option<String>,
    /// Only this outcome.
    #[param(inline)]
    pub outcome: Option<AuditOutcome>,
    /// Recorded at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Recorded before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// The parameters of `GET /api/audit/export`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct AuditExportQuery {
    /// Only this actor: an email address, `token NAME`, or the id of a user, token or session.
    pub actor: Option<String>,
    /// Only this action, or a group that ends with a dot, such as `token.`.
    pub action: Option<String>,
    /// Only this target, as `<type>:<id>`.
    pub target: Option<String>,
    /// Only this outcome.
    #[param(inline)]
    pub outcome: Option<AuditOutcome>,
    /// Recorded at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Recorded before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Default: `csv`.
    #[param(inline)]
    pub format: Option<ExportFormat>,
}

text_enum! {
    /// The file format of an export.
    ExportFormat {
        /// RFC 4180, with a header row.
        Csv = "csv",
        /// One JSON object per line.
        Jsonl = "jsonl",
    }
}
