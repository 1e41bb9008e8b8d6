//! What a provider's page says about rejected requests. The page and the doctor both take it from
//! the preset.

use super::{Case, Hypothesis, secret};
use crate::Secret;
use crate::config::scheme_tree;
use crate::config::settings::VerifierSettings;
use crate::presets::{KeyLevel, Preset, preset, presets};
use crate::verdict::Reason;
use serde_json::{Value, json};

const SIGNATURE_CHECK: &str = "This provider sends wrong signatures on purpose when it checks a \
    URL. If that check has succeeded, nothing is wrong.";

/// The presets that a verifier uses, each once.
fn used_presets(verifier: &Value) -> Vec<Preset> {
    let mut used: Vec<Preset> = Vec::new();
    for table in scheme_tree::tables(verifier) {
        if let Some(preset) = table.preset.and_then(preset)
            && used.iter().all(|other| other.name != preset.name)
        {
            used.push(preset);
        }
    }
    used
}

/// The known reasons why this verifier's provider gets a verdict, such as `bad_signature` or
/// ingest's `too_large`. Leaves out those that only a request's signature can prove.
pub fn known_causes(verifier: &Value, verdict: &str) -> Vec<String> {
    let mut causes = Vec::new();
    for preset in used_presets(verifier) {
        for known in preset.rejections {
            if known.public_secret.is_none() && known.verdicts.iter().any(|it| it == verdict) {
                causes.push(known.text.clone());
            }
        }

        if preset.signature_check.is_some() && verdict == Reason::BadSignature.as_str() {
            causes.push(SIGNATURE_CHECK.to_owned());
        }
    }
    causes
}

/// Tries the publicly known secrets with which the provider signs its tests.
pub(super) fn public_secrets(case: &Case<'_>) -> Vec<Hypothesis> {
    let mut hypotheses = Vec::new();
    for preset in used_presets(&case.settings.verifier) {
        for known in preset.rejections {
            if let Some(public) = &known.public_secret {
                let settings = secret::with_secret(case.settings, Secret::from(public.as_str()));
                hypotheses.push(Hypothesis::settings(settings, known.text.as_str()));
            }
        }
    }
    hypotheses
}

/// The presets that get the same events as one of the verifier's, and that it doesn't use.
pub(super) fn siblings(verifier: &Value) -> Vec<Preset> {
    let used = used_presets(verifier);
    let events = |preset: &Preset| preset.same_events_as.unwrap_or(preset.name);

    presets()
        .filter(|other| used.iter().any(|preset| events(preset) == events(other)))
        .filter(|other| used.iter().all(|preset| preset.name != other.name))
        .collect()
}

/// Tries the provider's other presets, such as `polar_legacy` for `polar`.
pub(super) fn sibling_presets(case: &Case<'_>) -> Vec<Hypothesis> {
    siblings(&case.settings.verifier)
        .iter()
        .map(|sibling| other_preset(case, sibling))
        .collect()
}

/// The hypothesis that the source should have this preset.
pub(super) fn other_preset(case: &Case<'_>, preset: &Preset) -> Hypothesis {
    let settings = VerifierSettings {
        verifier: json!(preset.name),
        ..case.settings.clone()
    };
    let meaning = format!(
        "The request is signed the way {} does it: set `verifier: {}`.",
        preset.title, preset.name
    );
    Hypothesis::settings(settings, meaning)
}

/// Says where the right secret is, or the setting that takes its place.
pub(super) fn secret_steps(verifier: &Value) -> Vec<String> {
    let mut steps = Vec::new();
    for preset in used_presets(verifier) {
        let Some(setup) = preset.setup else {
            continue;
        };

        if let Some(secret) = &setup.secret {
            steps.push(format!(
                "Check the secret against the steps for {}. {}",
                preset.title, secret.text
            ));
        }
        for key in &setup.keys {
            if key.level == KeyLevel::Verifier {
                steps.push(format!("Check `{}`. {}", key.name, key.text));
            }
        }
        steps.extend(setup.cli.as_ref().map(|cli| cli.secret.clone()));
    }
    steps
}
