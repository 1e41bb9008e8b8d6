//! The settings in hooks.yaml that the inspector reads.

use hooks_core::config::retention_key;
use hooks_core::config::{Config, ReadConfig, Sections};
use hooks_core::service::{RetentionSettings, ServiceConfig};
use hooks_inspector_api::config::InspectorSettings;
use hooks_push_api::config::{PushSettings, TimeLimits};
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
    /// The keys of `push` that [`PushSettings::read_for_inspector`] reads.
    pub push: PushSettings,
    /// The settings in `push` that limit timeouts.
    pub time_limits: TimeLimits,
}

impl ReadConfig for InspectorConfig {
    fn read(common: Config, file: &mut Sections<'_>) -> Self {
        let push = PushSettings::read_for_inspector(file);
        Self {
            inspector: InspectorSettings::read(file),
            time_limits: push.time_limits(),
            push,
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
