//! Generates and checks the table of presets in `docs/reference/verifiers.md`.

use super::presets::preset_settings;
use crate::{DuplicatePolicy, Preset, SchemeSummary, Verifier, presets};

const BEGIN: &str = "<!-- presets: begin -->\n";
const END: &str = "<!-- presets: end -->";
const FILE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/reference/verifiers.md"
);

fn table() -> String {
    let mut out = String::from(
        "| preset | provider | checked | max age | id | duplicates | handshake | response | not \
         protected |\n|---|---|---|---|---|---|---|---|---|\n",
    );
    for preset in presets() {
        out.push_str(&row(&preset));
    }
    out
}

fn row(preset: &Preset) -> String {
    if let Some(target) = preset.alias_of {
        let duplicates = match (
            preset.verifier["duplicates"].as_str(),
            preset.duplicates_reference,
        ) {
            (Some(policy), Some(source)) => format!(" [`{policy}`]({source})"),
            _ => String::new(),
        };
        return format!(
            "| `{}` | {} | as `{target}` | | |{duplicates} | | | |\n",
            preset.name, preset.title
        );
    }

    let verifier = Verifier::compile(&preset_settings(preset.name))
        .unwrap()
        .verifier;
    let summaries = verifier.summary();

    format!(
        "| `{}` | {} | {} | {} | {} | {} | {} | {} | {} |\n",
        preset.name,
        preset.title,
        cell(&summaries, |summary| summary.description.clone()),
        cell(&summaries, max_age),
        cell(&summaries, id_selectors),
        duplicate_policy(preset, &summaries),
        cell(&summaries, |summary| summary.handshakes.join(", ")),
        verifier.ack().status,
        cell(&summaries, unprotected),
    )
}

/// Joins the texts that a preset's alternatives have in one column.
fn cell(summaries: &[SchemeSummary], column: fn(&SchemeSummary) -> String) -> String {
    let mut texts: Vec<String> = summaries
        .iter()
        .map(column)
        .filter(|text| !text.is_empty())
        .collect();
    texts.dedup();
    texts.join("; ")
}

fn max_age(summary: &SchemeSummary) -> String {
    summary
        .max_age
        .map(|age| format!("{age} s"))
        .unwrap_or_default()
}

fn id_selectors(summary: &SchemeSummary) -> String {
    let selectors: Vec<String> = summary.id.iter().map(|id| format!("`{id}`")).collect();
    selectors.join(", ")
}

/// Links to the provider's documentation, which is required for any value other than the default.
fn duplicate_policy(preset: &Preset, summaries: &[SchemeSummary]) -> String {
    let special = summaries
        .iter()
        .map(|summary| summary.duplicate_policy)
        .find(|duplicate_policy| *duplicate_policy != DuplicatePolicy::SameBody);

    match (special, preset.duplicates_reference) {
        (None, None) if summaries.iter().any(|summary| summary.unique_bodies) => {
            "`unique_bodies`".to_owned()
        }
        (None, None) => String::new(),
        (Some(duplicate_policy), Some(source)) => {
            format!("[`{}`]({source})", duplicate_policy.as_str())
        }
        unfounded => panic!("{}: {unfounded:?}", preset.name),
    }
}

fn unprotected(summary: &SchemeSummary) -> String {
    match (summary.body_protected, summary.time_protected) {
        (true, true) => "",
        (true, false) => "time",
        (false, true) => "body",
        (false, false) => "body, time",
    }
    .to_owned()
}

#[test]
fn presets_table_is_current() {
    let text = std::fs::read_to_string(FILE).unwrap();
    let (before, rest) = text.split_once(BEGIN).unwrap();
    let (actual, after) = rest.split_once(END).unwrap();

    let expected = table();
    if std::env::var_os("HOOKS_GENERATE").is_some() {
        std::fs::write(FILE, format!("{before}{BEGIN}{expected}{END}{after}")).unwrap();
        return;
    }

    assert!(
        actual == expected,
        "{FILE} is out of date: run `cargo generate`"
    );
}
