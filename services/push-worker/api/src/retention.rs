//! Decides how long data is kept.
//!
//! The services record in the database which retention they use. Maintenance compares that with its
//! own hooks.yaml (*the file*), and the longer value wins, so that one outdated copy of the file
//! cannot delete data early (ADR 44).

use crate::config::PushSettings;
use hooks_core::config::{Config, ConfigTable, Retention};
use hooks_core::db::{Connection, Query, StoreError};
use hooks_core::query;
use hooks_core::sources::SourcesSnapshot;
use std::collections::HashMap;
use std::time::Duration;

/// The key under which the push-worker records its backlog limit.
pub const BACKLOG_LIMIT: &str = "push.backlog_limit";
/// The key under which the push-worker records the retention of finished deliveries.
pub const HISTORY: &str = "push.history";
/// The key under which the inspector records the retention of the audit log.
pub const AUDIT: &str = "inspector.audit_retention";

/// The default retention of the audit log, which covers a yearly audit.
const DEFAULT_AUDIT_RETENTION: Duration = Duration::from_secs(400 * 86_400);

/// The maximum number of conflicts that a warning lists. Changing one setting can cause a conflict
/// for thousands of sources.
const MAX_NAMED_CONFLICTS: usize = 5;

hooks_core::statements! {
    /// Reads the last recorded retention of every source.
    SOURCE_RETENTIONS =
        "select name, extract(epoch from retention)::float8 as seconds from hooks_relay.sources";
    /// Reads the other retentions that the services have recorded.
    RETENTION_SETTINGS =
        "select name, extract(epoch from retention)::float8 as seconds
         from hooks_relay.retention_settings";
}

/// Reads `audit_retention` from the section `inspector`. The function is in this crate because the
/// push-worker needs it too: its maintenance deletes the old rows of the audit log.
pub fn read_audit_retention(inspector: &ConfigTable<'_>) -> Retention {
    inspector
        .parsed("audit_retention", Retention::parse)
        .unwrap_or(Retention::For(DEFAULT_AUDIT_RETENTION))
}

/// Reads the top-level `retention` that ingest last used. Returns None if ingest has never run.
///
/// # Errors
/// If the database cannot be read.
pub async fn last_used(connection: &Connection) -> Result<Option<Retention>, StoreError> {
    let settings = read_recorded(connection, query!(RETENTION_SETTINGS)).await?;
    Ok(settings.get(Retention::KEY).copied())
}

/// Which value applies if the file and the database disagree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnConflict {
    /// The longer value applies, so that a stale file deletes nothing.
    KeepLonger,
    /// The file's value applies. This is needed when the disk is full, because the services then
    /// cannot record a shorter retention.
    TrustFile,
}

/// How long each kind of data is kept, after comparing the file with the database.
#[derive(Debug)]
pub struct Retentions {
    by_source: HashMap<String, Retention>,
    /// The retention of sources without a row in the table `sources`, such as `hooks.system`.
    default: Retention,
    /// How long to keep events that a subscription has yet to receive, counted from their arrival.
    pub backlog_limit: Duration,
    /// The retention of finished deliveries and their attempts.
    pub history: Duration,
    /// The retention of the audit log.
    pub audit: Retention,
    conflicts: Vec<String>,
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
        push: &PushSettings,
        audit: Retention,
        on_conflict: OnConflict,
    ) -> Result<Self, StoreError> {
        let mut comparison = RetentionComparison {
            on_conflict,
            settings: read_recorded(connection, query!(RETENTION_SETTINGS)).await?,
            conflicts: Vec::new(),
        };

        let default = comparison.setting(Retention::KEY, config.retention);
        let backlog_limit = comparison.duration(BACKLOG_LIMIT, push.backlog_limit);
        let history = comparison.duration(HISTORY, push.history);
        let audit = comparison.setting(AUDIT, audit);

        let snapshot = SourcesSnapshot::load(config, connection, None).await?;
        let mut by_source = read_recorded(connection, query!(SOURCE_RETENTIONS)).await?;
        for source in snapshot.iter() {
            let subject = format!("the retention of {}", source.name);
            let recorded = by_source.get(&source.name).copied();
            let retention = comparison.choose(&subject, source.retention, recorded);
            by_source.insert(source.name.clone(), retention);
        }

        Ok(Self {
            by_source,
            default,
            backlog_limit,
            history,
            audit,
            conflicts: comparison.conflicts,
        })
    }

    /// Returns how long the events of `source` are kept.
    pub fn of(&self, source: &str) -> Retention {
        self.by_source.get(source).copied().unwrap_or(self.default)
    }

    /// Returns a warning that says where the file and the database disagree, and what to do. `file`
    /// is how the warning refers to the file.
    pub fn describe_conflicts(&self, file: &str) -> Option<String> {
        if self.conflicts.is_empty() {
            return None;
        }

        let named_count = self.conflicts.len().min(MAX_NAMED_CONFLICTS);
        let mut list = self.conflicts[..named_count].join("; ");
        if named_count < self.conflicts.len() {
            list += &format!("; and {} more", self.conflicts.len() - named_count);
        }

        Some(format!(
            "{file} disagrees with the services: {list}. The longer value applies. \
             Give maintenance and all services the same file, and reload them"
        ))
    }
}

async fn read_recorded(
    connection: &Connection,
    query: Query<'_>,
) -> Result<HashMap<String, Retention>, StoreError> {
    let mut recorded = HashMap::new();
    for row in connection.rows(query).await? {
        recorded.insert(row.get("name"), Retention::from_seconds(row.get("seconds")));
    }
    Ok(recorded)
}

/// Chooses between the file's values and the recorded ones, and notes where they differ.
struct RetentionComparison {
    on_conflict: OnConflict,
    settings: HashMap<String, Retention>,
    conflicts: Vec<String>,
}

impl RetentionComparison {
    /// Chooses the value of the setting `key`.
    fn setting(&mut self, key: &str, in_file: Retention) -> Retention {
        let recorded = self.settings.get(key).copied();
        self.choose(&format!("`{key}`"), in_file, recorded)
    }

    /// Chooses the value of a setting that cannot be `forever`.
    fn duration(&mut self, key: &str, in_file: Duration) -> Duration {
        match self.setting(key, Retention::For(in_file)) {
            Retention::For(period) => period,
            Retention::Forever => in_file,
        }
    }

    fn choose(
        &mut self,
        subject: &str,
        in_file: Retention,
        recorded: Option<Retention>,
    ) -> Retention {
        let Some(recorded) = recorded else {
            return in_file;
        };

        // The recorded value was read as a floating-point number, so it can differ by a fraction of
        // a second.
        let is_same = recorded.seconds().map(f64::round) == in_file.seconds().map(f64::round);
        if is_same || self.on_conflict == OnConflict::TrustFile {
            return in_file;
        }

        self.conflicts
            .push(format!("{subject} is {in_file} instead of {recorded}"));
        in_file.max(recorded)
    }
}
