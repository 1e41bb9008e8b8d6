//! The keys of hooks.yaml that subscribe reads.

use hooks_core::config::{Config, ConfigTable, ReadConfig};
use hooks_core::service::{RetentionSettings, ServiceConfig};
use hooks_subscribe_api::config::SubscribeSettings;

/// Subscribe's configuration. It dereferences to the keys that all services share.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct SubscribeConfig {
    /// The keys that all services share.
    #[deref]
    pub common: Config,
    /// The section `subscribe`.
    pub subscribe: SubscribeSettings,
    /// `push.record_error_responses`, which also applies to the responses that `forward` reports.
    pub record_error_responses: bool,
}

impl ReadConfig for SubscribeConfig {
    fn read(common: Config, root: &ConfigTable<'_>) -> Self {
        Self {
            subscribe: SubscribeSettings::read(root.table("subscribe")),
            record_error_responses: root
                .table("push")
                .flag("record_error_responses")
                .unwrap_or(false),
            common,
        }
    }
}

impl ServiceConfig for SubscribeConfig {
    fn max_connections(&self) -> u32 {
        self.subscribe.max_connections
    }

    fn retention_settings(&self) -> RetentionSettings {
        Vec::new()
    }
}
