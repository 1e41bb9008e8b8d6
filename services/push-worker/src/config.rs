//! The keys of hooks.yaml that the push-worker and maintenance read.

use hooks_core::Secret;
use hooks_core::config::retention_key;
use hooks_core::config::{Config, ReadConfig, RetentionSetting, Sections};
use hooks_core::service::{RetentionSettings, ServiceConfig};
use hooks_push_api::config::{PushSettings, default_audit_retention};

/// The worker's configuration. It dereferences to the keys that all services share.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct PushConfig {
    /// The keys that all services share.
    #[deref]
    pub common: Config,
    /// The section `push`.
    pub push: PushSettings,
    /// `inspector.audit_retention`, which maintenance applies.
    pub audit_retention: RetentionSetting,
    /// `HOOKS_MAINTENANCE_DATABASE_URL`. Its role owns the tables.
    pub maintenance_url: Option<Secret>,
}

/// What the worker reads of the section `inspector`.
#[derive(serde::Deserialize)]
struct InspectorKeys {
    #[serde(default = "default_audit_retention")]
    audit_retention: RetentionSetting,
}

impl ReadConfig for PushConfig {
    fn read(common: Config, file: &mut Sections<'_>) -> Self {
        let maintenance_url = file.reader.variable("HOOKS_MAINTENANCE_DATABASE_URL");

        Self {
            push: PushSettings::read(file),
            audit_retention: file.read::<InspectorKeys>("inspector").audit_retention,
            maintenance_url: maintenance_url.map(Secret::from),
            common,
        }
    }
}

impl ServiceConfig for PushConfig {
    fn max_connections(&self) -> u32 {
        self.push.max_connections
    }

    fn retention_settings(&self) -> RetentionSettings {
        vec![
            (
                retention_key::BACKLOG_LIMIT,
                self.push.backlog_limit.clone(),
            ),
            (retention_key::HISTORY, self.push.history.clone()),
        ]
    }
}
