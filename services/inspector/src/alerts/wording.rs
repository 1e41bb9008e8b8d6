//! The texts of alerts that need nothing but their subject's name.
//!
//! A rule in `problems` that has numbers to report writes its own text, with
//! [`crate::problems::draft::Draft::alert`].

use super::incidents::{EndReason, Incident, Repeat};
use super::kinds::describe;
use crate::problems::draft::{duration_text, period};
use crate::problems::relay::WORKER;
use hooks_inspector_api::problems::{ProblemKind, Severity, SubjectKind};
use hooks_inspector_api::shell::name_or_id;

/// The text of an incident's first alert: what has happened, what it costs, and what to do.
pub fn opened(incident: &Incident) -> String {
    let name = &incident.name;

    match incident.kind {
        ProblemKind::AlertsUndelivered => format!(
            "Alerts do not arrive at subscription {name}, so its readers miss them. Run \
             `hooksctl subscriptions show {}` to see why.",
            name_or_id(name, &incident.subject)
        ),
        ProblemKind::Quarantined => format!(
            "Subscription {name} gets no events, because the database fails on its work. Nothing \
             is lost. Read the database's log, and look for a long lock."
        ),
        ProblemKind::CertificateUnreadable => format!(
            "The inspector cannot decrypt the certificates of subscription {name}, so it can't \
             warn you before they expire. Add their key to `HOOKS_SECRET_KEYS`, or set them again."
        ),
        ProblemKind::SignatureNotRenewed => format!(
            "Late deliveries to subscription {name} keep the provider's old signature, so the \
             receiver may reject them. Check that ingest runs with its source and with \
             `HOOKS_SECRET_KEYS`."
        ),
        ProblemKind::SourceInvalid => format!(
            "Source {name} responds to every webhook with 503, because its settings are invalid. \
             Run `hooksctl sources check {name}`, and correct them."
        ),
        ProblemKind::NeedsSecret => format!(
            "Source {name} accepts no webhooks, because it has no secret. Run \
             `hooksctl sources set-secret {name}`, or repeat the provider's handshake."
        ),
        ProblemKind::SourceRemoved => format!(
            "Source {name} was removed or turned off, so its webhooks get 404. Restore it, or \
             delete its subscriptions if you no longer need it."
        ),
        ProblemKind::SourceOverridden => format!(
            "hooks.yaml overrides the managed source {name}, whose settings and secrets are \
             therefore not used. Remove one of the two."
        ),
        ProblemKind::BodyLimitLowered => format!(
            "Ingest accepts smaller bodies than source {name} allows, so its largest webhooks get \
             413. Run `hooksctl sources show {name}` to see which limit to raise."
        ),
        ProblemKind::ConfigurationsDiffer => {
            "The services run with different versions of hooks.yaml, so a change applies only to \
             some of them. Send the others SIGHUP, or restart them."
                .to_owned()
        }
        ProblemKind::DatabaseRestored => {
            "The database was restored from a dump, so later events are missing, and revoked \
             tokens and secrets are valid again. Run `hooksctl admin after-restore`."
                .to_owned()
        }
        kind => format!(
            "There is a problem with {}: {} Run `hooksctl status` to see what to do.",
            subject_text(incident),
            describe(kind).sentence
        ),
    }
}

/// The sentence with which a repeated alert begins.
pub fn repeated(why: Repeat) -> &'static str {
    match why {
        Repeat::NewOutage => "There is a new outage.",
        Repeat::Grown => "This is getting worse.",
        Repeat::NewCause => "The cause has changed.",
    }
}

/// The text of the alert that ends an incident. It reports a success only after a real repair.
pub fn ended(incident: &Incident, reason: EndReason, remaining_work: Option<String>) -> String {
    let outcome = match reason {
        EndReason::Repaired => return repair_text(incident, remaining_work),
        EndReason::Cancelled => {
            "is closed, but deliveries were cancelled, so hooks cannot confirm a repair. Replay \
             their events if you still need them"
        }
        EndReason::Failed => {
            "is closed without a repair, because deliveries were given up. Retry them once you \
             have fixed the receiver"
        }
        EndReason::Expired => "has expired, but hooks has seen no repair, so check that yourself",
        EndReason::Deleted => "is closed, because that was deleted",
        EndReason::SettingChanged => "is closed, because its settings have changed",
    };

    let sentence = describe(incident.kind).sentence;
    format!(
        "The alert about {} {outcome}. The alert was: {sentence}",
        subject_text(incident)
    )
}

/// Names what has the problem, such as `subscription shop` or `ingest`.
fn subject_text(incident: &Incident) -> String {
    match incident.subject_kind {
        SubjectKind::Relay => incident.name.clone(),
        kind => format!("{kind} {}", incident.name),
    }
}

/// What works again, what is left to do, and how long the problem has lasted.
fn repair_text(incident: &Incident, remaining_work: Option<String>) -> String {
    let mut sentences = vec![repair_sentence(incident, remaining_work.is_some())];
    sentences.extend(remaining_work);

    if let Some(until) = incident.until() {
        let (since, until) = (incident.since.0, until.0);
        sentences.push(format!(
            "The problem lasted {}, from {}.",
            duration_text(until - since),
            period(since, until)
        ));
    }
    sentences.join(" ")
}

/// The first sentence of the alert for a repair. Many problems also end when a setting is removed
/// or nothing is left to send, so their sentences say only that the problem is gone, not that
/// anything succeeded.
fn repair_sentence(incident: &Incident, has_remaining_work: bool) -> String {
    let name = &incident.name;
    let was_outage = incident.severity == Severity::Error;

    match incident.kind {
        ProblemKind::CannotStore => "Ingest stores events again.".to_owned(),
        ProblemKind::ServiceDown if incident.is_ingest_outage() => {
            "Ingest is running again, but it accepted nothing while it was down.".to_owned()
        }
        ProblemKind::Rejecting => format!(
            "Source {name} accepts its provider's webhooks again, but those that it rejected are \
             still missing."
        ),
        ProblemKind::Silent => format!("Source {name} receives events again."),
        ProblemKind::Failing => format!("Subscription {name} is delivering again."),
        ProblemKind::Lagging => format!("Subscription {name} has caught up."),
        ProblemKind::ServiceDown if name == WORKER && was_outage => {
            "A push-worker is running again, and sends the events that have waited.".to_owned()
        }
        ProblemKind::ServiceDown => format!("The missing process of {name} is running again."),
        ProblemKind::AlertsUndelivered => format!("Alerts arrive at subscription {name} again."),
        ProblemKind::Disabled | ProblemKind::Paused => format!("Subscription {name} was resumed."),
        ProblemKind::SourcePaused => format!("Source {name} was resumed."),
        ProblemKind::Quarantined => format!("Subscription {name} is no longer quarantined."),
        ProblemKind::FailedDeliveries if has_remaining_work => {
            format!("Most of the given-up deliveries to subscription {name} have arrived.")
        }
        ProblemKind::FailedDeliveries => {
            format!("Subscription {name} has no given-up deliveries any more.")
        }
        ProblemKind::UnreadableEvents => {
            format!("No unreadable events are kept for subscription {name} any more.")
        }
        ProblemKind::Retrying => {
            format!("The deliveries to subscription {name} no longer keep failing.")
        }
        ProblemKind::BackingOff => {
            format!("No events of subscription {name} wait because of an overload any more.")
        }
        ProblemKind::CertificateExpiring | ProblemKind::CertificateUnreadable => {
            format!("The warning about the certificates of subscription {name} no longer applies.")
        }
        ProblemKind::SignatureNotRenewed => {
            format!("Subscription {name} no longer waits for a secret to renew signatures.")
        }
        ProblemKind::ResponseLost => {
            format!(
                "The handler of subscription {name} has not responded with an action for a day."
            )
        }
        ProblemKind::SourceInvalid | ProblemKind::NeedsSecret => format!(
            "Source {name} can check webhooks now. Unless its provider retries, resend those that \
             got 503."
        ),
        ProblemKind::WebhookDisabled => format!(
            "The webhook of source {name} is no longer reported as disabled, but the provider won't \
             send the events that you have missed. Fetch them as the first alert describes."
        ),
        ProblemKind::RecoveryFailed => format!("Recovery no longer fails for source {name}."),
        ProblemKind::SourceRemoved => format!("Source {name} is back."),
        ProblemKind::SourceOverridden => format!("Source {name} has only one definition again."),
        ProblemKind::BodyLimitLowered => {
            format!("Ingest now accepts the largest bodies that source {name} allows.")
        }
        ProblemKind::ConfigurationsDiffer => {
            "All services use the same version of hooks.yaml again.".to_owned()
        }
        ProblemKind::MaintenanceOverdue => "Maintenance has completed again.".to_owned(),
        ProblemKind::EventsKept => "No events are kept past their retention any more.".to_owned(),
        ProblemKind::RetentionLagging => "Maintenance has caught up with the clock.".to_owned(),
        ProblemKind::RetentionAmbiguous => "The ambiguous period was corrected.".to_owned(),
        ProblemKind::DatabaseRestored => "The restored database has been reviewed.".to_owned(),
        _ => format!("The problem of {} is over.", subject_text(incident)),
    }
}
