//! Plans an erasure by finding the events that a query selects. It reads the primary database,
//! because a standby may lack the newest events.

use super::needle::Needle;
use super::scan::Scan;
use super::{check_count, store};
use crate::events::api::{cursor_key, event_filter, parse_cursor_key};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{RequestContext, paging};
use crate::sources::store::sources::heads;
use hooks_core::Timestamp;
use hooks_core::api::MAX_PAGE_SIZE;
use hooks_core::timing::timestamp::check_period;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::erasure::{ErasurePlan, ErasureQuery, EventKey, PlannedEvent};
use hooks_inspector_api::events::SearchQuery;
use hooks_postgres::Connection;
use std::collections::BTreeMap;

/// An error quotes at most this many characters of an unknown source's name. No valid name is
/// longer.
const MAX_QUOTED_CHARS: usize = 64;

/// Finds the next page of the events that a query selects.
pub(crate) async fn plan(
    context: &RequestContext,
    query: ErasureQuery,
) -> Result<ErasurePlan, Error> {
    if query.include_partial && query.containing.is_none() {
        return Err(Error::invalid("include_partial: needs `containing`"));
    }

    check_period(query.from, query.until)?;
    if query.words && query.q.is_none() {
        return Err(Error::invalid("words: needs `q`"));
    }

    let db = context.connection().await?;
    if let Some(day) = store::returning_day(&db, query.from, query.until).await? {
        let message = format!(
            "the events of {day} have expired, but a replay needs them; retry when maintenance has \
             restored them"
        );
        return Err(Error::conflict(ErrorCode::EventExpired, message));
    }

    match (query.events.as_slice(), &query.q, &query.containing) {
        ([_, ..], None, None) => plan_by_keys(&db, &query).await,
        ([], Some(_), None) => plan_by_search(context, &db, query).await,
        ([], None, Some(text)) => {
            let needle = Needle::new(text)?;
            let heads = chosen_heads(context, &db, &query.sources).await?;
            let scan = Scan {
                needle,
                include_partial: query.include_partial,
                schemes: context.state.schemes.clone(),
                sources: query.sources,
                from: query.from,
                until: query.until,
            };

            let start = paging::decode(query.cursor.as_deref())?;
            scan.run(&db, &heads, start).await
        }
        _ => Err(Error::invalid(
            "exactly one of `events`, `q` and `containing` is required",
        )),
    }
}

async fn plan_by_keys(db: &Connection, query: &ErasureQuery) -> Result<ErasurePlan, Error> {
    check_count(&query.events)?;
    let has_period = query.from.is_some() || query.until.is_some();
    if !query.sources.is_empty() || has_period || query.cursor.is_some() {
        return Err(Error::invalid(
            "events: cannot be combined with other members",
        ));
    }

    let mut plan = ErasurePlan::default();
    for event in &query.events {
        plan.events.extend(store::find(db, event).await?);
    }
    Ok(plan)
}

/// Finds the events of a search, one page of the list of events at a time.
async fn plan_by_search(
    context: &RequestContext,
    db: &Connection,
    query: ErasureQuery,
) -> Result<ErasurePlan, Error> {
    let ErasureQuery {
        q,
        words,
        sources,
        from,
        until,
        cursor,
        ..
    } = query;

    let search_query = SearchQuery {
        q,
        whole_values: Some(!words),
        from,
        until,
        limit: Some(MAX_PAGE_SIZE),
        ..SearchQuery::default()
    };
    let mut filter = event_filter(context, search_query)?;
    if filter.search.is_empty() {
        return Err(Error::invalid("q: must have at least one condition"));
    }
    filter.search = filter.search.refusing_ambiguity();
    filter.without_deliveries = true;
    filter.below = parse_cursor_key(paging::decode(cursor.as_deref())?)?;

    let heads = chosen_heads(context, db, &sources).await?;
    let visible = VisibleSources::Only(heads.into_keys().collect());
    let page = crate::events::list(db, &visible, &filter).await?;

    let events = page
        .rows
        .into_iter()
        .filter(|(row, _)| row.erased_at.is_none())
        .map(|(row, _)| PlannedEvent {
            source: row.source,
            sequence: row.sequence,
            event_type: row.event_type,
            received_at: Timestamp(row.received_at),
            text_match: None,
        });
    let next = page
        .next
        .map(|position| paging::encode(&cursor_key(&position)));
    Ok(ErasurePlan {
        events: events.collect(),
        unreadable: page
            .unjudged
            .names()
            .iter()
            .filter_map(|name| event_key(name))
            .collect(),
        next,
        ..ErasurePlan::default()
    })
}

fn event_key(name: &str) -> Option<EventKey> {
    let (source, sequence) = name.rsplit_once('/')?;
    Some(EventKey {
        source: source.to_owned(),
        sequence: sequence.parse().ok()?,
    })
}

/// The newest sequence of each chosen source, or of every source if `chosen` is empty. A misspelt
/// name is an error, because an empty plan would suggest that there is nothing to erase.
async fn chosen_heads(
    context: &RequestContext,
    db: &Connection,
    chosen: &[String],
) -> Result<BTreeMap<String, i64>, Error> {
    let mut all: BTreeMap<_, _> = heads(db)
        .await?
        .into_iter()
        .map(|head| (head.source, head.sequence))
        .collect();

    let exists = |name: &str| all.contains_key(name) || context.state.knows_source(name);
    if let Some(name) = chosen.iter().find(|name| !exists(name)) {
        let name: String = name
            .chars()
            .filter(|c| !c.is_control())
            .take(MAX_QUOTED_CHARS)
            .collect();
        return Err(Error::invalid(format!(
            "sources: there is no source `{name}`"
        )));
    }

    all.retain(|name, _| chosen.is_empty() || chosen.contains(name));
    Ok(all)
}
