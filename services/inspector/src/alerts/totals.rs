//! The totals in an incident's last alert, which say what has become of the events of its period.

use super::incidents::{Change, EndReason, Incident, Update};
use super::store;
use crate::events::EventFilter;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::problems::draft::period;
use crate::report::Scope;
use crate::report::totals::Count;
use crate::state::AppState;
use hooks_core::Timestamp;
use hooks_input::moment::Zone;
use hooks_inspector_api::problems::ProblemKind;
use hooks_inspector_api::quantity::counted;
use hooks_inspector_api::report::Report;
use hooks_inspector_api::shell::name_or_id;
use hooks_postgres::Connection;
use std::ops::Range;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// How long an evaluation may count, for all incidents together. Other alerts wait meanwhile.
const COUNT_TIME: Duration = Duration::from_secs(5);

/// The problems that keep a subscription's events from arriving.
const KINDS: [ProblemKind; 4] = [
    ProblemKind::Failing,
    ProblemKind::Retrying,
    ProblemKind::FailedDeliveries,
    ProblemKind::Disabled,
];

/// Adds the totals and the report's command to the incidents of failures that end. If the totals
/// can't be counted in time, the alert only has the command, because it must not be late.
pub async fn add(
    state: &AppState,
    db: &Connection,
    updates: &mut [Update<'_>],
) -> Result<(), Error> {
    let deadline = Instant::now() + COUNT_TIME;

    for update in updates {
        let incident = &update.incident;
        let ends = matches!(update.change, Change::Close(reason) if reason != EndReason::Deleted);
        if !ends || !KINDS.contains(&incident.kind) {
            continue;
        }
        let Some(received) = affected_period(db, incident).await? else {
            continue;
        };

        let report = count(state, incident, &received, deadline).await;
        let report = report.unwrap_or_else(|error| {
            log::warn!("cannot count the events of an incident for its alert: {error}");
            None
        });
        update.totals = Some(sentences(incident, &received, report.as_ref()));
    }
    Ok(())
}

/// When the events that the incident may have affected were received, in whole minutes.
async fn affected_period(
    db: &Connection,
    incident: &Incident,
) -> Result<Option<Range<OffsetDateTime>>, Error> {
    let (Some(source), Some(until)) = (&incident.source, incident.until()) else {
        return Ok(None);
    };

    // The first failure follows its event, and by a long time if there was a backlog.
    let since = incident.since.0;
    let oldest = store::oldest_tried_event(db, source, &incident.subject, since).await?;
    let from = oldest.unwrap_or(since).min(since - time::Duration::SECOND);

    let end = until.0.max(since).truncate_to_minute() + time::Duration::MINUTE;
    Ok(Some(from.truncate_to_minute()..end))
}

/// None if that takes too long.
async fn count(
    state: &AppState,
    incident: &Incident,
    received: &Range<OffsetDateTime>,
    deadline: Instant,
) -> Result<Option<Report>, Error> {
    let Some(time) = deadline.checked_duration_since(Instant::now()) else {
        return Ok(None);
    };
    let filter = EventFilter {
        subscription: Some(incident.subject.clone().into()),
        from: Some(received.start),
        until: Some(received.end),
        ..EventFilter::default()
    };

    let may_use_standby = false;
    let scope = Scope::read(state, may_use_standby, VisibleSources::All, filter).await?;
    let mut count = Count::new(scope, Vec::new(), Zone::UTC);
    if !count.advance(time).await? {
        return Ok(None);
    }
    Ok(Some(count.finish().await?))
}

fn sentences(
    incident: &Incident,
    received: &Range<OffsetDateTime>,
    report: Option<&Report>,
) -> String {
    let command = format!(
        "hooksctl report -s {} --since {} --until {}",
        name_or_id(&incident.name, &incident.subject),
        Timestamp(received.start),
        Timestamp(received.end)
    );

    // Totals from which retention has taken events would understate the damage.
    let counted_whole = report.and_then(|report| report.subscriptions().next());
    let counted_whole = counted_whole.filter(|(source, _)| source.deleted_before.is_none());
    match counted_whole {
        Some((source, subscription)) if source.received > 0 => format!(
            "Of {} from {}: {}. Run `{command}` for the details.",
            counted(source.received, "event"),
            period(received.start, received.end),
            subscription.total.in_words()
        ),
        _ => format!("Run `{command}` to see what has become of each event."),
    }
}
