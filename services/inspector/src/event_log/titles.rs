//! The titles of events, such as `pull_request opened · acme/shop #12`. The preset of the source
//! names the fields that a title shows.

use super::schemes::Schemes;
use super::store::events::ListPosition;
use super::store::summaries::{self, SummaryInput, SummaryRequest};
use crate::http::error::Error;
use crate::ui::links::event_name;
use bytes::Bytes;
use hooks_core::event::{Event, decode_headers};
use hooks_core::timing::day::Day;
use hooks_filter::BodyFormat;
use hooks_postgres::{Connection, unless_locked};
use hooks_verify::{Header, SummaryFields, preset};
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use time::Date;

/// The largest body that is read for a title, so that a page of 50 events parses about 6 MiB at
/// most. For comparison, a GitHub pull request event is about 30 KiB.
const MAX_BODY_BYTES: usize = 128 * 1024;

/// An event in one line: what has happened, and to what.
#[derive(Debug, Clone)]
pub struct Title {
    /// The type and the action, such as `pull_request opened`.
    pub name: String,
    pub event_type: Option<String>,
    /// What the event is about, such as `cus_123` and `25.99 EUR`.
    pub facts: Vec<String>,
}

impl Title {
    /// The title of an event whose body is loaded.
    pub fn of(schemes: &Schemes, event: &Event) -> Self {
        let body = parse_body(&event.headers, &event.body);
        Self::new(
            event.event_type.as_deref(),
            &event.method,
            title_fields(schemes, &event.source),
            body,
        )
    }

    /// The name and the facts as one line of plain text.
    pub fn text(&self) -> String {
        self.facts
            .iter()
            .fold(self.name.clone(), |text, fact| text + " · " + fact.as_str())
    }

    fn new(
        event_type: Option<&str>,
        method: &str,
        fields: Option<&SummaryFields>,
        body: Option<Value>,
    ) -> Self {
        let summary = match (fields, body) {
            (Some(fields), Some(body)) => fields.read(event_type, &body),
            _ => Default::default(),
        };

        let mut name = event_name(event_type, method);
        if event_type.is_some()
            && let Some(action) = summary.action
        {
            name = format!("{name} {action}");
        }

        Self {
            name,
            event_type: event_type.map(str::to_owned),
            facts: summary.facts,
        }
    }
}

/// The titles of the events in a list, by source and sequence.
#[derive(Debug, Default)]
pub struct Titles(HashMap<(String, i64), Title>);

impl Titles {
    /// Reads the titles of these events, with one statement for each day on which any was received.
    /// Leaves out events whose daily partition is locked.
    pub async fn read(
        db: &Connection,
        schemes: &Arc<Schemes>,
        events: &[ListPosition],
    ) -> Result<Self, Error> {
        let mut days: BTreeMap<Date, Vec<SummaryRequest<'_>>> = BTreeMap::new();
        for event in events {
            let Day(day) = Day::containing(event.at);
            days.entry(day).or_default().push(SummaryRequest {
                source: &event.source,
                sequence: event.sequence,
                with_body: title_fields(schemes, &event.source).is_some(),
            });
        }

        let mut inputs = Vec::new();
        for (day, requests) in days {
            let read = summaries::read(db, Day(day), &requests, MAX_BODY_BYTES as i64);
            inputs.extend(unless_locked(db, read).await?);
        }

        // Parsing the bodies takes a while, which must not delay other requests.
        let schemes = schemes.clone();
        let task = tokio::task::spawn_blocking(move || Self::from_inputs(&schemes, inputs));
        task.await.map_err(|_| Error::Internal)
    }

    fn from_inputs(schemes: &Schemes, inputs: Vec<SummaryInput>) -> Self {
        let mut titles = HashMap::with_capacity(inputs.len());
        for input in inputs {
            let fields = title_fields(schemes, &input.source);
            let body = parse_body(&decode_headers(&input.headers), &input.body);
            let title = Title::new(input.event_type.as_deref(), &input.method, fields, body);
            titles.insert((input.source, input.sequence), title);
        }
        Self(titles)
    }

    /// The types of the events, including duplicates.
    pub fn types(&self) -> impl Iterator<Item = &str> {
        self.0
            .values()
            .filter_map(|title| title.event_type.as_deref())
    }

    /// The title of one event. None if the event is no longer stored.
    pub fn get(&self, source: &str, sequence: i64) -> Option<&Title> {
        self.0.get(&(source.to_owned(), sequence))
    }
}

/// The body fields that make up a title, according to the source's preset.
fn title_fields(schemes: &Schemes, source: &str) -> Option<&'static SummaryFields> {
    preset(&schemes.get(source)?.verifier)?.summary
}

/// Parses a body as JSON. Returns None for a large body, and also for a compressed body, because
/// its real size is unknown until it has been decompressed.
fn parse_body(headers: &[Header], body: &Bytes) -> Option<Value> {
    let format = BodyFormat::from_headers(headers);
    if body.len() > MAX_BODY_BYTES || format.is_compressed() {
        return None;
    }

    serde_json::from_slice(&format.json(body)?).ok()
}

/// An event as a row in the preview of a filter: its position in the list, and its title.
#[derive(Debug, Clone)]
pub struct PreviewRow {
    pub event: ListPosition,
    pub title: Title,
}

impl PreviewRow {
    pub fn of(schemes: &Schemes, event: &Event) -> Self {
        Self {
            event: ListPosition::of_event(event),
            title: Title::of(schemes, event),
        }
    }
}
