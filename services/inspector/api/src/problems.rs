//! What is wrong with a source, a subscription or the relay (docs/design/console.md#problems). The
//! inspector decides that; pages and commands only show it.

use crate::bulk_replay::EventRange;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::{Timestamp, text_enum};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// The maximum number of problems in a list that get their most frequent errors added. This is
/// limited because finding the errors of one problem reads up to 2,000 deliveries.
pub const MAX_WITH_ERRORS: usize = 10;

/// The parameters of `GET /api/problems`. The relay's own problems concern everything, so no
/// parameter excludes them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct ProblemQuery {
    /// Only problems of this source, of its subscriptions, and of the relay.
    pub source: Option<String>,
    /// Only problems of the subscription with this id, and of the relay.
    pub subscription: Option<SubscriptionId>,
}

/// Something that is wrong now. Lists have the most urgent problem first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// What is wrong. Later versions may add kinds.
    #[serde(deserialize_with = "kind_or_other")]
    pub kind: ProblemKind,
    /// What has the problem.
    pub subject: Subject,
    /// How urgent it is.
    pub severity: Severity,
    /// When it began. Null if the relay has no record of that.
    pub since: Option<Timestamp>,
    /// The problem in a few words, for a badge.
    pub label: String,
    /// The problem in words, without the subject's name. The first sentence is a short summary. It
    /// can quote events and receivers.
    pub message: String,
    /// The five most frequent errors, if deliveries fail. Only the ten most urgent of such problems
    /// have them, unless you ask for one subscription.
    #[serde(default)]
    pub errors: Vec<FrequentError>,
    /// What to do about it.
    pub next_step: NextStep,
}

/// An error with which some deliveries of a subscription fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FrequentError {
    /// Pass this id as the parameter `error` to list or retry these deliveries.
    pub id: String,
    /// The number of deliveries with this error, counted among the newest 1,000 that were given up
    /// and up to 1,000 that are retrying.
    pub count: i64,
    /// The status, or the kind of error in words, such as `500` or `connection refused`.
    pub cause: String,
    /// The newest example. It can quote the receiver, so treat it as untrusted.
    pub text: String,
}

impl Problem {
    /// Whether somebody should act.
    pub fn needs_attention(&self) -> bool {
        self.severity != Severity::Notice
    }

    /// Whether the problem is about failing deliveries. A subscription has at most one such
    /// problem.
    pub fn is_about_failures(&self) -> bool {
        matches!(
            self.kind,
            ProblemKind::Failing | ProblemKind::Retrying | ProblemKind::FailedDeliveries
        )
    }

    /// The first sentence of the message, which lists show as the problem's summary.
    pub fn summary(&self) -> &str {
        split_first_sentence(&self.message).0
    }

    /// The rest of the message, which may be empty.
    pub fn details(&self) -> &str {
        split_first_sentence(&self.message).1
    }
}

/// Splits a message or advice into its first sentence and the rest. A full stop between backticks
/// belongs to a quoted value, so it ends no sentence.
pub fn split_first_sentence(text: &str) -> (&str, &str) {
    let mut is_quoted = false;
    for (index, character) in text.char_indices() {
        if character == '`' {
            is_quoted = !is_quoted;
        }
        if !is_quoted && let Some(rest) = text[index..].strip_prefix(". ") {
            return (&text[..=index], rest);
        }
    }
    (text, "")
}

/// What has a problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ProblemSubject)]
pub struct Subject {
    /// Whether it is a source, a subscription or a part of the relay.
    pub kind: SubjectKind,
    /// Name of the source, subscription or service.
    pub name: String,
    /// Name of the source. For a subscription, this is the subscription's source.
    pub source: Option<String>,
    /// Id of the subscription.
    pub subscription_id: Option<SubscriptionId>,
}

text_enum! {
    /// What can have a problem.
    SubjectKind {
        /// A service, the database or the configuration.
        Relay = "relay",
        /// A source.
        Source = "source",
        /// A subscription.
        Subscription = "subscription",
    }
}

text_enum! {
    /// How urgent a problem is. The most urgent comes first.
    Severity {
        /// Events do not arrive.
        Error = "error",
        /// Somebody should look at it.
        Warning = "warning",
        /// It is probably intended or brief, and needs no attention.
        Notice = "notice",
    }
}

text_enum! {
    /// What is wrong. Within one severity, the most urgent comes first.
    ProblemKind {
        /// Ingest cannot store events. Ends when it can.
        CannotStore = "cannot_store",
        /// No ingest runs, no push-worker runs for the subscriptions, or a process has stopped
        /// reporting. Ends when one starts. A warning also ends when it is dismissed, or when
        /// another process of the service has carried on for some minutes.
        ServiceDown = "service_down",
        /// A subscription to alerts is paused, disabled or failing. Ends when it sends again.
        AlertsUndelivered = "alerts_undelivered",
        /// The subscription is disabled. Ends when it is resumed.
        Disabled = "disabled",
        /// The subscription is paused. Ends when it is resumed.
        Paused = "paused",
        /// The source, or the subscription's source, is paused. Ends when it is resumed.
        SourcePaused = "source_paused",
        /// The database fails on the subscription's work, as when its events are in a locked
        /// partition. Ends when a push-worker's next claim succeeds.
        Quarantined = "quarantined",
        /// No request succeeds. Ends with the next successful delivery.
        Failing = "failing",
        /// Some deliveries keep failing, and later events with the same ordering key wait for them.
        /// Ends with those deliveries.
        Retrying = "retrying",
        /// Deliveries were given up. Ends when they are retried, cancelled or expired. While others
        /// are being retried, it is part of `failing` or `retrying`.
        FailedDeliveries = "failed_deliveries",
        /// Events were not sent, because the filter needs their bodies and cannot read them. Ends
        /// when they are replayed, dismissed or erased.
        UnreadableEvents = "unreadable_events",
        /// An event has waited 15 minutes for its first attempt. Ends when the subscription catches up.
        Lagging = "lagging",
        /// Events wait, and no push-worker runs. Ends when one starts.
        NoWorker = "no_worker",
        /// Events wait, because the receiver is overloaded. Ends when it recovers or none waits.
        BackingOff = "backing_off",
        /// A certificate has expired, or will within 14 days. Ends when it is replaced.
        CertificateExpiring = "certificate_expiring",
        /// The inspector cannot decrypt the certificates. Ends when it has their encryption key.
        CertificateUnreadable = "certificate_unreadable",
        /// Late deliveries keep an old signature. Ends when ingest hands over the secret.
        SignatureNotRenewed = "signature_not_renewed",
        /// A signature can expire while its request waits at the receiver. Ends when the
        /// subscription gets a `timeout`.
        TimeoutNeeded = "timeout_needed",
        /// The subscription's `timeout` no longer fits into `push.lease`. Ends when it does.
        TimeoutShortened = "timeout_shortened",
        /// The filter has excluded, or the script has cancelled, ten or more events in a row. Ends
        /// when one passes, or with a new filter or script.
        NoMatches = "no_matches",
        /// The filter names a type that the provider is not set to send. Ends when either changes.
        TypeNotSent = "type_not_sent",
        /// The handler responds with an action for the provider, such as TwiML, which is lost. Ends
        /// a day after the last such response.
        ResponseLost = "response_lost",
        /// Ingest cannot use the source's settings. Ends when they are corrected.
        SourceInvalid = "source_invalid",
        /// The source has no secret. Ends when it gets one.
        NeedsSecret = "needs_secret",
        /// The source rejects requests that look like its provider's. Ends with an event after a
        /// new secret, or with an event and 30 seconds without a rejection. If the scheme cannot
        /// tell who sent them, it ends with the next event.
        Rejecting = "rejecting",
        /// The provider has disabled the webhook. Ends when ingest finds it enabled again.
        WebhookDisabled = "webhook_disabled",
        /// No event has arrived within `expect_every`. Ends with the next event.
        Silent = "silent",
        /// Missed events cannot be recovered. Ends with a successful run. Not shown to members.
        RecoveryFailed = "recovery_failed",
        /// The source is turned off, or was removed and still has subscriptions. Ends when it is
        /// back, or they are deleted.
        SourceRemoved = "source_removed",
        /// hooks.yaml overrides a managed source. Ends when one of them is removed.
        SourceOverridden = "source_overridden",
        /// The source has rejected stray requests. Ends after an hour. Only for administrators.
        RequestsRejected = "requests_rejected",
        /// Requests for sources that do not exist got 404. Ends after an hour. Only for
        /// administrators.
        UnknownSources = "unknown_sources",
        /// Ingest accepts smaller bodies than the source's settings or its preset allow. Ends when
        /// ingest's limit is raised, or the source's is lowered.
        BodyLimitLowered = "body_limit_lowered",
        /// Services use different versions of hooks.yaml. Ends when all have read the same one.
        /// Only for administrators.
        ConfigurationsDiffer = "configurations_differ",
        /// Maintenance has missed several runs. Ends when one completes. Only for administrators.
        MaintenanceOverdue = "maintenance_overdue",
        /// Expired events are kept, because subscriptions have not received them. Ends when
        /// maintenance has deleted them. Only for administrators.
        EventsKept = "events_kept",
        /// The time by which maintenance deletes is behind the clock. Ends when it has caught up.
        /// Only for administrators.
        RetentionLagging = "retention_lagging",
        /// A period such as `6m` can mean months or minutes, so nothing is deleted by it. Ends when
        /// it is corrected. Only for administrators.
        RetentionAmbiguous = "retention_ambiguous",
        /// The database was restored from a dump. As an error, it means that only alerts are
        /// delivered. Ends with `hooksctl admin after-restore`.
        DatabaseRestored = "database_restored",
        /// Webhooks of a period may be missing, after a failover, a restore, an outage or
        /// rejected requests. Ends after a day, or when it is dismissed. Only for administrators,
        /// unless its subject is a source.
        WebhooksMissing = "webhooks_missing",
        /// A kind that this version does not know.
        Other = "other",
    }
}

/// What to do about a problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextStep {
    /// What a client can offer as a link or a command. The caller may lack the right to do it.
    #[serde(deserialize_with = "action_or_review")]
    pub action: NextAction,
    /// The step in words.
    pub advice: String,
    /// The delivery to look at.
    pub delivery_id: Option<DeliveryId>,
    /// The rejected request to look at.
    pub rejected_id: Option<i64>,
    /// The id with which the problem can be dismissed.
    pub occurrence_id: Option<Uuid>,
    /// For `unreadable_events`, the numbers of the first and the last of them. Dismissing the
    /// problem covers no later event.
    pub events: Option<EventRange>,
}

text_enum! {
    /// What to do with the subject of a problem. Later versions may add actions.
    NextAction {
        /// Look at the subject.
        Review = "review",
        /// Look at the delivery `delivery_id`.
        ShowDelivery = "show_delivery",
        /// Resume the subscription.
        Resume = "resume",
        /// Send a test request.
        SendTest = "send_test",
        /// Try the filter on recent events.
        TryFilter = "try_filter",
        /// Replace the client certificate.
        ReplaceCertificate = "replace_certificate",
        /// Replace the CA certificates.
        ReplaceCa = "replace_ca",
        /// Check the source's settings.
        CheckSource = "check_source",
        /// Set the source's secret.
        SetSecret = "set_secret",
        /// Look at the rejected request `rejected_id`.
        ExplainRejection = "explain_rejection",
        /// Run the source's recovery.
        Recover = "recover",
        /// Delete the managed source.
        RemoveSource = "remove_source",
        /// List the source's subscriptions.
        ListSubscriptions = "list_subscriptions",
        /// Look at the running services.
        CheckServices = "check_services",
        /// Follow the advice, and then dismiss the problem `occurrence_id`.
        Dismiss = "dismiss",
    }
}

/// Reads a problem's kind. An unknown kind becomes `Other`, because a client must still show
/// problems that only a newer server knows.
fn kind_or_other<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ProblemKind, D::Error> {
    let name = String::deserialize(deserializer)?;
    Ok(name.parse().unwrap_or(ProblemKind::Other))
}

fn action_or_review<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NextAction, D::Error> {
    let name = String::deserialize(deserializer)?;
    Ok(name.parse().unwrap_or(NextAction::Review))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentence_does_not_end_within_a_name_or_a_quoted_value() {
        for (first, rest) in [
            ("", ""),
            ("Paused in hooks.yaml.", ""),
            ("It took 1.5 s.", "Wait. Then retry."),
            ("This concerns `Dr. Müller`.", "Retry it."),
        ] {
            let text = format!("{first} {rest}");

            assert_eq!(split_first_sentence(text.trim_end()), (first, rest));
        }
    }
}
