//! The parts of `hooks.yaml` that a reload replaces.

use crate::attempt::sender::{HttpSender, Sender};
use crate::config::PushConfig;
use hooks_core::service::StartError;
use hooks_push_api::config::PushSettings;
use std::sync::Arc;
use tokio::sync::watch;

/// Lets tests put their own sender around the real one.
pub type WrapSender = dyn Fn(Arc<dyn Sender>) -> Arc<dyn Sender> + Send + Sync;

/// One version of the configuration. A claim and its attempts keep using the same version even
/// after a reload, so that the lease always covers the timeout, and the policy matches the proxy.
#[derive(derive_more::Debug)]
pub struct WorkerConfig {
    /// The section `push`. A reload doesn't change its `concurrency` and `max_connections`.
    pub push: PushSettings,
    /// Each version has its own sender and connection pool, so no connection through an old proxy
    /// is reused.
    #[debug(skip)]
    pub sender: Arc<dyn Sender>,
    /// The base of the links in system events.
    pub public_url: Option<String>,
    /// The sources that `hooks.yaml` pauses. Claims find paused managed sources in the table
    /// `sources` instead.
    pub paused_sources: Vec<String>,
}

impl WorkerConfig {
    /// Builds the sender for a configuration.
    ///
    /// # Errors
    /// If the proxy is invalid, or if TLS cannot be set up.
    pub fn new(config: &PushConfig, wrap_sender: &WrapSender) -> Result<Self, StartError> {
        let paused = config
            .file_sources()
            .values()
            .filter(|source| source.paused);

        Ok(Self {
            push: config.push.clone(),
            sender: wrap_sender(Arc::new(HttpSender::new(&config.push)?)),
            public_url: config.public_url.clone(),
            paused_sources: paused.map(|source| source.name.clone()).collect(),
        })
    }
}

/// A handle to the configuration that follows reloads. Cheap to clone.
#[derive(Debug, Clone)]
pub struct LiveConfig(pub watch::Receiver<Arc<WorkerConfig>>);

impl LiveConfig {
    /// Returns the newest configuration. Attempts use `PreparedSubscription::config` instead.
    pub fn current(&self) -> Arc<WorkerConfig> {
        self.0.borrow().clone()
    }
}
