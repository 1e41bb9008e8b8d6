//! All sources at one moment.

use crate::config::{Config, Source};
use std::collections::BTreeMap;
use std::sync::Arc;
use uuid::Uuid;

/// A source in a snapshot, which may be usable, invalid or deleted.
#[derive(Debug, Clone)]
pub enum SourceEntry {
    /// A usable source, from the file or the database. Later snapshots share the same `Arc` until
    /// the source changes or the file is read again.
    Defined(Arc<Source>),
    /// A managed source whose settings or secrets cannot be read.
    Invalid {
        /// The version of its row.
        version: Uuid,
        /// What is wrong, and what to do. It contains no secret.
        reason: String,
    },
    /// A deleted managed source, with its last settings if they can be read.
    Deleted(Option<Arc<Source>>),
}

impl SourceEntry {
    fn usable_source(&self) -> Option<&Arc<Source>> {
        match self {
            Self::Defined(source) => Some(source),
            Self::Invalid { .. } | Self::Deleted(_) => None,
        }
    }

    fn is_deleted(&self) -> bool {
        matches!(self, Self::Deleted(_))
    }
}

/// The sources in `hooks.yaml` (*the file*) and the managed sources, by name. `hooks.system` is not
/// among them.
#[derive(Debug, Clone)]
pub struct SourcesSnapshot {
    config: Arc<Config>,
    revision: Option<i64>,
    entries: BTreeMap<String, SourceEntry>,
}

impl SourcesSnapshot {
    /// The sources of the file alone, before the database was read.
    pub fn of_file(config: &Config) -> Self {
        let mut entries = BTreeMap::new();
        for (name, source) in config.file_sources() {
            entries.insert(name.clone(), SourceEntry::Defined(Arc::new(source.clone())));
        }

        Self {
            config: Arc::new(config.clone()),
            revision: None,
            entries,
        }
    }

    /// Adds managed sources to a snapshot of the file. The file wins if both define a name.
    pub(super) fn with_managed<'a>(
        &self,
        revision: Option<i64>,
        managed: impl Iterator<Item = (&'a String, &'a SourceEntry)>,
    ) -> Self {
        let mut snapshot = Self {
            revision,
            ..self.clone()
        };
        if !self.config.managed_sources {
            return snapshot;
        }

        for (name, entry) in managed {
            if !self.entries.contains_key(name) {
                snapshot.entries.insert(name.clone(), entry.clone());
            }
        }
        snapshot
    }

    /// The configuration from which this snapshot was built.
    pub fn config(&self) -> &Arc<Config> {
        &self.config
    }

    /// A counter that grows with every change to the managed sources, or None until they have been
    /// read. Restoring a backup can lower it.
    pub fn revision(&self) -> Option<i64> {
        self.revision
    }

    /// Whether the snapshot is complete. Until it is, a missing source may just not be loaded yet.
    pub fn is_loaded(&self) -> bool {
        self.revision.is_some() || !self.config.managed_sources
    }

    /// Returns a source, unless it is invalid or deleted.
    pub fn get(&self, name: &str) -> Option<&Arc<Source>> {
        self.entries.get(name)?.usable_source()
    }

    /// The sources that are neither invalid nor deleted, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Source>> {
        self.entries.values().filter_map(SourceEntry::usable_source)
    }

    /// Looks up a name, even if its source is invalid or deleted.
    pub fn entry(&self, name: &str) -> Option<&SourceEntry> {
        self.entries.get(name)
    }

    /// All entries, sorted by name.
    pub fn entries(&self) -> impl Iterator<Item = (&str, &SourceEntry)> {
        self.entries
            .iter()
            .map(|(name, entry)| (name.as_str(), entry))
    }

    /// Whether the source exists. An invalid one does, a deleted one does not.
    pub fn contains(&self, name: &str) -> bool {
        self.entry(name).is_some_and(|entry| !entry.is_deleted())
    }

    /// The names for which [`Self::contains`] is true, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries()
            .filter(|(_, entry)| !entry.is_deleted())
            .map(|(name, _)| name)
    }
}
