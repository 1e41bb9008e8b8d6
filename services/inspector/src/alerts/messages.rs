//! Turns changes of incidents into alerts, which are events of `hooks.system`.
//!
//! An alert never includes a problem's message or advice, because those can quote events and
//! receivers' responses, which not every reader of alerts may see.

use super::incidents::{Change, Incident, Update};
use super::kinds::{Alerting, describe};
use super::wording;
use crate::problems::Assessment;
use crate::ui::wording::{MAX_NAMED, are, counted, join_names};
use hooks_core::event::ids;
use hooks_inspector_api::problems::ProblemKind;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use time::{Duration, OffsetDateTime};

/// The maximum number of incidents in the data of a flood's alert. With this many, a subscription's
/// script can write a kilobyte for each and still stay within its limit of 1 MiB.
const MAX_LISTED: usize = 1000;
/// The maximum number of events that an evaluation stores for one kind of problem and change. There
/// is a limit because other system events wait meanwhile. The next evaluation stores the rest.
const MAX_EVENTS_PER_TYPE: usize = 200;

/// Changes to incidents, and the event that announces them. Either both are stored, or neither.
#[derive(Debug, Default, Serialize)]
pub struct IncidentReport {
    pub event: Option<AlertEvent>,
    pub saved: Vec<Incident>,
    pub removed: Vec<Incident>,
}

/// The arguments of the SQL function `store_system_event`, which takes the text from `data`.
#[derive(Debug, Serialize)]
pub struct AlertEvent {
    id: String,
    pub event_type: &'static str,
    subject: String,
    count: usize,
    pub data: Value,
}

/// Returns a sentence for the alert that ends an incident, which says what is left to do. For
/// example, some deliveries may still fail.
pub type RemainingWork<'a> = &'a dyn Fn(&Incident) -> Option<String>;

/// Groups the updates by the event that announces them.
pub fn reports(
    updates: Vec<Update<'_>>,
    remaining_work: RemainingWork<'_>,
    now: OffsetDateTime,
) -> Vec<IncidentReport> {
    let mut groups: BTreeMap<(Change, ProblemKind), Vec<Update<'_>>> = BTreeMap::new();
    for update in updates {
        let key = (update.change, update.incident.kind);
        groups.entry(key).or_default().push(update);
    }

    let mut reports = Vec::new();
    for ((change, kind), updates) in groups {
        let alerting = describe(kind).alerting;
        let event_type = event_type(alerting, change);
        let is_flood = updates.len() > MAX_NAMED && !matches!(alerting, Alerting::Separately(_));
        let size = if event_type.is_none() {
            updates.len()
        } else if is_flood {
            MAX_LISTED
        } else {
            1
        };

        for batch in updates.chunks(size).take(MAX_EVENTS_PER_TYPE) {
            let mut report = IncidentReport {
                event: event_type.and_then(|kind| build_event(kind, batch, remaining_work, now)),
                ..IncidentReport::default()
            };
            let incidents = batch.iter().map(|update| update.incident.clone()).collect();
            match change {
                Change::Save | Change::Open | Change::Repeat(_) => report.saved = incidents,
                Change::Close(_) | Change::Forget => report.removed = incidents,
            }
            reports.push(report);
        }
    }
    reports
}

fn event_type(alerting: Alerting, change: Change) -> Option<&'static str> {
    match (change, alerting) {
        (Change::Save | Change::Forget, _) | (_, Alerting::Never) => None,
        (Change::Open | Change::Repeat(_), Alerting::AnnouncedBy(_)) => None,
        (Change::Open | Change::Repeat(_), _) => Some("problem.opened"),
        (Change::Close(_), Alerting::Once) => None,
        (Change::Close(_), _) => Some("problem.ended"),
    }
}

/// Builds one event for updates that all have the same change and the same kind of problem.
fn build_event(
    event_type: &'static str,
    updates: &[Update<'_>],
    remaining_work: RemainingWork<'_>,
    now: OffsetDateTime,
) -> Option<AlertEvent> {
    let incidents = || updates.iter().map(|update| &update.incident);
    let first = updates.first()?;
    let description = describe(first.incident.kind);

    let mut data = json!({
        "kind": first.incident.kind,
        "severity": incidents().map(|incident| incident.severity).min(),
        "since": incidents().map(|incident| incident.since).min(),
        "summary": description.sentence,
        "subject_kind": first.incident.subject_kind,
    });
    match first.change {
        Change::Close(reason) => {
            data["reason"] = json!(reason);
            data["until"] = json!(incidents().filter_map(Incident::until).max());
            if let Alerting::AnnouncedBy(first_type) = description.alerting {
                data["after"] = json!(first_type);
            }
        }
        Change::Repeat(why) => data["repeat_reason"] = json!(why),
        Change::Save | Change::Open | Change::Forget => {}
    }

    let text = incident_text(first, remaining_work);
    let mut subject = String::new();
    if updates.len() == 1 {
        subject.clone_from(&first.incident.subject);
        describe_subject(&mut data, first, &text);
    } else {
        // List every subject, because incidents that open together can end at different times.
        data["subjects"] = incidents()
            .map(|incident| json!({"subject": incident.name, "source": incident.source}))
            .collect();
        data["text"] = json!(flood_text(updates, &text));
    }

    Some(AlertEvent {
        id: ids::event_id(now),
        event_type,
        subject,
        count: updates.len(),
        data,
    })
}

/// Adds the members that an event has only if it is about a single incident.
fn describe_subject(data: &mut Value, update: &Update<'_>, text: &str) {
    data["subject"] = json!(update.incident.name);
    data["source"] = json!(update.incident.source);
    data["text"] = json!(text);

    let Some(assessment) = update.assessment else {
        return;
    };
    data["summary"] = json!(text);
    if let Some(cause) = assessment.alert.cause {
        data["cause"] = json!(cause);
    }
    if let Some(size) = assessment.alert.size {
        data["size"] = json!(size);
    }
}

/// The text about one incident.
fn incident_text(update: &Update<'_>, remaining_work: RemainingWork<'_>) -> String {
    let incident = &update.incident;
    if let Change::Close(reason) = update.change {
        let text = wording::ended(incident, reason, remaining_work(incident));
        return match &update.totals {
            Some(totals) => format!("{text} {totals}"),
            None => text,
        };
    }

    let own_text = update
        .assessment
        .and_then(|assessment| assessment.alert.text.clone());
    let text = own_text.unwrap_or_else(|| wording::opened(incident));
    match update.change {
        Change::Repeat(why) => format!("{} {text}", wording::repeated(why)),
        _ => text,
    }
}

/// The text for a flood. It names the subjects, and gives the first one's text as an `example`.
fn flood_text(updates: &[Update<'_>], example: &str) -> String {
    let names = updates.iter().map(|update| update.incident.name.clone());
    format!(
        "This concerns {}. For example: {example}",
        join_names(names)
    )
}

/// Builds the daily reminder of the open incidents. Returns None if no incident has been open for a
/// day, or if the last reminder is less than a day old.
pub fn reminder(
    incidents: &[Incident],
    assessments: &[Assessment],
    reminded_at: Option<OffsetDateTime>,
    now: OffsetDateTime,
) -> Option<IncidentReport> {
    let mut open: Vec<&Incident> = incidents.iter().collect();
    open.retain(|incident| describe(incident.kind).alerting != Alerting::Once);
    open.retain(|incident| incident.opened_at.is_some() && incident.absent_since.is_none());

    let oldest = open
        .iter()
        .filter_map(|incident| incident.opened_at)
        .min()?
        .0;
    if now - oldest < Duration::DAY || reminded_at.is_some_and(|at| now - at < Duration::DAY) {
        return None;
    }

    open.sort_by_key(|incident| (incident.severity, incident.since));
    let named: Value = open
        .iter()
        .take(MAX_NAMED)
        .map(|incident| json!({"kind": incident.kind, "subject": incident.name}))
        .collect();

    let count = open.len() as i64;
    let names = open.iter().map(|incident| {
        let kind = incident.kind.as_str().replace('_', " ");
        format!("{} ({kind})", incident.name)
    });
    let mut text = format!(
        "{} {} still open: {}. Run `hooksctl status` to see what to do.",
        counted(count, "alert"),
        are(count),
        join_names(names)
    );
    for assessment in assessments {
        if let Some(reminder) = &assessment.alert.reminder {
            text += &format!(" {reminder}");
        }
    }

    let event = AlertEvent {
        id: ids::event_id(now),
        event_type: "problem.reminder",
        subject: String::new(),
        count: open.len(),
        data: json!({"incidents": named, "text": text}),
    };
    Some(IncidentReport {
        event: Some(event),
        ..IncidentReport::default()
    })
}
