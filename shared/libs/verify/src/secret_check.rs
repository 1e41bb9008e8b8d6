//! Finds the mistakes in a secret that show without a request: what was copied along with it, and
//! another credential in its place.
//!
//! Whoever sets a secret gets it corrected or refused ([`check_secret`]). A secret that is already
//! in use only causes warnings ([`mistaken_secrets`]). Nothing is corrected or refused that could
//! be genuine, and no message contains more of a secret than a well-known prefix.

use crate::config::formats::texts;
use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::SchemeType;
use crate::presets::{Preset, WrongSecret, preset};
use crate::request::selector::Selector;
use crate::schemes::settings::SchemeSettings;
use crate::{ExposeSecret as _, Secret, SettingsError, VerifierSettings, schemes};
use regex::Regex;
use serde_json::Value;

/// The most layers that are removed from a secret. A line of an `.env` file has up to five.
const MAX_LAYERS: usize = 8;

const QUOTES: [(char, char); 5] = [('"', '"'), ('\'', '\''), ('`', '`'), ('“', '”'), ('‘', '’')];

/// Something that is often copied along with a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
enum Wrapping {
    #[display("ends in a line break")]
    LineBreak,
    #[display("has white space around it")]
    WhiteSpace,
    #[display("begins with an invisible byte order mark")]
    ByteOrderMark,
    #[display("begins with a variable's name and `=`")]
    Assignment,
    #[display("is in quotes")]
    Quotes,
}

impl Wrapping {
    /// The outermost wrapping of a text, and what it contains.
    fn find(text: &str) -> Option<(Self, &str)> {
        if text.ends_with(['\n', '\r']) {
            return Some((Self::LineBreak, text.trim_end_matches(['\n', '\r'])));
        }
        if text.trim() != text {
            return Some((Self::WhiteSpace, text.trim()));
        }
        if let Some(rest) = text.strip_prefix('\u{feff}') {
            return Some((Self::ByteOrderMark, rest));
        }
        if let Some(value) = assigned_value(text) {
            return Some((Self::Assignment, value));
        }

        let quoted = QUOTES
            .iter()
            .find_map(|&(open, close)| text.strip_prefix(open)?.strip_suffix(close))?;
        Some((Self::Quotes, quoted))
    }
}

/// The value in `NAME=value` or `export NAME=value`.
fn assigned_value(text: &str) -> Option<&str> {
    let line = text.strip_prefix("export ").unwrap_or(text);
    let (name, value) = line.split_once('=')?;
    let name = name.trim_end();

    let is_identifier = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let is_upper_case = name == name.to_ascii_uppercase();
    let names_secret = ["secret", "token", "key"]
        .iter()
        .any(|word| name.to_ascii_lowercase().ends_with(word));
    // Base64 ends in `=` too.
    let is_padding = matches!(value, "" | "=") && !(is_upper_case && name.contains('_'));

    if is_identifier && (is_upper_case || names_secret) && !is_padding {
        Some(value)
    } else {
        None
    }
}

/// A secret without some of its outer layers.
#[derive(Debug, Clone)]
pub(crate) struct Unwrapped<'a> {
    pub(crate) text: &'a str,
    removed: Vec<Wrapping>,
}

impl Unwrapped<'_> {
    /// What was removed, to follow "the secret": "is in quotes and ends in a line break".
    pub(crate) fn mistake(&self) -> String {
        let phrases: Vec<String> = self.removed.iter().map(Wrapping::to_string).collect();
        match phrases.as_slice() {
            [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
            _ => phrases.concat(),
        }
    }
}

/// The secret without its outermost layer, then without the two outermost, and so on.
pub(crate) fn unwrap_layers(mut text: &str) -> Vec<Unwrapped<'_>> {
    let mut layers = Vec::new();
    let mut removed = Vec::new();
    while layers.len() < MAX_LAYERS
        && let Some((wrapping, inner)) = Wrapping::find(text)
    {
        if !removed.contains(&wrapping) {
            removed.push(wrapping);
        }
        text = inner;
        layers.push(Unwrapped {
            text,
            removed: removed.clone(),
        });
    }
    layers
}

/// Which texts can be a scheme's secret, from the fewest to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Alphabet {
    /// Printable ASCII without spaces and quotes, as providers create it.
    Plain,
    /// A key that the scheme decodes. Compiling the scheme shows whether the key is valid.
    Encoded,
    /// Any text that arrives unchanged in a header, so none with white space around it.
    HeaderValue,
    /// Any text, because users choose it.
    Any,
}

impl Alphabet {
    fn of(table: &Table) -> Self {
        let key_encoding = table
            .map
            .get("key")
            .and_then(|key| key["encoding"].as_str());
        let scheme_type = table.map.get("type").and_then(Value::as_str);
        if matches!(key_encoding, Some("base64" | "hex" | "jwk"))
            || matches!(scheme_type, Some("adyen" | "ecdsa_p256_sha256"))
        {
            return Self::Encoded;
        }
        if provider(table).is_some_and(|preset| preset.plain_secret) {
            return Self::Plain;
        }

        let places = table.map.get("from").and_then(texts).unwrap_or_default();
        let is_header = |place: &&str| matches!(Selector::parse(place), Ok(Selector::Header(_)));
        if table.scheme_type() == Some(SchemeType::Token) && places.iter().all(is_header) {
            Self::HeaderValue
        } else {
            Self::Any
        }
    }

    /// Whether no secret can have this wrapping.
    fn excludes(self, wrapping: Wrapping) -> bool {
        match self {
            Self::Plain | Self::Encoded => true,
            Self::HeaderValue => matches!(wrapping, Wrapping::LineBreak | Wrapping::WhiteSpace),
            Self::Any => false,
        }
    }
}

/// The table's preset, unless the table changes how it signs. Such a table is probably for another
/// sender, whose secrets we know nothing about.
fn provider(table: &Table) -> Option<Preset> {
    let preset = preset(table.preset?)?;
    let signs_alike = |original: &Table| {
        ["type", "signature", "signed", "from", "key"]
            .iter()
            .all(|key| original.map.get(*key) == table.map.get(*key))
    };

    if scheme_tree::tables(preset.verifier).iter().any(signs_alike) {
        Some(preset)
    } else {
        None
    }
}

/// What is wrong with a secret. Each message follows the words "the secret".
enum Finding<'a> {
    /// The text can't be a secret.
    Impossible(String),
    /// The text is wrapped in something that can't be part of a secret.
    Wrapped(Unwrapped<'a>),
    /// The text is probably wrong, but the sender could have the same.
    Doubtful(String),
}

/// Reviews a secret that these tables share. It may be meant for any of them, so it is wrong for
/// certain only if it is wrong for all.
fn review<'a>(tables: &[&Table], text: &'a str) -> Option<Finding<'a>> {
    let alphabet = tables.iter().map(|table| Alphabet::of(table)).max()?;
    // White space belongs to these formats of keys.
    let is_document = text.trim_start().starts_with("-----BEGIN ") || text.starts_with('{');
    if is_document && alphabet != Alphabet::Plain {
        return None;
    }

    let layers = unwrap_layers(text);
    let innermost = layers.last().map_or(text, |layer| layer.text);
    let is_excluded =
        |layer: &&Unwrapped<'_>| layer.removed.iter().all(|it| alphabet.excludes(*it));
    let corrected = layers.iter().take_while(is_excluded).last();

    let credential = [text.trim(), innermost]
        .into_iter()
        .find_map(|text| other_credential(tables, alphabet, text));
    match (credential, corrected) {
        (Some(impossible @ Finding::Impossible(_)), _) => return Some(impossible),
        (Some(doubtful), None) => return Some(doubtful),
        _ => {}
    }

    if is_placeholder(innermost) {
        let message = "looks like a placeholder: enter the value itself".to_owned();
        return Some(if alphabet <= Alphabet::Encoded {
            Finding::Impossible(message)
        } else {
            Finding::Doubtful(message)
        });
    }

    let is_plain = |c: char| c.is_ascii_graphic() && !matches!(c, '"' | '\'');
    if alphabet == Alphabet::Plain && !innermost.chars().all(is_plain) {
        let message = "contains a space, a line break or another character that this provider's \
            secrets never have: copy only the secret itself";
        return Some(Finding::Impossible(message.to_owned()));
    }

    match corrected {
        Some(layer) if layer.text.is_empty() => Some(Finding::Impossible(format!(
            "{}, and is otherwise empty: enter the value that the provider uses",
            layer.mistake()
        ))),
        Some(layer) => Some(Finding::Wrapped(layer.clone())),
        None => Some(Finding::Doubtful(format!(
            "{}: remove that, unless the sender's copy has it too",
            layers.last()?.mistake()
        ))),
    }
}

/// Whether the text stands for a secret, as an unexpanded `${NAME}` or an example does.
fn is_placeholder(text: &str) -> bool {
    let is_between = |start: &str, end: char| text.starts_with(start) && text.ends_with(end);
    is_between("${", '}') || is_between("<", '>') || text.ends_with("...")
}

/// Recognises another credential of the provider, such as an API key.
fn other_credential(tables: &[&Table], alphabet: Alphabet, text: &str) -> Option<Finding<'static>> {
    let matches: Vec<_> = tables
        .iter()
        .filter_map(|table| wrong_secret(table, text))
        .collect();
    let (wrong, message) = matches.first()?;

    // Where users choose the secret, they may have entered that credential at the provider too.
    let is_certain = alphabet <= Alphabet::Encoded
        && matches.len() == tables.len()
        && tables.iter().all(|table| provider(table).is_some())
        && wrong.length.is_none_or(|length| length == text.len());
    if is_certain {
        Some(Finding::Impossible(message.clone()))
    } else {
        Some(Finding::Doubtful(message.clone()))
    }
}

/// The credential of the table's preset that the text looks like, and a message that says so.
fn wrong_secret(table: &Table, text: &str) -> Option<(&'static WrongSecret, String)> {
    let setup = preset(table.preset?)?.setup?;
    let advice = &setup.secret.as_ref()?.text;

    setup.wrong_secrets.iter().find_map(|wrong| {
        let what = &wrong.what;
        let what = if let Some(prefix) = wrong.prefixes.iter().find(|it| text.starts_with(*it)) {
            format!("{what} (`{prefix}…`)")
        } else if Regex::new(wrong.pattern.as_ref()?).ok()?.is_match(text) {
            what.clone()
        } else {
            return None;
        };

        let message = format!("looks like {what}, not the webhook's secret. {advice}");
        Some((wrong, message))
    })
}

fn has_own_secrets(table: &Table) -> bool {
    table.map.contains_key("secret") || table.map.contains_key("secrets")
}

/// The tables that use the source's secrets.
fn sharing_tables(tables: &[Table]) -> Vec<&Table> {
    tables
        .iter()
        .filter(|table| !has_own_secrets(table) && table.scheme_type() != Some(SchemeType::Ip))
        .collect()
}

/// A secret as it should be saved.
#[derive(Debug)]
pub struct CheckedSecret {
    /// The secret, without what can't be part of it.
    pub secret: Secret,
    /// Says what was removed, if anything was.
    pub correction: Option<String>,
}

/// Checks a secret that somebody sets for a source with this verifier, and removes what can't be
/// part of it. [`crate::Verifier::compile`] warns about mistakes that are not certain.
///
/// # Errors
/// If the text can't be a secret of this provider.
pub fn check_secret(verifier: &Value, secret: Secret) -> Result<CheckedSecret, SettingsError> {
    let tables = scheme_tree::tables(verifier);

    match review(&sharing_tables(&tables), secret.expose_secret()) {
        Some(Finding::Impossible(message)) => Err(SettingsError::new("secret", message)),
        Some(Finding::Wrapped(inner)) => Ok(CheckedSecret {
            secret: Secret::from(inner.text),
            correction: Some(format!(
                "the secret that you entered {}; it was saved without that",
                inner.mistake()
            )),
        }),
        Some(Finding::Doubtful(_)) | None => Ok(CheckedSecret {
            secret,
            correction: None,
        }),
    }
}

/// Finds the secrets in a source's settings that are probably wrong. Such a source rejects every
/// request, so [`crate::Verifier::compile`] includes these mistakes in its warnings.
pub fn mistaken_secrets(settings: &VerifierSettings) -> Vec<SettingsError> {
    let tables = scheme_tree::tables(&settings.verifier);

    let mut groups = vec![(sharing_tables(&tables), settings.secrets.clone())];
    for table in tables.iter().filter(|table| has_own_secrets(table)) {
        let secrets = SchemeSettings::valid_keys(table).secrets(settings);
        groups.push((vec![table], secrets));
    }

    let mut mistakes = Vec::new();
    for (tables, secrets) in &groups {
        for (number, secret) in secrets.iter().enumerate() {
            let message = match review(tables, secret.expose_secret()) {
                Some(Finding::Impossible(message) | Finding::Doubtful(message)) => message,
                Some(Finding::Wrapped(inner)) => {
                    format!(
                        "{}, which can't be part of it: remove that",
                        inner.mistake()
                    )
                }
                None => continue,
            };

            let key = schemes::check::secret_path(number, secrets.len());
            let mistake = SettingsError::new(key, message);
            if !mistakes.contains(&mistake) {
                mistakes.push(mistake);
            }
        }
    }
    mistakes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Verifier, presets};
    use serde_json::json;

    const PRIVATE: &str = "51Private0123456789abcdef";

    /// The warnings of a valid source, or the errors of an invalid one.
    fn findings(verifier: Value, secrets: &[&str]) -> String {
        let settings = VerifierSettings {
            verifier,
            secrets: secrets.iter().map(|secret| Secret::from(*secret)).collect(),
            base_url: Some("https://relay.example".into()),
            ..VerifierSettings::default()
        };

        match Verifier::compile(&settings) {
            Ok(compiled) => compiled.warnings.join("\n"),
            Err(errors) => errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("\n"),
        }
    }

    #[test]
    fn every_wrong_credential_is_named_but_not_printed() {
        for (name, setup) in presets().filter_map(|preset| Some((preset.name, preset.setup?))) {
            for wrong in &setup.wrong_secrets {
                for prefix in &wrong.prefixes {
                    let text = findings(json!(name), &[&format!("{prefix}{PRIVATE}")]);

                    assert!(
                        text.contains(&format!("looks like {}", wrong.what)),
                        "{name}: {text}"
                    );
                    assert!(!text.contains(PRIVATE), "{name}: {text}");
                }
            }
        }
    }

    #[test]
    fn api_key_is_found_among_several_secrets_and_inside_a_verifier() {
        let key = format!("sk_test_{PRIVATE}");
        let right = format!("whsec_{PRIVATE}");

        assert_eq!(findings(json!("stripe"), &[&right]), "");

        let several = findings(json!("stripe"), &[&right, &format!(" {key}")]);
        assert!(
            several.starts_with("secrets[1] looks like an API key (`sk_test_…`)"),
            "{several}"
        );
        assert!(several.contains("`whsec_`"), "{several}");

        let inside = findings(
            json!(["github", {"preset": "stripe", "secret": key}]),
            &[&right],
        );
        assert!(
            inside.starts_with("secret looks like an API key"),
            "{inside}"
        );
    }

    #[test]
    fn prefix_of_another_provider_causes_no_warning() {
        assert_eq!(
            findings(json!("github"), &[&format!("sk_test_{PRIVATE}")]),
            ""
        );
    }

    /// The secret as it would be saved, and the note about that.
    fn set(verifier: &Value, text: &str) -> Result<(String, Option<String>), String> {
        let checked =
            check_secret(verifier, Secret::from(text)).map_err(|error| error.to_string())?;
        Ok((
            checked.secret.expose_secret().to_owned(),
            checked.correction,
        ))
    }

    #[test]
    fn what_cannot_be_part_of_a_secret_is_removed_and_named() {
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaS=";
        for preset in [
            "stripe",
            "clerk",
            "standard_webhooks",
            "hubspot",
            "whatsapp",
        ] {
            for (pasted, words) in [
                (format!(" {secret}\u{a0}"), "white space"),
                (format!("{secret}\r\n\r\n"), "line break"),
                (format!("'{secret}'"), "quotes"),
                (format!("\u{feff}{secret}"), "byte order mark"),
                (format!("NAME={secret}"), "variable's name"),
                (format!("webhook_secret = “{secret}”"), "variable's name"),
                (format!("export HOOK_2=\"{secret}\" \n"), "quotes"),
            ] {
                let (saved, note) = set(&json!(preset), &pasted).unwrap();

                assert_eq!(saved, secret, "{preset}: {pasted:?}");
                for text in [note.unwrap(), findings(json!(preset), &[&pasted])] {
                    assert!(text.contains(words), "{preset}: {text}");
                    assert!(!text.contains("MfKQ"), "{preset}: {text}");
                }
            }
        }
    }

    #[test]
    fn what_cannot_be_a_secret_is_refused() {
        for (preset, pasted, words) in [
            ("stripe", format!("sk_live_{PRIVATE}"), "an API key"),
            ("stripe", format!("KEY='rk_test_{PRIVATE}'\n"), "an API key"),
            ("gitlab_signing_token", format!("glpat-{PRIVATE}"), "token"),
            ("twilio", format!("AC{PRIVATE}0123456"), "Account SID"),
            ("stripe", format!("A={PRIVATE}\nB={PRIVATE}"), "line break"),
            ("slack", format!("Signing Secret {PRIVATE}"), "a space"),
            ("stripe", "whsec_••••••".to_owned(), "another character"),
            ("stripe", "\"\"".to_owned(), "empty"),
            ("stripe", "STRIPE_SECRET=".to_owned(), "empty"),
            ("stripe", "${STRIPE_SECRET}".to_owned(), "placeholder"),
            ("stripe", "whsec_...".to_owned(), "placeholder"),
            ("slack", "<signing-secret>".to_owned(), "placeholder"),
            ("stripe", "whsec_".to_owned(), "a prefix alone"),
            ("stripe", format!("we_{PRIVATE}"), "id of an endpoint"),
            ("stripe", format!("whsec_{PRIVATE}").repeat(2), "in a row"),
            ("telegram", format!("123456:{PRIVATE}"), "the bot's token"),
        ] {
            let error = set(&json!(preset), &pasted).unwrap_err();

            assert!(error.contains(words), "{preset}: {error}");
            assert!(!error.contains(PRIVATE), "{preset}: {error}");
        }
    }

    #[test]
    fn secret_that_could_be_genuine_is_kept_with_a_warning() {
        let other_sender = json!({"preset": "stripe", "signature": "header:X-Signature"});
        for (verifier, text) in [
            (json!("github"), format!(" {PRIVATE}\n")),
            (json!("github"), format!("\"{PRIVATE}\"")),
            (json!("github"), format!("NAME={PRIVATE}")),
            (json!("github"), format!("ghp_{PRIVATE}")),
            (json!("github"), format!("${{{PRIVATE}}}")),
            (json!("gitlab"), format!("'{PRIVATE}'")),
            (json!("linear"), format!("{PRIVATE} ")),
            (json!("mollie"), format!("test_{PRIVATE}")),
            (json!("twilio"), format!("AC{PRIVATE}")),
            (json!(["stripe", "github"]), format!("'{PRIVATE}'")),
            (
                json!(["stripe", "paystack_legacy"]),
                format!("sk_live_{PRIVATE}"),
            ),
            (other_sender, format!("sk_live_{PRIVATE}")),
        ] {
            assert_eq!(
                set(&verifier, &text),
                Ok((text.clone(), None)),
                "{verifier}"
            );

            let warnings = findings(verifier, &[&text]);
            assert!(warnings.contains("secret "), "{text:?}: {warnings}");
            assert!(!warnings.contains(PRIVATE), "{warnings}");
        }
    }

    #[test]
    fn token_loses_only_the_white_space_that_no_header_keeps() {
        let (saved, _) = set(&json!("gitlab"), " 'two words'\n").unwrap();

        assert_eq!(saved, "'two words'");
    }

    #[test]
    fn genuine_secrets_are_left_alone() {
        for (preset, text) in [
            ("xero", "ABCDEFGHIJKLMNOPQRSTUV=="),
            ("zendesk", "HRkRd4BeOAoUkfZr-mhauJT64rvBASlJRoIyPsd3key="),
            ("github", "a phrase with = and 'quotes' in it"),
            ("paystack_legacy", "sk_live_0"),
            (
                "sendgrid",
                "-----BEGIN PUBLIC KEY-----\nMFkw\n-----END PUBLIC KEY-----\n",
            ),
            ("sendgrid", "MFkw\nEwYH"),
            ("plaid", "{\"kty\": \"EC\"}\n"),
        ] {
            let settings = VerifierSettings {
                verifier: json!(preset),
                secrets: vec![Secret::from(text)],
                ..VerifierSettings::default()
            };

            assert_eq!(set(&settings.verifier, text), Ok((text.to_owned(), None)));
            assert!(mistaken_secrets(&settings).is_empty(), "{preset}");
        }
    }
}
