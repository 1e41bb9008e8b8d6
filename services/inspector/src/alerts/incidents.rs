//! Compares the current problems (*assessments*, which the rules in `problems` return) with the
//! stored incidents, and decides which incidents open, are announced again or end. This is a pure
//! function, which reads neither a clock nor the database.

use super::kinds::{Alerting, USUAL_DELAY, describe};
use crate::problems::relay::INGEST;
use crate::problems::{Assessment, Presence};
use crate::push::cause::Cause;
use hooks_core::event::delivery::DeliveryId;
use hooks_core::{Timestamp, text_enum};
use hooks_inspector_api::problems::{ProblemKind, Severity, SubjectKind};
use hooks_postgres::FromRow;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use time::{Duration, OffsetDateTime};

/// How long a problem must be absent before its incident ends. If the problem returns sooner, it
/// continues the same incident.
const CLOSING_DELAY: Duration = Duration::minutes(5);
/// How many times larger an open incident must become to be announced again.
const GROWTH_FACTOR: i64 = 10;
/// The same for given-up deliveries. It is lower, because none of them arrives until a user acts.
const GIVEN_UP_GROWTH_FACTOR: i64 = 3;
/// How long that growth must last. Given-up deliveries don't get fewer by themselves, so this only
/// lets one correction cover a whole burst.
const GIVEN_UP_GROWTH_DELAY: Duration = Duration::MINUTE;

text_enum! {
    /// Why an open incident is announced again.
    Repeat {
        NewOutage = "new_outage",
        Grown = "grown",
        NewCause = "new_cause",
    }
}

text_enum! {
    /// Why an incident has ended.
    EndReason {
        Repaired = "repaired",
        Cancelled = "cancelled",
        Failed = "failed",
        Expired = "expired",
        Deleted = "deleted",
        SettingChanged = "setting_changed",
    }
}

/// A problem that is tracked over time. The incident *opens* with its first alert, after the
/// problem has lasted for the delay of its kind.
#[derive(Debug, Clone, PartialEq, Serialize, FromRow)]
pub struct Incident {
    pub kind: ProblemKind,
    /// What has the problem: a subscription's id, or the name of a source or a part of the relay.
    pub subject: String,
    pub subject_kind: SubjectKind,
    pub name: String,
    pub source: Option<String>,
    /// Once the incident is open, this is the highest severity that was announced.
    pub severity: Severity,
    pub since: Timestamp,
    pub opened_at: Option<Timestamp>,
    /// When the rules stopped finding the problem. None while they find it.
    pub absent_since: Option<Timestamp>,
    /// The delivery that the problem last named as an example. Its state tells how the problem has
    /// ended.
    pub delivery_id: Option<DeliveryId>,
    /// The reason to give if the rules no longer find the problem. None if the problem may still
    /// exist, which keeps the incident from ending.
    pub reason: Option<EndReason>,
    /// When its problem has ended, if that is known more exactly than from `absent_since`.
    pub ended_at: Option<Timestamp>,
    /// When the incident was last announced. None if it has not opened yet.
    pub announced_at: Option<Timestamp>,
    /// The number of affected events against which growth is measured. It is the number that was
    /// last announced, or a smaller one to which the problem has shrunk for a while.
    pub size: Option<i64>,
    /// When the problem became large enough to be announced again, if it still is.
    pub grown_since: Option<Timestamp>,
    /// When the problem shrank to half of `size` or less, if it is still that small.
    pub shrunk_since: Option<Timestamp>,
    /// The status or the kind of error that was last announced.
    pub cause: Option<Cause>,
    /// When the problem's cause began to differ from `cause`, if it still does.
    pub other_cause_since: Option<Timestamp>,
}

impl Incident {
    /// Whether no process of ingest was running.
    pub fn is_ingest_outage(&self) -> bool {
        self.kind == ProblemKind::ServiceDown
            && self.name == INGEST
            && self.severity == Severity::Error
    }

    /// When its problem has ended. None while it lasts.
    pub fn until(&self) -> Option<Timestamp> {
        let absent_since = self.absent_since?;
        Some(self.ended_at.unwrap_or(absent_since))
    }
}

/// What happens to an incident.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// The incident is stored without an alert.
    Save,
    /// The problem has lasted for its delay, or an open incident has become an error.
    Open,
    Repeat(Repeat),
    Close(EndReason),
    /// The problem has ended before it was announced, so the incident is removed without an alert.
    Forget,
}

/// An incident in its new state.
#[derive(Debug)]
pub struct Update<'a> {
    pub change: Change,
    pub incident: Incident,
    /// The problem that the alert describes, if the incident opens or is announced again.
    pub assessment: Option<&'a Assessment>,
    /// What has become of the incident's events, for the alert that ends it.
    pub totals: Option<String>,
}

impl<'a> Update<'a> {
    fn new(change: Change, incident: Incident) -> Self {
        Self {
            change,
            incident,
            assessment: None,
            totals: None,
        }
    }

    /// Records that the assessment is announced now.
    fn announce(
        change: Change,
        mut incident: Incident,
        assessment: &'a Assessment,
        now: OffsetDateTime,
    ) -> Self {
        let problem = &assessment.problem;
        incident.name.clone_from(&problem.subject.name);
        incident.source.clone_from(&problem.subject.source);
        incident.opened_at.get_or_insert(Timestamp(now));
        incident.announced_at = Some(Timestamp(now));
        incident.size = assessment.alert.size;
        incident.grown_since = None;
        incident.shrunk_since = None;
        incident.cause = assessment.alert.cause;
        incident.other_cause_since = None;

        Self {
            assessment: Some(assessment),
            ..Self::new(change, incident)
        }
    }

    fn save_if_changed(incident: Incident, previous: Option<&Incident>) -> Option<Self> {
        if previous == Some(&incident) {
            return None;
        }
        Some(Self::new(Change::Save, incident))
    }
}

type IncidentKey<'a> = (ProblemKind, &'a str);

/// Returns the incidents that change.
pub fn step<'a>(
    assessments: &'a [Assessment],
    incidents: &[Incident],
    now: OffsetDateTime,
) -> Vec<Update<'a>> {
    let found = strongest_assessments(assessments);
    let present = |kind: ProblemKind, subject: &str| {
        let assessment = *found.get(&(kind, subject))?;
        (assessment.presence == Presence::Present).then_some(assessment)
    };

    let mut stored = BTreeMap::new();
    let mut failing = BTreeSet::new();
    for incident in incidents {
        stored.insert((incident.kind, incident.subject.as_str()), incident);
        if incident.kind == ProblemKind::Failing && incident.opened_at.is_some() {
            failing.insert(incident.subject.as_str());
        }
    }

    let mut updates = Vec::new();
    let keys: BTreeSet<IncidentKey<'_>> = found.keys().chain(stored.keys()).copied().collect();
    for key @ (kind, subject) in keys {
        let previous = stored.get(&key).copied();

        // When an outage (`failing`) gives way to some deliveries that still fail (`retrying`), the
        // outage's incident stays open and follows them, instead of a second one opening. But it
        // does end if those deliveries were failing long before the outage or are only a small
        // remainder, because people should hear that the outage is over.
        if kind == ProblemKind::Failing
            && present(kind, subject).is_none()
            && let Some(retrying) = present(ProblemKind::Retrying, subject)
            && let Some(previous) = previous
            && !began_before(retrying, previous)
            && !is_small_remainder(retrying.alert.size, previous)
        {
            updates.extend(when_only_retrying(retrying, previous, now));
        } else if let Some(assessment) = found.get(&key)
            && !previous.is_some_and(|previous| is_mostly_over(assessment, previous))
        {
            let is_covered = kind == ProblemKind::Retrying && failing.contains(subject);
            updates.extend(when_found(assessment, previous, is_covered, now));
        } else if let Some(previous) = previous {
            updates.extend(when_absent(previous, now));
        }
    }
    updates
}

/// The errors and warnings, one for each kind and subject. If there are several, the most definite
/// [`Presence`] wins, and then the highest severity.
fn strongest_assessments(assessments: &[Assessment]) -> BTreeMap<IncidentKey<'_>, &Assessment> {
    let rank = |assessment: &Assessment| (assessment.presence, assessment.problem.severity);

    let mut found = BTreeMap::new();
    for assessment in assessments {
        if !assessment.problem.needs_attention() {
            continue;
        }
        let key = (assessment.problem.kind, assessment.subject_key());
        let best = found.entry(key).or_insert(assessment);
        if rank(assessment) < rank(best) {
            *best = assessment;
        }
    }
    found
}

/// Handles a problem that the rules have found. `is_covered` means that another open incident
/// already stands for it, so it must not be announced.
fn when_found<'a>(
    assessment: &'a Assessment,
    previous: Option<&Incident>,
    is_covered: bool,
    now: OffsetDateTime,
) -> Option<Update<'a>> {
    if assessment.presence == Presence::Unknown {
        return keep(previous?);
    }

    let problem = &assessment.problem;
    let alerting = describe(problem.kind).alerting;
    let delay = alerting.delay()?;

    let mut incident = match previous {
        Some(previous) => previous.clone(),
        None => first_sighting(assessment, now),
    };
    incident.absent_since = None;
    if let Some(id) = &problem.next_step.delivery_id {
        incident.delivery_id = Some(id.clone());
    }

    // Retries have jitter, so the delivery that failed first may not be given up first.
    if let (ProblemKind::FailedDeliveries, Some(since)) = (problem.kind, problem.since) {
        incident.since = incident.since.min(since);
    }

    let is_due = if incident.opened_at.is_some() {
        matches!(alerting, Alerting::After(_)) && problem.severity < incident.severity
    } else {
        // Times in the future were recorded before the clock was set back.
        let began = problem.since.filter(|since| since.0 <= now);
        incident.since = began.unwrap_or(incident.since.min(Timestamp(now)));
        now - incident.since.0 >= delay
    };
    if assessment.presence != Presence::Present || is_covered {
        return Update::save_if_changed(incident, previous);
    }

    if is_due {
        incident.severity = problem.severity;
        let mut update = Update::announce(Change::Open, incident, assessment, now);
        // A worker has announced the first given-up delivery, however many have followed by now.
        if problem.kind == ProblemKind::FailedDeliveries {
            update.incident.size = Some(1);
        }
        return Some(update);
    }
    if is_new_outage(assessment, &incident, now) {
        incident.since = problem.since.unwrap_or(incident.since);
        let change = Change::Repeat(Repeat::NewOutage);
        return Some(Update::announce(change, incident, assessment, now));
    }
    repeat_or_save(assessment, incident, previous, now)
}

/// Whether the problem began at least [`USUAL_DELAY`] before the incident.
fn began_before(assessment: &Assessment, incident: &Incident) -> bool {
    let since = assessment.problem.since;
    since.is_some_and(|since| incident.since.0 - since.0 >= USUAL_DELAY)
}

/// Whether so little is left of the problem that its incident ends. A few events that can never be
/// delivered must not withhold the all-clear for hundreds. They become an incident of their own.
fn is_mostly_over(assessment: &Assessment, incident: &Incident) -> bool {
    is_small_remainder(assessment.alert.remainder, incident)
}

/// Whether these are at most a tenth as many events as the incident has affected.
fn is_small_remainder(remaining: Option<i64>, incident: &Incident) -> bool {
    match (remaining, incident.size) {
        (Some(remaining), Some(known_size)) => remaining * GROWTH_FACTOR <= known_size,
        _ => false,
    }
}

/// Keeps the incident of an outage going while only some of the subscription's deliveries fail.
fn when_only_retrying<'a>(
    retrying: &'a Assessment,
    previous: &Incident,
    now: OffsetDateTime,
) -> Option<Update<'a>> {
    let mut incident = previous.clone();
    incident.absent_since = None;
    repeat_or_save(retrying, incident, Some(previous), now)
}

/// Whether an outage has begun since the incident was last announced, and has lasted.
fn is_new_outage(assessment: &Assessment, incident: &Incident, now: OffsetDateTime) -> bool {
    let Some(since) = assessment.alert.outage_since else {
        return false;
    };
    let Some(Timestamp(announced_at)) = incident.announced_at else {
        return false;
    };
    since > announced_at && now - since >= USUAL_DELAY
}

/// Announces an open incident again if it has been much larger, or has had another cause, for
/// [`USUAL_DELAY`]. Otherwise, the incident is only saved.
fn repeat_or_save<'a>(
    assessment: &'a Assessment,
    mut incident: Incident,
    previous: Option<&Incident>,
    now: OffsetDateTime,
) -> Option<Update<'a>> {
    if incident.opened_at.is_none() {
        return Update::save_if_changed(incident, previous);
    }

    let repeat = if has_grown(&mut incident, assessment.alert.size, now) {
        Repeat::Grown
    } else if has_new_cause(&mut incident, assessment, now) {
        Repeat::NewCause
    } else {
        return Update::save_if_changed(incident, previous);
    };
    let change = Change::Repeat(repeat);
    Some(Update::announce(change, incident, assessment, now))
}

/// Tracks an incident's size, and returns whether it has stayed [`GROWTH_FACTOR`] times larger. If
/// the incident has stayed at half its size or less, that becomes the size to compare with.
fn has_grown(incident: &mut Incident, size: Option<i64>, now: OffsetDateTime) -> bool {
    let Some(size) = size else {
        return false;
    };
    let known_size = *incident.size.get_or_insert(size);

    // The size of this kind never shrinks, because a slow retry is judged against it at its end.
    if incident.kind == ProblemKind::FailedDeliveries {
        let is_larger = size >= GIVEN_UP_GROWTH_FACTOR * known_size;
        return held_for(&mut incident.grown_since, is_larger, now) >= GIVEN_UP_GROWTH_DELAY;
    }

    let is_smaller = size <= known_size / 2;
    if has_lasted(&mut incident.shrunk_since, is_smaller, now) {
        incident.size = Some(size);
        incident.shrunk_since = None;
    }

    let is_larger = size >= GROWTH_FACTOR * known_size.max(1);
    has_lasted(&mut incident.grown_since, is_larger, now)
}

/// Tracks the cause of an outage, and returns whether it has changed for long enough. For example,
/// a refused connection may give way to a handler's 500.
fn has_new_cause(incident: &mut Incident, assessment: &Assessment, now: OffsetDateTime) -> bool {
    let (ProblemKind::Failing, Some(cause)) = (incident.kind, assessment.alert.cause) else {
        return false;
    };
    let known_cause = *incident.cause.get_or_insert(cause);

    // A receiver that is down fails in many ways, which all count as one cause. That doesn't apply
    // if the problem is only `retrying`, because the receiver then accepts other events.
    let is_outage = assessment.problem.kind == ProblemKind::Failing;
    let is_still_down = is_outage && cause.means_down() && known_cause.means_down();
    let differs = cause != known_cause && !is_still_down;
    has_lasted(&mut incident.other_cause_since, differs, now)
}

/// Like [`held_for`], but returns whether the condition has held for [`USUAL_DELAY`].
fn has_lasted(since: &mut Option<Timestamp>, holds: bool, now: OffsetDateTime) -> bool {
    held_for(since, holds, now) >= USUAL_DELAY
}

/// Records in `since` when a condition began to hold, and returns for how long it has.
fn held_for(since: &mut Option<Timestamp>, holds: bool, now: OffsetDateTime) -> Duration {
    if !holds {
        *since = None;
        return Duration::ZERO;
    }

    // A time in the future was recorded before the clock was set back.
    let began = since.map_or(now, |since| since.0.min(now));
    *since = Some(Timestamp(began));
    now - began
}

fn first_sighting(assessment: &Assessment, now: OffsetDateTime) -> Incident {
    let problem = &assessment.problem;
    Incident {
        kind: problem.kind,
        subject: assessment.subject_key().to_owned(),
        subject_kind: problem.subject.kind,
        name: problem.subject.name.clone(),
        source: problem.subject.source.clone(),
        severity: problem.severity,
        since: Timestamp(now),
        opened_at: None,
        absent_since: None,
        delivery_id: None,
        reason: None,
        ended_at: None,
        announced_at: None,
        size: None,
        grown_since: None,
        shrunk_since: None,
        cause: None,
        other_cause_since: None,
    }
}

/// Handles an incident whose problem the rules no longer find. It ends after [`CLOSING_DELAY`].
fn when_absent(incident: &Incident, now: OffsetDateTime) -> Option<Update<'static>> {
    let Some(reason) = incident.reason else {
        return keep(incident);
    };

    let mut incident = incident.clone();
    // An absence that begins in the future starts again, because the clock was set back.
    let absent_since = incident.absent_since.filter(|since| since.0 <= now);
    let Some(Timestamp(absent_since)) = absent_since else {
        incident.absent_since = Some(Timestamp(now));
        incident.grown_since = None;
        incident.other_cause_since = None;
        return Some(Update::new(Change::Save, incident));
    };
    if now - absent_since < CLOSING_DELAY {
        return None;
    }

    match incident.opened_at {
        Some(_) => Some(Update::new(Change::Close(reason), incident)),
        None => Some(Update::new(Change::Forget, incident)),
    }
}

/// Keeps an incident whose problem may still exist, by stopping the countdown of [`CLOSING_DELAY`].
fn keep(incident: &Incident) -> Option<Update<'static>> {
    let mut incident = incident.clone();
    incident.absent_since.take()?;
    Some(Update::new(Change::Save, incident))
}
