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
    /// A first drain skips events older than this. None if ingest accepts events of any age.
    pub skew: Option<Duration>,
    /// Send nothing until the source is resumed.
    pub paused: bool,
}

/// The rules of the system source and of all others. Deleted and invalid sources are among them, because their events
/// stay readable.
#[derive(Debug, Default)]
pub struct Rules(HashMap<String, Derived>);

#[derive(Debug, Clone)]
struct Derived {
    from: Option<Arc<Source>>,
    rules: SourceRules,
}

impl Rules {
    /// Derives the rules of the sources that have changed, and drops those of removed ones.
    pub fn update(&mut self, snapshot: &Snapshot) {
        let system = Derived {
            from: None,
            rules: SourceRules {
                skew: None,
                paused: false,
            },
        };
        let derive = |(name, entry): (&str, &Entry)| {
            (name.to_owned(), self.derive(name, entry, snapshot.config()))
        };
        self.0 = snapshot
            .entries()
            .map(derive)
            .chain([(SYSTEM_SOURCE.to_owned(), system)])
            .collect();
    }

    fn derive(&self, name: &str, entry: &Entry, config: &Config) -> Derived {
        let known = self.0.get(name);
        let (Entry::Defined(source) | Entry::Deleted(Some(source))) = entry else {
            // The settings cannot be read. They may say `paused`, so nothing is streamed unless earlier ones are known.
            let unknown = Derived {
                from: None,
                rules: SourceRules {
                    skew: None,
                    paused: true,
                },
            };
            return known.cloned().unwrap_or(unknown);
        };
        let is_current = |known: &&Derived| {
            known
                .from
                .as_ref()
                .is_some_and(|from| Arc::ptr_eq(from, source))
        };
        known.filter(is_current).cloned().unwrap_or_else(|| {
            // Ingest reports an invalid verifier. Without a limit, no event is skipped.
            let rules = SourceRules {
                skew: skew(source, config).unwrap_or(None),
                paused: source.paused,
            };
            Derived {
                from: Some(source.clone()),
                rules,
            }
        })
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
