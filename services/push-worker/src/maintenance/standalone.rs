//! Runs maintenance as a separate process, such as `hooks-push-worker --maintain`. Such a process
//! opens no port, sends no request and needs no encryption key.

use super::background::{MaintenanceSchedule, RETRY_INTERVAL, log_report};
use super::manual::{CatchUp, Release};
use super::run::{RunResult, open};
use hooks_core::config::{self, Service};
use hooks_core::service::{OneOffTask, StartError, TaskArgs, TaskResult};
use hooks_core::sources::OnConflict;
use hooks_server::signals::cancel_on_signals;
use std::io::{IsTerminal, stdin};
use std::path::{Path, PathBuf};
use std::time::Duration;
use time::OffsetDateTime;
use tokio::signal::unix::{SignalKind, signal};

/// The command-line flags that run maintenance instead of the worker.
pub const JOBS: &[OneOffTask] = &[
    OneOffTask {
        flag: "maintain",
        help: "Only run maintenance, every push.maintenance_every, and deliver nothing",
        value_name: None,
        run: |args| Box::pin(maintain(args.config)),
    },
    OneOffTask {
        flag: "maintain-once",
        help: "Delete expired data and create the partitions of the next days, then exit",
        value_name: None,
        run: |args| Box::pin(maintain_once(args.config, OnConflict::KeepLonger)),
    },
    OneOffTask {
        flag: "force-retention",
        help: "Like --maintain-once, but apply the file's retention even where the services have \
               a longer one",
        value_name: None,
        run: |args| Box::pin(maintain_once(args.config, OnConflict::TrustFile)),
    },
    OneOffTask {
        flag: "release",
        help: "Cancel and delete the expired events that these subscriptions keep, even on a full \
               disk; shows how many, and asks",
        value_name: Some("SUBSCRIPTION"),
        run: |args| Box::pin(release(args)),
    },
    OneOffTask {
        flag: "catch-up",
        help: "Delete all that has expired by the database's clock; shows the date and how many \
               events, and asks",
        value_name: None,
        run: |args| Box::pin(catch_up(args)),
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

    summary(schedule.run().await?)
}

async fn release(args: TaskArgs) -> TaskResult {
    let schedule = read_schedule(&args.config)?;
    let connection = open(&schedule.target).await?;
    let plan = Release::plan(&connection, &schedule.settings, &args.values).await?;

    for subscription in &plan.subscriptions {
        eprintln!(
            "Events that {} keeps past their retention: {}",
            subscription.name, subscription.events
        );
    }
    if plan
        .subscriptions
        .iter()
        .all(|released| released.events == 0)
    {
        return Ok(Some("nothing to release".to_owned()));
    }
    confirm(&args, "They will never be delivered. Delete them for good?")?;

    summary(plan.apply(&connection, &schedule.settings).await?)
}

async fn catch_up(args: TaskArgs) -> TaskResult {
    let schedule = read_schedule(&args.config)?;
    let connection = open(&schedule.target).await?;
    let plan = CatchUp::plan(&connection, &schedule.settings).await?;

    eprintln!(
        "Maintenance deletes as if it were {}, but the database's clock says {}.\n\
         Events that catching up deletes: {}",
        minute_text(plan.own_time()),
        minute_text(plan.now()),
        plan.events
    );
    confirm(
        &args,
        &format!("Is it really {} in UTC?", plan.now().date()),
    )?;

    summary(plan.apply(&connection, &schedule.settings).await?)
}

fn minute_text(time: OffsetDateTime) -> String {
    format!(
        "{} {:02}:{:02} UTC",
        time.date(),
        time.hour(),
        time.minute()
    )
}

/// Continues with `--yes`, or if the operator agrees on the terminal.
fn confirm(args: &TaskArgs, question: &str) -> Result<(), Box<dyn std::error::Error>> {
    if args.yes {
        return Ok(());
    }
    if !stdin().is_terminal() {
        return Err("nothing was done: add --yes to confirm".into());
    }

    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    stdin().read_line(&mut answer)?;
    if !matches!(answer.trim(), "y" | "Y" | "yes") {
        return Err("nothing was done".into());
    }
    Ok(())
}

fn summary(result: RunResult) -> TaskResult {
    match result {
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
