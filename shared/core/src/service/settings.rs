//! What the service runtime needs to know about a service's own settings.

use crate::config::{Config, ReadConfig, RetentionSetting};
use std::ops::Deref;

/// Retention settings, each with its key in hooks.yaml.
pub type RetentionSettings = Vec<(&'static str, RetentionSetting)>;

/// The configuration of one service. It dereferences to the keys that all services read.
pub trait ServiceConfig: ReadConfig + Deref<Target = Config> {
    /// The maximum number of database connections of one process.
    fn max_connections(&self) -> u32;

    /// The retention settings that the service records in the database, so that maintenance can
    /// compare them with its own hooks.yaml (docs/design/storage.md#retention).
    fn retention_settings(&self) -> RetentionSettings;
}
