//! Raises an alert for every problem that lasts, and another for its end
//! (docs/design/console.md#alerts).
//!
//! Twice a minute, one replica of the inspector runs an *evaluation*, which applies the rules of
//! `problems`. `incidents` compares the problems that they find with the stored incidents,
//! `messages` turns the changes into events, and `store` writes both in one statement. `heartbeat`
//! then tells an outside service that alerts can still arrive.

mod heartbeat;
mod incidents;
mod kinds;
mod messages;
pub mod metrics;
pub mod store;
#[cfg(test)]
mod tests;
mod totals;
mod wording;

use crate::http::error::Error;
use crate::problems::{Assessment, Presence, Survey, failures, resend};
use crate::sources::api::sources;
use crate::state::AppState;
use heartbeat::Heartbeat;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::notify_or_log;
use hooks_inspector_api::problems::{ProblemKind, SubjectKind};
use hooks_inspector_api::sources::{Source, SourceStatus};
use hooks_postgres::Connection;
use incidents::{EndReason, Incident};
use metrics::Metrics;
use std::collections::HashSet;
use std::time::Duration;
use store::EvaluationPermit;

/// How often each replica reads the one row that says whether an evaluation is due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Runs evaluations until shutdown, taking turns with the other replicas.
pub(crate) async fn run(state: AppState, metrics: Metrics) {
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

async fn poll(state: &AppState, metrics: &Metrics, heartbeat: &Heartbeat) -> Result<(), Error> {
    let db = state.connection().await?;
    let status = store::status(&db).await?;
    metrics.show(&status);

    if status.is_due
        && let Some(permit) = store::take_permit(&db).await?
        && let Err(error) = evaluate(&state.current(), &db, &permit, heartbeat).await
    {
        log::warn!("cannot evaluate problems for alerts, will retry: {error}");
    }
    Ok(())
}

async fn evaluate(
    state: &AppState,
    db: &Connection,
    permit: &EvaluationPermit,
    heartbeat: &Heartbeat,
) -> Result<(), Error> {
    let is_admin = true;
    let sources = sources::read(state, db, is_admin, None).await?;
    let mut survey = Survey::read(state, db, &sources).await?;
    let counts = metrics::count(&survey.assessments);
    let broken_subscriptions = heartbeat::broken_subscriptions(&survey);
    merge_common_causes(&mut survey.assessments);

    let mut incidents = store::incidents(db).await?;
    correct_reasons(&mut incidents, &sources, &survey.unreadable_sources);

    let now = permit.started_at;
    let mut updates = incidents::step(&survey.assessments, &incidents, now);
    totals::add(state, db, &mut updates).await?;
    let remaining_work = |incident: &Incident| remaining_work(state, &survey, incident);
    let mut reports = messages::reports(updates, &remaining_work, now);
    reports.extend(messages::reminder(
        &incidents,
        &survey.assessments,
        permit.reminded_at,
        now,
    ));

    let public_url = state.config.public_url.as_deref();
    let events = store::record(db, permit, &reports, &counts, public_url).await?;
    for event in &events {
        log::warn!("reported on {SYSTEM_SOURCE}: {event}");
    }
    if !events.is_empty() {
        notify_or_log(db, SYSTEM_SOURCE).await;
    }

    if let Some(url) = &state.config.inspector.heartbeat_url {
        let signs = store::signs_of_life(db, permit).await?;
        heartbeat.beat(url, &signs, broken_subscriptions.as_deref());
    }
    Ok(())
}

/// What is left to do after an incident, for the alert that announces its end.
fn remaining_work(state: &AppState, survey: &Survey, incident: &Incident) -> Option<String> {
    match incident.kind {
        _ if incident.is_ingest_outage() => Some(resend::after_outage(state)),
        ProblemKind::Rejecting => {
            let advice = resend::after_rejection(state, &incident.name);
            Some(advice.unwrap_or_else(|| "Unless the provider retries, resend them.".to_owned()))
        }
        ProblemKind::Failing | ProblemKind::Retrying | ProblemKind::FailedDeliveries => {
            let mut subscriptions = survey.subscriptions.iter();
            let facts = subscriptions.find(|facts| facts.id.as_str() == incident.subject)?;
            failures::remaining_failures(facts)
        }
        _ => None,
    }
}

/// Makes sure that one cause raises one alert, although pages show it for each subscription that it
/// affects. Such causes are a paused source and a missing push-worker.
fn merge_common_causes(assessments: &mut Vec<Assessment>) {
    // Drop most problems of `hooks.system` and its subscriptions. Alerts about them would only add
    // to the backlogs of those subscriptions, including the one in trouble.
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

/// Corrects the reasons with which incidents would end. An incident of a deleted source ends as
/// `deleted`, and one whose source's subscriptions could not be read must not end at all.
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
            incident.reason = Some(EndReason::Deleted);
        }
    }
}
