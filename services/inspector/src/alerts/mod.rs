//! Raises an alert for every problem that lasts, and another for its end (ADR 54).
//!
//! An evaluation applies the rules of `problems`. `step` compares the assessments with the stored
//! incidents, `messages` makes events of the changes, and `store` writes both in one statement.
//! `heartbeat` then tells an outside service that alerts can still arrive.

mod heartbeat;
mod kinds;
mod messages;
pub mod metrics;
mod step;
pub mod store;
#[cfg(test)]
mod tests;
mod wording;

use crate::http::error::Error;
use crate::problems::{Assessment, Presence, Survey, failures, resend};
use crate::sources::api::sources;
use crate::state::State;
use heartbeat::Heartbeat;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::{Connection, notify_or_log};
use hooks_inspector_api::problems::{ProblemKind, SubjectKind};
use hooks_inspector_api::sources::{Source, SourceStatus};
use metrics::Metrics;
use std::collections::HashSet;
use std::time::Duration;
use step::{Incident, Reason};
use store::Turn;

/// How often each replica reads the one row that says whether an evaluation is due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Takes turns with the other replicas until shutdown.
pub(crate) async fn run(state: State, metrics: Metrics) {
    let heartbeat = Heartbeat::default();
    let polling = async {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Err(error) = poll(&state, &metrics, &heartbeat).await {
                log::debug!("cannot check whether alerts are due, will retry: {error}");
            }
        }
    };
    state.stopping.run_until_cancelled(polling).await;
}

async fn poll(state: &State, metrics: &Metrics, heartbeat: &Heartbeat) -> Result<(), Error> {
    let db = state.connection().await?;
    let status = store::status(&db).await?;
    metrics.show(&status);

    if status.is_due
        && let Some(turn) = store::take_turn(&db).await?
        && let Err(error) = evaluate(&state.current(), &db, &turn, heartbeat).await
    {
        log::warn!("cannot evaluate problems for alerts, will retry: {error}");
    }
    Ok(())
}

async fn evaluate(
    state: &State,
    db: &Connection,
    turn: &Turn,
    heartbeat: &Heartbeat,
) -> Result<(), Error> {
    let is_admin = true;
    let sources = sources::read(state, db, is_admin, None).await?;
    let mut survey = Survey::read(state, db, &sources).await?;
    let counts = metrics::count(&survey.assessments);
    let broken_chats = heartbeat::broken_chats(&survey);
    merge_common_causes(&mut survey.assessments);

    let mut incidents = store::incidents(db).await?;
    correct_reasons(&mut incidents, &sources, &survey.unreadable_sources);

    let now = turn.started_at;
    let updates = step::step(&survey.assessments, &incidents, now);
    let aftermath = |incident: &Incident| aftermath(state, &survey, incident);
    let mut reports = messages::reports(updates, &aftermath, now);
    reports.extend(messages::reminder(&incidents, turn.reminded_at, now));

    let public_url = state.config.public_url.as_deref();
    let events = store::record(db, turn, &reports, &counts, public_url).await?;
    for event in &events {
        log::warn!("reported on {SYSTEM_SOURCE}: {event}");
    }
    if !events.is_empty() {
        notify_or_log(db, SYSTEM_SOURCE).await;
    }

    if let Some(url) = &state.config.inspector.heartbeat_url {
        let signs = store::signs_of_life(db, turn).await?;
        heartbeat.beat(url, &signs, broken_chats.as_deref());
    }
    Ok(())
}

/// What the end of an incident has to mention.
fn aftermath(state: &State, survey: &Survey, incident: &Incident) -> Option<String> {
    match incident.kind {
        _ if incident.is_ingest_outage() => Some(resend::after_outage(state)),
        ProblemKind::Rejecting => {
            let advice = resend::after_rejection(state, &incident.name);
            Some(advice.unwrap_or_else(|| "Unless the provider retries, resend them.".to_owned()))
        }
        ProblemKind::Failing | ProblemKind::Retrying => {
            let mut subscriptions = survey.subscriptions.iter();
            let facts = subscriptions.find(|facts| facts.id.as_str() == incident.subject)?;
            failures::remainder(facts)
        }
        _ => None,
    }
}

/// Leaves one alert for a cause that pages show in many places.
fn merge_common_causes(assessments: &mut Vec<Assessment>) {
    // Alerts about a chat would add to its trouble, and to that of other chats.
    assessments.retain(|assessment| {
        assessment.problem.subject.source.as_deref() != Some(SYSTEM_SOURCE)
            || assessment.problem.kind == ProblemKind::AlertsUndelivered
    });

    let lacks_worker = assessments
        .iter()
        .any(|assessment| assessment.problem.kind == ProblemKind::NoWorker);
    for assessment in assessments {
        let subject = &mut assessment.problem.subject;
        if assessment.problem.kind == ProblemKind::SourcePaused {
            subject.kind = SubjectKind::Source;
            subject.name = subject.source.clone().unwrap_or_default();
            subject.subscription_id = None;
        }

        if lacks_worker && subject.kind == SubjectKind::Subscription {
            assessment.presence = assessment.presence.max(Presence::Hidden);
        }
    }
}

/// Adds what the database does not know: which sources are gone, and which could not be read.
fn correct_reasons(incidents: &mut [Incident], sources: &[Source], unreadable: &[String]) {
    let existing: HashSet<&String> = sources
        .iter()
        .filter(|source| source.status != SourceStatus::Deleted)
        .map(|source| &source.name)
        .collect();

    for incident in incidents {
        let Some(source) = &incident.source else {
            continue;
        };
        if unreadable.contains(source) {
            incident.reason = None;
        } else if incident.subject_kind == SubjectKind::Source && !existing.contains(source) {
            incident.reason = Some(Reason::Deleted);
        }
    }
}
