//! The results that forwarders (`hooksctl forward`) have reported for an event, and the requests to
//! replay an event to a forwarder.

use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    FORWARD_RESULTS = include_str!("forward_results.sql");
    OWN_RESULTS = include_str!("own_results.sql");

    /// The newest request to replay an event to one of the user's own forwarders. A forwarder is
    /// their own if its token belongs to `$user_id`, or has no owner and is in `$built_in_tokens`.
    NEWEST_FORWARD_REQUEST =
        "select request.token_id, request.target, request.requested_at,
             extract(epoch from now() - request.requested_at)::float8 as age_seconds
         from hooks_relay.replay_requests as request
         join hooks_relay.tokens as token on token.id = request.token_id
         where request.source = $source and request.sequence = $sequence
             and (token.owner_id = $user_id
                 or token.owner_id is null and token.name = any($built_in_tokens::text[]))
         order by request.number desc
         limit 1";
}

/// What a forwarder has reported about one of its requests. The relay can't verify it.
#[derive(Debug, FromRow)]
pub struct ReportedResult {
    pub reported_at: OffsetDateTime,
    pub token_id: Uuid,
    pub token_name: String,
    pub owner_id: Option<Uuid>,
    pub owner_email: Option<String>,
    /// The scheme, host and port to which it has sent the event.
    pub target: String,
    pub is_replay: bool,
    pub is_signed: bool,
    pub duration_ms: i32,
    pub status: Option<i32>,
    /// The name of a `ForwardError`. It is text, because a later release may add new names.
    pub error: Option<String>,
    pub response: Option<String>,
}

impl ReportedResult {
    pub fn is_success(&self) -> bool {
        is_success(self.status)
    }
}

/// An event, with the newest result from the caller's own forwarders.
#[derive(Debug, FromRow)]
pub struct OwnResult {
    pub source: String,
    pub sequence: i64,
    /// How long the forwarder's request took. None if no forwarder has reported a result.
    pub duration_ms: Option<i32>,
    pub status: Option<i32>,
    pub error: Option<String>,
}

/// Whether a reported status means that the handler has accepted the event.
pub fn is_success(status: Option<i32>) -> bool {
    status.is_some_and(|status| (200..300).contains(&status))
}

/// A click on "Replay to my laptop".
#[derive(Debug, FromRow)]
pub struct ForwardRequest {
    pub token_id: Uuid,
    pub target: String,
    pub requested_at: OffsetDateTime,
    pub age_seconds: f64,
}

pub(crate) async fn results(
    db: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Vec<ReportedResult>, StoreError> {
    Ok(db
        .list(query!(FORWARD_RESULTS { source, sequence }))
        .await?)
}

/// Looks up the results of a user's own forwarders for these events. Events whose source has a
/// subscription are left out.
pub(crate) async fn own_results(
    db: &Connection,
    events: &[(&str, i64)],
    user_id: Option<Uuid>,
    built_in_tokens: &[&str],
) -> Result<Vec<OwnResult>, StoreError> {
    if events.is_empty() {
        return Ok(Vec::new());
    }

    let (sources, sequences): (Vec<&str>, Vec<i64>) = events.iter().copied().unzip();
    let query = query!(OWN_RESULTS {
        sources,
        sequences,
        user_id,
        built_in_tokens
    });
    Ok(db.list(query).await?)
}

pub(crate) async fn newest_request(
    db: &Connection,
    source: &str,
    sequence: i64,
    user_id: Option<Uuid>,
    built_in_tokens: &[&str],
) -> Result<Option<ForwardRequest>, StoreError> {
    let query = query!(NEWEST_FORWARD_REQUEST {
        source,
        sequence,
        user_id,
        built_in_tokens
    });
    Ok(db.find(query).await?)
}
