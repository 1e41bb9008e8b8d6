//! The retention of each source. Every run reads it anew, because the API may have changed it since the last one.

use super::error::Error;
use super::statements;
use hooks_core::config::{Config, Retention};
use hooks_core::db::Connection;
use hooks_core::sources::Snapshot;
use std::collections::HashMap;
use std::time::Duration;

#[derive(Debug)]
pub struct Retentions {
    by_source: HashMap<String, Retention>,
    /// For sources without a row, such as `hooks.system`.
    default: Retention,
}

impl Retentions {
    /// Sources that are deleted, invalid or no longer in the file keep the retention of their row in `sources`.
    ///
    /// # Errors
    /// If the sources cannot be read.
    pub async fn read(connection: &Connection, config: &Config) -> Result<Self, Error> {
        let snapshot = Snapshot::load(config, connection, None)
            .await
            .map_err(Error::Sources)?;
        let mut by_source = HashMap::new();
        for row in connection.rows(statements::RETENTIONS, &[]).await? {
            let seconds: Option<f64> = row.get("seconds");
            let kept = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
            by_source.insert(
                row.get("name"),
                kept.map_or(Retention::Forever, Retention::For),
            );
        }
        by_source.extend(
            snapshot
                .iter()
                .map(|source| (source.name.clone(), source.retention)),
        );
        Ok(Self {
            by_source,
            default: config.retention,
        })
    }

    /// How long the events of `source` are kept.
    pub fn of(&self, source: &str) -> Retention {
        self.by_source.get(source).copied().unwrap_or(self.default)
    }
}
