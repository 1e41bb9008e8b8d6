//! The rules for sources.

use super::draft::{Draft, duration_text, with_cause};
use super::resend;
use super::store::SourceFacts;
use crate::state::AppState;
use crate::ui::wording::sentence_case;
use crate::ui::wording::{self, counted};
use hooks_core::config;
use hooks_ingest_api::HANDSHAKE_WINDOW;
use hooks_ingest_api::config::MAX_BODY_SIZE_ADVICE;
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity, Subject, SubjectKind};
use hooks_inspector_api::quantity;
use hooks_inspector_api::sources::{ManagedBy, Source, SourceStatus};
use time::{Duration, OffsetDateTime};

/// Fewer rejected requests than this may well be forgeries. The view `rejection_streaks` requires
/// the same number for an alert.
const MIN_REJECTIONS: i64 = 3;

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
    state: &AppState,
    facts: &SourceFacts,
    recent: Option<&Rejections>,
) -> Vec<Draft> {
    let definition = state.source(&source.name);
    let drafts = [
        unusable(source).or_else(|| missed_handshake(facts)),
        rejecting(source, facts).or_else(|| stray_rejections(facts, recent?)),
        may_reject_again(facts),
        disabled_webhook(source, state, facts),
        silent(source, facts),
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
    } else if source.subscriptions > 0 {
        let subscriptions = counted(source.subscriptions, "subscription");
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

/// Reports rejected requests that seem to be the provider's.
fn rejecting(source: &Source, facts: &SourceFacts) -> Option<Draft> {
    let verdict = source.rejecting.as_ref()?;
    let last_age = wording::age(OffsetDateTime::now_utc() - facts.last_rejected_at?);
    let requests = counted(facts.rejected_requests, "request");
    let circumstance = if facts.rejects_provider {
        "The sender seems to be the provider."
    } else {
        "The source has accepted none since."
    };

    let reason = verdict.replace('_', " ");
    let were = wording::were(facts.rejected_requests);
    let label = format!("Rejecting: {reason}");
    let message = format!(
        "{requests} {were} rejected: {reason}. {circumstance} The last rejection was {last_age} ago."
    );
    let severity = if facts.rejects_provider && facts.keeps_rejecting {
        Severity::Error
    } else if facts.has_accepted_since && facts.rejected_requests < MIN_REJECTIONS {
        Severity::Notice
    } else {
        Severity::Warning
    };
    let draft = Draft::new(ProblemKind::Rejecting, severity, message)
        .label(label)
        .alert(rejection_alert(&source.name, facts, &reason))
        .alerts_if(facts.keeps_rejecting)
        .size(facts.rejected_requests)
        .outage_since(facts.rejects_all_since)
        .since(facts.rejecting_since);

    let diagnosis = facts.rejection_diagnosis.as_deref();
    Some(with_diagnosis(draft, facts.rejected_example, diagnosis))
}

fn rejection_alert(name: &str, facts: &SourceFacts, reason: &str) -> String {
    let now = OffsetDateTime::now_utc();
    let time = duration_text(now - facts.rejecting_since.unwrap_or(now));
    let requests = counted(facts.rejected_requests, "request");

    let extent = if facts.rejects_provider {
        format!("{requests} in {time}, apparently from its provider")
    } else {
        format!("{requests} and accepted none for {time}")
    };
    format!(
        "Source {name} has rejected {extent}. The reason for the last one was: {reason}. Run \
         `hooksctl sources explain {name}` to see why, because these webhooks are lost unless the \
         provider sends them again."
    )
}

/// Keeps the incident open after the rejections seem to be over, for three times the longest pause
/// between them.
///
/// The provider may have a second webhook with a wrong secret, which sends only now and then. Each
/// of its requests would otherwise raise and end an alert.
fn may_reject_again(facts: &SourceFacts) -> Option<Draft> {
    if !facts.is_rejection_over || facts.rejected_requests < MIN_REJECTIONS {
        return None;
    }

    let last_at = facts.last_rejected_at?;
    let mean_pause: Duration = (last_at - facts.rejecting_since?) / facts.rejected_requests as f64;
    let longest_pause = facts.longest_rejection_pause.map(Duration::seconds_f64);
    if OffsetDateTime::now_utc() - last_at > longest_pause.unwrap_or_default().max(mean_pause) * 3 {
        return None;
    }
    Some(Draft::unknown(ProblemKind::Rejecting))
}

/// Reports a webhook that its provider has disabled. Only a source with `recover` can know that.
fn disabled_webhook(source: &Source, state: &AppState, facts: &SourceFacts) -> Option<Draft> {
    let name = &source.name;
    if !state.has_recovery(name) {
        return None;
    }
    let Some(is_enabled) = facts.is_webhook_enabled else {
        return Some(Draft::unknown(ProblemKind::WebhookDisabled));
    };
    if is_enabled {
        return None;
    }

    let provider = resend::provider(state, name)?;
    let title = provider.title;
    // The advice differs, because Stripe lists the events that it has not sent, but GitHub doesn't.
    let advice = if provider.name == "stripe" {
        format!(
            "Enable the endpoint in Stripe's dashboard. Stripe won't resend the events of that \
             time, so then run `hooksctl sources recover {name}`."
        )
    } else {
        format!(
            "Tick Active in the webhook's settings. {title} keeps no deliveries of an inactive \
             webhook, so fetch what you have missed from its API."
        )
    };

    let message = format!("Its webhook is disabled at {title}, so no events arrive.");
    let alert = format!(
        "The webhook of source {name} is disabled at {title}, so no events arrive. {advice}"
    );
    let draft = Draft::new(ProblemKind::WebhookDisabled, Severity::Error, message);
    Some(draft.alert(alert).advice(advice))
}

/// Mentions rejected requests that don't seem to be the provider's. Anybody can send those, so this
/// stays a notice however many there are.
fn stray_rejections(facts: &SourceFacts, recent: &Rejections) -> Option<Draft> {
    if recent.requests <= facts.excused_rejections {
        return None;
    }

    // The warning about missing webhooks already covers these requests.
    if facts.is_rejection_over && facts.rejected_requests >= MIN_REJECTIONS {
        return None;
    }

    let requests = counted(recent.requests, "request");
    let message = format!(
        "{requests} rejected in the last hour{}.",
        recent.qualifier()
    );
    let draft = Draft::new(ProblemKind::RequestsRejected, Severity::Notice, message);
    Some(with_diagnosis(
        draft,
        recent.newest_id,
        recent.reason.as_deref(),
    ))
}

/// Links the problem's next step to a rejected request, and uses ingest's diagnosis as the advice.
fn with_diagnosis(mut draft: Draft, rejected_id: Option<i64>, diagnosis: Option<&str>) -> Draft {
    if rejected_id.is_some() {
        draft.next_step.action = NextAction::ExplainRejection;
        draft.next_step.rejected_id = rejected_id;
    }

    let advice = diagnosis.unwrap_or("compare the source's settings with the provider's");
    draft.advice(sentence_case(advice.trim_end_matches('.')) + ".")
}

fn silent(source: &Source, facts: &SourceFacts) -> Option<Draft> {
    let since = facts.silent_since?;
    let silence = OffsetDateTime::now_utc() - since;

    let message = format!("No event has arrived for {}.", wording::age(silence));
    let alert = format!(
        "Source {} has received no event for {}, which is longer than you expect. Check that its \
         webhook is still active at the provider, and has the right URL.",
        source.name,
        duration_text(silence)
    );
    let draft = Draft::new(ProblemKind::Silent, Severity::Warning, message)
        .alert(alert)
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

    // Only warn if somebody has configured the higher limit. A preset's limit is merely the most
    // that its provider can send, which few webhooks come close to.
    let setting = definition.body_size_limit.or(definition.default_body_limit);
    let severity = if setting.is_some_and(|setting| setting > enforced) {
        Severity::Warning
    } else {
        Severity::Notice
    };

    let message = format!(
        "The body limit is lowered from {} to {}. Larger requests get 413.",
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

    let message = "hooks.yaml overrides the managed source of this name. Its settings and \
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
