//! Rejected requests. Ingest masks credentials before it stores them.

use hooks_core::event::decode_headers;
use hooks_inspector_api::sources::{RejectedRequest, Source};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use hooks_verify::{Header, SignatureCheck};

hooks_postgres::statements! {
    /// A page of rejected requests, newest first. A condition whose parameter is null does not
    /// apply.
    LIST =
        "select id, source, at, verdict, status, certain, reasons, method, body_bytes
         from hooks_relay.rejected_requests
         where ($source::text is null or source = $source)
             and ($verdict::text is null or verdict = $verdict)
             and ($before::bigint is null or id < $before)
         order by id desc
         limit 100";

    CAUSES = include_str!("rejected_causes.sql");
    NEWEST_UNEXPECTED = include_str!("rejected_unexpected.sql");

    /// How many requests `$source` has rejected within a day. Null means all sources.
    COUNT_OF_DAY =
        "select coalesce(sum(requests), 0)::bigint as count
         from hooks_relay.rejections_since(now() - interval '1 day')
         where $source::text is null or source = $source";

    /// One rejected request of a source. If `$id` is null, the newest one.
    SHOW =
        "select id, source, at, verdict, status, certain, reasons, method, target, headers,
             host(remote_addr) as remote_addr, body, body_bytes
         from hooks_relay.rejected_requests
         where source = $source and ($id::bigint is null or id = $id)
         order by id desc limit 1";
}

/// What a rejected request contained.
#[derive(Debug)]
pub struct RequestContent {
    pub target: Vec<u8>,
    pub headers: Vec<Header>,
    pub remote_addr: Option<String>,
    /// The stored part of the body.
    pub body: Vec<u8>,
}

/// How many rejected requests ingest stores for a source. A page has as many rows.
pub const MAX_STORED: i64 = 100;

/// Lists the rejected requests of one source or of all, newest first. `before` is the last id of
/// the previous page.
pub(crate) async fn list(
    db: &Connection,
    source: Option<&str>,
    verdict: Option<&str>,
    before: Option<i64>,
) -> Result<Vec<RejectedRequest>, StoreError> {
    Ok(db
        .list(query!(LIST {
            source,
            verdict,
            before
        }))
        .await?)
}

/// A group of a source's stored requests that were rejected with the same *verdict*, such as
/// `bad_signature`.
#[derive(Debug, FromRow)]
pub struct RejectionCause {
    #[from_row(flatten)]
    pub newest: RejectedRequest,
    /// How many requests the group has.
    pub samples: i64,
}

/// Lists the causes of one source or of all, the most recent first. `before` is the id of the
/// newest request in the last row of the previous page.
pub(crate) async fn causes(
    db: &Connection,
    source: Option<&str>,
    before: Option<i64>,
) -> Result<Vec<RejectionCause>, StoreError> {
    Ok(db.list(query!(CAUSES { source, before })).await?)
}

/// The request with this id, or the newest one.
pub(crate) async fn show(
    db: &Connection,
    source: &str,
    id: Option<i64>,
) -> Result<Option<(RejectedRequest, RequestContent)>, StoreError> {
    let rows = db.rows(query!(SHOW { source, id })).await?;
    let Some(row) = rows.first() else {
        return Ok(None);
    };

    let request = RequestContent {
        target: row.try_get("target")?,
        headers: decode_headers(row.try_get("headers")?),
        remote_addr: row.try_get("remote_addr")?,
        body: row.try_get("body")?,
    };
    Ok(Some((RejectedRequest::try_from_row(row)?, request)))
}

/// The newest rejected request, apart from sample events sent by `hooksctl send` and from the wrong
/// signatures with which some providers deliberately test a URL.
pub(crate) async fn newest_unexpected(
    db: &Connection,
    source: &Source,
) -> Result<Option<RejectedRequest>, StoreError> {
    let is_rejecting = source.rejecting.is_some();
    let window_seconds = SignatureCheck::WINDOW.as_secs_f64();

    let query = query!(NEWEST_UNEXPECTED {
        source: source.name,
        is_rejecting,
        window_seconds
    });
    Ok(db.find(query).await?)
}

/// Counts the requests that one source or all have rejected in the last 24 hours.
pub(crate) async fn count_of_day(db: &Connection, source: Option<&str>) -> Result<i64, StoreError> {
    Ok(db.value(query!(COUNT_OF_DAY { source })).await?)
}
