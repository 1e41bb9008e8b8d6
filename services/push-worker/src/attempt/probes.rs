//! Probes receivers that are down, to notice their recovery before the next retry is due.
//!
//! # Invariant: probes are not attempts
//!
//! A probe asks whether a receiver is up again. It contains no event, doesn't count as an attempt,
//! and changes neither the subscription's health nor its window. Only one worker sends it, because
//! the column `probe_at` serves as a lease. If a probe succeeds and the previous probe failed, the
//! oldest pending delivery becomes due.

use crate::attempt::context::RequestContext;
use crate::attempt::request;
use crate::store::{self, Probe};
use hooks_postgres::StoreError;
use hooks_push_api::Outcome;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// How many probes a worker sends at the same time. If more are due, the longest overdue probe goes
/// first.
const CONCURRENCY: usize = 64;
/// How often to look for due probes.
const INTERVAL: Duration = Duration::from_secs(1);

/// Sends due probes until shutdown.
pub async fn run(context: Arc<RequestContext>, shutdown: CancellationToken) {
    let mut open_probes = JoinSet::new();
    loop {
        // Remove the probes that have ended.
        while open_probes.try_join_next().is_some() {}

        match start(&context, CONCURRENCY - open_probes.len()).await {
            Ok(probes) => {
                for probe in probes {
                    open_probes.spawn(send(context.clone(), probe));
                }
            }
            Err(error) => log::debug!("cannot look for due probes: {error}"),
        }

        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn start(context: &RequestContext, limit: usize) -> Result<Vec<Probe>, StoreError> {
    let connection = context.pool.get().await?;
    let config = context.config.current();

    let probes = store::start_probes(
        &connection,
        limit,
        config.push.lease,
        &config.paused_sources,
    )
    .await?;
    Ok(probes)
}

async fn send(context: Arc<RequestContext>, probe: Probe) {
    let subscription = probe.subscription.id.as_str();
    match try_send(&context, &probe).await {
        Ok(true) => {
            log::info!(subscription; "the receiver responds again, retrying its oldest delivery")
        }
        Ok(false) => {}
        Err(error) => log::warn!(subscription; "cannot store the result of a probe: {error}"),
    }
}

/// Sends a probe and stores its result. Returns true if the receiver has recovered, and a delivery
/// was made due early as a result.
async fn try_send(context: &RequestContext, probe: &Probe) -> Result<bool, StoreError> {
    let subscription = context.prepare(&probe.subscription);

    let result = request::probe(&context.network, &subscription).await;
    let has_failed = match result.outcome {
        // No request was sent, so nothing new is known.
        Outcome::NotAllowed | Outcome::Unsendable => probe.follows_failure,
        _ => result.is_receiver_down(),
    };

    let connection = context.pool.get().await?;
    Ok(store::finish_probe(&connection, probe, has_failed, result.retry_after).await?)
}
