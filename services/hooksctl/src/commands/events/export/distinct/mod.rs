//! `--distinct`: reads all events of a source, and chooses those that show something new.

mod rule;
#[cfg(test)]
mod tests;

pub use rule::Distinct;

use crate::client::Endpoint;
use crate::client::export::{ExportPages, decode_body};
use crate::output::{Screen, counted, grouped};
use anyhow::{Context as _, Result};
use hooks_filter::{BodyFormat, MAX_PATH_BYTES};
use hooks_subscribe_api::export::Endings;
use hooks_subscribe_api::{HeaderList, ListQuery};
use rule::{Chooser, Limit, MAX_FIELDS_PER_SOURCE, MAX_FIELDS_PER_TYPE, MAX_TYPES};
use serde::Deserialize;

/// The members of an exported line that the rule depends on.
#[derive(Deserialize)]
struct Line {
    sequence: i64,
    event_type: Option<String>,
    headers: HeaderList<'static>,
    body: Option<String>,
    body_base64: Option<String>,
}

/// Reads the events that match a query, shows the progress, and says what it could not compare.
pub(crate) async fn choose(
    endpoint: &Endpoint,
    source: &str,
    query: &ListQuery,
    screen: &Screen,
) -> Result<Distinct> {
    let Some(mut pages) = ExportPages::open(endpoint, source, query).await? else {
        return Ok(Distinct::default());
    };

    let mut chooser = Chooser::default();
    while pages.has_more() {
        let events = counted(chooser.events_read(), "event");
        screen.status(format!("{}  {events} compared", pages.progress()));

        if let Some(open_lines) = pages.fetch(endpoint).await? {
            add_page(&mut chooser, &open_lines)?;
        }
    }

    let distinct = chooser.finish();
    for (limit, sequence) in &distinct.limits_reached {
        screen.note(&limit_warning(*limit, source, *sequence));
    }
    if distinct.unreadable_events > 0 {
        screen.note(&format!(
            "{} of {source} could not be read as JSON or as a form. Only the first such event of \
             each type is kept.",
            counted(distinct.unreadable_events, "event")
        ));
    }
    Ok(distinct)
}

fn add_page(chooser: &mut Chooser, open_lines: &[u8]) -> Result<()> {
    let lines = [open_lines, Endings::after_open_line().finish()].concat();

    for line in serde_json::Deserializer::from_slice(&lines).into_iter::<Line>() {
        // The parser's error could quote a body.
        let line = line
            .ok()
            .context("the server sent a line that is not an exported event")?;

        let format = BodyFormat::from_headers(&line.headers.0);
        let body = decode_body(line.body, line.body_base64)?;
        chooser.add(line.sequence, line.event_type, &format, &body);
    }
    Ok(())
}

/// Names the first event that was affected, because its type and fields are foreign text.
fn limit_warning(limit: Limit, source: &str, sequence: i64) -> String {
    let event = format!("{source}/{sequence}");
    let advice = "To compare the others, select some types with a search, such as type=push.";

    match limit {
        Limit::Types => format!(
            "warning: {source} has more than {} event types, so further types were left out, \
             starting with that of {event}. {advice}",
            grouped(MAX_TYPES as i64)
        ),
        Limit::FieldsPerSource => format!(
            "warning: the types of {source} have more than {} fields in all, so further fields \
             were not compared, starting in {event}. {advice}",
            grouped(MAX_FIELDS_PER_SOURCE as i64)
        ),
        Limit::FieldsPerType => format!(
            "warning: only the first {} fields of each type were compared. The first event with \
             a further field is {event}.",
            grouped(MAX_FIELDS_PER_TYPE as i64)
        ),
        Limit::PathLength => format!(
            "warning: fields whose path is longer than {MAX_PATH_BYTES} bytes were not compared. \
             The first event with such a field is {event}."
        ),
    }
}
