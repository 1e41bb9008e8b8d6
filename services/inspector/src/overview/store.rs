//! SQL for the *first visit*, during which a new relay's home page shows setup steps. It stores
//! whether that phase has ended, and checks the per-minute samples for a connected listener.

use hooks_postgres::{Connection, StoreError, query};

hooks_postgres::statements! {
    FIRST_VISIT_END = "select ended_at from hooks_relay.first_visit";
    END_FIRST_VISIT = "insert into hooks_relay.first_visit default values on conflict do nothing";

    /// Any per-minute sample in which one of `$sources` had a listener.
    SAMPLED_LISTENER =
        "select at from hooks_relay.samples
         where series = 'listeners' and subject = any($sources) and value > 0
         limit 1";

    /// Stores this minute's sample of the listeners of `$source` without waiting for the sampler.
    SAMPLE_LISTENERS =
        "insert into hooks_relay.samples (series, subject, at, value)
         values ('listeners', $source, date_trunc('minute', now()), $listeners::bigint)
         on conflict do nothing";
}

/// Whether the setup steps were finished or hidden.
pub(crate) async fn has_first_visit_ended(db: &Connection) -> Result<bool, StoreError> {
    Ok(db.row(query!(FIRST_VISIT_END)).await?.is_some())
}

pub(crate) async fn end_first_visit(db: &Connection) -> Result<(), StoreError> {
    db.run(query!(END_FIRST_VISIT)).await?;
    Ok(())
}

/// Records that a source has listeners now, because they may be gone before the next sample.
pub(crate) async fn sample_listeners(
    db: &Connection,
    source: &str,
    listeners: i64,
) -> Result<(), StoreError> {
    db.run(query!(SAMPLE_LISTENERS { source, listeners }))
        .await?;
    Ok(())
}

/// Whether a sample has counted a listener of one of these sources.
pub(crate) async fn has_had_listener(
    db: &Connection,
    sources: &[String],
) -> Result<bool, StoreError> {
    Ok(db
        .row(query!(SAMPLED_LISTENER { sources }))
        .await?
        .is_some())
}
