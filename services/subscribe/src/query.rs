//! Query parameters of the routes, and the link to the next page of a list.

use hooks_filter::{Faults, Filter};
use std::fmt::Write as _;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use utoipa::{IntoParams, ToSchema};

/// Events per page. The descriptions of `limit` below repeat both numbers.
const DEFAULT_LIMIT: i64 = 50;
const MAX_LIMIT: i64 = 500;
/// Sources per stream. Each has a listener and a cursor in every message. An error and the API's description repeat the
/// number.
const MAX_SOURCES: usize = 32;
const WHERE: &str = "where";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ToSchema)]
pub enum Order {
    #[schema(rename = "desc")]
    NewestFirst,
    #[schema(rename = "asc")]
    OldestFirst,
}

/// What a client wants listed. Sequences are exclusive bounds, times half-open.
#[derive(Debug, Clone, PartialEq, Eq, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// Only events after this sequence
    #[param(minimum = 0)]
    pub after: Option<i64>,
    /// Only events before this sequence
    #[param(minimum = 0)]
    pub before: Option<i64>,
    /// Received at or after
    pub from: Option<OffsetDateTime>,
    /// Received before
    pub to: Option<OffsetDateTime>,
    /// The provider's id
    pub delivery_id: Option<String>,
    /// The event's type
    #[param(rename = "type")]
    pub event_type: Option<String>,
    /// Events per page [default: 50]
    #[param(required = false, minimum = 1, maximum = 500)]
    pub limit: i64,
    /// Only events that match this filter. A page can then be short or empty and still have a `next`
    #[param(rename = "where", value_type = Option<String>)]
    pub filter: Option<Filter>,
    /// `desc` (the default) is newest first
    #[param(required = false, inline)]
    pub order: Order,
}

/// An invalid parameter. The client sees this text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    #[error("{name}: {reason}")]
    Parameter { name: String, reason: &'static str },
    #[error(transparent)]
    Filter(#[from] Faults),
}

impl ListQuery {
    /// Parses the decoded pairs of a query string. Rejects unknown names, because a misspelt filter would list all
    /// events.
    pub fn parse(pairs: &[(String, String)]) -> Result<Self, QueryError> {
        let mut query = Self {
            after: None,
            before: None,
            from: None,
            to: None,
            delivery_id: None,
            event_type: None,
            filter: None,
            limit: DEFAULT_LIMIT,
            order: Order::NewestFirst,
        };
        for (name, value) in pairs.iter().filter(|(_, value)| !value.is_empty()) {
            if name == WHERE {
                query.filter = Some(Filter::read(value)?);
                continue;
            }
            query.set(name, value).map_err(|reason| QueryError::Parameter {
                name: name.chars().filter(|c| !c.is_control()).take(40).collect(),
                reason,
            })?;
        }
        Ok(query)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), &'static str> {
        match name {
            "after" => self.after = Some(sequence(value)?),
            "before" => self.before = Some(sequence(value)?),
            "from" => self.from = Some(timestamp(value)?),
            "to" => self.to = Some(timestamp(value)?),
            "delivery_id" => self.delivery_id = Some(text(value)?),
            "type" => self.event_type = Some(text(value)?),
            "limit" => self.limit = limit(value)?,
            "order" => self.order = order(value)?,
            _ => return Err("is not a parameter of this route"),
        }
        Ok(())
    }

    /// The path of the page that continues after `sequence`.
    pub fn next(&self, source: &str, sequence: i64) -> String {
        let mut link = format!("/subscribe/{source}/events?limit={}", self.limit);
        let (after, before) = match self.order {
            Order::NewestFirst => (self.after, Some(sequence)),
            Order::OldestFirst => (Some(sequence), self.before),
        };
        if self.order == Order::OldestFirst {
            link.push_str("&order=asc");
        }
        for (name, bound) in [("after", after), ("before", before)] {
            if let Some(bound) = bound {
                let _ = write!(link, "&{name}={bound}");
            }
        }
        for (name, bound) in [("from", self.from), ("to", self.to)] {
            if let Some(Ok(bound)) = bound.map(|bound| bound.format(&Rfc3339)) {
                let _ = write!(link, "&{name}={}", escape(&bound));
            }
        }
        let filter = self.filter.as_ref().map(Filter::as_str);
        let texts = [
            ("delivery_id", self.delivery_id.as_deref()),
            ("type", self.event_type.as_deref()),
            (WHERE, filter),
        ];
        for (name, text) in texts {
            if let Some(text) = text {
                let _ = write!(link, "&{name}={}", escape(text));
            }
        }
        link
    }
}

/// The filter of a request: from the query, else from the header, for filters that are too long for a URL.
pub fn filter(pairs: &[(String, String)], header: Option<&[u8]>) -> Result<Option<Filter>, QueryError> {
    let in_query = pairs.iter().find(|(name, value)| name == WHERE && !value.is_empty());
    let text = match (in_query, header) {
        (Some((_, text)), _) => text,
        (None, Some(header)) => std::str::from_utf8(header).map_err(|_| QueryError::Parameter {
            name: "X-Hooks-Where".to_owned(),
            reason: "is not UTF-8: write other characters than ASCII as \\u00e4",
        })?,
        (None, None) => return Ok(None),
    };
    Ok(Some(Filter::read(text)?))
}

/// The sources of a stream, without duplicates.
pub fn sources(pairs: &[(String, String)]) -> Result<Vec<String>, QueryError> {
    let mut sources: Vec<String> = Vec::new();
    for (_, source) in pairs.iter().filter(|(name, _)| name == "source") {
        if !sources.contains(source) {
            sources.push(source.clone());
        }
        if sources.len() > MAX_SOURCES {
            let reason = "occurs more than 32 times: open another stream for the other sources";
            return Err(QueryError::Parameter { name: "source".to_owned(), reason });
        }
    }
    Ok(sources)
}

/// Whether the client asks for notices on its stream.
pub fn wants_notices(pairs: &[(String, String)]) -> Result<bool, QueryError> {
    match pairs.iter().find(|(name, _)| name == "notices").map(|(_, value)| value.as_str()) {
        Some("1") => Ok(true),
        None | Some("" | "0") => Ok(false),
        Some(_) => {
            Err(QueryError::Parameter { name: "notices".to_owned(), reason: "is neither `1` nor `0`" })
        }
    }
}

fn sequence(value: &str) -> Result<i64, &'static str> {
    value.parse().ok().filter(|n| *n >= 0).ok_or("is not a sequence number")
}

fn timestamp(value: &str) -> Result<OffsetDateTime, &'static str> {
    let at = OffsetDateTime::parse(value, &Rfc3339)
        .map_err(|_| "is not a time: write one such as 2026-05-09T14:00:00Z")?
        .checked_to_offset(time::UtcOffset::UTC);
    at.filter(|at| (1970..=9999).contains(&at.year())).ok_or("lies outside the years 1970 to 9999")
}

fn text(value: &str) -> Result<String, &'static str> {
    if value.contains('\0') { Err("contains a NUL character") } else { Ok(value.to_owned()) }
}

fn limit(value: &str) -> Result<i64, &'static str> {
    value.parse().ok().filter(|n| (1..=MAX_LIMIT).contains(n)).ok_or("is not a number from 1 to 500")
}

fn order(value: &str) -> Result<Order, &'static str> {
    match value {
        "asc" => Ok(Order::OldestFirst),
        "desc" => Ok(Order::NewestFirst),
        _ => Err("is neither `asc` nor `desc`"),
    }
}

/// Percent-encodes all but the unreserved characters of RFC 3986.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            out.push(byte as char);
        } else {
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(pairs: &[(&str, &str)]) -> Result<ListQuery, String> {
        let pairs: Vec<_> = pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        ListQuery::parse(&pairs).map_err(|error| error.to_string())
    }

    #[test]
    fn next_link_keeps_the_filters() {
        let query =
            parse(&[("order", "asc"), ("type", "a b&c"), ("limit", "3"), ("before", "90")]).expect("ok");
        assert_eq!(
            query.next("render", 7),
            "/subscribe/render/events?limit=3&order=asc&after=7&before=90&type=a%20b%26c"
        );
        let query = parse(&[("from", "2026-05-09T14:00:00+02:00"), ("after", "5")]).expect("ok");
        assert_eq!(
            query.next("render", 7),
            "/subscribe/render/events?limit=50&after=5&before=7&from=2026-05-09T12%3A00%3A00Z"
        );
    }

    #[test]
    fn time_that_is_beyond_the_year_9999_in_utc_is_rejected() {
        assert!(parse(&[("to", "9999-12-31T23:59:59-01:00")]).is_err());
    }

    #[test]
    fn errors_name_the_parameter() {
        assert_eq!(parse(&[("limit", "0")]), Err("limit: is not a number from 1 to 500".to_owned()));
        assert_eq!(
            parse(&[("delivery-id", "x")]),
            Err("delivery-id: is not a parameter of this route".to_owned())
        );
        assert!(parse(&[("after", "-1")]).is_err() && parse(&[("to", "yesterday")]).is_err());
        assert_eq!(parse(&[("after", "")]).map(|q| q.after), Ok(None));
    }
}
