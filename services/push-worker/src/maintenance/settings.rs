//! What maintenance reads from the configuration.

use hooks_core::config::{Config, Retention};
use std::time::Duration;
use time::OffsetDateTime;

/// A sixth of the default interval, so that a run with several slow steps ends before the next is due.
const STEP_LIMIT: Duration = Duration::from_secs(600);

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
    /// After this time, a step starts no further batch. One statement may take half of it.
    pub step_limit: Duration,
    /// The clock with which that of the database must agree.
    pub clock: fn() -> OffsetDateTime,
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
            step_limit: STEP_LIMIT,
            clock: OffsetDateTime::now_utc,
        }
    }
}
