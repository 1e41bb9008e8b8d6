//! The options that `sources add` and `update` share.

use crate::args::value;
use crate::error::CommandError;
use hooks_core::config::{RecoverSettings, parse_yaml};
use hooks_inspector_api::sources::SourceSettings;
use serde_json::{Map, Value, json};

/// The settings of a source, except its verifier.
#[derive(clap::Args, derive_more::Debug)]
pub struct SourceOptions {
    /// How long events are stored, such as 7d or 6mo
    ///
    /// Also `forever`. If stored events would expire, the command shows their number and asks.
    #[arg(long, value_name = "DURATION")]
    retention: Option<String>,
    /// URL that the provider calls
    ///
    /// Needed if the provider signs the URL, and hooks.yaml has neither `ingest_url` nor `public_url`.
    #[arg(long, value_name = "URL")]
    public_url: Option<String>,
    /// Token of the provider's handshake
    ///
    /// TOKEN is @FILE, env:NAME, or a text, which others on this machine can see.
    #[arg(long, value_name = "TOKEN")]
    #[debug(skip)]
    verify_token: Option<String>,
    /// Ask stripe or github for missed events
    ///
    /// GitHub needs a YAML mapping: '{with: github, repository: acme/shop, hook: 123}'.
    #[arg(long, value_name = "PROVIDER", requires = "recover_key")]
    #[debug(skip)]
    recover: Option<String>,
    /// API key or token for --recover
    ///
    /// KEY is @FILE, env:NAME, or a text, which others on this machine can see.
    #[arg(long, value_name = "KEY", requires = "recover")]
    #[debug(skip)]
    recover_key: Option<String>,
    /// Set another setting, such as paused=true
    ///
    /// KEY and VALUE are written as in hooks.yaml: dedupe_window=1h, 'methods=[POST, PUT]'. Repeat
    /// the option for more settings.
    #[arg(long, value_name = "KEY=VALUE")]
    #[debug(skip)]
    set: Vec<String>,
}

impl SourceOptions {
    /// Combines the options into settings. `unset` lists the settings to reset to their defaults.
    pub fn read(
        &self,
        verifier: Option<&str>,
        unset: &[String],
    ) -> Result<SourceSettings, CommandError> {
        let token = self
            .verify_token
            .as_deref()
            .map(|text| value::read("--verify-token", text))
            .transpose()?;
        let options = [
            ("verifier", verifier.map(value::verifier).transpose()?),
            ("retention", self.retention.clone().map(Value::from)),
            ("public_url", self.public_url.clone().map(Value::from)),
            ("verify_token", token.map(Value::from)),
            ("recover", self.recover()?),
        ];

        let mut members = Map::new();
        for (key, value) in options {
            if let Some(value) = value {
                insert_once(&mut members, key, value)?;
            }
        }
        for text in &self.set {
            let (key, value) = assignment(text)?;
            insert_once(&mut members, key, value)?;
        }
        for key in unset {
            insert_once(&mut members, key, Value::Null)?;
        }

        if members.contains_key("secret") {
            return Err(CommandError::usage(
                "`secret` is not a setting: use --secret-file",
            ));
        }
        SourceSettings::parse(members).map_err(|error| CommandError::usage(error.to_string()))
    }

    /// Combines `--recover` and `--recover-key` into the setting `recover`.
    fn recover(&self) -> Result<Option<Value>, CommandError> {
        let (Some(text), Some(key)) = (&self.recover, &self.recover_key) else {
            return Ok(None);
        };

        let mut recover = match parse_yaml(text) {
            Ok(Value::String(provider)) => json!({"with": provider}),
            Ok(mapping @ Value::Object(_)) => mapping,
            _ => {
                return Err(CommandError::usage(
                    "--recover needs `stripe` or a YAML mapping; see --help",
                ));
            }
        };

        let name = RecoverSettings::credential_name(&recover);
        recover[name] = value::read("--recover-key", key)?.into();
        Ok(Some(recover))
    }
}

fn insert_once(
    members: &mut Map<String, Value>,
    key: &str,
    value: Value,
) -> Result<(), CommandError> {
    if members.insert(key.replace('-', "_"), value).is_some() {
        return Err(CommandError::usage(format!(
            "`{key}` is given twice; give each setting once"
        )));
    }
    Ok(())
}

/// Parses `--set KEY=VALUE`.
fn assignment(text: &str) -> Result<(&str, Value), CommandError> {
    let example = "such as --set dedupe_window=1h";
    let (key, value) = text
        .split_once('=')
        .filter(|(_, value)| !value.is_empty())
        .ok_or_else(|| CommandError::usage(format!("--set needs a key and a value, {example}")))?;

    let invalid =
        |_| CommandError::usage(format!("--set {key}: the value must be YAML, {example}"));
    Ok((key, parse_yaml(value).map_err(invalid)?))
}
