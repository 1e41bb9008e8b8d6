//! Regularly updates the readiness condition `protocol` (invariant "outdated workers do nothing")
//! and the metrics about lag, failing subscriptions and maintenance. A metric that cannot be
//! measured is removed, because its old value would look healthy.

use crate::metrics::{LaggingLabels, Metrics, SubscriptionLabel};
use crate::store::{self, FailingSubscription, Lag, LastMaintenance};
use hooks_postgres::Pool;
use hooks_telemetry::readiness::Readiness;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// The name of the readiness condition that holds while the database accepts this worker's version
/// of the claim protocol.
pub const PROTOCOL: &str = "protocol";

/// The time between updates.
const INTERVAL: Duration = Duration::from_secs(10);
/// The time between updates while the database cannot be read.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Updates the status until shutdown.
pub async fn run(
    pool: Pool,
    worker_protocol: i32,
    metrics: Metrics,
    readiness: Readiness,
    shutdown: CancellationToken,
) {
    loop {
        let is_updated = update(&pool, worker_protocol, &metrics, &readiness).await;
        if !is_updated {
            set_lag(&metrics, None);
            set_maintenance(&metrics, None);
            set_failing(&metrics, Vec::new());
        }

        let pause = if is_updated { INTERVAL } else { RETRY_INTERVAL };
        tokio::select! {
            () = sleep(pause) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

/// Updates the condition and the metrics once. Returns false if the database cannot be read.
async fn update(
    pool: &Pool,
    worker_protocol: i32,
    metrics: &Metrics,
    readiness: &Readiness,
) -> bool {
    let Ok(connection) = pool.get().await else {
        return false;
    };

    match store::protocol(&connection).await {
        Ok(required) if required > worker_protocol => {
            let message = format!(
                "this worker uses claim protocol {worker_protocol}, but the database needs \
                 {required}, so it claims nothing; start a newer build"
            );
            readiness.fail(PROTOCOL, message);
        }
        Ok(_) => readiness.pass(PROTOCOL),
        Err(error) => {
            log::debug!(
                "cannot read the claim protocol: {}",
                hooks_postgres::describe(&error)
            );
            return false;
        }
    }

    let lags = store::lag(&connection).await.inspect_err(warn);
    set_lag(metrics, lags.ok().as_deref());

    let maintenance = store::last_maintenance(&connection).await.inspect_err(warn);
    set_maintenance(metrics, maintenance.ok());

    let failing = store::list_longest_failing(&connection)
        .await
        .inspect_err(warn);
    set_failing(metrics, failing.unwrap_or_default());

    true
}

fn warn(error: &tokio_postgres::Error) {
    log::warn!(
        "cannot measure some metrics: {}",
        hooks_postgres::describe(error)
    );
}

/// Replaces the metrics about lag, or removes them if `worst_lags` is None.
fn set_lag(metrics: &Metrics, worst_lags: Option<&[Lag]>) {
    // Every row has the sums over all subscriptions.
    let all_events = worst_lags.map(|lags| lags.first().map_or(0, |lag| lag.all_events));
    let all_claimable = worst_lags.map(|lags| lags.first().map_or(0, |lag| lag.all_claimable));
    metrics.pending_events.set(all_events);
    metrics.claimable_deliveries.set(all_claimable);

    metrics.lag_events.clear();
    metrics.lag_seconds.clear();
    metrics.lagging.clear();

    for lag in worst_lags.unwrap_or_default() {
        let label = SubscriptionLabel::new(lag.name.clone());
        metrics.lag_events.get_or_create(&label).set(lag.events);
        metrics.lag_seconds.get_or_create(&label).set(lag.seconds);

        if let Some(cause) = lag.limited_by {
            let labels = LaggingLabels {
                subscription: label.subscription,
                limited_by: cause.as_str(),
            };
            metrics.lagging.get_or_create(&labels).set(1);
        }
    }
}

fn set_failing(metrics: &Metrics, subscriptions: Vec<FailingSubscription>) {
    metrics.failing_seconds.clear();
    for FailingSubscription { name, seconds } in subscriptions {
        let label = SubscriptionLabel::new(name);
        metrics.failing_seconds.get_or_create(&label).set(seconds);
    }
}

fn set_maintenance(metrics: &Metrics, last: Option<LastMaintenance>) {
    metrics
        .maintenance_completed_timestamp_seconds
        .set(last.map(|last| last.completed_at));
    metrics
        .maintenance_deadline_timestamp_seconds
        .set(last.map(|last| last.late_at));
}
