//! A problem as a rule describes it, before it has a subject.

use hooks_core::Timestamp;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::problems::{
    NextAction, NextStep, Problem, ProblemKind, Severity, Subject,
};
use time::OffsetDateTime;

/// A [`Problem`] without its subject.
#[derive(Debug)]
pub struct Draft {
    pub kind: ProblemKind,
    pub severity: Severity,
    pub message: String,
    pub next_step: NextStep,
    label: String,
    since: Option<OffsetDateTime>,
}

impl Draft {
    pub fn new(kind: ProblemKind, severity: Severity, message: impl Into<String>) -> Self {
        Self {
            kind,
            severity,
            message: message.into(),
            next_step: NextStep {
                action: NextAction::Review,
                advice: String::new(),
                delivery_id: None,
                rejected_id: None,
                occurrence_id: None,
            },
            label: usual_label(kind).to_owned(),
            since: None,
        }
    }

    /// Replaces the usual label of its kind.
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    pub fn since(mut self, since: impl Into<Option<OffsetDateTime>>) -> Self {
        self.since = since.into();
        self
    }

    pub fn advice(mut self, advice: impl Into<String>) -> Self {
        self.next_step.advice = advice.into();
        self
    }

    pub fn action(mut self, action: NextAction) -> Self {
        self.next_step.action = action;
        self
    }

    /// Leads to this delivery, if there is one.
    pub fn delivery(mut self, id: Option<&DeliveryId>) -> Self {
        if let Some(id) = id {
            self.next_step.action = NextAction::ShowDelivery;
            self.next_step.delivery_id = Some(id.clone());
        }
        self
    }

    pub fn about(self, subject: &Subject) -> Problem {
        Problem {
            kind: self.kind,
            subject: subject.clone(),
            severity: self.severity,
            since: self.since.map(Timestamp),
            label: self.label,
            message: self.message,
            next_step: self.next_step,
        }
    }
}

/// Joins a statement and its cause to a sentence.
pub fn with_cause(statement: &str, cause: Option<&str>) -> String {
    match cause {
        Some(cause) => format!("{statement}: {}.", cause.trim_end_matches('.')),
        None => format!("{statement}."),
    }
}

fn usual_label(kind: ProblemKind) -> &'static str {
    match kind {
        ProblemKind::CannotStore => "Cannot store",
        ProblemKind::ServiceDown => "Not running",
        ProblemKind::AlertsUndelivered => "Alerts fail",
        ProblemKind::Disabled => "Disabled",
        ProblemKind::Paused => "Paused",
        ProblemKind::SourcePaused => "Source paused",
        ProblemKind::SetAside => "Set aside",
        ProblemKind::Failing => "Failing",
        ProblemKind::Blocked => "Blocked",
        ProblemKind::FailedDeliveries => "Has failures",
        ProblemKind::Lagging => "Lagging",
        ProblemKind::NoWorker => "No worker",
        ProblemKind::Retrying => "Retrying",
        ProblemKind::BackingOff => "Backing off",
        ProblemKind::CertificateExpiring => "Certificate expires",
        ProblemKind::CertificateUnreadable => "Certificate unreadable",
        ProblemKind::SignatureNotRenewed => "Old signatures",
        ProblemKind::NoMatches => "No matches",
        ProblemKind::SourceInvalid => "Invalid",
        ProblemKind::NeedsSecret => "Needs a secret",
        ProblemKind::Rejecting => "Rejecting",
        ProblemKind::Silent => "Silent",
        ProblemKind::RecoveryFailed => "Recovery failed",
        ProblemKind::SourceRemoved => "Deleted",
        ProblemKind::SourceOverridden => "Overridden",
        ProblemKind::BodyLimitLowered => "Body limit lowered",
        ProblemKind::RequestsRejected => "Rejected requests",
        ProblemKind::OutboxStalled => "Stalled",
        ProblemKind::ConfigurationsDiffer => "Configurations differ",
        ProblemKind::DatabaseRestored => "Restored",
        ProblemKind::WebhooksMissing => "Webhooks may be missing",
        ProblemKind::Other => "Open alert",
    }
}
