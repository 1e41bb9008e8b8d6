//! The retentions that the services have recorded in the database, and what a configuration may
//! change about them: only a key that somebody has written shortens one
//! (docs/design/storage.md#retention).

use crate::config::{Config, Retention, RetentionSetting, Source};
use hooks_postgres::{Connection, StoreError, query};
use std::collections::HashMap;
use tokio_postgres::Row;

hooks_postgres::statements! {
    /// The retention of the sources with the names `$only`, or of all sources if that is null.
    SOURCES =
        "select name, extract(epoch from retention)::float8 as seconds, ambiguous_retention,
             has_own_retention
         from hooks_relay.sources where $only::text[] is null or name = any($only)";
    /// The retentions that belong to no source.
    SETTINGS =
        "select name, extract(epoch from retention)::float8 as seconds, ambiguous_retention
         from hooks_relay.retention_settings";
}

/// The columns of `sources` that describe a retention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceRetention {
    /// How long the source's events are kept.
    pub retention: Retention,
    /// Whether the retention is the source's own, and not the top-level one.
    pub is_own: bool,
    /// The source's own setting, if it can mean months or minutes.
    pub ambiguous_text: Option<String>,
}

/// The recorded retentions. The default has none, like a new database.
#[derive(Debug, Default)]
pub struct RecordedRetentions {
    settings: HashMap<String, Retention>,
    sources: HashMap<String, SourceRetention>,
}

impl RecordedRetentions {
    /// Reads the settings, and the retentions of all sources or of `only` some.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub async fn read(connection: &Connection, only: Option<&[&str]>) -> Result<Self, StoreError> {
        let mut recorded = Self::default();
        for row in connection.rows(query!(SETTINGS)).await? {
            recorded.settings.insert(row.get("name"), retention(&row));
        }

        for row in connection.rows(query!(SOURCES { only })).await? {
            let record = SourceRetention {
                retention: retention(&row),
                is_own: row.get("has_own_retention"),
                ambiguous_text: row.get("ambiguous_retention"),
            };
            recorded.sources.insert(row.get("name"), record);
        }
        Ok(recorded)
    }

    /// The recorded value of a setting such as `push.history`.
    pub fn setting(&self, key: &str) -> Option<Retention> {
        self.settings.get(key).copied()
    }

    /// The recorded retention of a source.
    pub fn source(&self, name: &str) -> Option<Retention> {
        self.sources.get(name).map(|record| record.retention)
    }

    /// The names of the sources, with their recorded retentions.
    pub fn sources(&self) -> impl Iterator<Item = (&str, Retention)> {
        self.sources
            .iter()
            .map(|(name, record)| (name.as_str(), record.retention))
    }

    /// Forgets a source's retention, because somebody has asked for the top-level one.
    pub fn unset(&mut self, name: &str) {
        self.sources.remove(name);
    }

    /// The retention of sources without their own, once `config` is in use.
    pub fn top_level(&self, config: &Config) -> Retention {
        config.retention.over(self.setting(Retention::KEY))
    }

    /// What to record for a source, once its definition and `config` are in use.
    pub fn updated(&self, config: &Config, source: &Source) -> SourceRetention {
        let own_record = self.sources.get(&source.name).filter(|row| row.is_own);
        let recorded = own_record.map(|record| record.retention);

        if let Some(setting) = &source.own_retention {
            return SourceRetention {
                retention: setting.over(recorded),
                is_own: true,
                ambiguous_text: setting.ambiguous_text().map(str::to_owned),
            };
        }

        // The source follows the top-level retention again once that is known to be long enough.
        let top_level = self.top_level(config);
        let kept = recorded.filter(|own| match config.retention {
            RetentionSetting::Written(value) | RetentionSetting::Default(value) => *own > value,
            RetentionSetting::Ambiguous(_) => true,
        });
        SourceRetention {
            retention: kept.map_or(top_level, |own| own.max(top_level)),
            is_own: kept.is_some(),
            ambiguous_text: None,
        }
    }

    /// The retention that maintenance with `config` applies to the source `name`. `source` is its
    /// definition, unless it is built in, invalid or removed.
    pub fn in_effect(&self, config: &Config, name: &str, source: Option<&Source>) -> Retention {
        let (configured, recorded) = match (source, self.source(name)) {
            (Some(source), recorded) => (self.updated(config, source).retention, recorded),
            (None, Some(recorded)) => return recorded,
            (None, None) => (self.top_level(config), self.setting(Retention::KEY)),
        };
        recorded.map_or(configured, |recorded| recorded.max(configured))
    }
}

/// The retention in a row. A service of the previous release may have recorded minutes beside the
/// ambiguous text.
fn retention(row: &Row) -> Retention {
    match row.get::<_, Option<&str>>("ambiguous_retention") {
        Some(_) => Retention::Forever,
        None => Retention::from_seconds(row.get("seconds")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Service, parse};
    use std::path::Path;

    /// Applies files one after another, each given as the top-level retention and the source's own.
    /// Returns the source's last retention.
    fn after(files: &[(&str, &str)]) -> String {
        let mut recorded = RecordedRetentions::default();
        for (top_level, own) in files {
            let text = format!(
                "retention: {top_level}\nsources:\n  a:\n    verifier: github\n    retention: {own}"
            );
            let service = Service::HooksctlWithoutSecrets;
            let config: Config =
                parse("hooks.yaml", &text, Path::new(""), service, &|_| None).expect("valid");

            let record = recorded.updated(&config, &config.file_sources()["a"]);
            recorded.sources.insert("a".to_owned(), record);
            let top_level = recorded.top_level(&config);
            recorded
                .settings
                .insert(Retention::KEY.to_owned(), top_level);
        }
        recorded.source("a").expect("recorded").to_string()
    }

    #[test]
    fn only_a_written_key_shortens_a_retention() {
        let cases: &[(&[(&str, &str)], &str)] = &[
            (&[("", "")], "30d"),
            (&[("7d", ""), ("", "")], "30d"),
            (&[("forever", ""), ("", "")], "forever"),
            (&[("forever", ""), ("${UNSET:-7d}", "")], "forever"),
            (&[("forever", ""), ("", ""), ("7d", "")], "7d"),
            (&[("7d", "1y"), ("7d", "")], "365d"),
            (&[("7d", "1y"), ("7d", "${UNSET:-90d}")], "365d"),
            (&[("7d", "1y"), ("7d", ""), ("7d", "90d")], "90d"),
            (&[("1y", "1y"), ("", ""), ("7d", "")], "365d"),
            (&[("1y", "1y"), ("1y", ""), ("7d", "")], "7d"),
            (&[("6m", "")], "forever"),
            (&[("6m", "7d")], "7d"),
            (&[("6m", ""), ("6mo", "")], "180d"),
            (&[("7d", "6m"), ("7d", "")], "forever"),
        ];
        for (files, expected) in cases {
            assert_eq!(after(files), *expected, "{files:?}");
        }
    }
}
