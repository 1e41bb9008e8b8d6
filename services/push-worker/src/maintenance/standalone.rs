//! Runs maintenance as a separate process, such as `hooks-push-worker --maintain`. Such a process
//! opens no port, sends no request and needs no encryption key.

use super::background::{MaintenanceSchedule, RETRY_INTERVAL, log_report};
use super::run::RunResult;
use hooks_core::config::{self, Service};
use hooks_core::service::{OneOffTask, StartError, TaskResult, cancel_on_signals};
use hooks_push_api::retention::OnConflict;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The command-line flags that run maintenance instead of the worker.
pub const JOBS: &[OneOffTask] = &[
    OneOffTask {
        flag: "maintain",
        help: "Only run maintenance, every push.maintenance_every, and deliver nothing",
        run: |file| Box::pin(maintain(file)),
    },
    OneOffTask {
        flag: "maintain-once",
        help: "Delete expired data and create the partitions of the next days, then exit",
        run: |file| Box::pin(maintain_once(file, OnConflict::KeepLonger)),
    },
    OneOffTask {
        flag: "force-retention",
        help: "Like --maintain-once, but apply the file's retention even where the services have \
               a longer one",
        run: |file| Box::pin(maintain_once(file, OnConflict::TrustFile)),
    },
];

/// Runs maintenance periodically until SIGTERM or SIGINT. A signal may interrupt a run, which is
/// safe because the next run finishes the work. SIGHUP starts a run at once.
async fn maintain(file: PathBuf) -> TaskResult {
    let shutdown = cancel_on_signals()?;
    let mut hangups = signal(SignalKind::hangup())?;

    let interval = read_schedule(&file)?.interval();
    log::info!(every_seconds = interval.as_secs(); "running maintenance");

    let rounds = async {
        loop {
            let pause = round(&file).await;
            let _ = tokio::time::timeout(pause, hangups.recv()).await;
        }
    };
    shutdown.run_until_cancelled(rounds).await;
    Ok(None)
}

/// Runs maintenance once, and returns the pause before the next run. It reads hooks.yaml again each
/// time, so that a forgotten reload cannot delete events whose retention has been extended.
async fn round(file: &Path) -> Duration {
    let schedule = match read_schedule(file) {
        Ok(schedule) => schedule,
        Err(error) => {
            log::error!("maintenance deletes nothing until the configuration is valid: {error}");
            return RETRY_INTERVAL;
        }
    };

    match schedule.run().await {
        Ok(RunResult::Done(report)) => {
            log_report(&report);
            return schedule.pause_after(&report);
        }
        Ok(RunResult::Busy) => {
            log::warn!("another session holds the lock of maintenance; the run will be retried")
        }
        Err(error) => log::warn!("maintenance failed and will be retried: {error}"),
    }
    schedule.retry_interval()
}

async fn maintain_once(file: PathBuf, on_conflict: OnConflict) -> TaskResult {
    let mut schedule = read_schedule(&file)?;
    schedule.settings.on_conflict = on_conflict;

    match schedule.run().await? {
        RunResult::Done(report) => Ok(Some(report.to_string())),
        RunResult::Busy => {
            Err("another process is running maintenance now; try again in a minute".into())
        }
    }
}

fn read_schedule(file: &Path) -> Result<MaintenanceSchedule, StartError> {
    let config = config::load_with(file, Service::PushWorker, &read_variable)
        .map_err(|error| error.to_string())?;
    MaintenanceSchedule::new(&config)
}

/// Reads an environment variable. If `HOOKS_MAINTENANCE_DATABASE_URL` is set, it also stands in for
/// the worker's database URL, so that the job needs only one URL.
fn read_variable(name: &str) -> Option<String> {
    if Service::PushWorker.database_variable() == Some(name)
        && let Ok(url) = std::env::var("HOOKS_MAINTENANCE_DATABASE_URL")
        && !url.is_empty()
    {
        return Some(url);
    }
    std::env::var(name).ok()
}
