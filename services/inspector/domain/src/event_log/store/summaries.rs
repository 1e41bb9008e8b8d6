//! Reads what is needed to describe events in a list.

use bytes::Bytes;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, StoreError, query};

hooks_postgres::statements! {
    READ = include_str!("summaries.sql");
}

/// An event to describe.
#[derive(Debug)]
pub struct SummaryRequest<'a> {
    /// Name of the source.
    pub source: &'a str,
    /// Number of the event within its source.
    pub sequence: i64,
    /// Whether its summary needs the headers and the body.
    pub with_body: bool,
}

/// The parts of an event from which its summary is made.
///
/// `headers` and `body` are empty if the body was not requested or is too large.
#[derive(Debug, FromRow)]
pub struct SummaryInput {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// HTTP method of the request.
    pub method: String,
    /// The headers in their stored encoding.
    pub headers: Vec<u8>,
    /// The body, which is empty if it was not read.
    #[from_row(from = "Vec<u8>")]
    pub body: Bytes,
}

/// Reads events of one day. Events that are no longer stored are left out.
///
/// # Errors
/// If a statement fails.
pub async fn read(
    db: &Connection,
    day: Day,
    events: &[SummaryRequest<'_>],
    max_body_bytes: i64,
) -> Result<Vec<SummaryInput>, StoreError> {
    let sources: Vec<&str> = events.iter().map(|event| event.source).collect();
    let sequences: Vec<i64> = events.iter().map(|event| event.sequence).collect();
    let with_body: Vec<bool> = events.iter().map(|event| event.with_body).collect();

    let inputs = db
        .list(query!(READ {
            sources,
            sequences,
            with_body,
            day_start: day.start(),
            day_end: day.end(),
            max_body_bytes
        }))
        .await?;
    Ok(inputs)
}
