//! Turns changes into events of `hooks.system`.
//!
//! It never uses a problem's message or advice, which can quote events and receivers.

use super::kinds::{Alerting, describe};
use super::step::{Change, Incident, Reason, Update};
use super::words;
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

/// The arguments of the SQL function `store_system_event`. It writes the text, unless `data` has one.
#[derive(Debug, Serialize)]
pub struct Event {
    id: String,
    pub event_type: &'static str,
    subject: String,
    count: usize,
    data: Value,
}

/// Says how to get the webhooks again that an incident has cost, if that is known.
pub type ResendAdvice<'a> = &'a dyn Fn(&Incident) -> Option<String>;

/// Groups the updates by the event that announces them.
pub fn reports(
    updates: Vec<Update<'_>>,
    resend_advice: ResendAdvice<'_>,
    now: OffsetDateTime,
) -> Vec<Report> {
    let mut groups: BTreeMap<(Change, ProblemKind), Vec<Update<'_>>> = BTreeMap::new();
    for update in updates {
        let key = (update.change, update.incident.kind);
        groups.entry(key).or_default().push(update);
    }

    let mut reports = Vec::new();
    for ((change, kind), updates) in groups {
        let alerting = describe(kind).alerting;
        let event_type = event_type(alerting, change);
        let is_flood = updates.len() > MAX_NAMED && !matches!(alerting, Alerting::Basic { .. });
        let size = if event_type.is_none() {
            updates.len()
        } else if is_flood {
            MAX_LISTED
        } else {
            1
        };

        for batch in updates.chunks(size).take(MAX_EVENTS_PER_TYPE) {
            let mut report = Report {
                event: event_type.and_then(|kind| event(kind, batch, resend_advice, now)),
                ..Report::default()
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
        (Change::Open | Change::Repeat(_), Alerting::Basic { opens, .. }) => Some(opens),
        (Change::Close(_), Alerting::Basic { ends, .. }) => Some(ends),
        (Change::Open | Change::Repeat(_), Alerting::After(_) | Alerting::Once) => {
            Some("problem.opened")
        }
        (Change::Close(_), Alerting::After(_) | Alerting::AnnouncedBy(_)) => Some("problem.ended"),
        _ => None,
    }
}

/// Makes the event for updates with the same change and kind.
fn event(
    event_type: &'static str,
    updates: &[Update<'_>],
    resend_advice: ResendAdvice<'_>,
    now: OffsetDateTime,
) -> Option<Event> {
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
            if let Alerting::Basic { opens, .. } | Alerting::AnnouncedBy(opens) =
                description.alerting
            {
                data["after"] = json!(opens);
            }
        }
        Change::Repeat(why) => data["repeat_reason"] = json!(why),
        Change::Save | Change::Open | Change::Forget => {}
    }

    let text = text(first, resend_advice);
    let mut subject = String::new();
    if updates.len() == 1 {
        subject.clone_from(&first.incident.subject);
        describe_subject(&mut data, first, text);
    } else {
        // Incidents that open together can end apart, so receivers need all of them.
        data["subjects"] = incidents()
            .map(|incident| json!({"subject": incident.name, "source": incident.source}))
            .collect();
        if let Some(example) = text {
            data["text"] = json!(flood_text(updates, &example));
        }
    }

    Some(Event {
        id: ids::event_id(now),
        event_type,
        subject,
        count: updates.len(),
        data,
    })
}

/// Adds what an event about a single incident says about it.
fn describe_subject(data: &mut Value, update: &Update<'_>, text: Option<String>) {
    data["subject"] = json!(update.incident.name);
    data["source"] = json!(update.incident.source);

    if let Some(assessment) = update.assessment {
        if let Some(text) = &text {
            data["summary"] = json!(text);
        }
        if let Some(status) = assessment.alert.status {
            data["status"] = json!(status);
        }
        // A repeated alert describes the problem as it is now.
        if let (Change::Repeat(_), Some(since)) = (update.change, assessment.problem.since) {
            data["since"] = json!(since);
        }
    }

    if let Some(text) = text {
        data["text"] = json!(text);
    }
}

/// The text about one incident. None if the database writes it, as for the types of their own.
fn text(update: &Update<'_>, resend_advice: ResendAdvice<'_>) -> Option<String> {
    let Some(assessment) = update.assessment else {
        if update.change != Change::Close(Reason::Repaired) {
            return None;
        }
        return words::repaired(&update.incident, resend_advice(&update.incident));
    };

    let own_text = assessment.alert.text.clone();
    own_text.or_else(|| words::opened(&update.incident))
}

/// Names many incidents, and describes the first.
fn flood_text(updates: &[Update<'_>], example: &str) -> String {
    let names: Vec<&str> = updates
        .iter()
        .take(MAX_NAMED)
        .map(|update| update.incident.name.as_str())
        .collect();

    let mut others = names.join(", ");
    if updates.len() > MAX_NAMED {
        others += &format!(" and {} more", updates.len() - MAX_NAMED);
    }
    format!("This concerns {others}. For example: {example}")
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
