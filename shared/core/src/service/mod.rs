//! The command line of the services, and their common `main`.

pub mod admin;
mod error;
mod healthcheck;
mod instance;
pub mod key_check;
pub mod logging;
pub mod production;
mod runtime;
mod settings;
pub mod spans;

// Every program has this module, and so gets the same features of the crates that they share.
use hooks_features as _;

pub use error::StartError;
pub use runtime::{Addresses, ServiceRuntime};
pub use settings::{RetentionSettings, ServiceConfig};

use crate::config::{self, Service};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, CommandFactory as _, FromArgMatches as _, Parser};
use futures_util::future::LocalBoxFuture;
use healthcheck::HealthcheckKind;
use hooks_server::{allocator, signals};
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Debug, Clone, Parser)]
#[command(version)]
struct ServiceArgs {
    /// Configuration file.
    #[arg(long, env = "HOOKS_CONFIG", default_value = "hooks.yaml")]
    config: PathBuf,
    /// Address and port to listen on. Port 0 selects a free port.
    #[arg(
        long,
        env = "HOOKS_LISTEN",
        value_name = "ADDRESS:PORT",
        required = false
    )]
    listen: String,
    /// Address and port of /healthz, /readyz and /metrics.
    #[arg(
        long,
        env = "HOOKS_ADMIN_LISTEN",
        value_name = "ADDRESS:PORT",
        required = false
    )]
    admin_listen: String,
    /// Check the configuration and exit.
    #[arg(long)]
    check_config: bool,
    /// Check the running service with these addresses and exit with 0 (healthy) or 1.
    #[arg(long, value_name = "WHAT", num_args = 0..=1, default_missing_value = "alive")]
    healthcheck: Option<HealthcheckKind>,
}

/// The default ports of a service.
#[derive(Debug, Clone, Copy)]
pub struct Ports {
    listen: &'static str,
    /// The address and port of `/healthz`, `/readyz` and `/metrics`.
    pub admin: &'static str,
}

impl Service {
    /// The addresses on which the service listens by default.
    pub fn ports(self) -> Ports {
        match self {
            Service::Ingest => Ports {
                listen: "0.0.0.0:8080",
                admin: "127.0.0.1:9080",
            },
            Service::Subscribe => Ports {
                listen: "0.0.0.0:8081",
                admin: "127.0.0.1:9081",
            },
            Service::Inspector => Ports {
                listen: "127.0.0.1:8082",
                admin: "127.0.0.1:9082",
            },
            Service::PushWorker | Service::Hooksctl | Service::HooksctlWithoutSecrets => Ports {
                listen: "127.0.0.1:8083",
                admin: "127.0.0.1:9083",
            },
        }
    }
}

/// How a changed configuration was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReloadOutcome {
    /// The running service has applied the configuration.
    InPlace,
    /// The service must be restarted to apply the configuration.
    NeedsRestart,
}

/// A job that a program runs instead of serving, if the job's flag is on the command line.
#[derive(Debug, Clone, Copy)]
pub struct OneOffTask {
    /// The long flag, without dashes.
    pub flag: &'static str,
    /// The flag's line in `--help`.
    pub help: &'static str,
    /// What `--help` calls the flag's values, if it takes one or more.
    pub value_name: Option<&'static str>,
    /// Does the work.
    pub run: fn(TaskArgs) -> LocalBoxFuture<'static, TaskResult>,
}

impl OneOffTask {
    fn to_arg(self) -> Arg {
        let arg = Arg::new(self.flag)
            .long(self.flag)
            .help(self.help)
            .group("task")
            .conflicts_with_all(["check_config", "healthcheck"]);
        match self.value_name {
            Some(name) => arg.value_name(name).num_args(1..),
            None => arg.action(ArgAction::SetTrue),
        }
    }
}

/// The flag `--yes`, which only programs with tasks have.
fn yes_arg() -> Arg {
    Arg::new("yes")
        .long("yes")
        .help("Do not ask")
        .action(ArgAction::SetTrue)
        .requires("task")
}

/// What the command line gives a [`OneOffTask`].
#[derive(Debug)]
pub struct TaskArgs {
    /// The path of the configuration file.
    pub config: PathBuf,
    /// The values of the task's flag.
    pub values: Vec<String>,
    /// Whether the task may go ahead without asking.
    pub yes: bool,
}

/// The line that a [`OneOffTask`] prints at its end, if any, or why it failed.
pub type TaskResult = Result<Option<String>, Box<dyn std::error::Error>>;

/// A running service.
// Only `run` uses the futures, on a single task, so they need not be `Send`.
#[allow(async_fn_in_trait)]
pub trait RunningService: Sized {
    /// The keys of hooks.yaml that the service reads.
    type Config: ServiceConfig;

    /// What the program can do instead of serving.
    const TASKS: &[OneOffTask] = &[];

    /// Rejects a configuration with which the service cannot start. Once this check has passed, a
    /// reload may stop the running service, so the check must find every error that starting would.
    ///
    /// # Errors
    /// If the service could not start with this configuration.
    fn check(config: &Self::Config) -> Result<(), StartError>;

    /// The parts that all services have.
    fn runtime(&self) -> &ServiceRuntime;

    /// Applies a changed configuration, if the service can do that while it runs.
    ///
    /// # Errors
    /// If the configuration cannot be applied. The service keeps running.
    async fn reload(&self, config: &Self::Config) -> Result<ReloadOutcome, StartError>;

    /// Reports that the service is not ready, accepts no new work, finishes open work, and stops.
    async fn stop(self);
}

/// The `main` of a service. Runs it until SIGTERM or SIGINT, and reloads the configuration on
/// SIGHUP. If an essential task ends, the service stops in the same way, but exits with 1.
pub async fn run<R: RunningService>(
    service: Service,
    about: &'static str,
    start: impl AsyncFn(R::Config, &Addresses) -> Result<R, StartError>,
) -> ExitCode {
    allocator::configure_system();

    let matches = ServiceArgs::command()
        .name(service.program())
        .about(about)
        .mut_arg("listen", |arg| arg.default_value(service.ports().listen))
        .mut_arg("admin_listen", |arg| {
            arg.default_value(service.ports().admin)
        })
        .args(R::TASKS.iter().map(|task| task.to_arg()))
        .args(R::TASKS.first().map(|_| yes_arg()))
        .get_matches();
    let args = ServiceArgs::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());

    let is_given = |flag| matches.value_source(flag) == Some(ValueSource::CommandLine);
    let result = match R::TASKS.iter().find(|task| is_given(task.flag)) {
        Some(task) => {
            let values = task.value_name.and_then(|_| matches.get_many(task.flag));
            let args = TaskArgs {
                config: args.config,
                values: values.unwrap_or_default().cloned().collect(),
                yes: is_given("yes"),
            };
            run_task(service, args, task).await
        }
        None => serve(service, &args, start).await.map_err(Into::into),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{}: {reason}", service.program());
            ExitCode::FAILURE
        }
    }
}

async fn run_task(
    service: Service,
    args: TaskArgs,
    task: &OneOffTask,
) -> Result<(), Box<dyn std::error::Error>> {
    production::check()?;
    logging::start(service.name(), log::LevelFilter::Info);

    if let Some(line) = (task.run)(args).await? {
        println!("{line}");
    }
    Ok(())
}

async fn serve<R: RunningService>(
    service: Service,
    args: &ServiceArgs,
    start: impl AsyncFn(R::Config, &Addresses) -> Result<R, StartError>,
) -> Result<(), StartError> {
    if let Some(health) = args.healthcheck {
        return healthcheck::query(&args.admin_listen, health);
    }

    production::check()?;
    logging::start(service.name(), log::LevelFilter::Info);

    let config = load_config::<R>(service, args)?;
    for warning in &config.warnings {
        log::warn!(target: logging::target::SOURCE_WARNING, "{warning}");
    }

    if args.check_config {
        let count = config.file_sources().len();
        let plural = if count == 1 { "" } else { "s" };
        println!(
            "{} is valid ({count} source{plural})",
            args.config.display()
        );
        return Ok(());
    }

    serve_until_stopped(service, args, config, start).await
}

fn load_config<R: RunningService>(
    service: Service,
    args: &ServiceArgs,
) -> Result<R::Config, StartError> {
    let config = config::load(&args.config, service).map_err(|error| error.to_string())?;
    R::check(&config)?;
    Ok(config)
}

/// Starts the service, and reloads or restarts it after each SIGHUP.
async fn serve_until_stopped<R: RunningService>(
    service: Service,
    args: &ServiceArgs,
    config: R::Config,
    start: impl AsyncFn(R::Config, &Addresses) -> Result<R, StartError>,
) -> Result<(), StartError> {
    let stopping = signals::cancel_on_signals().map_err(signal_error)?;
    let mut hangup = signals::hangup().map_err(signal_error)?;

    let addresses = Addresses {
        listen: args.listen.clone(),
        admin: args.admin_listen.clone(),
    };
    let mut running = start(config, &addresses).await?;
    log_addresses(&running);

    loop {
        let essential = running.runtime().essential.clone();
        tokio::select! {
            () = stopping.cancelled() => break,
            _ = essential.ended() => return Err(stop_after_failure(running).await),
            _ = hangup.recv() => {}
        }

        let config = match load_config::<R>(service, args) {
            Ok(config) => config,
            Err(reason) => {
                log::error!("the changed configuration is not used: {reason}");
                continue;
            }
        };

        // A reload may wait for a database that does not respond.
        let reloaded = tokio::select! {
            () = stopping.cancelled() => break,
            _ = essential.ended() => return Err(stop_after_failure(running).await),
            reloaded = running.reload(&config) => reloaded,
        };
        match reloaded {
            Ok(ReloadOutcome::InPlace) => {
                running.runtime().instance.reconfigured(&config);
                log::info!(config_hash = config.hash; "configuration read again");
            }
            Ok(ReloadOutcome::NeedsRestart) => {
                log::info!(
                    config_hash = config.hash;
                    "starting again with the changed configuration"
                );

                // Keep the ports, even if the system has chosen them.
                let bound_addresses = Addresses {
                    listen: running.runtime().address.to_string(),
                    admin: running.runtime().admin_address.to_string(),
                };
                running.stop().await;
                running = start(config, &bound_addresses).await?;
                log_addresses(&running);
            }
            Err(reason) => log::error!("the changed configuration is not used: {reason}"),
        }
    }

    running.stop().await;
    Ok(())
}

/// Stops a service whose essential task has ended, and returns the error with which it exits.
async fn stop_after_failure(running: impl RunningService) -> StartError {
    log::error!("an essential task has ended, stopping");
    let essential = running.runtime().essential.clone();
    running.stop().await;

    StartError::TaskEnded(essential.ended().await)
}

fn signal_error(source: std::io::Error) -> StartError {
    StartError::Io {
        action: "install signal handlers".to_owned(),
        source,
    }
}

fn log_addresses(running: &impl RunningService) {
    let ServiceRuntime {
        address,
        admin_address,
        ..
    } = running.runtime();
    log::info!(address:%, admin:% = admin_address; "listening");
}
