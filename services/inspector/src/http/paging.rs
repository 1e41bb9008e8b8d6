//! Keyset pagination: `next` links contain an opaque cursor.

use super::RequestContext;
use super::error::Error;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_core::Timestamp;
use hooks_core::api::Page;
use serde::Serialize;
use serde::de::DeserializeOwned;
use time::OffsetDateTime;
use uuid::Uuid;

/// Rows per page, unless the query has a `limit`.
pub const DEFAULT_LIMIT: i64 = 100;

/// Decodes a cursor into its sort key.
pub fn decode<T: DeserializeOwned>(cursor: Option<&str>) -> Result<Option<T>, Error> {
    let Some(text) = cursor else { return Ok(None) };

    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| invalid_cursor())?;
    let key = serde_json::from_slice(&bytes).map_err(|_| invalid_cursor())?;
    Ok(Some(key))
}

/// The error for a cursor that the inspector did not write.
pub fn invalid_cursor() -> Error {
    Error::invalid("cursor: must come from a `next` link")
}

/// Encodes a sort key as a cursor.
pub fn encode<T: Serialize>(key: &T) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::to_vec(key).unwrap_or_default())
}

/// Builds a page from rows that were read with a limit of `limit + 1`. The extra row is dropped,
/// and only shows that there is a next page.
pub fn page<T, K: Serialize>(
    context: &RequestContext,
    mut rows: Vec<T>,
    limit: i64,
    key: impl Fn(&T) -> K,
) -> Page<T> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let has_more = rows.len() > limit;
    rows.truncate(limit);

    let next = match rows.last() {
        Some(last_row) if has_more => Some(link(context, &key(last_row))),
        _ => None,
    };
    Page { items: rows, next }
}

/// The link to the page that begins after this sort key.
pub fn link<K: Serialize>(context: &RequestContext, key: &K) -> String {
    let query = context.query.with("cursor", Some(&encode(key)));
    format!("{}?{query}", context.incoming.path)
}

/// The sort key of lists that are sorted by age: a row's Unix time in nanoseconds, and its id.
pub type AgeKey = (i128, Uuid);

pub fn by_age(at: Timestamp, id: Uuid) -> AgeKey {
    (at.0.unix_timestamp_nanos(), id)
}

/// Turns a result of [`by_age`] back into a time and an id.
pub fn parse_age(key: Option<AgeKey>) -> Result<Option<(OffsetDateTime, Uuid)>, Error> {
    let Some((nanos, id)) = key else {
        return Ok(None);
    };
    Ok(Some((parse_time(nanos)?, id)))
}

/// Reads the Unix time in a cursor. Rejects years that no row can have.
pub fn parse_time(nanos: i128) -> Result<OffsetDateTime, Error> {
    match OffsetDateTime::from_unix_timestamp_nanos(nanos) {
        Ok(at) if (1970..=9999).contains(&at.year()) => Ok(at),
        _ => Err(invalid_cursor()),
    }
}
