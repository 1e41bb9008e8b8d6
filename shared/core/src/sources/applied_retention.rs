//! Decides how long data is kept.
//!
//! The services record in the database which retention they use. Maintenance compares that with its
//! own hooks.yaml (*the file*), and the longer value wins, so that one outdated copy of the file
//! cannot delete data early. A key that the file lacks never shortens a recorded value
//! (docs/design/storage.md#retention).

use super::{RecordedRetentions, SourcesSnapshot};
use crate::config::retention_key::{AUDIT, BACKLOG_LIMIT, HISTORY};
use crate::config::{Config, Retention, RetentionSetting, Source};
use hooks_postgres::{Connection, StoreError};
use std::collections::HashMap;

/// The maximum number of settings that a warning lists. Changing one setting can affect thousands
/// of sources.
const MAX_NAMED_SETTINGS: usize = 5;

/// The retentions that the file has in the sections of services.
#[derive(Debug, Clone, Copy)]
pub struct OtherRetentions<'a> {
    /// The setting [`BACKLOG_LIMIT`].
    pub backlog_limit: &'a RetentionSetting,
    /// The setting [`HISTORY`].
    pub history: &'a RetentionSetting,
    /// The setting [`AUDIT`].
    pub audit: &'a RetentionSetting,
}

/// Which value applies if the file and the database disagree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnConflict {
    /// The longer value applies, so that a stale file deletes nothing.
    KeepLonger,
    /// A value that is written in the file applies. This is needed when the disk is full, because
    /// the services then cannot record a shorter retention.
    TrustFile,
}

/// How long each kind of data is kept, after comparing the file with the database.
#[derive(Debug)]
pub struct Retentions {
    by_source: HashMap<String, Retention>,
    /// The retention of sources without a row in the table `sources`, such as `hooks.system`.
    default: Retention,
    /// How long to keep events that a subscription has yet to receive, counted from their arrival.
    pub backlog_limit: Retention,
    /// The retention of finished deliveries and their attempts.
    pub history: Retention,
    /// The retention of the audit log.
    pub audit: Retention,
    conflicts: Vec<String>,
    missing_keys: Vec<String>,
}

impl Retentions {
    /// Determines the retentions by comparing the file with the values recorded in the database.
    /// Sources that are deleted, invalid or no longer in the file keep the retention of their row
    /// in `sources`.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub async fn read(
        connection: &Connection,
        config: &Config,
        others: OtherRetentions<'_>,
        on_conflict: OnConflict,
    ) -> Result<Self, StoreError> {
        let snapshot = SourcesSnapshot::load(config, connection, None).await?;
        let recorded = RecordedRetentions::read(connection, None).await?;
        let mut comparison = RetentionComparison {
            on_conflict,
            recorded: &recorded,
            conflicts: Vec::new(),
            missing_keys: Vec::new(),
        };

        let default = comparison.setting(Retention::KEY, &config.retention);
        let backlog_limit = comparison.setting(BACKLOG_LIMIT, others.backlog_limit);
        let history = comparison.setting(HISTORY, others.history);
        let audit = comparison.setting(AUDIT, others.audit);

        let mut by_source: HashMap<String, Retention> = recorded
            .sources()
            .map(|(name, retention)| (name.to_owned(), retention))
            .collect();
        for source in snapshot.iter() {
            by_source.insert(source.name.clone(), comparison.source(config, source));
        }

        Ok(Self {
            by_source,
            default,
            backlog_limit,
            history,
            audit,
            conflicts: comparison.conflicts,
            missing_keys: comparison.missing_keys,
        })
    }

    /// Returns how long the events of `source` are kept.
    pub fn of(&self, source: &str) -> Retention {
        self.by_source.get(source).copied().unwrap_or(self.default)
    }

    /// Returns a warning that says where the file and the database disagree, and what to do. `file`
    /// is how the warning refers to the file.
    pub fn describe_conflicts(&self, file: &str) -> Option<String> {
        let list = abridged(&self.conflicts)?;
        Some(format!(
            "{file} disagrees with the services: {list}. The longer value applies. \
             Give maintenance and all services the same file, and reload them"
        ))
    }

    /// Returns a warning that says which recorded retentions apply because the file lacks their
    /// keys. `file` is how the warning refers to the file.
    pub fn describe_missing_keys(&self, file: &str) -> Option<String> {
        let list = abridged(&self.missing_keys)?;
        Some(format!(
            "{file} no longer sets a retention, so the last one applies: {list}. \
             Write the retention that you want into the file"
        ))
    }
}

/// Joins the first items, and counts the others. None if there are no items.
fn abridged(items: &[String]) -> Option<String> {
    if items.is_empty() {
        return None;
    }

    let named_count = items.len().min(MAX_NAMED_SETTINGS);
    let mut list = items[..named_count].join("; ");
    if named_count < items.len() {
        list += &format!("; and {} more", items.len() - named_count);
    }
    Some(list)
}

/// Chooses between the file's values and the recorded ones, and notes where they differ.
struct RetentionComparison<'a> {
    on_conflict: OnConflict,
    recorded: &'a RecordedRetentions,
    conflicts: Vec<String>,
    missing_keys: Vec<String>,
}

impl RetentionComparison<'_> {
    /// Chooses the value of the setting `key`.
    fn setting(&mut self, key: &str, setting: &RetentionSetting) -> Retention {
        let subject = format!("`{key}`");
        let recorded = self.recorded.setting(key);
        let in_file = setting.over(recorded);

        if in_file != setting.value() {
            self.missing_keys.push(format!("{subject} stays {in_file}"));
        }
        self.choose(&subject, in_file, setting.ambiguous_text(), recorded)
    }

    /// Chooses the retention of a source.
    fn source(&mut self, config: &Config, source: &Source) -> Retention {
        let subject = format!("the retention of {}", source.name);
        let recorded = self.recorded.source(&source.name);
        let record = self.recorded.updated(config, source);
        let in_file = record.retention;

        if record.is_own && in_file != source.retention {
            self.missing_keys.push(format!("{subject} stays {in_file}"));
        }
        self.choose(
            &subject,
            in_file,
            record.ambiguous_text.as_deref(),
            recorded,
        )
    }

    fn choose(
        &mut self,
        subject: &str,
        in_file: Retention,
        ambiguous_text: Option<&str>,
        recorded: Option<Retention>,
    ) -> Retention {
        let Some(recorded) = recorded else {
            return in_file;
        };
        if recorded == in_file || self.on_conflict == OnConflict::TrustFile {
            return in_file;
        }

        let written = match ambiguous_text {
            Some(text) => format!("the ambiguous `{text}`"),
            None => in_file.to_string(),
        };
        self.conflicts
            .push(format!("{subject} is {written} instead of {recorded}"));
        in_file.max(recorded)
    }
}
