//! The types that describe a problem. A *rule* is a function that checks for one kind of problem.
//! It returns a [`Draft`], which becomes an [`Assessment`] once it is attached to its *subject*: a
//! source, a subscription or a part of the relay.

use crate::ui::wording::counted;
use hooks_core::Timestamp;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::problems::{
    NextAction, NextStep, Problem, ProblemKind, Severity, Subject,
};
use hooks_inspector_api::push::StateWord;
use hooks_inspector_domain::push::cause::Cause;
use time::macros::format_description;
use time::{Duration, OffsetDateTime, UtcOffset};

/// Whether a problem is listed and can alert. If a problem doesn't exist, its rule returns nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    Present,
    /// The problem is listed, but raises no alert.
    Quiet,
    /// The problem is not listed, because another one explains it. Its incident stays open.
    Hidden,
    /// The rule can't tell if the problem exists. It is not listed, and its incident stays open.
    Unknown,
}

/// The result of a rule.
#[derive(Debug, Clone)]
pub struct Assessment {
    pub problem: Problem,
    pub presence: Presence,
    pub alert: AlertFacts,
    /// Tells this problem apart from others of the same kind and subject, such as several periods
    /// of missing webhooks. None if there can be only one.
    pub occurrence: Option<String>,
}

/// What only alerts need to know about a problem.
#[derive(Debug, Clone, Default)]
pub struct AlertFacts {
    /// See [`Draft::alert`].
    pub text: Option<String>,
    /// What the daily reminder says about the problem, besides its kind and subject.
    pub reminder: Option<String>,
    /// How many events or requests are affected. If a rule sets this, the problem alerts again when
    /// the number grows a lot.
    pub size: Option<i64>,
    /// How many of those events are still not delivered, once no more are being given up. If they
    /// are few, the incident ends although the problem remains.
    pub remainder: Option<i64>,
    /// When all requests began to fail. None if these failures only continue an earlier outage.
    pub outage_since: Option<OffsetDateTime>,
    /// The status or the kind of error with which most deliveries fail.
    pub cause: Option<Cause>,
}

impl Assessment {
    pub fn is_listed(&self) -> bool {
        matches!(self.presence, Presence::Present | Presence::Quiet)
    }

    /// Identifies the problem among all problems with the same [`ProblemKind`]. For a subscription,
    /// this is its id, so that renaming the subscription doesn't start a new incident.
    pub fn subject_key(&self) -> &str {
        if let Some(occurrence) = &self.occurrence {
            return occurrence;
        }
        match &self.problem.subject.subscription_id {
            Some(id) => id.as_str(),
            None => &self.problem.subject.name,
        }
    }
}

/// An [`Assessment`] without its subject.
#[derive(Debug)]
pub struct Draft {
    pub kind: ProblemKind,
    pub severity: Severity,
    pub message: String,
    pub next_step: NextStep,
    presence: Presence,
    label: String,
    alert: AlertFacts,
    since: Option<OffsetDateTime>,
}

impl Draft {
    /// Lists show only the first sentence of `message`, so it must make sense alone and begin with
    /// the count, if there is one. It must fit into 56 characters, which is what a terminal of 80
    /// columns has left beside a name and an age.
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
                events: None,
            },
            label: usual_label(kind).to_owned(),
            alert: AlertFacts::default(),
            since: None,
            presence: Presence::Present,
        }
    }

    /// A draft which says that the rule can't tell whether a problem of this kind exists.
    pub fn unknown(kind: ProblemKind) -> Self {
        Self {
            presence: Presence::Unknown,
            ..Self::new(kind, Severity::Warning, "")
        }
    }

    pub fn alerts_if(mut self, is_worth_it: bool) -> Self {
        if !is_worth_it && self.presence == Presence::Present {
            self.presence = Presence::Quiet;
        }
        self
    }

    pub fn hidden_if(mut self, is_explained: bool) -> Self {
        if is_explained && self.presence == Presence::Present {
            self.presence = Presence::Hidden;
        }
        self
    }

    /// Replaces the default label, which [`usual_label`] derives from the [`ProblemKind`].
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    /// Sets the text of the alert: what has happened to which subject, how much it affects, and
    /// what to do.
    ///
    /// Anybody who can read alerts sees the alerts about all sources. So use only fixed sentences,
    /// names, counts, times and ingest's reasons for a rejection, and never text from a user, a
    /// provider or a receiver.
    pub fn alert(mut self, text: impl Into<String>) -> Self {
        self.alert.text = Some(text.into());
        self
    }

    /// Sets [`AlertFacts::reminder`], under the same rules as [`Self::alert`].
    pub fn reminder(mut self, text: impl Into<String>) -> Self {
        self.alert.reminder = Some(text.into());
        self
    }

    /// Sets [`AlertFacts::size`].
    pub fn size(mut self, size: i64) -> Self {
        self.alert.size = Some(size);
        self
    }

    /// Sets [`AlertFacts::remainder`].
    pub fn remainder(mut self, remainder: Option<i64>) -> Self {
        self.alert.remainder = remainder;
        self
    }

    /// Sets [`AlertFacts::outage_since`].
    pub fn outage_since(mut self, since: Option<OffsetDateTime>) -> Self {
        self.alert.outage_since = since;
        self
    }

    /// Sets [`AlertFacts::cause`].
    pub fn cause(mut self, cause: Option<Cause>) -> Self {
        self.alert.cause = cause;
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

    /// Makes the problem's next step link to this delivery, if there is one.
    pub fn delivery(mut self, id: Option<&DeliveryId>) -> Self {
        if let Some(id) = id {
            self.next_step.action = NextAction::ShowDelivery;
            self.next_step.delivery_id = Some(id.clone());
        }
        self
    }

    /// Attaches the draft to its subject.
    pub fn about(self, subject: &Subject) -> Assessment {
        let problem = Problem {
            kind: self.kind,
            subject: subject.clone(),
            severity: self.severity,
            since: self.since.map(Timestamp),
            label: self.label,
            message: self.message,
            errors: Vec::new(),
            next_step: self.next_step,
        };
        Assessment {
            problem,
            presence: self.presence,
            alert: self.alert,
            occurrence: None,
        }
    }
}

/// Formats `statement: cause.`, or `statement.` if there is no cause.
pub fn with_cause(statement: &str, cause: Option<&str>) -> String {
    match cause {
        Some(cause) => format!("{statement}: {}.", cause.trim_end_matches('.')),
        None => format!("{statement}."),
    }
}

/// Formats a duration for an alert, such as `5 minutes`. The SQL function `span_text` does the
/// same.
pub fn duration_text(elapsed: Duration) -> String {
    match elapsed.whole_minutes() {
        minutes @ ..120 => counted(minutes.max(1), "minute"),
        120..2880 => counted(elapsed.whole_hours(), "hour"),
        _ => counted(elapsed.whole_days(), "day"),
    }
}

/// Formats a period for an alert, such as `Jan 15, 09:00 to 09:05 UTC`.
pub fn period(since: OffsetDateTime, until: OffsetDateTime) -> String {
    let since = since.to_offset(UtcOffset::UTC);
    let until = until.to_offset(UtcOffset::UTC);

    let end = if until.date() == since.date() {
        format!("{:02}:{:02}", until.hour(), until.minute())
    } else {
        time_text(until)
    };
    format!("{} to {end} UTC", time_text(since))
}

/// Formats a time in UTC for an alert, such as `Jan 15, 09:00`.
pub fn time_text(time: OffsetDateTime) -> String {
    let format = format_description!("[month repr:short] [day padding:none], [hour]:[minute]");
    let text = time.to_offset(UtcOffset::UTC).format(format);
    text.unwrap_or_default()
}

fn usual_label(kind: ProblemKind) -> &'static str {
    match kind {
        ProblemKind::CannotStore => "Cannot store",
        ProblemKind::ServiceDown => "Not running",
        ProblemKind::AlertsUndelivered => "Alerts fail",
        ProblemKind::Disabled => "Disabled",
        ProblemKind::Paused => "Paused",
        ProblemKind::SourcePaused => "Source paused",
        ProblemKind::Quarantined => "Quarantined",
        ProblemKind::Failing => "Failing",
        ProblemKind::FailedDeliveries => StateWord::Failures.label(),
        ProblemKind::UnreadableEvents => "Unreadable events",
        ProblemKind::Lagging => "Lagging",
        ProblemKind::NoWorker => "No worker",
        ProblemKind::Retrying => StateWord::Retrying.label(),
        ProblemKind::BackingOff => "Backing off",
        ProblemKind::CertificateExpiring => "Certificate expires",
        ProblemKind::CertificateUnreadable => "Certificate unreadable",
        ProblemKind::SignatureNotRenewed => "Old signatures",
        ProblemKind::TimeoutNeeded => "Needs a timeout",
        ProblemKind::TimeoutShortened => "Timeout shortened",
        ProblemKind::NoMatches => "No matches",
        ProblemKind::TypeNotSent => "Type not sent",
        ProblemKind::ResponseLost => "Response lost",
        ProblemKind::SourceInvalid => "Invalid",
        ProblemKind::NeedsSecret => "Needs a secret",
        ProblemKind::Rejecting => "Rejecting",
        ProblemKind::WebhookDisabled => "Disabled at the provider",
        ProblemKind::Silent => "Silent",
        ProblemKind::RecoveryFailed => "Recovery failed",
        ProblemKind::SourceRemoved => "Deleted",
        ProblemKind::SourceOverridden => "Overridden",
        ProblemKind::BodyLimitLowered => "Body limit lowered",
        ProblemKind::RequestsRejected => "Rejected requests",
        ProblemKind::UnknownSources => "Unknown sources",
        ProblemKind::MaintenanceOverdue => "Overdue",
        ProblemKind::EventsKept => "Events kept",
        ProblemKind::RetentionLagging => "Behind the clock",
        ProblemKind::RetentionAmbiguous => "Ambiguous period",
        ProblemKind::ConfigurationsDiffer => "Configurations differ",
        ProblemKind::DatabaseRestored => "Restored",
        ProblemKind::WebhooksMissing => "Webhooks may be missing",
        ProblemKind::Other => "Problem",
    }
}
