//! Reads every section of hooks.yaml, for `sources check`, `dev` and `doctor`.

#[cfg(test)]
mod tests;

use hooks_core::FieldError;
use hooks_core::config::retention_key;
use hooks_core::config::{Config, ReadConfig, Retention, Sections};
use hooks_ingest_api::config::IngestSettings;
use hooks_inspector_api::config::InspectorSettings;
use hooks_push_api::config::PushSettings;
use hooks_subscribe_api::config::SubscribeSettings;
use sha2::{Digest, Sha256};

/// The whole of hooks.yaml: each service's section, and the common keys, to which it dereferences.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct WholeConfig {
    #[deref]
    pub common: Config,
    pub ingest: IngestSettings,
    pub subscribe: SubscribeSettings,
    pub inspector: InspectorSettings,
    pub push: PushSettings,
    /// The hash of the keys that [`Self::needs_restart`] compares.
    restart_hash: Vec<u8>,
}

impl ReadConfig for WholeConfig {
    fn read(common: Config, file: &mut Sections<'_>) -> Self {
        Self {
            ingest: IngestSettings::read(file),
            subscribe: SubscribeSettings::read(file),
            inspector: InspectorSettings::read(file),
            push: PushSettings::read(file),
            restart_hash: restart_hash(file.written.as_object().cloned().unwrap_or_default()),
            common,
        }
    }
}

impl WholeConfig {
    /// Whether this file differs from `previous` in more than sources, their defaults and
    /// subscriptions.
    pub fn needs_restart(&self, previous: &Self) -> bool {
        self.restart_hash != previous.restart_hash
    }

    /// The retentions that can mean months or minutes. The file loads with them, because services
    /// must start.
    pub fn ambiguous_periods(&self) -> Vec<FieldError> {
        let settings = [
            (Retention::KEY, &self.retention),
            (retention_key::HISTORY, &self.push.history),
            (retention_key::BACKLOG_LIMIT, &self.push.backlog_limit),
            (retention_key::AUDIT, &self.inspector.audit_retention),
        ];
        let mut errors: Vec<FieldError> = settings
            .into_iter()
            .filter_map(|(key, setting)| setting.ambiguity(key))
            .collect();

        for (name, source) in self.file_sources() {
            if let Some(error) = source.ambiguous_retention() {
                errors.push(error.within(&format!("sources.{name}")));
            }
        }
        errors
    }
}

/// The top-level keys whose changes every service applies without a restart.
const APPLIED_IN_PLACE: [&str; 6] = [
    "sources",
    "managed_sources",
    "retention",
    "body_size_limit",
    "dedupe_window",
    "skew_window",
];

/// Hashes the keys that need a restart. An empty section counts as a missing one.
fn restart_hash(mut keys: serde_json::Map<String, serde_json::Value>) -> Vec<u8> {
    if let Some(serde_json::Value::Object(push)) = keys.get_mut("push") {
        push.shift_remove("subscriptions");
    }

    keys.retain(|key, value| {
        let is_empty_section = value.as_object().is_some_and(serde_json::Map::is_empty);
        !is_empty_section && !APPLIED_IN_PLACE.contains(&key.as_str())
    });

    Sha256::digest(serde_json::Value::Object(keys).to_string()).to_vec()
}
