//! Decides how incidents change. It reads neither a clock nor the database.

use super::kinds::{Alerting, describe};
use crate::problems::{Finding, Presence};
use hooks_core::db::FromRow;
use hooks_core::event::delivery::DeliveryId;
use hooks_core::{Timestamp, text_enum};
use hooks_inspector_api::problems::{ProblemKind, Severity, SubjectKind};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use time::{Duration, OffsetDateTime};

/// How long a problem must be absent. One that returns sooner is the same incident.
const CLOSING_DELAY: Duration = Duration::minutes(5);

text_enum! {
    /// Why an incident has ended.
    Reason {
        Repaired = "repaired",
        Cancelled = "cancelled",
        Failed = "failed",
        Expired = "expired",
        Deleted = "deleted",
    }
}

/// A problem that was announced, or that waits for its delay.
#[derive(Debug, Clone, PartialEq, Serialize, FromRow)]
pub struct Incident {
    pub kind: ProblemKind,
    /// The id of a subscription, or the name of anything else.
    pub subject: String,
    pub subject_kind: SubjectKind,
    pub name: String,
    pub source: Option<String>,
    /// Once it is open, the highest that was announced.
    pub severity: Severity,
    pub since: Timestamp,
    pub opened_at: Option<Timestamp>,
    pub absent_since: Option<Timestamp>,
    /// The delivery that has last shown the problem.
    pub delivery_id: Option<DeliveryId>,
    /// Why it has ended, if no rule finds it. None if it is not known to have ended.
    pub reason: Option<Reason>,
    /// What its opening alert says instead of its kind's sentence. It is not stored.
    pub summary: Option<String>,
}

/// What happens to an incident.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// It is stored without an alert.
    Save,
    /// It has lasted, or has become an error.
    Open,
    Close(Reason),
    /// It has ended before it was announced.
    Forget,
}

type Key<'a> = (ProblemKind, &'a str);

/// Returns the incidents that change, in their new state.
pub fn step(
    findings: &[Finding],
    incidents: &[Incident],
    now: OffsetDateTime,
) -> Vec<(Change, Incident)> {
    let found = strongest(findings);
    let mut stored = BTreeMap::new();
    let mut failing = BTreeSet::new();
    for incident in incidents {
        stored.insert((incident.kind, incident.subject.as_str()), incident);
        if incident.kind == ProblemKind::Failing && incident.opened_at.is_some() {
            failing.insert(incident.subject.as_str());
        }
    }

    let mut changes = Vec::new();
    for (&(kind, subject), finding) in &found {
        // The alert about a failing subscription also stands for its deliveries.
        let is_covered = matches!(kind, ProblemKind::Retrying | ProblemKind::Blocked)
            && failing.contains(subject);
        let previous = stored.remove(&(kind, subject));
        changes.extend(when_found(finding, previous, is_covered, now));
    }

    for ((kind, subject), incident) in stored {
        let retrying = found.get(&(ProblemKind::Retrying, subject));
        let is_retrying = retrying.is_some_and(|finding| finding.presence == Presence::Present);
        if kind == ProblemKind::Failing && is_retrying {
            changes.extend(keep(incident));
        } else {
            changes.extend(when_absent(incident, now));
        }
    }
    changes
}

/// The findings that need attention, one for each kind and subject.
fn strongest(findings: &[Finding]) -> BTreeMap<Key<'_>, &Finding> {
    let rank = |finding: &Finding| (finding.presence, finding.problem.severity);

    let mut found = BTreeMap::new();
    for finding in findings {
        if !finding.problem.needs_attention() {
            continue;
        }
        let key = (finding.problem.kind, finding.subject_key());
        let best = found.entry(key).or_insert(finding);
        if rank(finding) < rank(best) {
            *best = finding;
        }
    }
    found
}

fn when_found(
    finding: &Finding,
    previous: Option<&Incident>,
    is_covered: bool,
    now: OffsetDateTime,
) -> Option<(Change, Incident)> {
    if finding.presence == Presence::Unknown {
        return keep(previous?);
    }

    let problem = &finding.problem;
    let alerting = describe(problem.kind).alerting;
    let delay = alerting.delay()?;

    let mut incident = match previous {
        Some(previous) => previous.clone(),
        None => first_sighting(finding, now),
    };
    incident.absent_since = None;
    if let Some(id) = &problem.next_step.delivery_id {
        incident.delivery_id = Some(id.clone());
    }

    let is_due = if incident.opened_at.is_some() {
        matches!(alerting, Alerting::After(_)) && problem.severity < incident.severity
    } else {
        // Times in the future were recorded before the clock was set back.
        let began = problem.since.filter(|since| since.0 <= now);
        incident.since = began.unwrap_or(incident.since.min(Timestamp(now)));
        now - incident.since.0 >= delay
    };
    if is_due && finding.presence == Presence::Present && !is_covered {
        incident.name.clone_from(&problem.subject.name);
        incident.summary.clone_from(&finding.summary);
        incident.severity = problem.severity;
        incident.opened_at.get_or_insert(Timestamp(now));
        return Some((Change::Open, incident));
    }

    if previous == Some(&incident) {
        return None;
    }
    Some((Change::Save, incident))
}

fn first_sighting(finding: &Finding, now: OffsetDateTime) -> Incident {
    let problem = &finding.problem;
    Incident {
        kind: problem.kind,
        subject: finding.subject_key().to_owned(),
        subject_kind: problem.subject.kind,
        name: problem.subject.name.clone(),
        source: problem.subject.source.clone(),
        severity: problem.severity,
        since: Timestamp(now),
        opened_at: None,
        absent_since: None,
        delivery_id: None,
        reason: None,
        summary: None,
    }
}

fn when_absent(incident: &Incident, now: OffsetDateTime) -> Option<(Change, Incident)> {
    let Some(reason) = incident.reason else {
        return keep(incident);
    };

    let mut incident = incident.clone();
    // An absence that begins in the future starts again, because the clock was set back.
    let absent_since = incident.absent_since.filter(|since| since.0 <= now);
    let Some(Timestamp(absent_since)) = absent_since else {
        incident.absent_since = Some(Timestamp(now));
        return Some((Change::Save, incident));
    };
    if now - absent_since < CLOSING_DELAY {
        return None;
    }

    match incident.opened_at {
        Some(_) => Some((Change::Close(reason), incident)),
        None => Some((Change::Forget, incident)),
    }
}

/// Keeps an incident whose problem may still exist. That interrupts its absence.
fn keep(incident: &Incident) -> Option<(Change, Incident)> {
    let mut incident = incident.clone();
    incident.absent_since.take()?;
    Some((Change::Save, incident))
}
