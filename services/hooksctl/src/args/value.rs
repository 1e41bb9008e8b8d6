//! Reads options that contain a secret or name a file. The error messages never repeat a secret.

use crate::error::CommandError;
use hooks_core::config::parse_yaml;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_input::secret_file;
use hooks_push_api::encrypted::Headers;
use hooks_verify::{preset, unknown_preset};
use serde_json::Value;
use std::io::IsTerminal as _;
use std::path::Path;

/// Stands for a secret in suggested commands.
const PLACEHOLDER: &str = "VALUE";

/// Reads a value given as literal text, `@FILE` or `env:NAME`. `option` is the option's name, for
/// error messages.
pub fn read(option: &str, given: &str) -> Result<String, CommandError> {
    if let Some(path) = given.strip_prefix('@') {
        file(option, Path::new(path))
    } else if let Some(name) = given.strip_prefix("env:") {
        std::env::var(name).map_err(|_| {
            CommandError::usage(format!(
                "{option} names the variable {name}, which is not set"
            ))
        })
    } else {
        Ok(given.to_owned())
    }
}

/// Reads a text file without its last line break.
pub fn file(option: &str, path: &Path) -> Result<String, CommandError> {
    if path.to_string_lossy().contains("-----BEGIN") {
        return Err(CommandError::usage(format!(
            "{option} needs the path of a file, not its content"
        )));
    }

    let text = secret_file::read(path).map_err(|error| {
        let path = path.display();
        CommandError::usage(format!(
            "{option} names the file `{path}`, which cannot be read: {error}"
        ))
    })?;
    Ok(text.expose_secret().to_owned())
}

/// Reads `--secret-file`. `-` means standard input, or a prompt with hidden input on a terminal.
pub fn secret_file(path: &Path) -> Result<Secret, CommandError> {
    let secret = match path.to_str() {
        Some("-") if std::io::stdin().is_terminal() => {
            prompt_for_secret().map_err(|error| unreadable_input(&error))?
        }
        Some("-") => {
            secret_file::read_from(std::io::stdin()).map_err(|error| unreadable_input(&error))?
        }
        _ => secret_file::read_setting(path)
            .map_err(|error| CommandError::usage(format!("--secret-file: {error}")))?,
    };

    if secret.expose_secret().is_empty() {
        return Err(CommandError::usage("--secret-file gives an empty secret"));
    }
    Ok(secret)
}

/// Reads `--secret-file`, if that option is given, for a request to the inspector.
pub fn optional_secret(path: Option<&Path>) -> Result<Option<String>, CommandError> {
    let secret = path.map(secret_file).transpose()?;
    Ok(secret.map(|secret| secret.expose_secret().to_owned()))
}

fn prompt_for_secret() -> std::io::Result<Secret> {
    let terminal = console::Term::stderr();
    terminal.write_str("Secret (hidden): ")?;
    terminal.read_secure_line().map(Secret::from)
}

fn unreadable_input(error: &std::io::Error) -> CommandError {
    CommandError::usage(format!(
        "--secret-file: standard input cannot be read: {error}"
    ))
}

/// Reads `--verifier`: the name of a preset, a YAML mapping or list, or `@FILE` with one of these.
pub fn verifier(text: &str) -> Result<Value, CommandError> {
    if let Some(path) = text.strip_prefix('@') {
        let yaml = file("--verifier", Path::new(path))?;
        return parse_verifier(path, &yaml);
    }
    if let Some(preset) = preset(text) {
        return Ok(Value::from(preset.name));
    }
    if text.starts_with(['{', '[']) || text == "publish" {
        return parse_verifier("--verifier", text);
    }

    let message = format!("{} (write a file as @{text})", unknown_preset(text));
    Err(CommandError::usage(message))
}

/// Parses a verifier in YAML. `origin` is the name of the file or option, for error messages.
fn parse_verifier(origin: &str, yaml: &str) -> Result<Value, CommandError> {
    let value =
        parse_yaml(yaml).map_err(|error| CommandError::usage(format!("{origin}: {error}")))?;

    // The file may contain a whole source instead of its verifier alone.
    Ok(value.get("verifier").cloned().unwrap_or(value))
}

/// Whether a value refers to a secret (`@FILE` or `env:NAME`) instead of containing it.
pub fn is_reference(given: &str) -> bool {
    given.starts_with('@') || given.starts_with("env:")
}

/// Reads every `--header 'Name: VALUE'`.
pub fn headers(given: &[String]) -> Result<Headers, CommandError> {
    let mut headers = Headers::new();
    for text in given {
        let (name, value) = text.split_once(':').ok_or_else(|| {
            CommandError::usage(
                "--header needs a name and a value, such as 'X-Api-Key: env:API_KEY'",
            )
        })?;

        let secret = read("--header", value.trim())?;
        let previous = headers.insert(name.to_owned(), secret.into());
        if previous.is_some() {
            return Err(CommandError::usage(
                "--header has the same name twice; give each header once",
            ));
        }
    }
    Ok(headers)
}

/// Returns the value of `--header` for a suggested command. A placeholder replaces a literal value,
/// because that may be a secret.
pub fn suggested_header(given: &str) -> String {
    let (name, value) = given.split_once(':').unwrap_or_default();
    let value = value.trim();

    if is_reference(value) {
        format!("{name}: {value}")
    } else {
        format!("{name}: {PLACEHOLDER}")
    }
}
