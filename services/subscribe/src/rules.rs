//! Derives the *rules* for streaming each source from the source's settings: whether it is paused,
//! and at what age its events become stale.

use hooks_core::Config;
use hooks_core::config::{SYSTEM_SOURCE, Source};
use hooks_core::service::StartError;
use hooks_core::sources::{SourceEntry, SourcesSnapshot};
use hooks_verify::{SettingsError, stale_after};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// Checks the sources of `hooks.yaml`.
///
/// # Errors
/// A source's verifier is invalid. The error names the source and the setting.
pub fn check(config: &Config) -> Result<(), StartError> {
    for (name, source) in config.file_sources() {
        max_age(source, config).map_err(|error| format!("sources.{name}.{error}"))?;
    }
    Ok(())
}

fn max_age(source: &Source, config: &Config) -> Result<Option<Duration>, SettingsError> {
    stale_after(&source.verification(config))
}

/// What the configuration says about a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceRules {
    /// An initial backfill skips events that were signed longer ago than this. None if the source's
    /// events never become stale.
    pub max_age: Option<Duration>,
    /// Whether the source is paused. Its streams then send no events.
    pub paused: bool,
}

/// The rules of all sources, including `hooks.system`. Deleted and invalid sources have rules too,
/// because their events stay readable.
#[derive(Debug, Default)]
pub struct RulesBySource(HashMap<String, DerivedRules>);

/// The rules of a source, with the definition that they were derived from.
#[derive(Debug, Clone)]
struct DerivedRules {
    definition: Option<Arc<Source>>,
    rules: SourceRules,
}

impl RulesBySource {
    /// Derives the rules of the sources that have changed, and drops those of removed ones.
    pub fn update(&mut self, snapshot: &SourcesSnapshot) {
        let system = DerivedRules {
            definition: None,
            rules: SourceRules {
                max_age: None,
                paused: false,
            },
        };

        let mut by_source = HashMap::with_capacity(self.0.len());
        for (name, entry) in snapshot.entries() {
            by_source.insert(name.to_owned(), self.derive(name, entry, snapshot.config()));
        }
        by_source.insert(SYSTEM_SOURCE.to_owned(), system);

        self.0 = by_source;
    }

    fn derive(&self, name: &str, entry: &SourceEntry, config: &Config) -> DerivedRules {
        let previous = self.0.get(name);
        let (SourceEntry::Defined(source) | SourceEntry::Deleted(Some(source))) = entry else {
            // The source's settings cannot be read, so keep its previous rules. If it has none,
            // treat it as paused, because the unreadable settings may say so.
            let paused_rules = DerivedRules {
                definition: None,
                rules: SourceRules {
                    max_age: None,
                    paused: true,
                },
            };
            return previous.cloned().unwrap_or(paused_rules);
        };

        if let Some(previous) = previous
            && let Some(definition) = &previous.definition
            && Arc::ptr_eq(definition, source)
        {
            return previous.clone();
        }

        // If the verifier is invalid, skip no events. Reporting that error is left to ingest.
        let rules = SourceRules {
            max_age: max_age(source, config).unwrap_or(None),
            paused: source.paused,
        };
        DerivedRules {
            definition: Some(source.clone()),
            rules,
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, SourceRules)> {
        self.0
            .iter()
            .map(|(name, derived)| (name.as_str(), derived.rules))
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }
}
