//! Finds events with the inspector, which lists them by time, newest first.

use super::ListArgs;
use super::rows::Remainder;
use crate::args::Global;
use crate::args::period::PeriodBounds;
use crate::args::search::EventSelection;
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::events::{EventSummary, SearchQuery};
use time::{Duration, OffsetDateTime};

/// With `--asc`, how many events beyond those needed may be read from one time range. A range that
/// has even more events is split in two (see [`oldest`]).
const SPARE_EVENTS: usize = 50;

/// Returns the matching events within the limit, in the order of the list.
pub(crate) async fn search(
    global: &Global,
    inspector: &Inspector,
    args: &ListArgs,
    selection: &EventSelection,
) -> Result<(Vec<EventSummary>, Remainder)> {
    let PeriodBounds { from, until } = args.period.bounds()?;
    let mut query = SearchQuery {
        source: selection.source.clone(),
        q: selection.text.clone(),
        event_type: args.event_type.clone(),
        provider_id: args.provider_id.clone(),
        state: args.state,
        summaries: if global.json { None } else { Some(true) },
        from,
        until,
        ..SearchQuery::default()
    };
    if let Some(name) = &args.subscription {
        query.subscription = Some(inspector.subscription_id(name).await?);
    }
    if let Some(source) = &selection.source {
        narrow_to_numbers(inspector, source, args, &mut query).await?;
    }

    let mut events = if args.asc {
        oldest(inspector, args, &query).await?
    } else {
        newest(inspector, args, &query, args.limit()).await?
    };
    if events.is_empty()
        && let Some(source) = &selection.source
        && source != SYSTEM_SOURCE
    {
        // A misspelt source must be an error, and not look as if nothing had happened.
        inspector.source(source).await?;
    }

    let has_more = args.keep_first(&mut events, |event| (event.received_at, event.sequence));
    let remainder = if has_more {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    Ok((events, remainder))
}

/// Narrows the query's time range to the arrival times of the events that `--after` and `--before`
/// name.
async fn narrow_to_numbers(
    inspector: &Inspector,
    source: &str,
    args: &ListArgs,
    query: &mut SearchQuery,
) -> Result<()> {
    let received_at = async |sequence| match inspector.event_detail(source, sequence).await {
        Err(error) if error.is_exit(Exit::NotFound) => Ok(None),
        event => event.map(|event| Some(event.received_at)),
    };

    if let Some(after) = args.after.filter(|after| *after > 0) {
        query.from = query.from.max(received_at(after).await?);
    }

    let Some(before) = args.before.map(|before| before.max(1)) else {
        return Ok(());
    };
    if let Some(at) = received_at(before).await? {
        // The end of a period is exclusive, and earlier events can have the same time.
        let end = Timestamp(at.0 + Duration::MILLISECOND);
        query.until = Some(query.until.map_or(end, |until| until.min(end)));
    } else if before <= inspector.source(source).await?.last_sequence {
        let message = format!("--before: there is no event {source}/{before}; use --until instead");
        return Err(CommandError::not_found(message).into());
    }
    Ok(())
}

/// Reads the newest events, until there are more than `limit`.
async fn newest(
    inspector: &Inspector,
    args: &ListArgs,
    query: &SearchQuery,
    limit: usize,
) -> Result<Vec<EventSummary>> {
    let is_too_old = |event: &EventSummary| args.after.is_some_and(|after| event.sequence <= after);
    let is_too_new = |event: &EventSummary| args.before.is_some_and(|end| event.sequence >= end);

    let mut pages = inspector.search_events(query)?;
    let mut events = Vec::new();
    while events.len() <= limit
        && let Some(page) = pages.next().await?
    {
        for event in page {
            if is_too_old(&event) {
                return Ok(events);
            }
            if !is_too_new(&event) && is_listed(&event, query) {
                events.push(event);
            }
        }
    }
    Ok(events)
}

/// Reads the oldest events, until there are more than the limit of the list.
///
/// The inspector only lists the newest events first. To avoid reading the whole log, this splits a
/// period that has too many events, and continues with the earlier part.
async fn oldest(
    inspector: &Inspector,
    args: &ListArgs,
    query: &SearchQuery,
) -> Result<Vec<EventSummary>> {
    let mut events = Vec::new();
    let mut periods = vec![query.clone()];

    while events.len() <= args.limit()
        && let Some(period) = periods.pop()
    {
        let limit = (args.limit() - events.len()).saturating_add(SPARE_EVENTS);
        let found = newest(inspector, args, &period, limit).await?;
        if found.len() <= limit {
            events.extend(found);
            continue;
        }

        // Split halfway between the period's start and the first event over the limit. If these
        // times are too close together to split, read the whole period.
        let start = period
            .from
            .map_or(OffsetDateTime::UNIX_EPOCH, |from| from.0);
        let half = (found[limit].received_at.0 - start) / 2;
        if half < Duration::MILLISECOND {
            events.extend(newest(inspector, args, &period, usize::MAX).await?);
            continue;
        }

        let middle = Some(Timestamp(start + half));
        periods.push(SearchQuery {
            from: middle,
            ..period.clone()
        });
        periods.push(SearchQuery {
            until: middle,
            ..period
        });
    }
    Ok(events)
}

/// Whether to print an event. Erased events are never listed, and the relay's system events are
/// listed only if the user has named their source or a subscription.
fn is_listed(event: &EventSummary, query: &SearchQuery) -> bool {
    let has_one_source = query.source.is_some() || query.subscription.is_some();
    event.erased_at.is_none() && (has_one_source || event.source != SYSTEM_SOURCE)
}
