//! The rules for sources.

use super::draft::{Draft, with_cause};
use super::store::SourceFacts;
use crate::ui::phrases::{self, counted};
use crate::ui::words::sentence_case;
use hooks_core::config;
use hooks_ingest_api::HANDSHAKE_WINDOW;
use hooks_ingest_api::config::MAX_BODY_SIZE_ADVICE;
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity, Subject, SubjectKind};
use hooks_inspector_api::quantity;
use hooks_inspector_api::sources::{ManagedBy, Source, SourceStatus};
use time::OffsetDateTime;

pub fn subject(source: &Source) -> Subject {
    Subject {
        kind: SubjectKind::Source,
        name: source.name.clone(),
        source: Some(source.name.clone()),
        subscription_id: None,
    }
}

/// Applies all rules to a source that exists. `recent` are its rejections of the last hour.
pub fn examine(
    source: &Source,
    definition: Option<&config::Source>,
    facts: &SourceFacts,
    recent: Option<&Rejections>,
) -> Vec<Draft> {
    let drafts = [
        unusable(source).or_else(|| missed_handshake(facts)),
        rejections(source, facts, recent),
        silent(facts),
        failed_recovery(facts),
        definition.and_then(|definition| lowered_body_limit(definition, facts)),
        overridden(source),
        paused(source),
    ];
    drafts.into_iter().flatten().collect()
}

/// Reports a source that cannot accept any event with its settings.
pub fn unusable(source: &Source) -> Option<Draft> {
    let draft = match source.status {
        SourceStatus::Active | SourceStatus::Deleted => return None,
        SourceStatus::NeedsSecret => Draft::new(
            ProblemKind::NeedsSecret,
            Severity::Warning,
            "Needs a secret.",
        )
        .action(NextAction::SetSecret)
        .advice("Until it has one, it responds to events with 503."),
        SourceStatus::Invalid => {
            let reason = source.status_reason.as_deref();
            let message = with_cause("Invalid, so it responds with 503", reason);
            Draft::new(ProblemKind::SourceInvalid, Severity::Error, message)
                .action(NextAction::CheckSource)
                .advice("Correct its settings or its secret.")
        }
    };
    Some(draft)
}

/// Says how a source has ceased to exist.
pub fn removal_label(source: &Source) -> &'static str {
    match (&source.status_reason, source.managed_by) {
        (Some(_), _) => "Turned off",
        (None, ManagedBy::Api) => "Deleted",
        (None, ManagedBy::File) => "Not in hooks.yaml",
    }
}

/// Reports a source that no longer exists, if that may be a mistake.
pub fn removed(source: &Source) -> Option<Draft> {
    let label = removal_label(source);
    let draft = if let Some(reason) = &source.status_reason {
        let message = format!("Responds with 404, because {reason}.");
        Draft::new(ProblemKind::SourceRemoved, Severity::Warning, message)
            .advice("Change that setting, or define the source in hooks.yaml.")
    } else if source.push_subscriptions > 0 {
        let subscriptions = counted(source.push_subscriptions, "subscription");
        let message = format!("{label}, but it still has {subscriptions}.");
        Draft::new(ProblemKind::SourceRemoved, Severity::Warning, message)
            .action(NextAction::ListSubscriptions)
            .advice("Restore the source, or delete its subscriptions.")
    } else {
        return None;
    };
    Some(draft.label(label))
}

fn missed_handshake(facts: &SourceFacts) -> Option<Draft> {
    let closed_at = facts.handshake_opened_at? + HANDSHAKE_WINDOW;
    if closed_at > OffsetDateTime::now_utc() {
        return None;
    }

    let message = "Needs a secret, which the provider has not sent in time.";
    let draft = Draft::new(ProblemKind::NeedsSecret, Severity::Warning, message)
        .since(closed_at)
        .advice("Allow a new handshake, and repeat it at the provider.");
    Some(draft)
}

/// Reports a source that rejects all requests, or else one that has recently rejected some.
fn rejections(source: &Source, facts: &SourceFacts, recent: Option<&Rejections>) -> Option<Draft> {
    let summary = recent.map(|recent| {
        let requests = counted(recent.requests, "request");
        format!(
            "{requests} rejected in the last hour{}.",
            recent.qualifier()
        )
    });

    let mut draft = if let Some(verdict) = &source.rejecting {
        let label = format!("Rejecting: {}", verdict.replace('_', " "));
        let message = match summary {
            Some(summary) => format!("{label}, with {summary}"),
            None => format!("{label}."),
        };
        Draft::new(ProblemKind::Rejecting, Severity::Warning, message)
            .label(label)
            .since(facts.rejecting_since)
    } else {
        Draft::new(ProblemKind::RequestsRejected, Severity::Warning, summary?)
    };

    if let Some(id) = recent.and_then(|recent| recent.newest_id) {
        draft.next_step.action = NextAction::ExplainRejection;
        draft.next_step.rejected_id = Some(id);
    }

    // Ingest's diagnosis says what to change.
    let diagnosis = recent.and_then(|recent| recent.reason.as_deref());
    let advice = diagnosis.unwrap_or("compare the source's settings with the provider's");
    Some(draft.advice(sentence_case(advice.trim_end_matches('.')) + "."))
}

fn silent(facts: &SourceFacts) -> Option<Draft> {
    let since = facts.silent_since?;
    let age = phrases::age(OffsetDateTime::now_utc() - since);
    let message = format!("No event has arrived for {age}.");
    let draft = Draft::new(ProblemKind::Silent, Severity::Warning, message)
        .since(since)
        .advice("Check the webhook at the provider, or raise `expect_every`.");
    Some(draft)
}

fn failed_recovery(facts: &SourceFacts) -> Option<Draft> {
    let cause = facts.recovery_problem.as_deref()?;
    let message = with_cause("Recovery failed", Some(cause));
    let draft = Draft::new(ProblemKind::RecoveryFailed, Severity::Error, message)
        .action(NextAction::Recover)
        .advice("Correct that, and run it again.");
    Some(draft)
}

/// Reports a source for which ingest accepts smaller bodies than its settings or its preset allow.
fn lowered_body_limit(definition: &config::Source, facts: &SourceFacts) -> Option<Draft> {
    let configured = facts.configured_body_limit? as u64;
    let enforced = facts.body_limit? as u64;
    if enforced >= configured {
        return None;
    }

    // A preset's limit is the most that its provider can send, which few webhooks come close to.
    let setting = definition.body_size_limit.or(definition.default_body_limit);
    let severity = if setting.is_some_and(|setting| setting > enforced) {
        Severity::Warning
    } else {
        Severity::Notice
    };

    let message = format!(
        "The body size limit is lowered from {} to {}. Larger requests get 413.",
        quantity::size(configured),
        quantity::size(enforced)
    );
    let advice = format!("{MAX_BODY_SIZE_ADVICE} Or lower the source's `body_size_limit`.");
    Some(Draft::new(ProblemKind::BodyLimitLowered, severity, message).advice(advice))
}

fn overridden(source: &Source) -> Option<Draft> {
    if !source.overrides_managed {
        return None;
    }

    let message = "hooks.yaml overrides the managed source of this name, whose settings and \
                   secrets are not used.";
    let draft = Draft::new(ProblemKind::SourceOverridden, Severity::Warning, message)
        .action(NextAction::RemoveSource)
        .advice("Remove one of the two.");
    Some(draft)
}

fn paused(source: &Source) -> Option<Draft> {
    if !source.paused {
        return None;
    }

    let message = match source.managed_by {
        ManagedBy::File => "Paused in hooks.yaml.",
        ManagedBy::Api => "Paused.",
    };
    let draft = Draft::new(ProblemKind::SourcePaused, Severity::Notice, message)
        .label("Paused")
        .advice("Events are stored and delivered later.");
    Some(draft)
}
