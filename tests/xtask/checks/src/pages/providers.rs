//! Generates and checks the pages in `docs/providers/`.

use super::evidence::{self, Evidence};
use crate::Findings;
use crate::repository::{relative, root};
use hooks_testkit::generated::{check_file, is_generating};
use hooks_verify::{
    KeyLevel, OrderingSetup, Preset, SecretOrigin, Setup, SourceCredential, can_sign, presets,
    signs_url,
};
use std::collections::BTreeMap;

const GENERATED: &str =
    "<!-- `cargo generate` writes this file from shared/libs/verify/src/presets.json. -->";
/// The line length of the other documents.
const WIDTH: usize = 120;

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

/// Whether the text ends inside code or a link's text.
fn is_open(text: &str) -> bool {
    text.matches('`').count() % 2 == 1 || text.matches('[').count() > text.matches(']').count()
}

/// Breaks lines between words, but never inside code or a link's text, or before a `>`, which would
/// start a quote.
fn wrapped(text: &str, indent: &str) -> String {
    let mut pieces: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match pieces.last_mut() {
            Some(last) if is_open(last) || word == ">" => *last = format!("{last} {word}"),
            _ => pieces.push(word.to_owned()),
        }
    }

    let mut lines: Vec<String> = Vec::new();
    for piece in pieces {
        match lines.last_mut() {
            Some(line) if line.len() + piece.len() < WIDTH => *line = format!("{line} {piece}"),
            Some(_) => lines.push(format!("{indent}{piece}")),
            None => lines.push(piece),
        }
    }
    lines.join("\n")
}

fn paragraph(text: &str) -> String {
    wrapped(text, "")
}

fn list(items: impl IntoIterator<Item = String>) -> String {
    items
        .into_iter()
        .map(|item| wrapped(&format!("- {item}"), "  "))
        .collect::<Vec<_>>()
        .join("\n")
}

/// A code block that CI does not run, because it needs an account at the provider.
fn example(language: &str, code: &str) -> String {
    format!("<!-- example -->\n```{language}\n{code}\n```")
}

/// A heading and the blocks below it.
type Section = (&'static str, Vec<String>);

fn url_step(preset: &Preset, setup: &Setup) -> Section {
    let path = format!("/ingest/{}", source_name(preset));
    let Some(cli) = &setup.cli else {
        let text = format!(
            "Your URL is `https://<your host>{path}`. On your own machine, use the host of a \
             [tunnel](../guides/develop-locally.md#get-a-public-url-with-a-tunnel)."
        );
        return (
            "Enter the URL",
            vec![paragraph(&text), paragraph(&setup.url)],
        );
    };

    let command = cli.forward_command(&format!("http://localhost:8080{path}"));
    let on_server = format!(
        "On a server, your URL is `https://<your host>{path}`. {}",
        setup.url
    );
    let blocks = vec![
        paragraph(&cli.text),
        example("sh", &command),
        paragraph(&on_server),
    ];
    ("Point the events at hooks", blocks)
}

/// Whether the user gets the secret from the provider, and only after entering the URL.
fn secret_comes_later(setup: &Setup) -> bool {
    setup.url_first
        && setup
            .secret
            .as_ref()
            .is_some_and(|secret| secret.origin == SecretOrigin::Provider)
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

fn source_step(preset: &Preset, setup: &Setup) -> Section {
    let title = preset.title;
    let secret = setup.secret.iter().map(|secret| match secret.origin {
        SecretOrigin::Chosen => format!(
            "{} The command generates one and prints it once.",
            secret.text
        ),
        SecretOrigin::Provider if setup.url_first => {
            "The source responds with 503 until it has a secret.".into()
        }
        SecretOrigin::Provider => format!("{} Paste it when the command asks.", secret.text),
        SecretOrigin::Handshake => secret.text.clone(),
    });
    let mut sentences: Vec<String> = secret.collect();
    if signs_url(preset.verifier) {
        sentences.push(format!(
            "{title} signs the URL, so the source must know its public address."
        ));
    }

    let blocks = vec![
        paragraph(&format!(
            "In the console, choose **Sources → Add a source** and select {title}. Or run:"
        )),
        example("sh", &add_command(preset, setup)),
        paragraph(&sentences.join(" ")),
        list(
            setup
                .keys
                .iter()
                .map(|key| format!("`{}`: {}", key.name, key.text)),
        ),
        paragraph(
            "If your handler is deployed, [subscribe it](../guides/deliver.md#add-a-subscription) \
             before the next step, so that it gets every event as it arrives.",
        ),
    ];
    ("Add the source", blocks)
}

fn secret_step(preset: &Preset, setup: &Setup) -> Option<Section> {
    if !secret_comes_later(setup) {
        return None;
    }

    let secret = setup.secret.as_ref()?;
    let origin = match &setup.cli {
        Some(cli) => {
            let (initial, rest) = secret.text.split_at(1);
            format!(
                "{} On a server, {}{rest}",
                cli.secret,
                initial.to_lowercase()
            )
        }
        None => secret.text.clone(),
    };
    let text = paragraph(&format!(
        "{origin} Paste it on the source's page, or into this command:"
    ));
    let command = format!(
        "hooksctl sources set-secret {} --secret-file -",
        source_name(preset)
    );
    Some(("Set the secret", vec![text, example("sh", &command)]))
}

/// The same source in hooks.yaml.
fn file_section(preset: &Preset, setup: &Setup) -> Vec<String> {
    let file = secret_file(preset, setup);
    let yaml = source_yaml(preset, &source_name(preset), file.as_deref());
    let secret = file
        .map(|file| format!(" Save the secret in `{file}` first."))
        .unwrap_or_default();
    let text = format!(
        "You can [define the source in the \
         file](../guides/connect-a-provider.md#define-a-source-in-hooksyaml) instead.{secret}"
    );

    let mut blocks = vec![
        "## With hooks.yaml".to_owned(),
        paragraph(&text),
        example("yaml", &format!("# hooks.yaml, under sources:\n{yaml}")),
    ];
    if signs_url(preset.verifier) {
        blocks.push(example(
            "yaml",
            "# hooks.yaml\ningest_url: https://hooks.example.com",
        ));
    }
    blocks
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

fn test_step(preset: &Preset, setup: &Setup) -> Section {
    let name = source_name(preset);
    let can_send = can_sign(preset.verifier) && secret_file(preset, setup).is_some();
    let event = if can_send {
        format!("hooksctl send {name}")
    } else {
        format!("# Trigger an event at {}, then:", preset.title)
    };

    let mut commands = vec![format!("hooksctl sources check {name}"), event];
    commands.extend(setup.cli.as_ref().map(|cli| cli.trigger.clone()));
    commands.push(format!("hooksctl events list {name}"));
    let commands = commands.join("\n");

    let help = format!(
        "If ingest rejects a request, `hooksctl sources explain {name}` \
         [shows why](../reference/verifiers.md#why-a-request-is-rejected)."
    );
    let help = if can_send {
        format!(
            "`send` signs its sample with the source's own secret, so only an event from the \
             provider shows that the secret is right. {help}"
        )
    } else {
        help
    };
    let test_event = paragraph(setup.test_event.as_deref().unwrap_or_default());
    (
        "Test it",
        vec![test_event, example("sh", &commands), paragraph(&help)],
    )
}

fn ordering_section(preset: &Preset, ordering: &OrderingSetup) -> [String; 3] {
    let text = format!(
        "Events with the same [ordering key](../concepts/ordering.md) are delivered one at a \
         time, in the order of their arrival. {}",
        ordering.text
    );

    let mut lines = vec![format!(
        "hooksctl subscriptions add {} https://app.example.com/webhooks",
        source_name(preset)
    )];
    lines.extend(
        ordering
            .fields
            .iter()
            .map(|field| format!("--ordering-key {field}")),
    );

    [
        "## Deliver in order".to_owned(),
        paragraph(&text),
        example("sh", &lines.join(" \\\n  ")),
    ]
}

fn credential_section(preset: &Preset, credential: &SourceCredential) -> [String; 3] {
    if credential.expires {
        let text = format!(
            "A subscription removes the provider's credential, {credential}. **{}.**",
            SourceCredential::EXPIRY_ADVICE
        );
        return [
            "## Change your handler".to_owned(),
            paragraph(&text),
            paragraph("[Write a receiver](../guides/write-a-receiver.md) shows how."),
        ];
    }

    let text = format!(
        "A subscription removes the provider's credential, {credential}. If your handler \
         checks it, [forward it](../guides/deliver.md#if-your-handler-checks-the-providers-token). \
         **{}.**",
        credential.risk()
    );
    let command = format!(
        "hooksctl subscriptions add {} https://app.example.com/webhooks {}",
        source_name(preset),
        credential.options()
    );

    [
        "## Keep your handler".to_owned(),
        paragraph(&text),
        example("sh", &command),
    ]
}

fn page(preset: &Preset, setup: &Setup) -> String {
    let title = preset.title;
    let mut steps = vec![source_step(preset, setup)];
    // The source needs a key that the provider shows only after it has the URL.
    let key_comes_later = setup.url_first && !setup.keys.is_empty();
    steps.insert(if key_comes_later { 0 } else { 1 }, url_step(preset, setup));
    steps.extend(secret_step(preset, setup));
    steps.push(test_step(preset, setup));

    let purpose = format!(
        "Receive and verify webhooks from {title}. The commands assume the folder of a running \
         [`hooksctl dev`](../guides/develop-locally.md)."
    );
    let mut blocks = vec![
        format!("# Connect {title}"),
        GENERATED.to_owned(),
        paragraph(&purpose),
    ];
    for (number, (heading, body)) in (1..).zip(steps) {
        blocks.push(format!("## {number}. {heading}"));
        blocks.extend(body);
    }

    blocks.extend(file_section(preset, setup));
    if let Some(credential) = SourceCredential::of(preset.verifier) {
        blocks.extend(credential_section(preset, &credential));
    }
    if let Some(ordering) = &setup.ordering {
        blocks.extend(ordering_section(preset, ordering));
    }
    if let Some(retries) = &setup.retries {
        let outage = "See also [Handle an outage](../guides/outage.md).";
        blocks.extend([
            "## Retries".to_owned(),
            paragraph(&format!("{retries} {outage}")),
        ]);
    }
    if preset.verifier["duplicates"] == "redelivery" {
        blocks.push(paragraph(
            "If you resend a request that hooks has already stored, hooks \
             [delivers the event again](../concepts/duplicates.md#when-you-resend-a-webhook).",
        ));
    }
    let notes = preset.notes();
    if !notes.is_empty() {
        blocks.extend(["## Notes".to_owned(), list(notes)]);
    }

    blocks.push("## See also".to_owned());
    blocks.push(list([
        format!("[Documentation of {title}]({})", setup.docs),
        "[Deliver events to your services](../guides/deliver.md)".to_owned(),
        "[What each preset checks](../reference/verifiers.md#presets)".to_owned(),
    ]));

    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n") + "\n"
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

/// The notes of the presets that have no page. Presets with the same note share an item.
fn notes_without_a_page() -> String {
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

fn index() -> String {
    let evidence = evidence::all();
    let mut table = String::from(
        "| provider | `verifier` | secret | also needs | checked against |\n|---|---|---|---|---|",
    );
    let mut others = String::from("| provider | `verifier` | checked against |\n|---|---|---|");
    for preset in by_title() {
        let Preset { name, title, .. } = preset;
        // `evidence::check` reports the presets without an entry.
        let checked = evidence.get(name).map(Evidence::label).unwrap_or_default();
        let Some(setup) = preset.setup else {
            others.push_str(&format!("\n| {title} | `{name}` | {checked} |"));
            continue;
        };

        let secret = match setup.secret.as_ref().map(|secret| secret.origin) {
            Some(SecretOrigin::Provider) => "copy it from the provider",
            Some(SecretOrigin::Chosen) => "choose it yourself",
            Some(SecretOrigin::Handshake) => "arrives in a handshake",
            None => "none",
        };
        let mut keys: Vec<String> = setup
            .keys
            .iter()
            .map(|key| format!("`{}`", key.name))
            .collect();
        if signs_url(preset.verifier) {
            keys.push("`public_url`".to_owned());
        }

        let keys = keys.join(", ");
        table.push_str(&format!(
            "\n| [{title}]({name}.md) | `{name}` | {secret} | {keys} | {checked} |"
        ));
    }

    let blocks = [
        "# Providers".to_owned(),
        GENERATED.replace(". -->", " and tests/vectors/preset_evidence.json. -->"),
        "Each page shows how to add the source, where to enter its URL, and where to find the \
         secret."
            .into(),
        table,
        "## Other providers".into(),
        paragraph(
            "These presets have no page of their own. Follow [Connect a \
             provider](../guides/connect-a-provider.md) with the preset's name as `verifier`. \
             For any other sender, [describe its scheme](../reference/verifiers.md).",
        ),
        others,
        notes_without_a_page(),
        evidence_section(),
    ];
    blocks.join("\n\n") + "\n"
}

pub fn check() -> Findings {
    let folder = root().join("docs/providers");

    let mut pages = BTreeMap::from([(folder.join("README.md"), index())]);
    for preset in by_title() {
        if let Some(setup) = preset.setup {
            let file = folder.join(format!("{}.md", preset.name));
            pages.insert(file, page(&preset, setup));
        }
    }

    let mut findings: Findings = pages
        .iter()
        .filter_map(|(file, text)| check_file(file, text).err())
        .collect();

    for entry in std::fs::read_dir(&folder).expect("the folder") {
        let file = entry.expect("an entry").path();
        if pages.contains_key(&file) {
            continue;
        }

        if is_generating() {
            std::fs::remove_file(file).expect("remove the page");
        } else {
            let file = relative(&file);
            findings.push(format!("{file} has no preset: run `cargo generate`"));
        }
    }
    findings
}
