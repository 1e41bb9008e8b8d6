//! A relay for one test: a database, a `hooks.yaml`, a receiver, and the services that the test
//! asks for, as real processes.
//!
//! `tests/README.md` has an example.

mod builder;
mod hooksctl;
mod program;
mod requests;

use std::collections::BTreeMap;
use std::net::SocketAddr;

pub use builder::Builder;
pub use hooksctl::Hooksctl;
pub use program::{KEYS, Program};
pub use requests::replay_request;

use crate::TIMEOUT;
use crate::config::ConfigFile;
use crate::db::TestDb;
use crate::process::{Launch, Service, Signal};
use crate::receiver::Receiver;

/// An administrator's token. [`Builder::with_admin`] stores it.
pub const ADMIN: &str = "hk_admin_of_the_tests_00000000000000000000000";
/// The password of every user that [`Relay::sign_up`] creates.
pub const PASSWORD: &str = "a long enough phrase";

/// A running relay. Dropping it kills the services and drops the database.
///
/// Methods that need a service panic if the test has not started it.
#[derive(Debug)]
pub struct Relay {
    processes: BTreeMap<Program, Process>,
    /// The database.
    pub db: TestDb,
    /// The `hooks.yaml` of all services.
    pub config: ConfigFile,
    /// A destination for subscriptions.
    pub receiver: Receiver,
    /// The URLs of the services that do not connect directly.
    database_urls: BTreeMap<Program, String>,
    env: Vec<(String, String)>,
}

#[derive(Debug)]
struct Process {
    service: Service,
    address: SocketAddr,
}

impl Relay {
    /// Begins to describe a relay with this `hooks.yaml`.
    pub fn builder(yaml: &str) -> Builder {
        Builder::new(yaml)
    }

    /// The process of ingest.
    pub fn ingest(&self) -> &Service {
        &self.process(Program::Ingest).service
    }

    /// The process of subscribe.
    pub fn subscribe(&self) -> &Service {
        &self.process(Program::Subscribe).service
    }

    /// The process of the push-worker.
    pub fn worker(&self) -> &Service {
        &self.process(Program::PushWorker).service
    }

    /// The process of the inspector.
    pub fn inspector(&self) -> &Service {
        &self.process(Program::Inspector).service
    }

    /// The process of a program.
    pub fn service(&self, program: Program) -> &Service {
        &self.process(program).service
    }

    /// All processes that were started.
    pub fn services(&self) -> impl Iterator<Item = &Service> {
        self.processes.values().map(|process| &process.service)
    }

    /// The address that a service listens on.
    pub fn address(&self, program: Program) -> SocketAddr {
        self.process(program).address
    }

    /// Returns a service's URL, `http://<address>`, without a slash at the end.
    pub fn url(&self, program: Program) -> String {
        format!("http://{}", self.address(program))
    }

    /// Prepares another process with the settings of this relay, such as a second replica.
    pub fn launch(&self, program: Program) -> Launch {
        let direct_url = self.db.url_for(&program.role());
        let url = self.database_urls.get(&program).unwrap_or(&direct_url);
        program.launch_on(&self.config, url).envs(self.env.clone())
    }

    /// Makes `service` the relay's process of `program`. Kills the previous one, if there is one.
    pub async fn adopt(&mut self, program: Program, service: Service) {
        let address = service.address().await;
        self.processes.insert(program, Process { service, address });
    }

    /// Starts more services, and waits until they are ready.
    pub async fn start(&mut self, programs: &[Program]) {
        self.spawn(programs).await;
        for program in programs {
            self.process(*program).service.wait_ready(TIMEOUT).await;
        }
    }

    /// Stops all services that still run, with SIGTERM.
    pub async fn stop(&self) {
        for service in self.services() {
            if service.try_status().is_none() {
                service.signal(Signal::Term);
                service.wait_exit(TIMEOUT).await;
            }
        }
    }

    /// Stops all services, and starts them again with another `hooks.yaml`.
    pub async fn restart(mut self, yaml: &str) -> Self {
        self.stop().await;
        self.config.rewrite(yaml);

        let programs: Vec<Program> = self.processes.keys().copied().collect();
        self.start(&programs).await;
        self
    }

    /// Starts all processes before it waits for the address of any.
    async fn spawn(&mut self, programs: &[Program]) {
        let services: Vec<Service> = programs
            .iter()
            .map(|program| self.launch(*program).start())
            .collect();
        for (program, service) in programs.iter().zip(services) {
            self.adopt(*program, service).await;
        }
    }

    async fn wait_ready(&self) {
        for service in self.services() {
            service.wait_ready(TIMEOUT).await;
        }
    }

    fn process(&self, program: Program) -> &Process {
        let Some(process) = self.processes.get(&program) else {
            panic!("this relay has no {program:?}: add it to the services that the test starts");
        };
        process
    }
}
