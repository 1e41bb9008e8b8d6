//! Completes event types and field paths from recent events. It never offers a value of a field,
//! nor a field that holds a credential. Nothing is cached, so an erasure takes effect at once.

use super::{MAX_INDEXED_BODY, search_for};
use crate::event_log::hint_samples::NEWEST_SAMPLES;
use crate::event_log::schemes::Schemes;
use crate::event_log::store::events::{self, EventRow, SearchHit};
use crate::events::{EventFilter, list};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use hooks_core::event::decode_headers;
use hooks_core::timing::day::Day;
use hooks_filter::{Document, Filter, WalkLimits, split_types};
use hooks_inspector_api::events::{Completion, CompletionKind};
use hooks_postgres::{Connection, PooledConnection, StoreError};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// How many completions are offered: as many as fit below a search box.
const MAX_COMPLETIONS: usize = 20;
/// How many of the newest events are read for their types.
const RECENT_EVENTS: usize = 500;
/// How many events of one source and type are read for their fields. A few are enough, because
/// events of one type mostly have the same fields.
const SAMPLES_PER_TYPE: usize = 2;
/// The maximum total number of events that are read for their fields. This bounds the work for one
/// keystroke.
const MAX_SAMPLES: usize = 60;
/// The limit on the total size of those events' bodies.
const MAX_SAMPLE_BYTES: usize = 2 << 20;
/// How many paths are checked with [`leads_to_value`], which takes a pass over an event for each.
const MAX_TESTED_PATHS: usize = 200;

/// The event types and field paths that contain `input`, ignoring case, from the recent events of
/// these sources. Types come first, and shorter texts before longer ones.
pub(crate) async fn complete(
    db: PooledConnection,
    sources: &[String],
    schemes: Arc<Schemes>,
    input: &str,
) -> Result<Vec<Completion>, Error> {
    let rows = recent(&db, sources).await?;
    let samples = samples(&db, &rows).await?;
    drop(db);

    let input = input.to_lowercase();

    // Parsing the bodies takes a while, which must not delay other requests.
    let task = tokio::task::spawn_blocking(move || {
        let contains_input = |text: &str| text.to_lowercase().contains(&input);
        let types = types(&rows, contains_input)
            .into_iter()
            .map(|text| (CompletionKind::Type, text));
        let fields = fields(&samples, &schemes, contains_input)
            .into_iter()
            .map(|text| (CompletionKind::Field, text));
        types
            .chain(fields)
            .take(MAX_COMPLETIONS)
            .map(|(kind, text)| Completion { text, kind })
            .collect()
    });
    task.await.map_err(|_| Error::Internal)
}

/// The newest events that are not erased, newest first.
pub(crate) async fn recent(db: &Connection, sources: &[String]) -> Result<Vec<EventRow>, Error> {
    let filter = EventFilter {
        without_deliveries: true,
        limit: RECENT_EVENTS,
        ..EventFilter::default()
    };
    let page = list(db, &VisibleSources::Only(sources.to_vec()), &filter).await?;

    let rows = page.rows.into_iter().map(|(row, _)| row);
    Ok(rows.filter(|row| row.erased_at.is_none()).collect())
}

/// Reads the headers and bodies of a few events of each type.
pub(crate) async fn samples(
    db: &Connection,
    rows: &[EventRow],
) -> Result<Vec<SearchHit>, StoreError> {
    let mut per_type = HashMap::new();
    let mut bytes = 0;
    let mut sample_rows = Vec::new();
    for row in rows.iter().filter(|row| row.body_bytes <= MAX_INDEXED_BODY) {
        let count = per_type.entry((&row.source, &row.event_type)).or_insert(0);
        let is_wanted = sample_rows.len() < NEWEST_SAMPLES || *count < SAMPLES_PER_TYPE;
        if is_wanted && sample_rows.len() < MAX_SAMPLES && bytes < MAX_SAMPLE_BYTES {
            *count += 1;
            bytes += row.body_bytes as usize;
            sample_rows.push(row.clone());
        }
    }

    let mut samples = Vec::new();
    for day_rows in sample_rows
        .chunk_by(|row, next| Day::containing(row.received_at) == Day::containing(next.received_at))
    {
        let with_bodies = true;
        samples.extend(events::contents(db, day_rows, with_bodies).await?);
    }
    Ok(samples)
}

/// The completions for event types, such as `type=push`.
fn types(rows: &[EventRow], contains_input: impl Fn(&str) -> bool) -> Vec<String> {
    let names = rows
        .iter()
        .filter_map(|row| row.event_type.as_deref())
        .flat_map(split_types);
    let mut texts: Vec<_> = names
        .filter_map(|name| search_for("type", name))
        .filter(|text| contains_input(text))
        .collect();

    texts.sort_by(|text, other| (text.len(), text).cmp(&(other.len(), other)));
    texts.dedup();
    texts
}

/// The completions for fields, such as `body.data.id`.
fn fields(
    samples: &[SearchHit],
    schemes: &Schemes,
    contains_input: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut documents = Vec::new();
    let mut bytes = 0;
    // The shortest paths, each with the index of a document that has it.
    let mut shortest = BTreeMap::new();
    for sample in samples {
        let headers = decode_headers(&sample.headers);
        let document = Document::event(&sample.filter_input(&headers));
        // Check the limit again, because the real size of a compressed body is only known now.
        bytes += document.body_bytes();
        if bytes > MAX_SAMPLE_BYTES {
            break;
        }

        each_path(&sample.row, &headers, &document, schemes, &mut |path| {
            if contains_input(&path) && !path.contains(char::is_control) {
                shortest
                    .entry((path.len(), path))
                    .or_insert(documents.len());
            }
            if shortest.len() > MAX_TESTED_PATHS {
                shortest.pop_last();
            }
        });
        documents.push(document);
    }

    shortest
        .into_iter()
        .filter(|((_, path), number)| leads_to_value(path, &documents[*number]))
        .map(|((_, path), _)| path)
        .take(MAX_COMPLETIONS)
        .collect()
}

/// Whether a search finds a value at this path. It doesn't if a field's name contains a dot or a
/// space, for example, because the path is then parsed differently.
fn leads_to_value(path: &str, document: &Document) -> bool {
    Filter::read(&format!("{path}?")).is_ok_and(|filter| filter.matches(document))
}

/// Visits the paths of the event's values, except those of credentials.
fn each_path(
    row: &EventRow,
    headers: &[hooks_verify::Header],
    document: &Document,
    schemes: &Schemes,
    visit: &mut dyn FnMut(String),
) {
    let names = headers
        .iter()
        .map(|(name, _)| String::from_utf8_lossy(name).to_ascii_lowercase());
    for name in names.filter(|name| !schemes.hides_header(&row.source, name)) {
        visit(format!("headers.{name}"));
    }

    let target = schemes.shown_target(&row.source, &row.target);
    let (_, query) = target.split_once('?').unwrap_or_default();
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        // The name of a parameter without a value may itself be a secret, as in `?s3cr3t`.
        if !value.is_empty() && value != hooks_verify::mask::MASK {
            visit(format!("query.{name}"));
        }
    }

    let credentials = schemes.locations(&row.source).credential_fields();
    if !credentials.contains("") {
        document.each_value(WalkLimits::SAMPLE, &mut |path, value| {
            if value.is_some() && !path.split('.').any(|name| credentials.contains(name)) {
                visit(format!("body.{path}"));
            }
            true
        });
    }
}
