//! Runs maintenance in the background of a push-worker: at startup, after a reload, and every
//! `push.maintenance_every`. A worker whose database role doesn't own the tables leaves maintenance
//! to the separate process (`standalone.rs`).

use super::error::Error;
use super::report::MaintenanceReport;
use super::run::{RunResult, open, run_once};
use super::settings::MaintenanceSettings;
use crate::config::PushConfig;
use hooks_core::service::StartError;
use hooks_postgres::DatabaseTarget;
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::restarting;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The name of the condition in `/readyz`.
pub const CONDITION: &str = "maintenance";

/// The pause after a failed run, for example while the database has not been migrated yet.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Where, how and how often maintenance runs. A reload replaces it.
#[derive(Debug)]
pub struct MaintenanceSchedule {
    pub(super) target: DatabaseTarget,
    /// Whether `target` is `HOOKS_MAINTENANCE_DATABASE_URL`, so that its role is meant to own the
    /// tables.
    has_own_url: bool,
    pub(super) settings: MaintenanceSettings,
}

impl MaintenanceSchedule {
    /// Reads the schedule from the configuration.
    ///
    /// # Errors
    /// If the maintenance URL is invalid.
    pub fn new(config: &PushConfig) -> Result<Self, StartError> {
        Ok(Self {
            target: target(config)?,
            has_own_url: config.maintenance_url.is_some(),
            settings: MaintenanceSettings::from(config),
        })
    }

    /// Runs maintenance once, on a new connection.
    pub(super) async fn run(&self) -> Result<RunResult, Error> {
        let connection = open(&self.target).await?;
        run_once(&connection, &self.settings).await
    }

    /// Returns the pause after a run. It is short if hooks.yaml and the services disagreed about a
    /// retention, because that usually means that the services are being reloaded.
    pub(super) fn pause_after(&self, report: &MaintenanceReport) -> Duration {
        if report.has_conflicts {
            self.retry_interval()
        } else {
            self.interval()
        }
    }

    /// Returns the usual time between runs.
    pub(super) fn interval(&self) -> Duration {
        self.settings.interval
    }

    /// Returns the pause after a failure.
    pub(super) fn retry_interval(&self) -> Duration {
        RETRY_INTERVAL.min(self.interval())
    }
}

/// Runs maintenance until shutdown. If the role in `HOOKS_MAINTENANCE_DATABASE_URL` lacks
/// permissions, `/readyz` mentions that but stays ready, because the push-worker itself still
/// works.
pub fn spawn(
    mut schedules: watch::Receiver<Arc<MaintenanceSchedule>>,
    readiness: Readiness,
    shutdown: CancellationToken,
) -> tokio::task::JoinHandle<()> {
    tokio::spawn(restarting("maintenance", async move || {
        let mut is_first_run = true;
        loop {
            let schedule = schedules.borrow_and_update().clone();
            let result = schedule.run().await;

            if is_first_run && let Err(error @ Error::NotOwner { .. }) = &result {
                log_not_owner(&schedule, error);
            }
            is_first_run = false;

            let pause = publish_result(&schedule, &readiness, result);
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                Ok(()) = schedules.changed() => {}
                () = shutdown.cancelled() => return,
            }
        }
    }))
}

fn log_not_owner(schedule: &MaintenanceSchedule, error: &Error) {
    if schedule.has_own_url {
        log::warn!("maintenance is off: {error}");
    } else {
        log::info!("this worker leaves maintenance to `hooks-push-worker --maintain`");
    }
}

/// Shows the result of a run in the log and in `/readyz`. Returns the pause before the next run.
fn publish_result(
    schedule: &MaintenanceSchedule,
    readiness: &Readiness,
    result: Result<RunResult, Error>,
) -> Duration {
    match result {
        Ok(RunResult::Done(report)) => {
            readiness.note(CONDITION, None);
            log_report(&report);
            schedule.pause_after(&report)
        }
        Err(error @ Error::NotOwner { .. }) if schedule.has_own_url => {
            readiness.note(CONDITION, Some(format!("off: {error}")));
            schedule.interval()
        }
        // Another process is responsible for maintenance.
        Ok(RunResult::Busy) | Err(Error::NotOwner { .. }) => {
            readiness.note(CONDITION, None);
            schedule.interval()
        }
        Err(error) => {
            let pause = schedule.retry_interval();
            log::warn!(
                "maintenance failed and will be retried in {} seconds: {error}",
                pause.as_secs()
            );
            readiness.note(CONDITION, Some(format!("failed: {error}")));
            pause
        }
    }
}

/// Returns the database of `HOOKS_MAINTENANCE_DATABASE_URL`, or else the worker's database.
///
/// # Errors
/// If the URL is invalid.
pub fn target(config: &PushConfig) -> Result<DatabaseTarget, StartError> {
    let Some(url) = &config.maintenance_url else {
        return Ok(config.primary_target()?);
    };
    Ok(DatabaseTarget::parse(url)
        .map_err(|error| format!("HOOKS_MAINTENANCE_DATABASE_URL: {error}"))?)
}

pub(super) fn log_report(report: &MaintenanceReport) {
    if report.is_empty() {
        log::debug!("maintenance: nothing to do");
    } else {
        log::info!("maintenance: {report}");
    }
}
