//! Mistakes in the secret: copied wrongly, or the secret of another source.

use super::{Case, Hypothesis};
use crate::ExposeSecret as _;
use crate::Secret;
use crate::config::settings::VerifierSettings;
use crate::secret_check::unwrap_layers;

/// Tries the source's secrets with common copying mistakes corrected.
pub(super) fn hypotheses(case: &Case<'_>) -> Vec<Hypothesis> {
    let mut hypotheses = Vec::new();
    for (number, secret) in case.settings.secrets.iter().enumerate() {
        let name = match case.settings.secrets.len() {
            1 => "The configured secret".to_owned(),
            _ => format!("Secret {} of the source", number + 1),
        };

        for_each_correction(secret.expose_secret(), |corrected, mistake| {
            if corrected != secret.expose_secret() && !corrected.is_empty() {
                let settings = with_secret(case.settings, Secret::from(corrected));
                hypotheses.push(Hypothesis::settings(settings, format!("{name} {mistake}.")));
            }
        });
    }
    hypotheses
}

/// Calls `add` with each text that the secret may have been copied from, and the mistake in words.
fn for_each_correction(text: &str, mut add: impl FnMut(&str, &str)) {
    for inner in unwrap_layers(text) {
        let mistake = format!(
            "{}, which is not part of it: the request matches without that",
            inner.mistake()
        );
        add(inner.text, &mistake);
    }

    add(
        &format!("{text}\n"),
        "lacks a line break at its end, which the sender's copy has",
    );
    add(
        &unescape(text),
        "contains escapes such as \\n instead of the characters themselves",
    );

    for word in ["Bearer ", "whsec_", "v1,whsec_", "secret_", "sha256="] {
        if let Some(rest) = text.strip_prefix(word) {
            add(
                rest,
                &format!(
                    "begins with `{word}`, which is not part of the key: the request matches \
                     without it"
                ),
            );
        }
    }
    add(
        &format!("whsec_{text}"),
        "lacks the `whsec_` at its start, which it has at the provider",
    );

    add(
        &text.replace("$$", "$"),
        "has `$$` where the provider's has `$`: write a single `$`",
    );
    add(
        &text.replace('$', "$$"),
        "has `$` where the provider's has `$$`: some files, such as those of Docker Compose, \
         turn `$$` into one `$`",
    );

    for spelling in other_spellings(text) {
        add(
            &spelling,
            "was changed by a YAML file that reads it as a number: put it in quotes there",
        );
    }
}

/// The secrets that a YAML parser may have turned into this number. For example, an unquoted
/// `1234e10` becomes 12340000000000, and `123.10` becomes 123.1.
fn other_spellings(text: &str) -> Vec<String> {
    let Ok(number) = text.parse::<f64>() else {
        return Vec::new();
    };
    if !number.is_finite() || number < 0.0 {
        return Vec::new();
    }

    let mut spellings = Vec::new();
    if let Ok(whole) = text.parse::<u64>() {
        spellings.extend([
            format!("0x{whole:x}"),
            format!("0x{whole:X}"),
            format!("0o{whole:o}"),
            format!("0{whole:o}"),
        ]);
    }

    let decimal = number.to_string();
    let point = if decimal.contains('.') { "" } else { "." };
    spellings.extend(["", "0", "00", "000"].map(|zeros| format!("{decimal}{point}{zeros}")));
    spellings.extend([decimal.clone(), format!("+{decimal}")]);

    // The number as whole digits times a power of ten.
    let scientific = format!("{number:e}");
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let (_, fraction) = mantissa.split_once('.').unwrap_or_default();
    let digits = mantissa.replace('.', "");
    let exponent = exponent.parse().unwrap_or(0) - fraction.len() as i32;
    for zeros in 0..4 {
        let digits = format!("{digits}{}", "0".repeat(zeros as usize));
        spellings.extend(["e", "E"].map(|e| format!("{digits}{e}{}", exponent - zeros)));
    }
    spellings
}

/// Tries the secrets of other sources with this source's scheme.
pub(super) fn from_other_sources(case: &Case<'_>) -> Vec<Hypothesis> {
    let mut hypotheses = Vec::new();
    for (source, secret) in case.others {
        let is_shared = case
            .settings
            .secrets
            .iter()
            .any(|configured| configured.expose_secret() == secret.expose_secret());
        if is_shared {
            continue;
        }

        let settings = with_secret(case.settings, secret.clone());
        let meaning = format!(
            "The request is signed with the secret of source `{source}`, not with this source's. \
             Perhaps two endpoints were mixed up, or test and live mode."
        );
        hypotheses.push(Hypothesis::settings(settings, meaning));
    }
    hypotheses
}

pub(super) fn with_secret(settings: &VerifierSettings, secret: Secret) -> VerifierSettings {
    VerifierSettings {
        secrets: vec![secret],
        ..settings.clone()
    }
}

fn unescape(text: &str) -> String {
    text.replace("\\n", "\n")
        .replace("\\r", "\r")
        .replace("\\t", "\t")
}
