//! Runs maintenance in the background of a push-worker: at start, after a reload, and every
//! `push.maintenance_every`. Or once, instead of the worker.

use super::error::Error;
use super::report::Report;
use super::run::{RunResult, open, run_once};
use super::settings::Settings;
use hooks_core::Config;
use hooks_core::admin::Readiness;
use hooks_core::db::Target;
use hooks_core::service::{StartError, Task, TaskResult};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The name of the condition in `/readyz`.
pub const CONDITION: &str = "maintenance";

/// Used after a failure, and until the database is migrated.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Where, how and how often maintenance runs. A reload replaces it.
#[derive(Debug)]
pub struct Schedule {
    target: Target,
    settings: Settings,
    interval: Duration,
}

impl Schedule {
    /// # Errors
    /// If the maintenance URL is invalid.
    pub fn new(config: &Config) -> Result<Self, StartError> {
        Ok(Self {
            target: target(config)?,
            settings: Settings::from(config),
            interval: config.push.maintenance_every,
        })
    }
}

/// Runs until shutdown. If the role lacks permissions, `/readyz` mentions it but stays ready, because the push-worker
/// itself still works.
pub fn spawn(
    mut schedules: watch::Receiver<Arc<Schedule>>,
    readiness: Readiness,
    shutdown: CancellationToken,
) -> tokio::task::JoinHandle<()> {
    tokio::spawn(async move {
        let mut first = true;
        loop {
            let schedule = schedules.borrow_and_update().clone();
            let interval = schedule.interval;
            let pause = match run(&schedule.target, &schedule.settings).await {
                Ok(RunResult::Done(report)) => {
                    readiness.note(CONDITION, None);
                    log_report(&report);
                    interval
                }
                Ok(RunResult::Busy) => {
                    readiness.note(CONDITION, None);
                    interval
                }
                Err(error @ Error::NotOwner { .. }) => {
                    if first {
                        log::warn!("maintenance is off: {error}");
                    }
                    readiness.note(CONDITION, Some(format!("off: {error}")));
                    interval
                }
                Err(error) => {
                    let pause = RETRY_INTERVAL.min(interval);
                    log::warn!(
                        "maintenance failed and will be retried in {} seconds: {error}",
                        pause.as_secs()
                    );
                    readiness.note(CONDITION, Some(format!("failed: {error}")));
                    pause
                }
            };
            first = false;
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                Ok(()) = schedules.changed() => {}
                () = shutdown.cancelled() => return,
            }
        }
    })
}

/// The database of `HOOKS_MAINTENANCE_DATABASE_URL`, or else that of the worker.
///
/// # Errors
/// If the URL is invalid.
pub fn target(config: &Config) -> Result<Target, StartError> {
    let Some(url) = &config.maintenance_url else { return Ok(Target::primary(config)?) };
    Ok(Target::parse(url).map_err(|error| format!("HOOKS_MAINTENANCE_DATABASE_URL: {error}"))?)
}

/// `--maintain-once`.
pub const ONCE: Task = Task {
    flag: "maintain-once",
    help: "Delete expired data and create the partitions of the next days, then exit",
    run: |config| Box::pin(maintain_once(config)),
};

async fn maintain_once(config: Config) -> TaskResult {
    match run(&target(&config)?, &Settings::from(&config)).await? {
        RunResult::Done(report) => Ok(report.to_string()),
        RunResult::Busy => {
            Err("another push-worker is running maintenance now; try again in a minute".into())
        }
    }
}

fn log_report(report: &Report) {
    if report.is_empty() {
        log::debug!("maintenance: nothing to do");
    } else {
        log::info!("maintenance: {report}");
    }
}

async fn run(target: &Target, settings: &Settings) -> Result<RunResult, Error> {
    let connection = open(target).await?;
    run_once(&connection, settings).await
}
