//! Connected listeners and running processes.

use hooks_inspector_api::overview::Process;
use hooks_inspector_api::sources::Listener;
use hooks_postgres::{Connection, StoreError, query};
use time::OffsetDateTime;

hooks_postgres::statements! {
    LISTENERS = include_str!("listeners.sql");

    /// A sample that counted listeners of a source within a minute of a time.
    SAMPLED =
        "select at from hooks_relay.samples
         where series = 'listeners' and subject = $source and value > 0
             and at between $at::timestamptz - interval '1 minute'
                 and $at::timestamptz + interval '1 minute'
         limit 1";

    /// The processes that have reported within the last hour. Each does so every ten seconds.
    PROCESSES =
        "select id, service, version, config_hash, started_at, seen_at,
             seen_at > now() - interval '30 seconds' as alive
         from hooks_relay.service_instances
         where seen_at > now() - interval '1 hour'
         order by service, started_at
         limit 500";
}

/// The listeners that are connected now, of one source or all.
pub(crate) async fn listeners(
    db: &Connection,
    source: Option<&str>,
) -> Result<Vec<Listener>, StoreError> {
    Ok(db.list(query!(LISTENERS { source })).await?)
}

/// Whether the source had a listener around that time. Samples miss short connections, and old
/// samples are deleted.
pub(crate) async fn had_listener(
    db: &Connection,
    source: &str,
    at: OffsetDateTime,
) -> Result<bool, StoreError> {
    let sample = db.row(query!(SAMPLED { source, at })).await?;
    Ok(sample.is_some())
}

/// The processes of all services that have reported within the last hour.
pub(crate) async fn processes(db: &Connection) -> Result<Vec<Process>, StoreError> {
    Ok(db.list(query!(PROCESSES)).await?)
}
