//! Sources and listeners.

use crate::http::error::Error;
use crate::http::{Json, Query, RequestContext};
use crate::sources::series::{EVENT_COUNT, rates};
use crate::sources::store::managed::StoredSource;
use crate::sources::store::sources::SourceHead;
use crate::sources::store::{self, samples};
use crate::state::AppState;
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_core::sources::{RecordedRetentions, SourceEntry};
use hooks_ingest_api::recovery::Recovery;
use hooks_inspector_api::sources::{
    Listener, ListenerQuery, ManagedBy, SecretWindow, Source, SourceDetail, SourceSettings,
    SourceStatus, TURNED_OFF,
};
use hooks_inspector_domain::store::captured;
use hooks_postgres::Connection;
use hooks_verify::public_address;
use std::collections::{BTreeSet, HashMap};
use time::{Duration, OffsetDateTime};

/// The URL to which the provider sends its webhooks. Without a public address, this falls back to
/// the local URL under `hooksctl dev`.
pub fn ingest_url(state: &AppState, name: &str) -> Option<String> {
    let config = &state.config;
    let source = state.source(name)?;
    if let Some(url) = public_address(&source.verification(config), &source.path()) {
        return Some(url);
    }

    let dev = state.dev.as_ref()?;
    Some(format!("{}{}", dev.ingest_url.as_ref()?, source.path()))
}

/// Determines the status of a source, and why it is invalid or turned off. `stored` is its row if
/// it is managed.
fn diagnose(
    state: &AppState,
    name: &str,
    stored: Option<&StoredSource>,
) -> (SourceStatus, Option<String>) {
    if !state.config.managed_sources && stored.is_some_and(|row| !row.is_deleted) {
        return (SourceStatus::Deleted, Some(TURNED_OFF.to_owned()));
    }
    if !state.knows_source(name) {
        return (SourceStatus::Deleted, None);
    }

    let problem = match state.sources.entry(name) {
        Some(SourceEntry::Invalid { reason, .. }) => Some(reason),
        _ => stored.and_then(|row| row.problem.as_ref()),
    };
    if let Some(problem) = problem {
        return (SourceStatus::Invalid, Some(problem.clone()));
    }

    match state.schemes.get(name) {
        Some(scheme) if scheme.needs_secret => (SourceStatus::NeedsSecret, None),
        _ => (SourceStatus::Active, None),
    }
}

/// Combines a source's definition, its row and its head into what the API shows.
fn view(
    state: &AppState,
    is_admin: bool,
    name: &str,
    stored: Option<&StoredSource>,
    head: Option<&SourceHead>,
    last_hour: Option<i64>,
) -> Source {
    let definition = state.source(name);
    let scheme = state.schemes.get(name);
    let in_file = state.config.file_sources().contains_key(name);
    let overrides_managed = in_file && stored.is_some_and(|stored| !stored.is_deleted);
    let managed_row = if in_file { None } else { stored };
    let (status, reason) = diagnose(state, name, managed_row);

    let settings = match managed_row {
        Some(row) if is_admin => SourceSettings::parse(row.shown_members()).ok(),
        _ => None,
    };
    let rejecting = match head {
        Some(head) if status == SourceStatus::Active => head.rejecting.clone(),
        _ => None,
    };
    let overlap_end = definition.and_then(|source| source.managed.as_ref()?.previous_secret_until);

    Source {
        name: name.to_owned(),
        configured: state.knows_source(name),
        managed_by: if managed_row.is_some() {
            ManagedBy::Api
        } else {
            ManagedBy::File
        },
        status,
        status_reason: if is_admin { reason } else { None },
        settings,
        retention: None,
        previous_secret_expires_at: overlap_end.map(Timestamp),
        overrides_managed,
        paused: definition.is_some_and(|source| source.paused),
        rejecting,
        verifier: scheme.map(|scheme| scheme.verifier.clone()),
        checks: scheme
            .map(|scheme| scheme.checks.clone())
            .unwrap_or_default(),
        body_protected: scheme.is_some_and(|scheme| scheme.body_protected),
        time_protected: scheme.is_some_and(|scheme| scheme.time_protected),
        url: ingest_url(state, name),
        last_sequence: head.map_or(0, |head| head.newest),
        last_received_at: head.and_then(|head| head.received_at).map(Timestamp),
        last_provider_sequence: head.and_then(|head| head.provider_sequence),
        last_provider_received_at: head.and_then(|head| head.provider_received_at.map(Timestamp)),
        listeners: head.map_or(0, |head| head.listeners),
        subscriptions: head.map_or(0, |head| head.subscriptions),
        last_hour,
    }
}

/// Samples cover a period if the first sample was taken within this time of the period's start.
const MAX_SAMPLE_DELAY: Duration = Duration::minutes(2);

/// Counts the events that each source has received since `since`, by comparing its head with a
/// sample from that time.
///
/// Also returns the sources whose count may be too low, because their samples don't go back that
/// far. A source without any samples has no count, unless all its events are newer than `since`.
pub(crate) async fn count_received(
    db: &Connection,
    heads: &[SourceHead],
    since: OffsetDateTime,
) -> Result<(HashMap<String, i64>, Vec<String>), Error> {
    // Times in the far future would overflow, and have no events either.
    let since = since.min(OffsetDateTime::now_utc());
    let names: Vec<&str> = heads.iter().map(|head| head.source.as_str()).collect();
    let samples = samples::first_event_counts(db, &names, since).await?;
    let first_samples: HashMap<&str, _> = samples
        .iter()
        .map(|sample| (sample.subject.as_str(), sample))
        .collect();

    // If the samples do not cover the whole period, the source itself may be younger than that.
    let is_covered = |name: &str| covers(first_samples.get(name).copied(), since);
    let uncovered_sources: Vec<String> = names
        .into_iter()
        .filter(|name| !is_covered(name))
        .map(str::to_owned)
        .collect();
    let young_sources = store::sources::young(db, &uncovered_sources, since).await?;

    let mut counts = HashMap::new();
    let mut undercounted_sources = Vec::new();
    for head in heads {
        let count = if young_sources.contains(&head.source) {
            Some(head.events)
        } else {
            let first_sample = first_samples.get(head.source.as_str());
            first_sample.map(|sample| (head.events - sample.value as i64).max(0))
        };

        if let Some(count) = count {
            counts.insert(head.source.clone(), count);
        }
        if !is_covered(&head.source) && count.unwrap_or(0) < head.events {
            undercounted_sources.push(head.source.clone());
        }
    }
    Ok((counts, undercounted_sources))
}

/// Whether the samples of a source go back to `since`.
fn covers(first_sample: Option<&samples::SeriesSample>, since: OffsetDateTime) -> bool {
    first_sample.is_some_and(|sample| sample.at < since + MAX_SAMPLE_DELAY)
}

/// All sources that the caller may see, including deleted ones, sorted by name.
pub(crate) async fn visible(context: &RequestContext) -> Result<Vec<Source>, Error> {
    select(context, None).await
}

/// One source, if the caller may see it.
pub(crate) async fn describe(context: &RequestContext, name: &str) -> Result<Source, Error> {
    // PostgreSQL rejects text with NUL.
    if name.contains('\0') {
        return Err(Error::NotFound("source"));
    }

    let mut sources = select(context, Some(name)).await?;
    sources.pop().ok_or(Error::NotFound("source"))
}

/// Describes a source as the current transaction has saved it. The snapshot of the sources doesn't
/// have that change yet, so the status comes from the row. `takes_secret` says whether a verifier
/// needs a secret.
pub(crate) async fn describe_saved(
    context: &RequestContext,
    db: &Connection,
    name: &str,
    takes_secret: fn(&serde_json::Value) -> bool,
) -> Result<Source, Error> {
    let stored = store::managed::list(db, Some(name)).await?.pop();
    let head = store::sources::select_heads(db, Some(name)).await?.pop();
    let source = view(
        &context.state,
        context.caller.is_admin(),
        name,
        stored.as_ref(),
        head.as_ref(),
        None,
    );
    let Some(stored) = stored else {
        return Ok(source);
    };

    let verifier = stored.members().remove("verifier").unwrap_or_default();
    let status = if stored.is_deleted {
        SourceStatus::Deleted
    } else if !stored.has_secret && takes_secret(&verifier) {
        SourceStatus::NeedsSecret
    } else {
        SourceStatus::Active
    };

    Ok(Source {
        status,
        configured: !stored.is_deleted,
        paused: stored.settings["paused"] == true,
        verifier: verifier.as_str().map(str::to_owned),
        ..source
    })
}

/// The sources that the caller may see, or only the one with this name.
pub(crate) async fn select(
    context: &RequestContext,
    only: Option<&str>,
) -> Result<Vec<Source>, Error> {
    let db = context.connection().await?;
    let mut sources = read(&context.state, &db, context.caller.is_admin(), only).await?;

    let visible = context.caller.visible_sources();
    sources.retain(|source| visible.covers(&source.name));
    Ok(sources)
}

/// All sources, or only the one with this name, without checking who may see them.
pub(crate) async fn read(
    state: &AppState,
    db: &Connection,
    is_admin: bool,
    only: Option<&str>,
) -> Result<Vec<Source>, Error> {
    let heads = store::sources::select_heads(db, only).await?;
    let (last_hour, _) =
        count_received(db, &heads, OffsetDateTime::now_utc() - Duration::HOUR).await?;
    let stored = store::managed::list(db, only).await?;

    let heads: HashMap<&str, &SourceHead> = heads
        .iter()
        .map(|head| (head.source.as_str(), head))
        .collect();
    let stored: HashMap<&str, &StoredSource> =
        stored.iter().map(|row| (row.name.as_str(), row)).collect();

    // A source is listed if it is defined, was deleted, or has a head in the log.
    let mut defined_names = state.source_names();
    if let Some(only) = only {
        defined_names.retain(|name| name == only);
    }
    let deleted_rows = stored.values().filter(|row| row.is_deleted);
    let mut names: BTreeSet<&str> = defined_names.iter().map(String::as_str).collect();
    names.extend(deleted_rows.map(|row| row.name.as_str()));
    names.extend(heads.keys().copied());

    let mut sources = Vec::new();
    for name in names {
        let row = stored.get(name).copied();
        let head = heads.get(name).copied();
        sources.push(view(
            state,
            is_admin,
            name,
            row,
            head,
            last_hour.get(name).copied(),
        ));
    }

    if is_admin {
        let recorded =
            RecordedRetentions::read(db, only.as_ref().map(std::slice::from_ref)).await?;
        for source in &mut sources {
            let name = &source.name;
            let retention = recorded.in_effect(&state.config, name, state.source(name));
            source.retention = Some(retention.to_string());
        }
    }
    Ok(sources)
}

pub(crate) async fn list(context: RequestContext) -> Result<Json<Page<Source>>, Error> {
    Ok(Json(visible(&context).await?.into()))
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<SourceDetail>, Error> {
    let name = context.param("name");
    let source = describe(&context, name).await?;

    let db = context.connection().await?;
    let handshakes = store::sources::handshakes(&db, name).await?;
    let day_ago = OffsetDateTime::now_utc() - Duration::DAY;
    let samples = samples::read(&db, EVENT_COUNT, name, day_ago).await?;
    let recovery = last_runs(&context, &db, name).await?;
    let unsent = store::sources::unsent_events(&db, name).await?;

    Ok(Json(SourceDetail {
        source,
        handshakes,
        rate: rates(&samples),
        recovery,
        unsent,
    }))
}

/// The last runs of a source's recovery. None if the source lacks the setting `recover`, or if the
/// caller is not an operator or administrator.
pub(crate) async fn last_runs(
    context: &RequestContext,
    db: &Connection,
    name: &str,
) -> Result<Option<Recovery>, Error> {
    if !context.caller.is_operator() || !context.state.has_recovery(name) {
        return Ok(None);
    }

    let recovery = hooks_inspector_domain::store::recovery::state(db, name).await?;
    Ok(Some(recovery))
}

/// Lets the provider set or replace its secret in a handshake, and returns until when it may do so.
pub(crate) async fn open_secret_window(context: &RequestContext) -> Result<OffsetDateTime, Error> {
    let source = context.param("source");
    // PostgreSQL rejects text with NUL.
    if source.contains('\0') {
        return Err(Error::NotFound("source"));
    }

    let db = context.connection().await?;
    let until = captured::accept_secret(&db, &context.actor(), source).await?;
    until.ok_or(Error::NotFound(
        "handshake: this source does not get its secret in one",
    ))
}

pub(crate) async fn accept_secret(context: RequestContext) -> Result<Json<SecretWindow>, Error> {
    let until = open_secret_window(&context).await?;
    let view = SecretWindow {
        source: context.param("source").to_owned(),
        renewable_until: Timestamp(until),
    };
    Ok(Json(view))
}

/// The connected listeners of sources that the caller may see.
pub(crate) async fn visible_listeners(
    context: &RequestContext,
    source: Option<&str>,
) -> Result<Vec<Listener>, Error> {
    let visible = context.caller.visible_sources();
    let mut listeners = store::listeners::listeners(&*context.connection().await?, source).await?;
    listeners.retain(|listener| visible.covers(&listener.source));
    Ok(listeners)
}

pub(crate) async fn listeners(
    context: RequestContext,
    Query(query): Query<ListenerQuery>,
) -> Result<Json<Page<Listener>>, Error> {
    let listeners = visible_listeners(&context, query.source.as_deref()).await?;
    Ok(Json(listeners.into()))
}
