//! The keys of hooks.yaml that subscribe reads.

use hooks_core::config::{Config, ReadConfig, Sections};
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

/// What subscribe reads of the section `push`.
#[derive(serde::Deserialize)]
struct PushKeys {
    #[serde(default)]
    record_error_responses: bool,
}

impl ReadConfig for SubscribeConfig {
    fn read(common: Config, file: &mut Sections<'_>) -> Self {
        Self {
            subscribe: SubscribeSettings::read(file),
            record_error_responses: file.read::<PushKeys>("push").record_error_responses,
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
