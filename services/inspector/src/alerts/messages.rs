//! Turns changes into events of `hooks.system`.
//!
//! It sees incidents and no problems, so it cannot copy a problem's message or advice.

use super::kinds::{Alerting, describe};
use super::step::{Change, Incident};
use hooks_core::event::ids;
use hooks_inspector_api::problems::ProblemKind;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use time::{Duration, OffsetDateTime};

/// How many incidents a text names. More equal changes than these become one message.
const MAX_NAMED: usize = 10;
/// How many incidents such a message lists in its data. A script can make an alert of a kilobyte
/// from each, and stay within its limit of 1 MiB.
const MAX_LISTED: usize = 1000;
/// How many events of one type an evaluation stores, while other system events wait for it. The
/// next evaluation finds the rest.
const MAX_EVENTS_PER_TYPE: usize = 200;

/// Changes that are stored together with their event, or not at all.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    pub event: Option<Event>,
    pub saved: Vec<Incident>,
    pub removed: Vec<Incident>,
}

/// The arguments of the SQL function `store_system_event`, which writes the text.
#[derive(Debug, Serialize)]
pub struct Event {
    id: String,
    pub event_type: &'static str,
    subject: String,
    count: usize,
    data: Value,
}

/// Groups the changes by the event that announces them.
pub fn reports(changes: Vec<(Change, Incident)>, now: OffsetDateTime) -> Vec<Report> {
    let mut groups: BTreeMap<(Change, ProblemKind), Vec<Incident>> = BTreeMap::new();
    for (change, incident) in changes {
        groups
            .entry((change, incident.kind))
            .or_default()
            .push(incident);
    }

    let mut reports = Vec::new();
    for ((change, kind), incidents) in groups {
        let alerting = describe(kind).alerting;
        let event_type = event_type(alerting, change);
        let is_flood = incidents.len() > MAX_NAMED && !matches!(alerting, Alerting::Basic { .. });
        let size = if event_type.is_none() {
            incidents.len()
        } else if is_flood {
            MAX_LISTED
        } else {
            1
        };

        for batch in incidents.chunks(size).take(MAX_EVENTS_PER_TYPE) {
            let mut report = Report {
                event: event_type.and_then(|event_type| event(event_type, change, batch, now)),
                ..Report::default()
            };
            match change {
                Change::Save | Change::Open => report.saved = batch.to_vec(),
                Change::Close(_) | Change::Forget => report.removed = batch.to_vec(),
            }
            reports.push(report);
        }
    }
    reports
}

fn event_type(alerting: Alerting, change: Change) -> Option<&'static str> {
    match (change, alerting) {
        (Change::Open, Alerting::Basic { opens, .. }) => Some(opens),
        (Change::Close(_), Alerting::Basic { ends, .. }) => Some(ends),
        (Change::Open, Alerting::After(_) | Alerting::Once) => Some("problem.opened"),
        (Change::Close(_), Alerting::After(_) | Alerting::AnnouncedBy(_)) => Some("problem.ended"),
        _ => None,
    }
}

fn event(
    event_type: &'static str,
    change: Change,
    incidents: &[Incident],
    now: OffsetDateTime,
) -> Option<Event> {
    let first = incidents.first()?;
    let description = describe(first.kind);
    let summary = match incidents {
        [only] => only.summary.as_deref(),
        _ => None,
    };

    let mut data = json!({
        "kind": first.kind,
        "severity": incidents.iter().map(|incident| incident.severity).min(),
        "since": incidents.iter().map(|incident| incident.since).min(),
        "summary": summary.unwrap_or(description.sentence),
        "subject_kind": first.subject_kind,
    });
    if let Change::Close(reason) = change {
        data["reason"] = json!(reason);
        if let Alerting::Basic { opens, .. } | Alerting::AnnouncedBy(opens) = description.alerting {
            data["after"] = json!(opens);
        }
    }

    let mut subject = String::new();
    if incidents.len() == 1 {
        subject.clone_from(&first.subject);
        data["subject"] = json!(first.name);
        data["source"] = json!(first.source);
    } else {
        // Incidents that open together can end apart, so receivers need all of them.
        data["subjects"] = incidents
            .iter()
            .map(|incident| json!({"subject": incident.name, "source": incident.source}))
            .collect();
    }

    Some(Event {
        id: ids::event_id(now),
        event_type,
        subject,
        count: incidents.len(),
        data,
    })
}

/// Names the open incidents, once the oldest alert and the last reminder are a day old.
pub fn reminder(
    incidents: &[Incident],
    reminded_at: Option<OffsetDateTime>,
    now: OffsetDateTime,
) -> Option<Report> {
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

    let event = Event {
        id: ids::event_id(now),
        event_type: "problem.reminder",
        subject: String::new(),
        count: open.len(),
        data: json!({"incidents": named}),
    };
    Some(Report {
        event: Some(event),
        ..Report::default()
    })
}
