//! What maintenance reads from the configuration.

use crate::config::PushConfig;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::sources::OnConflict;
use std::time::Duration;
use time::OffsetDateTime;

/// The time limit for one step. It is a sixth of the default interval, so that even a run with
/// several slow steps ends before the next run is due.
const STEP_LIMIT: Duration = Duration::from_secs(600);

/// The time limit for compacting one partition. It is below the two seconds that the services wait for a
/// lock, so a query on the partition is delayed but does not fail.
const VACUUM_LIMIT: Duration = Duration::from_millis(1500);

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct MaintenanceSettings {
    /// The content of hooks.yaml. Each run compares its retentions with those that the services
    /// have recorded.
    pub config: PushConfig,
    pub on_conflict: OnConflict,
    /// The subscriptions for which no expired event is kept, because an operator has released them.
    pub released: Vec<SubscriptionId>,
    /// The base of the links in system events.
    pub public_url: Option<String>,
    /// The time between runs.
    pub interval: Duration,
    /// The time limit of each step of a run, after which the step starts no further batch.
    pub step_limit: Duration,
    /// How long compaction may lock a partition.
    pub vacuum_limit: Duration,
    /// The process's clock. Nothing is deleted unless the database's clock agrees with it.
    pub clock: fn() -> OffsetDateTime,
}

impl MaintenanceSettings {
    /// Returns how long one statement may take.
    pub fn statement_limit(&self) -> Duration {
        self.step_limit / 2
    }
}

impl From<&PushConfig> for MaintenanceSettings {
    fn from(config: &PushConfig) -> Self {
        Self {
            config: config.clone(),
            on_conflict: OnConflict::KeepLonger,
            released: Vec::new(),
            public_url: config.public_url.clone(),
            interval: config.push.maintenance_every,
            step_limit: STEP_LIMIT,
            vacuum_limit: VACUUM_LIMIT,
            clock: OffsetDateTime::now_utc,
        }
    }
}
