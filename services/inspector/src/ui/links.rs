//! The names and paths by which pages link to one another.

use crate::http::encode;

pub const SOURCES: (&str, &str) = ("Sources", "/sources");
pub const SUBSCRIPTIONS: (&str, &str) = ("Subscriptions", "/push");

/// The filters of the list of events. The pages of its events keep these parameters.
pub const EVENT_FILTERS: [&str; 6] = ["source", "q", "push", "last", "from", "until"];

/// The filters of a list of deliveries, and its page. The pages of its deliveries keep these parameters.
pub const DELIVERY_LIST: [&str; 8] = [
    "subscription",
    "source",
    "state",
    "cause",
    "last",
    "from",
    "until",
    "cursor",
];

/// The type, or what is known of the request.
pub fn event_name(event_type: Option<&str>, method: &str) -> String {
    event_type.map_or_else(|| format!("{method}, no type"), str::to_owned)
}

/// The path of an event's page. `query` keeps the filter of the list that led there.
pub fn event_path(source: &str, sequence: i64, query: &str) -> String {
    let mark = if query.is_empty() { "" } else { "?" };
    format!("/events/{}/{sequence}{mark}{query}", encode(source))
}
