//! Compares two events field by field.

use super::detail_data::MAX_BODY_BYTES;
use super::payload::read_body;
use crate::console::replay::selection::chosen_events;
use crate::event_log::store::events::ListPosition;
use crate::events::api::{find, find_one};
use crate::events::search::Search;
use crate::events::{EventFilter, list};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::body::leaf_json;
use crate::ui::layout::detail;
use crate::ui::links::{event_name, event_path};
use crate::ui::wording::duration;
use crate::ui::wording::{counted, grouped};
use hooks_core::event::Event;
use hooks_filter::{MAX_PATH_BYTES, Node};
use hooks_inspector_api::erasure::EventKey;
use maud::{Html, html};
use std::collections::HashMap;

/// The maximum number of fields that are compared for each event.
const MAX_FIELDS: usize = 5_000;
/// The maximum number of rows in each table.
const MAX_ROWS: usize = 500;
/// Longer values are cut off.
const MAX_VALUE_CHARS: usize = 500;
/// How many earlier events are read to find one of the same type.
const MAX_CANDIDATES: usize = 50;

/// A field's name and its value as text.
type NamedValue = (String, String);

/// A field that was added, removed or changed.
#[derive(Debug, PartialEq, Eq)]
struct Difference {
    name: String,
    old: Option<String>,
    new: Option<String>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Comparison {
    different: Vec<Difference>,
    same: Vec<NamedValue>,
    /// Whether some fields were not compared.
    is_partial: bool,
}

/// The fields of a body.
#[derive(Default)]
struct PayloadFields {
    fields: Vec<NamedValue>,
    /// Whether fields were left out, because there were too many or their path was too long.
    is_partial: bool,
}

fn compare(old: Vec<NamedValue>, new: Vec<NamedValue>) -> Comparison {
    let mut unmatched_old: HashMap<String, String> = old.iter().cloned().collect();
    let mut comparison = Comparison::default();
    for (name, value) in new {
        match unmatched_old.remove(&name) {
            Some(before) if before == value => comparison.same.push((name, value)),
            before => comparison.different.push(Difference {
                name,
                old: before,
                new: Some(value),
            }),
        }
    }

    for (name, value) in old {
        if unmatched_old.contains_key(&name) {
            comparison.different.push(Difference {
                name,
                old: Some(value),
                new: None,
            });
        }
    }
    comparison
}

/// Compares two bodies. If a body was only partly read, a field that it seems to lack may just have
/// been left out, so that field counts as neither added nor removed.
fn compare_payloads(old: PayloadFields, new: PayloadFields) -> Comparison {
    let mut comparison = compare(
        number_repeated_names(old.fields.into_iter()),
        number_repeated_names(new.fields.into_iter()),
    );

    if old.is_partial {
        comparison.different.retain(|field| field.old.is_some());
    }
    if new.is_partial {
        comparison.different.retain(|field| field.new.is_some());
    }
    comparison.is_partial = old.is_partial || new.is_partial;
    comparison
}

/// Adds the scalars of a JSON value with their paths, such as `items[0].id`.
fn flatten(path: &str, value: Node<'_>, out: &mut PayloadFields) {
    if out.fields.len() >= MAX_FIELDS || path.len() > MAX_PATH_BYTES {
        out.is_partial = true;
        return;
    }
    if value.is_leaf() {
        out.fields.push((path.to_owned(), leaf_json(value)));
        return;
    }

    let dot = if path.is_empty() { "" } else { "." };
    for (name, member) in value.members() {
        let name = String::from_utf8_lossy(&name);
        flatten(&format!("{path}{dot}{name}"), member, out);
    }
    for (index, element) in value.elements().enumerate() {
        flatten(&format!("{path}[{index}]"), element, out);
    }
}

/// The fields of a JSON body or a form. Any other body is represented by its size and its hash.
async fn payload(
    context: &RequestContext,
    event: &Event,
    body_bytes: i64,
) -> Result<PayloadFields, Error> {
    let body = read_body(context, event).await?;

    let mut payload = PayloadFields::default();
    if let Some(json) = &body.json {
        flatten("", json.root(), &mut payload);
        return Ok(payload);
    }

    if let Some(fields) = &body.fields {
        payload
            .fields
            .extend(fields.iter().take(MAX_FIELDS).cloned());
        payload.is_partial = fields.len() > MAX_FIELDS;
    }
    // The files of two multipart forms can differ although their names are the same.
    if body.fields.is_none() || body.format.is_multipart() {
        payload.fields.extend([
            ("size".to_owned(), format!("{} bytes", grouped(body_bytes))),
            ("SHA-256".to_owned(), hex::encode(&event.body_sha256)),
        ]);
    }
    Ok(payload)
}

fn headers(context: &RequestContext, event: &Event) -> Vec<NamedValue> {
    let headers = context
        .state
        .schemes
        .shown_headers(&event.source, &event.target, &event.headers)
        .into_iter();
    number_repeated_names(headers.map(|(name, value)| (name.to_ascii_lowercase(), value)))
}

/// Tells repeated names apart: the second `x` becomes `x (2)`.
fn number_repeated_names(fields: impl Iterator<Item = NamedValue>) -> Vec<NamedValue> {
    let mut counts: HashMap<String, usize> = HashMap::new();
    let mut unique_fields = Vec::new();
    for (mut name, value) in fields {
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        if *count > 1 {
            name = format!("{name} ({count})");
        }
        unique_fields.push((name, value));
    }
    unique_fields
}

/// The event before this one that has the same type.
async fn previous(context: &RequestContext, event: &Event) -> Result<Option<EventKey>, Error> {
    let search = match &event.event_type {
        Some(event_type) => Search::default().with_key(event_type),
        None => Search::default(),
    };
    let filter = EventFilter {
        source: Some(event.source.clone()),
        search,
        below: Some(ListPosition::of_event(event)),
        limit: MAX_CANDIDATES,
        ..EventFilter::default()
    };

    let db = context.read_connection().await?;
    let page = list(&db, &context.caller.visible_sources(), &filter).await?;

    let row = page
        .rows
        .into_iter()
        .map(|(row, _)| row)
        .find(|row| row.event_type == event.event_type && row.erased_at.is_none());
    Ok(row.map(|row| EventKey {
        source: row.source,
        sequence: row.sequence,
    }))
}

/// Reads the parameter `with`: `source/17`, or a number for an event of the same source.
fn parse_other(text: &str, event: &Event) -> Result<EventKey, Error> {
    let (source, number) = text.rsplit_once('/').unwrap_or((&event.source, text));
    let Ok(sequence) = number.trim_start_matches('#').parse() else {
        return Err(Error::NotFound("event"));
    };

    Ok(EventKey {
        source: source.to_owned(),
        sequence,
    })
}

/// Compares an event with the event in the parameter `with`, or else with the previous event of its
/// type.
pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let (mut event, body_bytes) = find(&context, MAX_BODY_BYTES).await?;
    context.state.schemes.mask_body(&mut event);

    let other = match context.query.get("with") {
        Some(text) => Some(parse_other(text, &event)?),
        None => previous(&context, &event).await?,
    };
    let result = match &other {
        Some(other) => {
            let (mut old, old_bytes) =
                find_one(&context, &other.source, other.sequence, MAX_BODY_BYTES).await?;
            context.state.schemes.mask_body(&mut old);

            let before = payload(&context, &old, old_bytes).await?;
            let after = payload(&context, &event, body_bytes).await?;
            differences(&context, &event, &old, compare_payloads(before, after))
        }
        None => html! { p { "There is no earlier event of this type." } },
    };

    let here = event_path(&event.source, event.sequence, "");
    let name = event_name(event.event_type.as_deref(), &event.method);
    let content = html! {
        (result)
        form.inputs method="get" action={ (here) "/compare" } {
            label {
                "Compare with event"
                input name="with" inputmode="numeric" placeholder=(event.sequence - 1) required
                    autocomplete="off";
            }
            button { "Compare" }
        }
    };
    Ok(detail(&context, (&label(&event), &here), &name, content))
}

/// Shows how the payloads and the headers differ.
fn differences(context: &RequestContext, event: &Event, old: &Event, payloads: Comparison) -> Html {
    let headers = compare(headers(context, old), headers(context, event));
    let different_fields = payloads.different.len() + headers.different.len();
    let same_fields = payloads.same.len() + headers.same.len();

    html! {
        p.about {
            (label(event)) " compared with "
            a href=(event_path(&old.source, old.sequence, "")) { (label(old)) }
            " (" (time_apart(event, old)) "): "
            strong { (counted(different_fields as i64, "difference")) } ", "
            (counted(same_fields as i64, "field")) " the same"
        }
        h2 { "Payload" } (table(&payloads))
        h2 { "Headers" } (table(&headers))
    }
}

fn label(event: &Event) -> String {
    format!("{}/{}", event.source, event.sequence)
}

fn time_apart(event: &Event, old: &Event) -> String {
    let seconds = (event.received_at - old.received_at).as_seconds_f64();
    let direction = if seconds < 0.0 { "later" } else { "earlier" };
    format!("{} {direction}", duration(seconds.abs()))
}

fn truncate(value: &str) -> String {
    match value.char_indices().nth(MAX_VALUE_CHARS) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}

fn difference_row(Difference { name, old, new }: &Difference) -> Html {
    html! { tr {
        td { @match (old, new) {
            (None, _) => span.sign.good title="added" { "+" },
            (_, None) => span.sign.bad title="removed" { "−" },
            _ => span.sign.wait title="changed" { "~" },
        } }
        td.wrap { code { (name) } }
        td.wrap data-l="before" { @if let Some(value) = old { code { (truncate(value)) } } }
        td.wrap data-l="after" { @if let Some(value) = new { code { (truncate(value)) } } }
    } }
}

fn table(comparison: &Comparison) -> Html {
    html! {
        @if comparison.is_partial { p.note {
            "This comparison is incomplete, because a payload has more than "
            (grouped(MAX_FIELDS as i64)) " fields, or a field with a very long path."
        } }
        @if comparison.different.is_empty() {
            @if !comparison.is_partial { p.quiet { "No differences." } }
        } @else { div.card.scroll { table.records.compared {
            thead {
                tr { th { span.sr { "Change" } } th { "Field" } th { "Before" } th { "After" } }
            }
            tbody { @for difference in comparison.different.iter().take(MAX_ROWS) {
                (difference_row(difference))
            } }
        } } }
        @if comparison.different.len() > MAX_ROWS {
            p.quiet { "Only the first " (MAX_ROWS) " differences are shown." }
        }
        @if !comparison.same.is_empty() { details {
            summary { "Show fields that are the same" }
            div.card.scroll { table.records { tbody {
                @for (name, value) in comparison.same.iter().take(MAX_ROWS) {
                    tr { td.wrap { code { (name) } } td.wrap { code { (truncate(value)) } } }
                }
            } } }
        } }
    }
}

/// Redirects from two events that were selected in the list to their comparison.
pub(crate) async fn pick(context: RequestContext) -> Result<Response, Error> {
    let mut ids = chosen_events(&context.query)?;
    // If both events have the same source, this puts the older one first.
    ids.sort();
    let [(old_source, old), (source, sequence)] = ids.as_slice() else {
        return Err(Error::invalid("select two events to compare"));
    };

    let with = if old_source == source {
        old.to_string()
    } else {
        format!("{old_source}/{old}")
    };

    let query = crate::http::Pairs::from_slice(&[("with", &with)]);
    let path = event_path(source, *sequence, "");
    Ok(Response::see_other(format!("{path}/compare?{query}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::body::read_json;

    fn fields(value: serde_json::Value) -> PayloadFields {
        let text = value.to_string();
        let json = read_json(text.as_bytes()).expect("JSON");

        let mut fields = PayloadFields::default();
        flatten("", json.root(), &mut fields);
        fields
    }

    fn row(name: &str, old: Option<&str>, new: Option<&str>) -> Difference {
        Difference {
            name: name.to_owned(),
            old: old.map(str::to_owned),
            new: new.map(str::to_owned),
        }
    }

    fn repeated_header(values: [&str; 2]) -> Vec<NamedValue> {
        let headers = values.map(|value| ("x-one".to_owned(), value.to_owned()));
        number_repeated_names(headers.into_iter())
    }

    #[test]
    fn differences_are_found_by_path() {
        let old = serde_json::json!({
            "data": {"amount": 1099, "coupon": "SPRING", "items": [{"id": 1}]}, "ok": true
        });
        let new = serde_json::json!({
            "data": {"amount": 2599, "refund": "re_18", "items": [{"id": 1}, {"id": 2}]},
            "ok": true
        });

        let comparison = compare_payloads(fields(old), fields(new));

        assert_eq!(
            comparison.different,
            [
                row("data.amount", Some("1099"), Some("2599")),
                row("data.refund", None, Some("\"re_18\"")),
                row("data.items[1].id", None, Some("2")),
                row("data.coupon", Some("\"SPRING\""), None),
            ]
        );
        assert_eq!(comparison.same.len(), 2);
    }

    #[test]
    fn fields_below_a_very_long_name_are_left_out_with_a_note() {
        let name = "n".repeat(30_000);
        let body = |n: u8| fields(serde_json::json!({&name: [n, n], "ok": true}));

        let comparison = compare_payloads(body(1), body(2));

        assert_eq!((comparison.different.len(), comparison.same.len()), (0, 1));
        let html = table(&comparison).into_string();
        assert!(html.contains("is incomplete") && !html.contains("No differences"));
    }

    #[test]
    fn field_beyond_the_limit_is_neither_added_nor_removed() {
        let body = |count: usize| fields(serde_json::json!({"a": vec![0; count], "z": 1}));

        for (old, new) in [(1, MAX_FIELDS), (MAX_FIELDS, 1)] {
            let comparison = compare_payloads(body(old), body(new));

            assert!(comparison.is_partial);
            assert!(comparison.different.iter().all(|field| field.name != "z"));
        }
    }

    #[test]
    fn repeated_headers_are_compared_one_by_one() {
        let comparison = compare(repeated_header(["1", "2"]), repeated_header(["1", "3"]));

        assert_eq!(
            comparison.different,
            [row("x-one (2)", Some("2"), Some("3"))]
        );
    }
}
