//! The settings in hooks.yaml that the inspector reads.

use hooks_core::config::retention_key;
use hooks_core::config::{Config, ConfigTable, ReadConfig};
use hooks_core::service::{RetentionSettings, ServiceConfig};
use hooks_inspector_api::config::InspectorSettings;
use hooks_push_api::config::{DeliverySettings, TimeLimits};
use parking_lot::RwLock;
use std::sync::Arc;

/// The newest configuration. A reload replaces it.
pub type LiveConfig = RwLock<Arc<InspectorConfig>>;

/// The inspector's configuration. It dereferences to the settings that all services share.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct InspectorConfig {
    /// The settings that all services share.
    #[deref]
    pub common: Config,
    /// The section `inspector`.
    pub inspector: InspectorSettings,
    /// The section `push`.
    pub push: DeliverySettings,
    /// The settings in `push` that limit timeouts.
    pub time_limits: TimeLimits,
}

impl ReadConfig for InspectorConfig {
    fn read(common: Config, root: &ConfigTable<'_>) -> Self {
        let push = root.table("push");
        Self {
            inspector: InspectorSettings::read(root.table("inspector"), common.service),
            push: DeliverySettings::read(&push),
            time_limits: TimeLimits::read(&push),
            common,
        }
    }
}

impl ServiceConfig for InspectorConfig {
    fn max_connections(&self) -> u32 {
        self.inspector.max_connections
    }

    fn retention_settings(&self) -> RetentionSettings {
        vec![(retention_key::AUDIT, self.inspector.audit_retention.clone())]
    }
}
