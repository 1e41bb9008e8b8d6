//! What each preset was checked against, from `tests/vectors/preset_evidence.json`. The list of
//! providers shows it, so each claim must name a test or a vector that exists.

use super::vectors;
use crate::presets;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;

const ENTRIES: &str = include_str!("../../../../tests/vectors/preset_evidence.json");
const END_TO_END_TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/e2e");

/// The strongest evidence that a preset fits its provider. The variants go from strong to weak.
///
/// Only the provider's own work counts. An alias does not inherit evidence, because that would not
/// show that its provider uses the scheme.
#[derive(Debug, Deserialize)]
#[serde(tag = "against", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Evidence {
    /// The provider's program sends webhooks in a `scenario` of the folder `test` in `tests/e2e`.
    Program { test: String, scenario: String },
    /// The provider's `package` verifies requests in the folder `test` in `tests/e2e`.
    Sdk { test: String, package: String },
    /// The preset accepts the event in this `vector`, whose `source` is `official`.
    Example { vector: String },
    /// The tests have only events that we made ourselves.
    Documentation,
    /// The preset is for any sender, so there is nothing to compare it with.
    NoProvider,
}

impl Evidence {
    /// The text in the list of providers.
    pub(super) fn label(&self) -> String {
        match self {
            Self::Program { .. } => "the real program".to_owned(),
            Self::Sdk { package, .. } => format!("its SDK, `{package}`"),
            Self::Example { .. } => "a published example".to_owned(),
            Self::Documentation => "only its documentation".to_owned(),
            Self::NoProvider => "not applicable".to_owned(),
        }
    }

    fn exists_for(&self, preset: &str) -> bool {
        match self {
            Self::Program { test, scenario } => test_mentions(test, &[preset, scenario]),
            Self::Sdk { test, package } => test_mentions(test, &[preset, package]),
            Self::Example { vector } => is_published_event(preset, vector),
            Self::Documentation | Self::NoProvider => true,
        }
    }
}

/// The evidence by the preset's name. Synonyms have none, because the list leaves them out.
pub(super) fn all() -> BTreeMap<String, Evidence> {
    serde_json::from_str(ENTRIES).unwrap()
}

/// Whether there is such an end-to-end test, and its code contains all these texts.
fn test_mentions(test: &str, texts: &[&str]) -> bool {
    let Ok(files) = std::fs::read_dir(Path::new(END_TO_END_TESTS).join(test)) else {
        return false;
    };

    let mut code = String::new();
    for file in files {
        let path = file.unwrap().path();
        let extension = path.extension().and_then(|extension| extension.to_str());
        // A manifest would not show that the test uses a package.
        if matches!(extension, Some("mjs" | "py" | "sh")) {
            code.push_str(&std::fs::read_to_string(&path).unwrap());
        }
    }

    texts.iter().all(|text| code.contains(text))
}

/// Whether the provider has published this vector, and its preset must accept it as an event.
fn is_published_event(preset: &str, name: &str) -> bool {
    vectors::all().iter().any(|vector| {
        vector.name == name
            && vector.recorded.provider.as_deref() == Some(preset)
            && vector.recorded.config.is_none()
            && vector.source.as_deref() == Some("official")
            && vector.expect == "ok"
    })
}

#[test]
fn every_preset_names_evidence_that_exists() {
    let mut entries = all();

    let mut faults = Vec::new();
    for preset in presets().filter(|preset| !preset.is_synonym) {
        let name = preset.name;
        match entries.remove(name) {
            Some(evidence) if evidence.exists_for(name) => {}
            Some(evidence) => faults.push(format!("{name}: cannot find {evidence:?}")),
            None => faults.push(format!("{name}: has no entry")),
        }
    }
    for name in entries.keys() {
        faults.push(format!("{name}: is not a preset, or is a synonym"));
    }

    assert!(
        faults.is_empty(),
        "correct tests/vectors/preset_evidence.json:\n{}",
        faults.join("\n")
    );
}
