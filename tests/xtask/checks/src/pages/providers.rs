//! Generates and checks `docs/reference/providers.md`. The steps that all providers share are in
//! `docs/guides/connect-a-provider.md`, so a section has only what is its provider's own.

use super::evidence::{self, Evidence};
use super::markdown::{WIDTH, list, paragraph};
use crate::Findings;
use crate::repository::anchor;
use hooks_testkit::generated::{check_file, reference_page, table};
use hooks_verify::{
    KeyLevel, OrderingSetup, Preset, SecretOrigin, Setup, SourceCredential, can_sign, presets,
    signs_url,
};
use std::collections::BTreeMap;

const GENERATED: &str = "<!-- `cargo generate` writes this file from \
    shared/libs/verify/src/presets.json and tests/vectors/preset_evidence.json. -->";

fn by_title() -> Vec<Preset> {
    let mut all: Vec<Preset> = presets().filter(|preset| !preset.is_synonym).collect();
    all.sort_by_key(|preset| preset.title.to_lowercase());
    all
}

fn source_name(preset: &Preset) -> String {
    preset.name.replace('_', "-")
}

fn secret_file(preset: &Preset, setup: &Setup) -> Option<String> {
    if setup.secret.as_ref()?.origin == SecretOrigin::Handshake {
        return None;
    }
    Some(format!(".hooks/{}-secret", source_name(preset)))
}

/// A code block that CI does not run, because it needs an account at the provider.
fn example(language: &str, code: &str) -> String {
    format!("<!-- example -->\n```{language}\n{code}\n```")
}

/// The options of `hooksctl sources add` for a preset, without the secret. Extra keys have
/// example values.
fn source_options(preset: &Preset, setup: &Setup) -> Vec<String> {
    let mut verifier_keys = String::new();
    let mut options = Vec::new();
    for key in &setup.keys {
        match key.level {
            KeyLevel::Verifier => verifier_keys += &format!(", {}: {}", key.name, key.example),
            KeyLevel::Source => {
                options.push(format!("--{} {}", key.name.replace('_', "-"), key.example))
            }
        }
    }

    let verifier = if verifier_keys.is_empty() {
        format!("--verifier {}", preset.name)
    } else {
        format!("--verifier '{{preset: {}{verifier_keys}}}'", preset.name)
    };
    options.insert(0, verifier);
    options
}

fn add_command(preset: &Preset, setup: &Setup) -> String {
    let name = source_name(preset);
    let mut options = source_options(preset, setup);
    if signs_url(preset.verifier) {
        options.push(format!(
            "--public-url https://hooks.example.com/ingest/{name}"
        ));
    }
    options.extend(match setup.secret.as_ref().map(|secret| secret.origin) {
        Some(SecretOrigin::Chosen) => Some("--generate-secret".to_owned()),
        Some(SecretOrigin::Provider) if !setup.url_first => Some("--secret-file -".to_owned()),
        _ => None,
    });

    let separator = if options.join(" ").len() > WIDTH / 2 {
        " \\\n  "
    } else {
        " "
    };
    format!("hooksctl sources add {name} {}", options.join(separator))
}

/// The preset's extra keys of one level as lines of YAML, with example values.
fn key_lines(preset: &Preset, level: KeyLevel, indent: &str) -> String {
    let Some(setup) = preset.setup else {
        return String::new();
    };

    // JSON is valid YAML, and it quotes every string.
    setup
        .keys
        .iter()
        .filter(|key| key.level == level)
        .map(|key| format!("\n{indent}{}: {}", key.name, key.example))
        .collect()
}

/// A source with this preset, indented for pasting under `sources:`. Extra keys have example
/// values.
fn source_yaml(preset: &Preset, name: &str, secret_file: Option<&str>) -> String {
    let verifier = match key_lines(preset, KeyLevel::Verifier, "      ").as_str() {
        "" => format!(" {}", preset.name),
        more => format!("\n      preset: {}{more}", preset.name),
    };
    let secret = secret_file
        .map(|file| format!("\n    secret_file: {file}"))
        .unwrap_or_default();

    format!(
        "  {name}:\n    verifier:{verifier}{secret}{}",
        key_lines(preset, KeyLevel::Source, "    ")
    )
}

/// The source in hooks.yaml, if it needs anything but a verifier and a secret.
fn unusual_yaml(preset: &Preset, setup: &Setup) -> Vec<String> {
    let file = secret_file(preset, setup);
    let is_url_signed = signs_url(preset.verifier);
    if setup.keys.is_empty() && file.is_some() && !is_url_signed {
        return Vec::new();
    }

    let yaml = source_yaml(preset, &source_name(preset), file.as_deref());
    let mut blocks = vec![
        "Or in the file:".to_owned(),
        example("yaml", &format!("# hooks.yaml, under sources:\n{yaml}")),
    ];
    if is_url_signed {
        let top = "# hooks.yaml\ningest_url: https://hooks.example.com";
        blocks.push(example("yaml", top));
    }
    blocks
}

fn url_item(preset: &Preset, setup: &Setup) -> String {
    let mut text = format!("**URL.** {}", setup.url);
    if setup.url_first && !setup.keys.is_empty() {
        text += " Do this before you add the source.";
    }
    if signs_url(preset.verifier) {
        text += " The URL is signed, so the source must know its public address.";
    }
    text
}

fn secret_item(preset: &Preset, setup: &Setup) -> Option<String> {
    let secret = setup.secret.as_ref()?;
    let mut text = format!("**Secret.** {}", secret.text);
    if setup.url_first && secret.origin == SecretOrigin::Provider {
        text += &format!(
            " Then paste it into `hooksctl sources set-secret {} --secret-file -`.",
            source_name(preset)
        );
    }
    Some(text)
}

/// The provider's own program, which forwards events without a tunnel.
fn cli_item(preset: &Preset, setup: &Setup) -> Option<String> {
    let cli = setup.cli.as_ref()?;
    let url = format!("http://localhost:8080/ingest/{}", source_name(preset));
    Some(format!(
        "**Without a tunnel.** {} `{}`. {} `{}` sends an event.",
        cli.text,
        cli.forward_command(&url),
        cli.secret,
        cli.trigger
    ))
}

fn test_item(preset: &Preset, setup: &Setup) -> Option<String> {
    let can_send = can_sign(preset.verifier) && secret_file(preset, setup).is_some();
    let no_sample = (!can_send).then_some("`hooksctl send` can't sign a sample for this provider.");
    let sentences: Vec<&str> = [setup.test_event.as_deref(), no_sample]
        .into_iter()
        .flatten()
        .collect();
    (!sentences.is_empty()).then(|| format!("**Test.** {}", sentences.join(" ")))
}

fn credential_item(credential: &SourceCredential) -> String {
    let removed = format!("**Your handler** doesn't get the provider's credential, {credential}.");
    if credential.expires {
        return format!("{removed} **{}.**", SourceCredential::EXPIRY_ADVICE);
    }

    format!(
        "{removed} If it checks that credential, \
         [forward it](../guides/deliver.md#if-your-handler-checks-the-providers-token) \
         with `{}`. **{}.**",
        credential.options(),
        credential.risk()
    )
}

fn ordering_item(ordering: &OrderingSetup) -> String {
    let options: Vec<String> = ordering
        .fields
        .iter()
        .map(|field| format!("--ordering-key {field}"))
        .collect();
    format!(
        "**Ordering.** Subscribe with `{}`. {}",
        options.join(" "),
        ordering.text
    )
}

fn retries_item(preset: &Preset, setup: &Setup) -> Option<String> {
    let resending = (preset.verifier["duplicates"] == "redelivery").then_some(
        "If you resend a request that hooks has already stored, hooks \
         [delivers the event again](../concepts/guarantees.md#when-you-resend-a-webhook).",
    );
    let sentences: Vec<&str> = [setup.retries.as_deref(), resending]
        .into_iter()
        .flatten()
        .collect();
    (!sentences.is_empty()).then(|| format!("**Retries.** {}", sentences.join(" ")))
}

fn section(preset: &Preset, setup: &Setup) -> Vec<String> {
    let keys = setup
        .keys
        .iter()
        .map(|key| format!("**`{}`.** {}", key.name, key.text));
    let optional = [
        cli_item(preset, setup),
        test_item(preset, setup),
        SourceCredential::of(preset.verifier).map(|credential| credential_item(&credential)),
        setup.ordering.as_ref().map(ordering_item),
        retries_item(preset, setup),
    ];

    let mut items = vec![url_item(preset, setup)];
    items.extend(secret_item(preset, setup));
    items.extend(keys);
    items.extend(optional.into_iter().flatten());
    items.extend(preset.notes());
    items.push(format!("[Its documentation]({})", setup.docs));

    let mut blocks = vec![
        format!("### {}", preset.title),
        example("sh", &add_command(preset, setup)),
    ];
    blocks.extend(unusual_yaml(preset, setup));
    blocks.push(list(items));
    blocks
}

/// Explains the column "checked against".
fn evidence_section() -> String {
    let kinds = [
        "**The real program**: a test runs the provider's software, and ingest accepts its \
         webhooks.",
        "**Its SDK**: in a test, both the provider's library and ingest accept our requests.",
        "**A published example**: the preset accepts a signed request from the provider's \
         documentation or from the tests of its SDK.",
        "**Only its documentation**: the preset follows the provider's documentation or source \
         code, or others' descriptions of them. We made the events in its tests ourselves.",
    ];

    let blocks = [
        "## How the presets were checked".to_owned(),
        "The column \"checked against\" names the strongest evidence for each preset.".to_owned(),
        list(kinds.map(str::to_owned)),
        paragraph(
            "This evidence is about verification, not about ids, types or retries. No test \
             receives webhooks from a hosted service, so trigger a real event before you rely on \
             a source.",
        ),
    ];
    blocks.join("\n\n")
}

/// The notes of the presets that have no section. Presets with the same note share an item.
fn notes_without_a_section() -> String {
    let mut names_by_note: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for preset in by_title().iter().filter(|preset| preset.setup.is_none()) {
        for note in preset.notes() {
            names_by_note.entry(note).or_default().push(preset.name);
        }
    }

    let items = names_by_note
        .iter()
        .map(|(note, names)| format!("`{}`: {note}", names.join("`, `")));
    list(items)
}

fn table_of_presets() -> String {
    let evidence = evidence::all();
    let rows = by_title().into_iter().map(|preset| {
        let Preset { name, title, .. } = preset;
        let provider = match preset.setup {
            Some(_) => format!("[{title}](#{})", anchor(title)),
            None => title.to_owned(),
        };
        // `evidence::check` reports the presets without an entry.
        let checked = evidence.get(name).map(Evidence::label).unwrap_or_default();
        [provider, format!("`{name}`"), checked.to_string()]
    });
    let text = table(["provider", "`verifier`", "checked against"], rows);
    text.trim_end().to_owned()
}

fn page() -> String {
    let mut blocks = vec![
        "# Providers".to_owned(),
        GENERATED.to_owned(),
        paragraph(
            "[Connect a provider](../guides/connect-a-provider.md) has the steps that all \
             providers share. This page has the rest: where to enter the URL, where to find the \
             secret, and what else is particular to a provider. The console shows both together \
             under **Sources → Add a source**.",
        ),
        "## All presets".to_owned(),
        paragraph(
            "A preset without a link needs only the common steps. For any other sender, \
             [describe its scheme](verifiers.md).",
        ),
        table_of_presets(),
        notes_without_a_section(),
        evidence_section(),
        "## Each provider's setup".to_owned(),
        paragraph(
            "The URL to enter is `https://<your host>/ingest/<the source's name>`. Each section \
             begins with the command that adds the source. If you keep your sources in \
             `hooks.yaml` instead, save the secret in a file and follow this example with your \
             preset, unless its section shows something else:",
        ),
        example(
            "yaml",
            "# hooks.yaml, under sources:\n  github:\n    verifier: github\n    \
             secret_file: .hooks/github-secret",
        ),
    ];
    for preset in by_title() {
        if let Some(setup) = preset.setup {
            blocks.extend(section(&preset, setup));
        }
    }
    blocks.join("\n\n") + "\n"
}

pub fn check() -> Findings {
    Findings::from_iter(check_file(&reference_page("providers.md"), &page()).err())
}
