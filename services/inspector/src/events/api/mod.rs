//! Lists, shows and replays events.

pub mod live;

use super::search::{Search, completion};
use super::selection::Sequences;
use super::{EventFilter, list as list_events};
use crate::event_log::store::erased::{self, ErasedEvent};
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::event_log::titles::{Title, Titles};
use crate::events::search::hints;
use crate::http::error::Error;
use crate::http::{Json, NoContent, Query, RequestContext, Response, paging, period_start};
use crate::{event_log, push, sources};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::Timestamp;
use hooks_core::api::{Page, SearchPage};
use hooks_core::db::duplicates;
use hooks_core::db::stored_body;
use hooks_core::event::Event;
use hooks_core::timing::day::Day;
use hooks_core::timing::timestamp::check_period;
use hooks_inspector_api::events::{
    CompletionQuery, Completions, DeliverySummary, EventDetail, EventSummary, ExcludedSubscription,
    Header, SearchQuery,
};
use hooks_inspector_api::push::Delivery;
use hooks_postgres::{Connection, StoreError};
use hooks_verify::mask::MASK;
use std::collections::HashMap;

/// The longest body that a response includes. Clients fetch longer ones from `body_url`.
const MAX_INLINE_BODY_BYTES: i64 = 1 << 20;
/// The maximum page size if the caller asks for `summaries`, because making a summary requires the
/// event's body. The console's list reads the same number.
const MAX_SUMMARIES: usize = 50;

/// An event as the API lists it, without its title.
pub fn summary(
    context: &RequestContext,
    row: &EventRow,
    deliveries: DeliverySummary,
) -> EventSummary {
    EventSummary {
        source: row.source.clone(),
        sequence: row.sequence,
        event_id: row.event_id.clone(),
        provider_id: row.provider_or_event_id().to_owned(),
        event_type: row.event_type.clone(),
        received_at: Timestamp(row.received_at),
        provider_timestamp: row.provider_timestamp.map(Timestamp),
        method: row.method.clone(),
        path: context.state.schemes.shown_target(&row.source, &row.target),
        remote_addr: row.remote_addr.map(|address| address.to_string()),
        body_bytes: row.body_bytes,
        body_sha256: hex::encode(&row.body_sha256),
        erased_at: row.erased_at.map(Timestamp),
        delivery_summary: deliveries,
        summary: None,
    }
}

/// Builds the filter from the query parameters. Pages and API use the same names.
pub fn event_filter(context: &RequestContext, query: SearchQuery) -> Result<EventFilter, Error> {
    let mut search = Search::from_parameters(query.q.as_deref(), query.event_type.as_deref())?
        .with_whole_values(query.whole_values == Some(true));
    if let Some(id) = &query.provider_id {
        search = search.with_key(id);
    }
    let sequences = chosen_sequences(&query)?;
    check_period(query.from, query.until)?;

    Ok(EventFilter {
        source: query.source,
        without_system: false,
        from: period_start(query.last.as_deref(), query.from.map(Into::into))?,
        until: query.until.map(Into::into),
        search,
        schemes: context.state.schemes.clone(),
        reads_credentials: context.caller.reads_credentials(),
        subscription: query.subscription,
        state: query.state,
        includes_skipped: false,
        without_deliveries: false,
        sequences,
        order: query.order,
        below: parse_cursor_key(paging::decode(query.cursor.as_deref())?)?,
        limit: usize::try_from(query.limit.unwrap_or(paging::DEFAULT_LIMIT)).unwrap_or_default(),
    })
}

/// The sequences that the parameters `after` and `before` leave. None if neither is given.
fn chosen_sequences(query: &SearchQuery) -> Result<Option<HashMap<String, Sequences>>, Error> {
    if query.after.is_none() && query.before.is_none() {
        return Ok(None);
    }
    let Some(source) = query.source.clone() else {
        let message = "`after` and `before` need `source`, because each source has its own numbers";
        return Err(Error::invalid(message));
    };

    let last = query
        .before
        .map_or(i64::MAX, |before| before.saturating_sub(1));
    let sequences = Sequences::between(query.after.unwrap_or(0), last);
    Ok(Some(HashMap::from([(source, sequences)])))
}

/// The sort key that a paging cursor stores for a position in the list.
///
/// `older-link.js` builds the same key when new events push rows off the end of an open list.
pub fn cursor_key(position: &ListPosition) -> (i128, &str, i64) {
    (
        position.at.unix_timestamp_nanos(),
        &position.source,
        position.sequence,
    )
}

/// Turns a result of [`cursor_key`] back into a position.
pub fn parse_cursor_key(key: Option<(i128, String, i64)>) -> Result<Option<ListPosition>, Error> {
    let Some((nanos, source, sequence)) = key else {
        return Ok(None);
    };
    // PostgreSQL rejects text with NUL.
    if source.contains('\0') {
        return Err(paging::invalid_cursor());
    }

    Ok(Some(ListPosition {
        at: paging::parse_time(nanos)?,
        source,
        sequence,
    }))
}

pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<SearchQuery>,
) -> Result<Json<SearchPage<EventSummary>>, Error> {
    let with_summaries = query.summaries == Some(true);
    let mut filter = event_filter(&context, query)?;
    if with_summaries {
        filter.limit = filter.limit.min(MAX_SUMMARIES);
    }

    let db = context.read_connection().await?;
    let visible = context.caller.visible_sources();
    let page = list_events(&db, &visible, &filter).await?;

    let mut hints = Vec::new();
    if page.rows.is_empty() && filter.below.is_none() {
        hints = hints::for_filter(&filter, &db, &visible).await?;
    }

    let titles = if with_summaries {
        let events: Vec<_> = page.rows.iter().map(|(row, _)| row.position()).collect();
        Titles::read(&db, &context.state.schemes, &events).await?
    } else {
        Titles::default()
    };

    let next = page
        .next
        .as_ref()
        .map(|position| paging::link(&context, &cursor_key(position)));
    let searched_to = page.next.map(|position| Timestamp(position.at));
    let unreadable = page.unjudged;
    let items = page.rows.into_iter().map(|(row, deliveries)| EventSummary {
        summary: titles.get(&row.source, row.sequence).map(Title::text),
        ..summary(&context, &row, deliveries)
    });
    let page = Page {
        items: items.collect(),
        next,
    };
    Ok(Json(SearchPage {
        page,
        hints,
        searched_to,
        unreadable,
    }))
}

/// Suggests event types and fields for the search box.
pub(crate) async fn completions(
    context: RequestContext,
    Query(query): Query<CompletionQuery>,
) -> Result<Json<Completions>, Error> {
    let filter = EventFilter {
        source: query.source,
        without_system: true,
        ..EventFilter::default()
    };
    let db = context.read_connection().await?;
    let mut sources = sources::visible_sources(&db, &context.caller.visible_sources()).await?;
    sources.retain(|source| filter.covers(source));

    let prefix = query.prefix.unwrap_or_default();
    let items = completion::complete(db, &sources, context.state.schemes.clone(), &prefix).await?;
    Ok(Json(Completions { items }))
}

/// The event that the request's path names, and the size of its body.
pub(crate) async fn find(
    context: &RequestContext,
    max_body_bytes: i64,
) -> Result<(Event, i64), Error> {
    let source = context.param("source");
    find_one(context, source, context.sequence()?, max_body_bytes).await
}

/// Returns an event and the size of its body. Events that the caller may not see are reported as
/// missing.
pub(crate) async fn find_one(
    context: &RequestContext,
    source: &str,
    sequence: i64,
    max_body_bytes: i64,
) -> Result<(Event, i64), Error> {
    // PostgreSQL rejects text with NUL.
    if !context.caller.visible_sources().covers(source) || source.contains('\0') {
        return Err(Error::NotFound("event"));
    }

    let stored_event = event_log::store::events::show(
        &*context.read_connection().await?,
        source,
        sequence,
        max_body_bytes,
    )
    .await?;
    match stored_event {
        Some(event_and_size) => Ok(event_and_size),
        None => Err(why_missing(context, source, sequence).await),
    }
}

/// The reason why an event that the caller may see was not found.
async fn why_missing(context: &RequestContext, source: &str, sequence: i64) -> Error {
    match find_erased(context, source, sequence).await {
        Ok(_) => Error::EventErased {
            source_name: source.to_owned(),
            sequence,
        },
        Err(error) => error,
    }
}

/// Reads what remains of an erased event.
///
/// It does not check the caller's access. Call it only after [`find_one`] has returned
/// [`Error::EventErased`].
pub(crate) async fn find_erased(
    context: &RequestContext,
    source: &str,
    sequence: i64,
) -> Result<ErasedEvent, Error> {
    erased::show(&*context.read_connection().await?, source, sequence)
        .await?
        .ok_or(Error::NotFound("event"))
}

/// An event with its content, or what remains of it after an erasure.
struct StoredEvent {
    event: Event,
    body_bytes: i64,
    erased_at: Option<Timestamp>,
}

/// Like [`find`], but also returns an erased event instead of failing.
async fn find_even_if_erased(context: &RequestContext) -> Result<StoredEvent, Error> {
    match find(context, MAX_INLINE_BODY_BYTES).await {
        Ok((event, body_bytes)) => Ok(StoredEvent {
            event,
            body_bytes,
            erased_at: None,
        }),
        Err(Error::EventErased {
            source_name,
            sequence,
        }) => {
            let remains = find_erased(context, &source_name, sequence).await?;
            Ok(StoredEvent {
                event: remains.event,
                body_bytes: 0,
                erased_at: Some(Timestamp(remains.erased_at)),
            })
        }
        Err(error) => Err(error),
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<EventDetail>, Error> {
    let StoredEvent {
        event,
        body_bytes,
        erased_at,
    } = find_even_if_erased(&context).await?;

    let db = context.connection().await?;
    let delivery_ids =
        push::store::deliveries::ids_by_event(&db, &event.source, event.sequence).await?;
    let deliveries = push::store::deliveries::by_ids(&db, &delivery_ids).await?;
    let excluded = match erased_at {
        None => excluding_subscriptions(&db, &event, body_bytes, &deliveries).await?,
        Some(_) => Vec::new(),
    };
    let listeners = sources::store::listeners::listeners(&db, Some(&event.source)).await?;
    let duplicates = duplicates::for_event(&db, &event.source, event.sequence).await?;

    let schemes = &context.state.schemes;
    let headers = schemes
        .shown_headers(&event.source, &event.target, &event.headers)
        .into_iter()
        .map(|(name, value)| Header {
            masked: value.contains(MASK),
            name,
            value,
        });
    let body = if body_bytes <= MAX_INLINE_BODY_BYTES && context.may_read_bodies(&event.source) {
        Some(STANDARD.encode(&event.body))
    } else {
        None
    };

    let view = EventDetail {
        headers: headers.collect(),
        path: schemes.shown_target(&event.source, &event.target),
        provider_id: event.provider_or_event_id().to_owned(),
        received_at: Timestamp(event.received_at),
        provider_timestamp: event.provider_timestamp.map(Timestamp),
        remote_addr: event.remote_addr.map(|address| address.to_string()),
        exact: event.has_raw_headers,
        body,
        body_url: format!("/api/events/{}/{}/body", event.source, event.sequence),
        body_bytes,
        body_sha256: hex::encode(&event.body_sha256),
        erased_at,
        deliveries,
        excluded,
        duplicates,
        listeners_past: listeners
            .iter()
            .filter(|listener| listener.cursor >= event.sequence)
            .count() as i64,
        sequence: event.sequence,
        event_id: event.event_id,
        event_type: event.event_type,
        method: event.method,
        source: event.source,
    };
    Ok(Json(view))
}

/// The subscriptions that have no delivery of the event, and whose filter excludes it.
async fn excluding_subscriptions(
    db: &Connection,
    event: &Event,
    body_bytes: i64,
    deliveries: &[Delivery],
) -> Result<Vec<ExcludedSubscription>, Error> {
    let mut subscriptions = push::subscriptions::list(db, Some(&event.source)).await?;
    subscriptions.retain(|subscription| {
        deliveries
            .iter()
            .all(|delivery| delivery.subscription_id != subscription.id)
    });

    let exclusions = push::filter::stored_exclusions(db, event, body_bytes, &subscriptions).await?;
    let excluded = subscriptions.into_iter().filter_map(|subscription| {
        let exclusion = exclusions.get(&subscription.id)?;
        Some(ExcludedSubscription {
            condition: exclusion.to_string(),
            unreadable: exclusion.unreadable.is_some(),
            subscription_id: subscription.id,
            subscription_name: subscription.settings.name,
        })
    });
    Ok(excluded.collect())
}

/// Serves a body as a download, because the browser must never render it as a page of the
/// inspector.
pub(crate) async fn body(context: RequestContext) -> Result<Response, Error> {
    let (event, body_bytes) = find(&context, event_log::store::events::WITHOUT_BODY).await?;
    context.check_reads_bodies(&event.source)?;
    let Event {
        source,
        sequence,
        received_at,
        ..
    } = event;

    let memory = context
        .state
        .download_memory
        .reserve(context.caller.client_id(), body_bytes as usize)
        .await;
    let memory = memory.ok_or(Error::TooManyDownloads)?;

    let day = Day::containing(received_at);
    let result =
        stored_body::load(&*context.read_connection().await?, &source, sequence, day).await;
    let body = match result.map_err(StoreError::from)? {
        Some(body) if !body.is_erased => memory.attach(body.bytes),
        _ => return Err(why_missing(&context, &source, sequence).await),
    };

    let disposition = format!(
        "attachment; filename=\"{}-{sequence}.bin\"",
        file_name(&source)
    );
    Ok(Response::new(200, "application/octet-stream", body)
        .with_header("Content-Disposition", disposition)
        .with_header("Content-Security-Policy", "default-src 'none'; sandbox"))
}

/// Makes a source's name safe for use in a file name. The names of configured sources already are,
/// but the event log may contain other names.
fn file_name(source: &str) -> String {
    let is_unsafe = |c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c);
    source.replace(is_unsafe, "_")
}

pub(crate) async fn replay_to_listeners(context: RequestContext) -> Result<NoContent, Error> {
    super::listeners::replay(&context, None).await?;
    Ok(NoContent)
}
