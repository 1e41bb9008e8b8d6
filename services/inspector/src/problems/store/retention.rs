//! Reads what maintenance and the services have recorded about retention.

use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use time::OffsetDateTime;

hooks_postgres::statements! {
    LAST_RUN =
        "select own_time, set_at,
             coalesce(kept_events, 0) as kept_events, coalesce(kept_bytes, 0) as kept_bytes,
             coalesce(kept_for, '{}') as kept_for
         from hooks_relay.retention_clock
         left join hooks_relay.last_maintenance on true";
    KEEPERS =
        "select id, name from hooks_relay.subscriptions
         where id = any($ids::text[]) and deleted_at is null
         order by name";
    AMBIGUOUS_PERIODS =
        "select source, key, written from hooks_relay.ambiguous_periods
         order by source nulls first, key";
}

/// Why data stays longer than its retention says.
#[derive(Debug)]
pub struct RetentionFacts {
    pub last_run: LastRun,
    /// The subscriptions of [`LastRun::kept_for`] that still exist.
    pub keepers: Vec<Keeper>,
    pub ambiguous: Vec<AmbiguousPeriod>,
}

/// What maintenance has recorded in its last run.
#[derive(Debug, FromRow)]
pub struct LastRun {
    /// The time by which it has deleted.
    pub own_time: OffsetDateTime,
    /// The database's time in that run.
    pub set_at: OffsetDateTime,
    pub kept_events: i64,
    pub kept_bytes: i64,
    /// The subscriptions that needed the kept events.
    kept_for: Vec<SubscriptionId>,
}

/// A subscription that keeps expired events.
#[derive(Debug, FromRow)]
pub struct Keeper {
    pub id: SubscriptionId,
    pub name: String,
}

/// A setting such as `retention: 6m`.
#[derive(Debug, FromRow)]
pub struct AmbiguousPeriod {
    /// None if the key belongs to no source.
    pub source: Option<String>,
    pub key: String,
    pub written: String,
}

pub(crate) async fn read(db: &Connection) -> Result<RetentionFacts, StoreError> {
    let last_run: LastRun = db.one(query!(LAST_RUN)).await?;

    let mut keepers = Vec::new();
    if !last_run.kept_for.is_empty() {
        let ids = &last_run.kept_for;
        keepers = db.list(query!(KEEPERS { ids })).await?;
    }

    Ok(RetentionFacts {
        last_run,
        keepers,
        ambiguous: db.list(query!(AMBIGUOUS_PERIODS)).await?,
    })
}
