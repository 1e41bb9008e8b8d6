//! The keys of hooks.yaml that ingest reads.

use hooks_core::config::{Config, ReadConfig, Retention, Sections};
use hooks_core::service::{RetentionSettings, ServiceConfig};
use hooks_ingest_api::config::IngestSettings;

/// Ingest's configuration. It dereferences to the keys that all services share.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct IngestConfig {
    /// The keys that all services share.
    #[deref]
    pub common: Config,
    /// The section `ingest`.
    pub ingest: IngestSettings,
}

impl ReadConfig for IngestConfig {
    fn read(common: Config, file: &mut Sections<'_>) -> Self {
        Self {
            ingest: IngestSettings::read(file),
            common,
        }
    }
}

impl ServiceConfig for IngestConfig {
    fn max_connections(&self) -> u32 {
        self.ingest.max_connections
    }

    fn retention_settings(&self) -> RetentionSettings {
        vec![(Retention::KEY, self.retention.clone())]
    }
}
