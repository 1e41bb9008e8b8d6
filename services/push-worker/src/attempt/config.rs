//! The parts of `hooks.yaml` that a reload replaces, and the keys that need a restart.

use crate::attempt::sender::{HttpSender, Sender};
use crate::dependencies::Dependencies;
use crate::maintenance;
use hooks_core::ExposeSecret as _;
use hooks_core::config::{Config, Listen, PushSettings};
use hooks_core::db::Target;
use hooks_core::service::StartError;
use hooks_http1::destination::Policy;
use std::sync::Arc;

/// One version of the configuration. A claim and its attempts use the same version to their end, so that the lease
/// covers the timeout and the policy matches the proxy.
#[derive(derive_more::Debug)]
pub struct WorkerConfig {
    /// `concurrency` and `max_connections` keep the values from the start.
    pub push: PushSettings,
    pub policy: Policy,
    /// Has its own idle connections, so none outlives a change of the proxy.
    #[debug(skip)]
    pub sender: Arc<dyn Sender>,
    /// For the links in system events.
    pub public_url: Option<String>,
    /// The paused sources of the file. Claims read those of managed sources from the table `sources`.
    pub paused_sources: Vec<String>,
    pub maintenance: maintenance::Settings,
    pub maintenance_target: Target,
}

impl WorkerConfig {
    /// # Errors
    /// If the proxy, the destinations or the maintenance URL are invalid, or if TLS cannot be set up.
    pub fn new(config: &Config, dependencies: &Dependencies) -> Result<Self, StartError> {
        let paused = config.file_sources().values().filter(|source| source.paused);
        Ok(Self {
            push: config.push.clone(),
            policy: config.push.policy()?,
            sender: (dependencies.wrap_sender)(Arc::new(HttpSender::new(&config.push)?)),
            public_url: config.public_url.clone(),
            paused_sources: paused.map(|source| source.name.clone()).collect(),
            maintenance: maintenance::Settings::from(config),
            maintenance_target: maintenance::target(config)?,
        })
    }
}

/// Resets the keys that need new connections or slots to their `running` values. Returns the names of those that differed.
pub fn keep_fixed_keys(running: &Config, changed: &mut Config) -> Vec<&'static str> {
    let same_listen = match (&running.listen, &changed.listen) {
        (Listen::Url(old), Listen::Url(new)) => old.expose_secret() == new.expose_secret(),
        (Listen::Same, Listen::Same) | (Listen::Off, Listen::Off) => true,
        _ => false,
    };
    let keys = [
        ("database_url", running.database_url.expose_secret() == changed.database_url.expose_secret()),
        ("listen_database_url", same_listen),
        ("push.concurrency", running.push.concurrency == changed.push.concurrency),
        ("push.max_connections", running.push.max_connections == changed.push.max_connections),
    ];
    changed.database_url = running.database_url.clone();
    changed.listen = running.listen.clone();
    changed.push.concurrency = running.push.concurrency;
    changed.push.max_connections = running.push.max_connections;
    keys.into_iter().filter(|(_, is_same)| !is_same).map(|(key, _)| key).collect()
}
