//! The names and paths by which pages link to one another.

use crate::http::encode;
use std::fmt::Display;

/// The name and path of the list of sources.
pub const SOURCES: (&str, &str) = ("Sources", "/sources");
/// The name and path of the list of subscriptions.
pub const SUBSCRIPTIONS: (&str, &str) = ("Subscriptions", "/subscriptions");

/// A path with a query, which may be empty.
pub fn with_query(path: &str, query: impl Display) -> String {
    format!("{path}?{query}").trim_end_matches('?').to_owned()
}

/// The path of the form for a new subscription to a source.
pub fn new_subscription_path(source: &str) -> String {
    format!("/subscriptions/new?source={}", encode(source))
}

/// Names an event by its type, or else by the method of its request.
pub fn event_name(event_type: Option<&str>, method: &str) -> String {
    match event_type {
        Some(event_type) => event_type.to_owned(),
        None => format!("{method}, no type"),
    }
}

/// The path of an event's page. `query` keeps the filter of the list that led there.
pub fn event_path(source: &str, sequence: i64, query: &str) -> String {
    with_query(&format!("/events/{}/{sequence}", encode(source)), query)
}

/// Reads the source and the sequence of an event as people write them: `demo/2` or `demo #2`.
pub fn parse_event_number(text: &str) -> Option<(&str, i64)> {
    let (source, sequence) = text.trim().split_once(['/', '#'])?;
    Some((source.trim_end(), sequence.parse().ok()?))
}
