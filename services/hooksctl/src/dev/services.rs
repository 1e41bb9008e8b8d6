//! Runs the four services.

use super::console::Console;
use super::orphans::ProcessRegistry;
use super::ports;
use super::program::Program;
use super::supervisor::{ConfigChange, LaunchPlan, ServiceAddresses, Supervisor};
use crate::error::CommandError;
use anyhow::{Context, Result, anyhow, bail};
use hooks_core::Secret;
use hooks_core::config::dev::FOLDER;
use hooks_inspector_api::dev::{INGEST_URL, SUBSCRIBE_URL};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long the inspector waits for the address of another service.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to ask the services whether they are ready, and how long each may take to respond.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(100);
const READY_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of configuration changes that can be queued for a supervisor.
const MAX_QUEUED_RELOADS: usize = 16;

/// A service that `dev` runs.
struct ServiceProgram {
    name: &'static str,
    file_name: &'static str,
    /// The environment variable from which it reads its database URL.
    database_variable: &'static str,
}

const SERVICES: [ServiceProgram; 4] = [
    ServiceProgram {
        name: "ingest",
        file_name: "hooks-ingest",
        database_variable: "HOOKS_INGEST_DATABASE_URL",
    },
    ServiceProgram {
        name: "subscribe",
        file_name: "hooks-subscribe",
        database_variable: "HOOKS_SUBSCRIBE_DATABASE_URL",
    },
    ServiceProgram {
        name: "inspector",
        file_name: "hooks-inspector",
        database_variable: "HOOKS_INSPECTOR_DATABASE_URL",
    },
    ServiceProgram {
        name: "push-worker",
        file_name: "hooks-push-worker",
        database_variable: "HOOKS_PUSH_WORKER_DATABASE_URL",
    },
];

/// The settings that all services share.
#[derive(Debug)]
pub struct CommonSettings {
    pub config: PathBuf,
    /// The folder that contains `hooks.yaml` and `.hooks`.
    pub folder: PathBuf,
    /// The path of `.hooks`. Each service gets it in its environment, so that a later `dev` can
    /// recognise leftover processes of this folder.
    pub hooks_folder_path: String,
    pub base_port: u16,
    pub secret_keys: Secret,
    pub maintenance_url: Secret,
    /// The setting `push.drain`.
    pub drain: Duration,
    pub verbose: bool,
}

/// A service and the channels to its supervisor.
#[derive(Debug)]
struct RunningService {
    name: &'static str,
    addresses: watch::Receiver<Option<ServiceAddresses>>,
    reload: mpsc::Sender<ConfigChange>,
    task: JoinHandle<()>,
}

/// The supervised services. Dropping this tells them to stop.
#[derive(Debug)]
pub struct Services {
    running: Vec<RunningService>,
    /// The longest `push.drain` so far, because a worker that is restarted for a new configuration
    /// still drains for as long as its old configuration says.
    longest_drain: watch::Sender<Duration>,
    shutdown_guard: DropGuard,
}

/// Returns the folder that contains hooksctl. Fails unless it also contains the services' programs.
pub fn program_folder() -> Result<PathBuf> {
    let executable = std::env::current_exe().context("the path of this program is not known")?;
    let folder = executable
        .parent()
        .map(Path::to_path_buf)
        .context("this program is in no folder")?;

    let missing: Vec<&str> = SERVICES
        .iter()
        .map(|service| service.file_name)
        .filter(|program| !folder.join(program).is_file())
        .collect();
    if missing.is_empty() {
        return Ok(folder);
    }

    let release = if folder.ends_with("release") {
        " --release"
    } else {
        ""
    };
    Err(CommandError::failed(format!(
        "{} {} not beside hooksctl in {}; build all of them with `cargo build{release}`",
        missing.join(", "),
        if missing.len() == 1 { "is" } else { "are" },
        folder.display()
    ))
    .into())
}

impl Services {
    /// Starts all four services. `url_for` returns the database URL for a role.
    pub fn start(
        programs: &Path,
        common: &CommonSettings,
        url_for: impl Fn(&str) -> Result<Secret>,
        registry: &ProcessRegistry,
        console: Console,
    ) -> Result<Self> {
        let shutdown = CancellationToken::new();
        let shutdown_guard = shutdown.clone().drop_guard();
        let longest_drain = watch::Sender::new(common.drain);

        let mut running: Vec<RunningService> = Vec::new();
        for service in &SERVICES {
            let name = service.name;
            let database_url = url_for(&name.replace('-', "_"))?;
            let plan = launch_plan(service, programs, common, database_url);

            let (address_sender, addresses) = watch::channel(None);
            let (reload, requests) = mpsc::channel(MAX_QUEUED_RELOADS);
            let mut supervisor = Supervisor {
                plan,
                console,
                registry: registry.clone(),
                address_sender,
                reload: requests,
                longest_drain: longest_drain.subscribe(),
            };

            let shutdown = shutdown.clone();
            let task = if name == "inspector" {
                // The inspector needs the addresses of ingest and subscribe, the first two
                // services.
                let ingest = running[0].addresses.clone();
                let subscribe = running[1].addresses.clone();
                let variables = address_variables(ingest, subscribe);
                tokio::spawn(async move {
                    supervisor.plan.env.extend(variables.await);
                    supervisor.run(shutdown).await;
                })
            } else {
                tokio::spawn(supervisor.run(shutdown))
            };

            running.push(RunningService {
                name,
                addresses,
                reload,
                task,
            });
        }
        Ok(Self {
            running,
            longest_drain,
            shutdown_guard,
        })
    }

    /// The addresses of a service, once it has logged them.
    pub fn addresses_of(&self, name: &str) -> Option<ServiceAddresses> {
        let service = self.running.iter().find(|service| service.name == name)?;
        *service.addresses.borrow()
    }

    /// Waits until every service is ready, for at most `limit`. Returns a line with the name and
    /// the reason for each service that is still not ready.
    pub async fn until_ready(&self, limit: Duration) -> Vec<String> {
        let http = reqwest::Client::builder()
            .no_proxy()
            .build()
            .unwrap_or_default();
        let deadline = Instant::now() + limit;

        loop {
            let mut late_services = Vec::new();
            for service in &self.running {
                let announced = *service.addresses.borrow();
                if let Err(reason) = check_ready(&http, announced).await {
                    late_services.push(format!("{}: {reason}", service.name));
                }
            }

            if late_services.is_empty() || Instant::now() >= deadline {
                return late_services;
            }
            sleep(READY_POLL_INTERVAL).await;
        }
    }

    /// Notifies every supervisor that the configuration has changed.
    pub async fn reload(&self, change: ConfigChange, drain: Duration) {
        self.longest_drain
            .send_modify(|longest| *longest = drain.max(*longest));

        for service in &self.running {
            let _ = service.reload.send(change).await;
        }
    }

    /// Stops all services and waits for them.
    pub async fn stop(self) {
        self.shutdown_guard.token().cancel();
        for service in self.running {
            let _ = service.task.await;
        }
    }
}

/// Returns the environment variables with the addresses that the inspector shows.
async fn address_variables(
    ingest: watch::Receiver<Option<ServiceAddresses>>,
    subscribe: watch::Receiver<Option<ServiceAddresses>>,
) -> Vec<(&'static str, Secret)> {
    let (ingest, subscribe) = tokio::join!(local_url(ingest), local_url(subscribe));

    let mut variables = Vec::new();
    if let Some(url) = ingest {
        variables.push((INGEST_URL, Secret::from(url)));
    }
    if let Some(url) = subscribe {
        variables.push((SUBSCRIBE_URL, Secret::from(url)));
    }
    variables
}

/// Returns a service's URL. Only the service knows its port, so this waits until it listens.
async fn local_url(mut service: watch::Receiver<Option<ServiceAddresses>>) -> Option<String> {
    let announced = *timeout(ADDRESS_TIMEOUT, service.wait_for(Option::is_some))
        .await
        .ok()?
        .ok()?;
    Some(format!("http://localhost:{}", announced?.address.port()))
}

fn launch_plan(
    service: &ServiceProgram,
    programs: &Path,
    common: &CommonSettings,
    database_url: Secret,
) -> LaunchPlan {
    let name = service.name;
    let mut env = vec![
        (service.database_variable, database_url),
        (FOLDER, Secret::from(common.hooks_folder_path.as_str())),
        ("HOOKS_SECRET_KEYS", common.secret_keys.clone()),
    ];

    if !common.verbose {
        // `dev` reads the log itself. See `logs.rs`.
        env.push(("HOOKS_LOG_FORMAT", Secret::from("json")));
    }
    env.push(("HOOKS_LOG_LEVEL", super::logs::level(common.verbose).into()));
    if name == "push-worker" {
        env.push((
            "HOOKS_MAINTENANCE_DATABASE_URL",
            common.maintenance_url.clone(),
        ));
    }

    LaunchPlan {
        name,
        program: Program::new(programs.join(service.file_name)),
        config: common.config.clone(),
        folder: common.folder.clone(),
        ports: ports::for_service(common.base_port, name),
        env,
    }
}

/// Fails with the reason if a service is not ready.
async fn check_ready(http: &reqwest::Client, announced: Option<ServiceAddresses>) -> Result<()> {
    let announced = announced.context("has not said where it listens")?;
    let url = format!("http://{}/readyz", announced.admin);
    let response = http.get(url).timeout(READY_REQUEST_TIMEOUT).send().await;
    let response = response.map_err(|error| anyhow!(crate::client::cause(&error)))?;

    if response.status().is_success() {
        return Ok(());
    }

    let reasons = response.text().await.unwrap_or_default();
    bail!(reasons.trim().replace('\n', "; "))
}
