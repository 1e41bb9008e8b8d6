//! The probes of receivers that are down.

use super::claims::StoredSubscription;
use super::{Error, FINISH_PROBE, START_PROBES};
use hooks_core::db::{Connection, FromRow};
use std::time::Duration;
use time::OffsetDateTime;

/// A probe that this worker has started.
#[derive(Debug, FromRow)]
pub struct Probe {
    lease_until: OffsetDateTime,
    /// Whether the previous probe has failed.
    pub follows_failure: bool,
    #[from_row(flatten)]
    pub subscription: StoredSubscription,
}

pub async fn start_probes(
    connection: &Connection,
    limit: usize,
    lease: Duration,
    paused_sources: &[String],
) -> Result<Vec<Probe>, Error> {
    connection
        .list(
            START_PROBES,
            &[&(limit as i64), &lease.as_secs_f64(), &paused_sources],
        )
        .await
}

/// Returns whether it has brought a delivery forward.
pub async fn finish_probe(
    connection: &Connection,
    probe: &Probe,
    has_failed: bool,
    retry_after: Option<Duration>,
) -> Result<bool, Error> {
    let (id, is_back) = (&probe.subscription.id, probe.follows_failure && !has_failed);
    let wait = retry_after.unwrap_or_default().as_secs_f64();
    Ok(connection
        .run(
            FINISH_PROBE,
            &[id, &probe.lease_until, &has_failed, &is_back, &wait],
        )
        .await?
        > 0)
}
