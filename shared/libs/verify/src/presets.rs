//! The schemes of known providers. `presets.json` has one entry per provider, in the same format as
//! the configuration.

use crate::SummaryFields;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

/// One entry of `presets.json`. [`Preset`] documents the fields.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PresetEntry {
    title: String,
    alias: Option<String>,
    same_events_as: Option<String>,
    /// Needed only if `setup` doesn't say that the provider creates the secret, or if users can
    /// also choose one there.
    plain_secret: Option<bool>,
    #[serde(default)]
    rejections: Vec<KnownRejection>,
    duplicates_reference: Option<String>,
    #[serde(default)]
    more_methods: Vec<String>,
    signature_check: Option<SignatureCheck>,
    /// For an alias, only the keys that differ from those of its target.
    verify: Option<Value>,
    setup: Option<Setup>,
    summary: Option<SummaryFields>,
}

static ENTRIES: LazyLock<BTreeMap<String, PresetEntry>> = LazyLock::new(|| {
    let mut entries = read_entries().unwrap_or_else(|error| {
        unreachable!("presets.json is part of the build and tested: {error}")
    });
    complete_aliases(&mut entries);
    entries
});

/// The facts that don't depend on how events are signed, as an object's JSON pointer and its keys.
/// An entry takes those that it lacks from its `same_events_as`.
const FACTS_ABOUT_EVENTS: [(&str, &[&str]); 3] = [
    ("", &["summary", "duplicates_reference"]),
    ("/verify", &["event_type", "duplicates", "body_size_limit"]),
    (
        "/setup",
        &[
            "retries",
            "never_retries",
            "keeps_retrying",
            "resend",
            "search",
            "ordering",
            "wrong_secrets",
        ],
    ),
];

fn read_entries() -> serde_json::Result<BTreeMap<String, PresetEntry>> {
    let written: Map<String, Value> = serde_json::from_str(include_str!("presets.json"))?;

    let mut entries = BTreeMap::new();
    for (name, entry) in &written {
        let mut entry = entry.clone();
        let other_name = entry["same_events_as"].as_str();
        if let Some(other) = other_name.and_then(|name| written.get(name)) {
            inherit_facts(&mut entry, other);
        }
        entries.insert(name.clone(), serde_json::from_value(entry)?);
    }
    Ok(entries)
}

fn inherit_facts(entry: &mut Value, other: &Value) {
    for (pointer, keys) in FACTS_ABOUT_EVENTS {
        let (Some(Value::Object(own)), Some(Value::Object(known))) =
            (entry.pointer_mut(pointer), other.pointer(pointer))
        else {
            continue;
        };

        for (key, value) in known {
            if keys.contains(&key.as_str()) && !own.contains_key(key) {
                own.insert(key.clone(), value.clone());
            }
        }
    }
}

/// Applies the keys next to `preset` to the preset's table. Nested tables (`timestamp`, `key`,
/// `ack`) are merged key by key. `null` removes a key.
pub(crate) fn override_keys(base: &mut Map<String, Value>, overrides: &Map<String, Value>) {
    for (key, value) in overrides.iter().filter(|(key, _)| *key != "preset") {
        match (base.get_mut(key), value) {
            (_, Value::Null) => drop(base.remove(key)),
            (Some(Value::Object(inner)), Value::Object(more)) if key != "only_if" => {
                inner.extend(more.clone())
            }
            _ => drop(base.insert(key.clone(), value.clone())),
        }
    }
}

/// Gives each alias the scheme of its target, with the alias's own keys applied.
fn complete_aliases(entries: &mut BTreeMap<String, PresetEntry>) {
    let inherited: Vec<Option<Value>> = entries
        .values()
        .map(|entry| entries.get(entry.alias.as_ref()?)?.verify.clone())
        .collect();

    for (entry, scheme) in entries.values_mut().zip(inherited) {
        let Some(mut scheme) = scheme else {
            continue;
        };
        if let (Value::Object(table), Some(Value::Object(own))) = (&mut scheme, &entry.verify) {
            override_keys(table, own);
        }
        entry.verify = Some(scheme);
    }
}

/// The scheme of one provider.
#[derive(Debug, Clone, Copy)]
pub struct Preset {
    /// The name to use in `verifier:`.
    pub name: &'static str,
    /// The provider's name, as the provider writes it.
    pub title: &'static str,
    /// The preset that this one is an alias of.
    pub alias_of: Option<&'static str>,
    /// Whether this preset is just another name for the provider `alias_of`. False if it is a
    /// different provider that uses the same scheme.
    pub is_synonym: bool,
    /// The preset whose events this one gets too, perhaps signed in another way, as `gitlab` for
    /// `gitlab_signing_token`.
    pub same_events_as: Option<&'static str>,
    /// Whether every secret consists of printable ASCII characters, without spaces or quotes. False
    /// if users may choose any text.
    pub(crate) plain_secret: bool,
    /// Why the provider's own requests may be rejected.
    pub(crate) rejections: &'static [KnownRejection],
    /// A link to the provider's documentation that justifies the scheme's `duplicates` setting.
    pub duplicates_reference: Option<&'static str>,
    /// The methods besides POST and PUT with which the provider sends events. A method without a
    /// body, such as GET, is listed only if the URL is signed, because one signature would
    /// otherwise be valid for every query.
    pub more_methods: &'static [String],
    /// How to recognize the provider's test of a URL, if it includes deliberately wrong signatures.
    pub signature_check: Option<&'static SignatureCheck>,
    /// The scheme: a table, a list of alternatives, or a combination.
    pub verifier: &'static Value,
    /// How to connect the provider. Only the most used providers have these instructions.
    pub setup: Option<&'static Setup>,
    /// The fields that say what an event is about.
    pub summary: Option<&'static SummaryFields>,
}

/// A reason why ingest rejects requests of a provider. The provider's page lists it, and the doctor
/// says it when it explains such a request.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownRejection {
    /// The verdicts that it can cause, such as `bad_signature` or `too_large`.
    pub(crate) verdicts: Vec<String>,
    /// The publicly known secret with which such requests are signed. If there is one, the doctor
    /// names this reason only for a request that matches it.
    pub(crate) public_secret: Option<String>,
    pub(crate) text: String,
}

/// Some providers test a URL with one correctly signed request and others with deliberately wrong
/// signatures. This says how to recognize the correctly signed request.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SignatureCheck {
    /// A signed handshake.
    Handshake,
    /// An event of this type.
    EventType(String),
}

impl SignatureCheck {
    /// How long before or after the correctly signed request the wrong signatures may arrive.
    pub const WINDOW: Duration = Duration::from_secs(60);
}

/// Every preset, by name.
pub fn presets() -> impl Iterator<Item = Preset> {
    ENTRIES.keys().filter_map(|name| preset(name))
}

/// Finds a preset by its name or an alias. Accepts `-` in place of `_`.
pub fn preset(name: &str) -> Option<Preset> {
    let (key, entry) = ENTRIES.get_key_value(name.replace('-', "_").as_str())?;
    let target = match &entry.alias {
        Some(target) => ENTRIES.get(target)?,
        None => entry,
    };
    let is_synonym = entry.alias.is_some() && entry.title == target.title;
    let provider = if is_synonym { target } else { entry };
    let secret_setup = provider.setup.as_ref().and_then(|it| it.secret.as_ref());
    let creates_secret = secret_setup.is_some_and(|secret| secret.origin != SecretOrigin::Chosen);

    Some(Preset {
        name: key,
        title: &entry.title,
        alias_of: entry.alias.as_deref(),
        is_synonym,
        same_events_as: provider.same_events_as.as_deref(),
        plain_secret: provider.plain_secret.unwrap_or(creates_secret),
        rejections: &provider.rejections,
        duplicates_reference: provider.duplicates_reference.as_deref(),
        more_methods: &target.more_methods,
        signature_check: target.signature_check.as_ref(),
        verifier: entry.verify.as_ref()?,
        setup: provider.setup.as_ref(),
        summary: entry.summary.as_ref().or(target.summary.as_ref()),
    })
}

/// The error message for an unknown preset, with a suggestion of what to write instead.
pub fn unknown_preset(name: &str) -> String {
    let advice = advice(name)
        .unwrap_or_else(|| format!("see {REFERENCE} for all presets and for custom schemes"));

    // A text that is longer than every name may be a secret in the wrong place.
    if ENTRIES.keys().all(|known| known.len() < name.len()) {
        return format!("there is no such preset; {advice}");
    }
    format!("there is no preset `{name}`; {advice}")
}

const REFERENCE: &str = "docs/reference/verifiers.md";

/// The Jaro-Winkler similarity, from 0 to 1, above which a name counts as a misspelled preset.
const TYPO_SIMILARITY: f64 = 0.8;

/// Suggests what to write instead of an unknown name of a preset or a type.
pub(crate) fn advice(name: &str) -> Option<String> {
    let input = name.to_lowercase().replace('-', "_");
    Some(match input.as_str() {
        "none" | "no" | "off" | "disabled" | "noop" | "open" | "unsigned" | "insecure" => {
            "every source must verify its requests. If the sender cannot sign, use `bearer`, or \
             put a key into the URL with `{type: token, from: 'query:key'}`, or list its \
             addresses with `{type: ip, allow: […]}`"
                .to_owned()
        }
        "hmac" | "hmac_sha256" | "sha256" | "custom" | "generic" | "generic_hmac" => format!(
            "describe the scheme, such as `{{type: hmac, signature: 'header:X-Signature', \
             signed: '{{body}}'}}` (see {REFERENCE})"
        ),
        _ => format!("did you mean the preset `{}`?", nearest(&input)?),
    })
}

/// The preset that has `input` as a word in its name or title, or else the preset with the most
/// similar name.
fn nearest(input: &str) -> Option<&'static str> {
    if let Some(preset) = preset(input) {
        return Some(preset.name);
    }

    if !input.is_empty()
        && let Some(preset) = presets().find(|preset| has_word(preset, input))
    {
        return Some(preset.name);
    }

    let (similarity, most_similar) = presets()
        .map(|preset| (strsim::jaro_winkler(input, preset.name), preset.name))
        .max_by(|(a, _), (b, _)| a.total_cmp(b))?;
    if similarity > TYPO_SIMILARITY {
        Some(most_similar)
    } else {
        None
    }
}

/// Whether the word ends the preset's name or appears in its title.
fn has_word(preset: &Preset, word: &str) -> bool {
    if preset.name.ends_with(&format!("_{word}")) {
        return true;
    }

    let title = preset.title.to_lowercase();
    title.split([' ', ',', '(', ')']).any(|part| part == word)
}

/// What a user must do at a provider. Facts that could not be confirmed are left out.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// Where to enter the source's URL.
    pub url: String,
    /// Whether the provider shows the secret or the value of an [`ExtraKey`] only after you have
    /// entered the URL.
    #[serde(default)]
    pub url_first: bool,
    /// How to get the secret. `None` if the provider signs with a certificate instead.
    pub secret: Option<SecretSetup>,
    /// The configuration keys that the source needs in addition to `verifier` and the secret.
    #[serde(default)]
    pub keys: Vec<ExtraKey>,
    /// The provider's own program that forwards its events to a developer's machine.
    pub cli: Option<ProviderCli>,
    /// How to make the provider send a test event, if `hooksctl send` cannot sign one.
    pub test_event: Option<String>,
    /// Whether and for how long the provider retries a failed request.
    pub retries: Option<String>,
    /// Whether the provider never sends a request again by itself, whatever went wrong.
    #[serde(default)]
    pub never_retries: bool,
    /// Whether the provider, with its default settings, retries every webhook for at least an hour.
    /// Ingest drops such webhooks first if it can't hold all during an outage.
    #[serde(default)]
    pub keeps_retrying: bool,
    /// What to do about webhooks that ingest has rejected, if the provider does not retry those.
    pub resend: Option<String>,
    /// Why a search cannot find what the events contain, and what to do about it.
    pub search: Option<String>,
    /// The ordering key that suits most receivers.
    pub ordering: Option<OrderingSetup>,
    /// The provider's limits and common surprises. [`Preset::notes`] adds further notes, which it
    /// derives from other fields.
    #[serde(default)]
    pub(crate) notes: Vec<String>,
    /// The URL of the provider's documentation.
    pub docs: String,
    #[serde(default)]
    pub(crate) wrong_secrets: Vec<WrongSecret>,
}

/// A provider's program for development, which makes a tunnel unnecessary.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderCli {
    /// What the program does. This text is shown before [`Self::forward_command`].
    pub text: String,
    /// The command that forwards events, without the URL at its end.
    forward: String,
    /// Where to find the secret with which the program signs.
    pub secret: String,
    /// A command that makes the provider send an event.
    pub trigger: String,
}

impl ProviderCli {
    /// The command that forwards the provider's events to a source's URL, which the caller must
    /// have quoted for the shell.
    pub fn forward_command(&self, quoted_url: &str) -> String {
        format!("{} {quoted_url}", self.forward)
    }
}

/// An ordering key for a provider's events.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OrderingSetup {
    /// The fields to read the ordering key from. The first field that has a value is used.
    pub fields: Vec<String>,
    /// What the events with the same ordering key have in common, as a noun: `customer`.
    pub subject: String,
    /// Describes the ordering key to users.
    pub text: String,
}

/// How to get the secret.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecretSetup {
    /// Who creates the secret.
    pub origin: SecretOrigin,
    /// Where to find the secret, and what it looks like.
    pub text: String,
}

/// Who creates a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SecretOrigin {
    /// The provider shows it, and you copy it.
    Provider,
    /// You choose it and enter it at the provider.
    Chosen,
    /// The provider sends it to ingest, so the configuration has none.
    Handshake,
}

/// A key of `hooks.yaml` that only some providers need.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExtraKey {
    /// The key's name, such as `verify_token`.
    pub name: String,
    /// Tells users which value to enter.
    pub text: String,
    /// Whether the key belongs to the source or to its `verifier`.
    pub level: KeyLevel,
    /// An example value, for the provider's page in our documentation.
    pub example: Value,
}

/// The mapping of `hooks.yaml` that contains an [`ExtraKey`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyLevel {
    /// The source itself.
    Source,
    /// The source's `verifier`.
    Verifier,
}

/// Another credential of the provider that users mistake for the secret.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WrongSecret {
    /// The credential's name, to follow "looks like", such as "an API key".
    pub(crate) what: String,
    #[serde(default)]
    pub(crate) prefixes: Vec<String>,
    /// A regular expression that finds it, if it has no prefix of its own.
    pub(crate) pattern: Option<String>,
    /// The credential's length, if a random secret could begin with one of the prefixes too.
    pub(crate) length: Option<usize>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Verifier, VerifierSettings};
    use serde_json::json;

    #[test]
    fn most_similar_preset_is_suggested() {
        for (input, suggestion) in [
            ("gihtub", "github"),
            ("strpe", "stripe"),
            ("Standard-Webhook", "standard_webhooks"),
            ("WhatsApp", "whatsapp"),
            ("instagram", "meta"),
            ("prometheus", "alertmanager"),
            ("twitter", "x_twitter"),
            ("basic", "generic_basic"),
            ("api-key", "generic_api_key"),
            ("token", "bearer"),
        ] {
            assert!(
                unknown_preset(input)
                    .ends_with(&format!("did you mean the preset `{suggestion}`?")),
                "{input}"
            );
        }

        assert!(
            unknown_preset("xyz")
                .starts_with(&format!("there is no preset `xyz`; see {REFERENCE}"))
        );
    }

    /// Compiles a verifier, and returns its first error.
    fn compile(verifier: Value) -> Result<(), String> {
        let settings = VerifierSettings {
            verifier,
            secrets: vec!["0123456789abcdef".into()],
            ..VerifierSettings::default()
        };
        Verifier::compile(&settings)
            .map(drop)
            .map_err(|errors| errors[0].to_string())
    }

    #[test]
    fn common_guess_compiles_or_names_the_nearest_way() {
        for name in ["bearer", "grafana", "alertmanager", "whatsapp"] {
            assert_eq!(compile(json!(name)), Ok(()), "{name}");
        }

        for (verifier, advice) in [
            (json!("none"), "`{type: token, from: 'query:key'}`"),
            (
                json!({"type": "none"}),
                "`{type: token, from: 'query:key'}`",
            ),
            (json!("hmac"), "`{type: hmac, "),
            (json!({"type": "bearer"}), "the preset `bearer`"),
        ] {
            let error = compile(verifier).unwrap_err();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn every_entry_is_a_scheme_or_an_alias() {
        for name in ENTRIES.keys() {
            assert!(preset(name).is_some(), "{name} is not a preset");
        }

        assert_eq!(presets().count(), ENTRIES.len());
        assert_eq!(preset("aws-sns").and_then(|p| p.alias_of), Some("sns"));
    }
}
