//! Derives the rules of each source from its settings.

use hooks_core::Config;
use hooks_core::config::{SYSTEM_SOURCE, Source};
use hooks_core::service::StartError;
use hooks_core::sources::{Entry, Snapshot};
use hooks_verify::{SettingsError, stale_after};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// Checks the sources of `hooks.yaml`.
///
/// # Errors
/// A source's verifier is invalid. The error names the source and the key.
pub fn check(config: &Config) -> Result<(), StartError> {
    for (name, source) in config.file_sources() {
        skew(source, config).map_err(|error| format!("sources.{name}.{error}"))?;
    }
    Ok(())
}

fn skew(source: &Source, config: &Config) -> Result<Option<Duration>, SettingsError> {
    stale_after(&source.verification(config))
}

/// What the configuration says about a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceRules {
    /// An initial backfill skips events older than this. None if ingest accepts events of any age.
    pub skew: Option<Duration>,
    /// Send nothing until the source is resumed.
    pub paused: bool,
}

/// The rules of the system source and of all others. Deleted and invalid sources are among them,
/// because their events stay readable.
#[derive(Debug, Default)]
pub struct Rules(HashMap<String, DerivedRules>);

/// The rules of a source, with the definition that they were derived from.
#[derive(Debug, Clone)]
struct DerivedRules {
    definition: Option<Arc<Source>>,
    rules: SourceRules,
}

impl Rules {
    /// Derives the rules of the sources that have changed, and drops those of removed ones.
    pub fn update(&mut self, snapshot: &Snapshot) {
        let system = DerivedRules {
            definition: None,
            rules: SourceRules {
                skew: None,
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

    fn derive(&self, name: &str, entry: &Entry, config: &Config) -> DerivedRules {
        let previous = self.0.get(name);
        let (Entry::Defined(source) | Entry::Deleted(Some(source))) = entry else {
            // The settings cannot be read. They may say `paused`, so nothing is streamed unless
            // earlier ones are known.
            let paused_rules = DerivedRules {
                definition: None,
                rules: SourceRules {
                    skew: None,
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

        // Ingest reports an invalid verifier. Without a limit, no event is skipped.
        let rules = SourceRules {
            skew: skew(source, config).unwrap_or(None),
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
