//! The heads of sources, their handshakes, and the locations of their credentials.

use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::timing::day::Day;
use hooks_ingest_api::HANDSHAKE_WINDOW;
use hooks_inspector_api::sources::{Handshake, UnsentEvents};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use hooks_verify::Locations;
use std::collections::BTreeMap;
use time::OffsetDateTime;

hooks_postgres::statements! {
    HEADS = include_str!("sources_heads.sql");
    UNSENT_EVENTS = include_str!("unsent_events.sql");

    /// The days since `$first_day` on which any of `$sources` received its very first event.
    FIRST_DAYS =
        "select distinct day from hooks_relay.event_days
         where source = any($sources) and first_sequence = 1 and day >= $first_day";

    /// Which of `$sources` received their very first event on the given day, at or after `$since`.
    YOUNG =
        "select source from hooks_relay.events
         where source = any($sources) and sequence = 1 and received_at >= $day_start
             and received_at < $day_end
             and received_at >= $since::timestamptz";

    /// The newest handshakes of source `$source`.
    HANDSHAKES =
        "select at, kind, outcome from hooks_relay.handshakes where source = $source
         order by id desc limit 20";

    /// When the provider of source `$source` sent its secret in a handshake, and until when it may
    /// replace it.
    CAPTURED =
        "select captured_at, renewable_until from hooks_relay.captured_secrets where source = $source";

    /// Since when source `$source` accepts a first handshake, if it still waits for one.
    HANDSHAKE_OPENED =
        "select handshake_opened_at from hooks_relay.sources
         where name = $source and expects_handshake
             and not exists (select from hooks_relay.captured_secrets where source = $source)";

    LOCATIONS = "select name, credentials, scheme_headers from hooks_relay.sources";

    SOURCE_LOCATIONS =
        "select credentials, scheme_headers from hooks_relay.sources where name = $source";
}

/// The head of a source, which is its newest sequence, with figures about its activity.
#[derive(Debug, Clone, FromRow)]
pub struct SourceHead {
    pub source: String,
    pub sequence: i64,
    /// How many events it has ever had. Less than `sequence` after a restore or a failover.
    pub events: i64,
    /// The sequence of its newest event, or 0. Less than `sequence` until the first event after a
    /// restore.
    pub newest: i64,
    /// When its newest event was received. None if the source has no event yet.
    pub received_at: Option<OffsetDateTime>,
    /// The sequence of its newest event that was not sent by `hooksctl send`.
    pub provider_sequence: Option<i64>,
    pub provider_received_at: Option<OffsetDateTime>,
    pub listeners: i64,
    pub subscriptions: i64,
    /// Why the last request was rejected, such as `bad_signature`, if the source currently rejects
    /// requests.
    pub rejecting: Option<String>,
}

/// The heads of all sources, sorted by name.
pub(crate) async fn heads(db: &Connection) -> Result<Vec<SourceHead>, StoreError> {
    select_heads(db, None).await
}

/// The heads of all sources, or only of the one with this name.
pub(crate) async fn select_heads(
    db: &Connection,
    only: Option<&str>,
) -> Result<Vec<SourceHead>, StoreError> {
    Ok(db.list(query!(HEADS { source: only })).await?)
}

/// The stored events to offer to a source's first subscription. Old alerts are never offered.
pub(crate) async fn unsent_events(
    db: &Connection,
    source: &str,
) -> Result<Option<UnsentEvents>, StoreError> {
    if source == SYSTEM_SOURCE {
        return Ok(None);
    }
    Ok(db.find(query!(UNSENT_EVENTS { source })).await?)
}

/// Which of these sources received their very first event at or after `since`.
///
/// It reads at most one day for each source, however long ago `since` is.
pub(crate) async fn young(
    db: &Connection,
    sources: &[String],
    since: OffsetDateTime,
) -> Result<Vec<String>, StoreError> {
    if sources.is_empty() {
        return Ok(Vec::new());
    }

    let first_day = Day::containing(since).0;
    let days: Vec<Day> = db.column(query!(FIRST_DAYS { sources, first_day })).await?;

    let mut young_sources = Vec::new();
    for day in days {
        let day_start = day.start();
        let day_end = day.end();
        let query = query!(YOUNG {
            sources,
            day_start,
            day_end,
            since
        });
        young_sources.extend(db.column::<String>(query).await?);
    }
    Ok(young_sources)
}

/// The newest handshakes of a source.
pub(crate) async fn handshakes(
    db: &Connection,
    source: &str,
) -> Result<Vec<Handshake>, StoreError> {
    Ok(db.list(query!(HANDSHAKES { source })).await?)
}

/// Information about a secret that a provider sent in a handshake. Never the secret itself.
#[derive(Debug, FromRow)]
pub struct CapturedSecret {
    pub captured_at: OffsetDateTime,
    /// Until this time, another handshake may replace the secret.
    pub renewable_until: Option<OffsetDateTime>,
}

/// Information about the secret that a source's provider sent.
pub(crate) async fn captured_secret(
    db: &Connection,
    source: &str,
) -> Result<Option<CapturedSecret>, StoreError> {
    Ok(db.find(query!(CAPTURED { source })).await?)
}

/// Until when the source accepts its first handshake. None if it does not wait for one.
pub(crate) async fn first_handshake_until(
    db: &Connection,
    source: &str,
) -> Result<Option<OffsetDateTime>, StoreError> {
    let query = query!(HANDSHAKE_OPENED { source });
    let opened_at: Option<OffsetDateTime> = db.find_value(query).await?;
    Ok(opened_at.map(|at| at + HANDSHAKE_WINDOW))
}

/// Where each source has or had its credentials.
pub(crate) async fn locations(db: &Connection) -> Result<BTreeMap<String, Locations>, StoreError> {
    let read = |row: &tokio_postgres::Row| Ok((row.try_get("name")?, read_locations(row)?));
    db.rows(query!(LOCATIONS)).await?.iter().map(read).collect()
}

/// Like [`locations`], for one source. Empty if the source has no row.
pub(crate) async fn source_locations(
    db: &Connection,
    source: &str,
) -> Result<Locations, StoreError> {
    match db.row(query!(SOURCE_LOCATIONS { source })).await? {
        Some(row) => read_locations(&row),
        None => Ok(Locations::default()),
    }
}

fn read_locations(row: &tokio_postgres::Row) -> Result<Locations, StoreError> {
    Ok(Locations {
        credentials: row.try_get("credentials")?,
        scheme_headers: row.try_get("scheme_headers")?,
    })
}
