//! `hooksctl doctor`: checks the installation and says how to fix problems.

mod check_result;
mod clock;
mod database;
mod problems;
mod report;
mod restore;
mod round_trip;
mod services;
mod sign_on;
mod stream;
mod vacuum;

use crate::args::Global;
use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _, first_line};
use crate::interrupt::unless_interrupted;
use crate::output::{Hint, counted, hooksctl, note};
use crate::whole_config::WholeConfig;
use anyhow::Result;
use check_result::CheckResult;
use hooks_core::config::{self, SYSTEM_SOURCE, Service};
use problems::ProblemList;
use report::{DoctorReport, ReportStyle};
use services::HealthCheck;
use std::path::PathBuf;

/// Check the installation and say how to fix problems
///
/// Checks the configuration, the database, the services and the event stream, and names the
/// problems that `status` explains. Exits with 1 if a check fails or a problem needs attention, but
/// not for a warning about the installation.
///
/// Talks to the database if HOOKS_DATABASE_URL is set, and to ingest, subscribe and the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Source whose stream to check [default: the first]
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    /// Configuration file [default: hooks.yaml]
    ///
    /// `doctor` connects to its `listen_database_url` only if you name the file, here or in
    /// HOOKS_CONFIG.
    #[arg(long, env = "HOOKS_CONFIG", value_name = "FILE", hide_env = true)]
    config: Option<PathBuf>,
    /// Show every check
    #[arg(long, short = 'v')]
    verbose: bool,
    /// Dismiss a warning, by the id that its advice shows
    #[arg(long, value_name = "ID")]
    dismiss: Option<uuid::Uuid>,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if let Some(id) = args.dismiss {
        global.inspector()?.dismiss_problem(id).await?;
        note("Dismissed the warning.");
        return Ok(());
    }

    unless_interrupted(examine(global, args)).await
}

async fn examine(global: &Global, args: Args) -> Result<()> {
    let style = if global.json {
        ReportStyle::Json
    } else if args.verbose {
        ReportStyle::Verbose
    } else {
        ReportStyle::Summary
    };
    let mut report = DoctorReport::new(style);

    let config = read_config(&args, &mut report)?;

    let inspector_health = match global.inspector() {
        Ok(inspector) => Some(HealthCheck::request(&inspector).await),
        // The checks below report this error.
        Err(_) => None,
    };

    // Read the inspector's list of problems first, so that the other checks don't repeat them.
    let list = ProblemList::read(global, inspector_health.as_ref()).await;
    if let Ok(list) = &list {
        report.set_inspector_problems(&list.problems);
    }

    let coverage = database::examine(config.as_ref(), &args, &mut report).await?;

    let source = args.source.or_else(|| config.as_ref().map(first_source));
    let endpoints = || Ok((global.ingest()?, global.subscribe()?, global.inspector()?));
    match endpoints() {
        Ok((ingest, subscribe, inspector)) => {
            for endpoint in [&ingest, &subscribe] {
                let health = HealthCheck::request(endpoint).await;
                health.add_to(&mut report, coverage)?;
            }
            if let Some(health) = &inspector_health {
                health.add_to(&mut report, coverage)?;
            }

            stream::examine(&subscribe, source.as_deref(), &mut report).await?;
            match &list {
                Ok(list) => report.add_all(list.results())?,
                Err(error) => report.add(problems::unreadable_list_result(global, error))?,
            }

            let is_unreachable = list.is_err_and(|error| error.is_exit(Exit::Unreachable));
            if inspector.has_token() && !is_unreachable {
                check_sign_on(&inspector, &mut report).await?;
            }
        }
        Err(error) if anyhow::Error::is_exit(&error, Exit::Unreachable) => {
            report.add(
                CheckResult::unreachable("services", "not running").command(Hint::start_relay()),
            )?;
        }
        Err(error) => return Err(error),
    }

    report.finish()
}

async fn check_sign_on(inspector: &Inspector, report: &mut DoctorReport) -> Result<()> {
    match sign_on::examine(inspector).await {
        Ok(results) => report.add_all(results),
        Err(error) => report.add(CheckResult::skipped(sign_on::NAME, first_line(&error))),
    }
}

/// Returns the first source of the file, or the system source if the file has none.
fn first_source(config: &WholeConfig) -> String {
    match config.file_sources().keys().next() {
        Some(name) => name.clone(),
        None => SYSTEM_SOURCE.to_owned(),
    }
}

/// Loads the configuration file, and reports whether it is valid.
fn read_config(args: &Args, report: &mut DoctorReport) -> Result<Option<WholeConfig>> {
    let path = args.config.clone().unwrap_or_else(|| "hooks.yaml".into());
    let name = path.display();
    if !path.exists() {
        report.add(CheckResult::skipped(
            "config",
            format!("there is no {name} here"),
        ))?;
        return Ok(None);
    }

    match config::load::<WholeConfig>(&path, Service::HooksctlWithoutSecrets) {
        Ok(config) => {
            let sources = counted(config.file_sources().len() as i64, "source");
            report.add(
                CheckResult::good("config", format!("{name}: {sources}"))
                    .brief(format!("{name}, {sources}")),
            )?;
            Ok(Some(config))
        }
        Err(error) => {
            report.add(
                CheckResult::bad("config", error.to_string()).command(hooksctl!("sources check")),
            )?;
            Ok(None)
        }
    }
}
