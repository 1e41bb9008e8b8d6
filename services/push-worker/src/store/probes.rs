//! Starts and finishes the probes of receivers that are down (invariant "probes are not attempts").

use super::subscriptions::StoredSubscription;
use super::{Error, FINISH_PROBE, START_PROBES};
use hooks_postgres::{Connection, FromRow, query};
use std::time::Duration;
use time::OffsetDateTime;

/// A probe that this worker has started.
#[derive(Debug, FromRow)]
pub struct Probe {
    /// The end of the probe's lease, which also identifies the probe.
    lease_until: OffsetDateTime,
    /// Whether the previous probe has failed.
    pub follows_failure: bool,
    #[from_row(flatten)]
    pub subscription: StoredSubscription,
}

/// Claims at most `limit` probes that are due.
pub async fn start_probes(
    connection: &Connection,
    limit: usize,
    lease: Duration,
    paused_sources: &[String],
) -> Result<Vec<Probe>, Error> {
    connection
        .poll_list(query!(START_PROBES {
            max_probes: limit as i64,
            lease_seconds: lease.as_secs_f64(),
            paused_sources
        }))
        .await
}

/// Stores the result of a probe. Returns true if the receiver is back and a retry was brought
/// forward.
pub async fn finish_probe(
    connection: &Connection,
    probe: &Probe,
    has_failed: bool,
    retry_after: Option<Duration>,
) -> Result<bool, Error> {
    let is_receiver_back = probe.follows_failure && !has_failed;
    let retry_after_seconds = retry_after.unwrap_or_default().as_secs_f64();
    let query = query!(FINISH_PROBE {
        subscription_id: probe.subscription.id,
        lease_until: probe.lease_until,
        has_failed,
        is_receiver_back,
        retry_after_seconds
    });

    let changed_deliveries = connection.run(query).await?;
    Ok(changed_deliveries > 0)
}
