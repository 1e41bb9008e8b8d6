//! What maintenance reads from the configuration.

use hooks_core::config::{Config, Retention};
use std::time::Duration;

/// Retention settings.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The sources of the file, and the defaults for managed sources.
    pub config: Config,
    /// How long to keep events that push still needs, counted from their arrival.
    pub backlog_limit: Duration,
    /// How long to keep finished deliveries and their attempts.
    pub history: Duration,
    pub audit_retention: Retention,
    /// For the links in system events.
    pub public_url: Option<String>,
    /// The time between runs.
    pub interval: Duration,
}

impl From<&Config> for Settings {
    fn from(config: &Config) -> Self {
        Self {
            config: config.clone(),
            backlog_limit: config.push.backlog_limit,
            history: config.push.history,
            audit_retention: config.inspector.audit_retention,
            public_url: config.public_url.clone(),
            interval: config.push.maintenance_every,
        }
    }
}
