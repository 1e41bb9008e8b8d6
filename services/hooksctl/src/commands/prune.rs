//! `hooksctl prune`: runs the maintenance once.

use super::{Failed, Unreachable, Usage, database};
use crate::options::Global;
use crate::output::line;
use anyhow::Result;
use hooks_core::config::{self, Service};
use hooks_maintenance::{Error, RunResult, Settings};
use std::path::PathBuf;

/// Delete expired data now, as the push-workers do every hour
///
/// Also creates the partitions of the next days. Event numbers never start again.
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration file
    #[arg(long, env = "HOOKS_CONFIG", default_value = "hooks.yaml", value_name = "FILE", hide_env = true)]
    config: PathBuf,
}

pub async fn run(global: &Global, args: Args) -> Result<()> {
    let target = database::target()?;
    let config = config::load(&args.config, Service::Reader).map_err(|error| Usage(error.to_string()))?;
    let session =
        hooks_maintenance::open(&target).await.map_err(|error| explained(&target.describe(), error))?;
    let settings = Settings::from(&config);
    let outcome = hooks_maintenance::run_once(&session, &settings).await;
    match outcome.map_err(|error| explained(&target.describe(), error))? {
        RunResult::Busy => Err(Failed(
            "maintenance runs somewhere else at this moment, on a push-worker or in another prune; \
             look again in a minute"
                .to_owned(),
        )
        .into()),
        RunResult::Done(report) if global.json => {
            let shown = serde_json::json!({
                "partitions_made": report.partitions_made.len(),
                "partitions_dropped": report.partitions_dropped.len(),
                "partitions_postponed": report.partitions_postponed.len(),
                "events": report.events,
                "tokens": report.tokens,
                "replay_requests": report.replay_requests,
                "stale_instances": report.stale_instances,
                "handshakes": report.handshakes,
            });
            line(&shown.to_string())
        }
        RunResult::Done(report) => line(&report.to_string()),
    }
}

fn explained(place: &str, error: Error) -> anyhow::Error {
    match error {
        Error::Database(inner) if inner.code().is_none() => Unreachable(format!(
            "the database at {place} cannot be used: {}",
            hooks_core::db::describe(&inner)
        ))
        .into(),
        Error::NotOwner { me, owner } => Failed(format!(
            "{me} does not own the tables, {owner} does: set HOOKS_DATABASE_URL to a role that may act as {owner}"
        ))
        .into(),
        other => Failed(other.to_string()).into(),
    }
}
