//! Compares the schemes with `tests/vectors/released_schemes.json`, which has what the code of
//! release 2.0.0 computes. Stored events have these ids, so never edit an entry to pass a test.

use super::presets::{preset_settings, settings};
use crate::{Renewer, Verifier, VerifierSettings, signature_lifetime, stale_after};
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

#[derive(Deserialize)]
struct Released {
    presets: Vec<ReleasedPreset>,
    /// Presets with overridden keys, combinations, and custom schemes.
    others: Vec<ReleasedVerifier>,
}

/// All times are in seconds.
#[derive(Deserialize)]
struct ReleasedPreset {
    verifier: String,
    /// The id of each renewable scheme, and the age from which it is renewed.
    renewals: Vec<(i64, f64)>,
    stale_after: Option<u64>,
    lifetime: Option<u64>,
}

#[derive(Deserialize)]
struct ReleasedVerifier {
    verifier: Value,
    ids: Vec<i64>,
}

fn released() -> Released {
    let text = include_str!("../../../../../tests/vectors/released_schemes.json");
    serde_json::from_str(text).unwrap()
}

/// The renewals of a source, as ingest records them and as a worker gets them from the export.
fn renewals(settings: &VerifierSettings) -> Vec<(i64, f64)> {
    let verifier = Verifier::compile(settings).unwrap().verifier;
    let renewer = Renewer::export(settings).map(|exported| Renewer::read(&exported));

    let mut renewals = Vec::new();
    for renewable in verifier.renewals().into_iter().flatten() {
        let scheme = renewer.as_ref().unwrap().scheme(renewable.id);
        assert!(scheme.is_some(), "{} is not exported", settings.verifier);
        renewals.push((renewable.id, renewable.after.as_secs_f64()));
    }
    renewals
}

#[test]
fn every_stored_id_of_a_preset_stays_renewable() {
    for preset in released().presets {
        let actual = renewals(&preset_settings(&preset.verifier));

        for renewal in preset.renewals {
            assert!(actual.contains(&renewal), "{}: {actual:?}", preset.verifier);
        }
    }
}

#[test]
fn every_stored_id_of_another_verifier_stays_renewable() {
    for ReleasedVerifier { verifier, ids } in released().others {
        let actual = renewals(&settings(verifier.clone()));

        for id in ids {
            assert!(actual.iter().any(|(other, _)| *other == id), "{verifier}");
        }
    }
}

#[test]
fn every_preset_keeps_its_limits_for_backfill_and_for_handlers() {
    for preset in released().presets {
        let settings = preset_settings(&preset.verifier);

        assert_eq!(
            stale_after(&settings).unwrap(),
            preset.stale_after.map(Duration::from_secs),
            "{}",
            preset.verifier
        );
        assert_eq!(
            signature_lifetime(&settings.verifier),
            preset.lifetime.map(Duration::from_secs),
            "{}",
            preset.verifier
        );
    }
}
