//! Reads the subscriptions that are *declared* in `hooks.yaml`, under `push.subscriptions`. Only
//! `hooksctl subscriptions apply` expands their variables and reads their files, so the services
//! start without the receivers' credentials.

use crate::config::PushSettings;
use crate::encrypted::MASK;
use crate::settings::{NewSubscription, sign_by_default};
use hooks_core::config::{Config, SYSTEM_SOURCE, Source};
use hooks_core::{ExposeSecret as _, FieldError};
use hooks_input::secret_file;
use hooks_input::variables::{self, Env};
use serde_json::{Map, Value, json};
use std::path::Path;

/// The keys and values of one subscription.
type Members = Map<String, Value>;
/// A value, or all errors that its validation has found.
type Validation<T> = Result<T, Vec<FieldError>>;

/// The members of `tls` that can come from a file, with the suffix `_file`.
const TLS_FILES: [&str; 3] = ["ca", "cert", "key"];

/// Reads the declared subscriptions, expands their variables, and reads the files that they refer
/// to. Relative paths start in `folder`.
///
/// # Errors
/// All invalid settings, each with its path below `push.subscriptions`.
pub fn read(
    config: &Config,
    push: &PushSettings,
    folder: &Path,
    env: Env<'_>,
) -> Validation<Vec<NewSubscription>> {
    read_entries(config, push, |members| {
        resolve(&members, folder, env).map_err(|error| vec![error])
    })
    .map_err(|mut errors| {
        variables::conceal(&mut errors, &json!(push.subscriptions), env);
        errors
    })
}

/// Checks the settings that need neither a variable nor a file.
///
/// # Errors
/// The same as for [`read`].
pub fn check(config: &Config, push: &PushSettings) -> Validation<()> {
    read_entries(config, push, literal_members)?;
    Ok(())
}

/// Returns the members that can be checked without variables and files.
fn literal_members(members: Members) -> Validation<Members> {
    // This finds references that no environment can satisfy, such as `${1}`.
    expand(&members, &|_| Some(String::new())).map_err(|error| vec![error])?;

    Ok(members.into_iter().filter_map(keep_if_literal).collect())
}

/// Reads all subscriptions. `prepare` turns the keys of an entry into the members that the API
/// takes.
fn read_entries(
    config: &Config,
    push: &PushSettings,
    prepare: impl Fn(Members) -> Validation<Members>,
) -> Validation<Vec<NewSubscription>> {
    let Some(value) = &push.subscriptions else {
        return Ok(Vec::new());
    };
    let Value::Object(map) = value else {
        let message = "must be a mapping from names to settings, such as \
                       `shop: {source: demo, url: \"https://…\"}`";
        return Err(vec![FieldError::new("push.subscriptions", message)]);
    };

    let mut subscriptions = Vec::new();
    let mut errors = Vec::new();
    for (name, entry) in map {
        let result = check_keys(entry)
            .and_then(&prepare)
            .and_then(|members| read_entry(config, name, members));

        match result {
            Ok(subscription) => subscriptions.push(subscription),
            Err(entry_errors) => {
                for error in entry_errors {
                    let path = format!("push.subscriptions.{name}.{}", error.field);
                    errors.push(FieldError::new(path.trim_end_matches('.'), error.message));
                }
            }
        }
    }

    if errors.is_empty() {
        Ok(subscriptions)
    } else {
        Err(errors)
    }
}

/// Returns the keys that an entry may have: the API's members, with `transform_file` in place of
/// `transform`.
fn valid_keys() -> Vec<String> {
    let Value::Object(members) = json!(NewSubscription::new("", "", "")) else {
        return Vec::new();
    };

    let settings = members
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| name != "transform");
    settings
        .chain(["secret", "transform_file"].map(str::to_owned))
        .collect()
}

/// Returns the members of an entry, if all its keys are valid.
fn check_keys(entry: &Value) -> Validation<Members> {
    let Value::Object(members) = entry else {
        return Err(vec![FieldError::new(
            "",
            "must be a mapping, such as `{source: demo, url: \"https://…\"}`",
        )]);
    };

    let keys = valid_keys();
    let mut errors: Vec<_> = members
        .keys()
        .filter(|name| !keys.contains(name))
        .map(|name| unknown_key_error(name, &keys))
        .collect();

    // This is what remains if the conditions are indented wrongly, or commented out.
    if members.get("where") == Some(&Value::Null) {
        let message =
            "has no value; write a filter such as `type=push`, or remove the key for all events";
        errors.push(FieldError::new("where", message));
    }

    if errors.is_empty() {
        Ok(members.clone())
    } else {
        Err(errors)
    }
}

fn unknown_key_error(name: &str, valid_keys: &[String]) -> FieldError {
    if name == "transform" {
        let message = "cannot be written here, where `${…}` means a variable: put the script in a \
                       file and set `transform_file`";
        return FieldError::new(name, message);
    }

    let valid_keys: Vec<&str> = valid_keys.iter().map(String::as_str).collect();
    hooks_input::settings::unknown_key(name, &valid_keys)
}

/// Returns a member unchanged, or None if its value needs a variable or a file. `source` and `url`
/// are required, so they get a valid placeholder instead.
fn keep_if_literal((name, value): (String, Value)) -> Option<(String, Value)> {
    let has_file = match name.as_str() {
        "transform_file" => true,
        "tls" => TLS_FILES
            .iter()
            .any(|member| value.get(format!("{member}_file")).is_some()),
        _ => false,
    };
    let has_variable = value.to_string().contains("${");
    if !has_file && !has_variable {
        return Some((name, value));
    }

    match name.as_str() {
        "source" => Some((name, SYSTEM_SOURCE.into())),
        "url" => Some((name, "https://example.com".into())),
        _ => None,
    }
}

/// Replaces the variables in all values.
fn expand(raw_members: &Members, env: Env<'_>) -> Result<Members, FieldError> {
    let mut members = Members::new();
    for (name, value) in raw_members {
        let value = variables::resolve(value, env)
            .map_err(|error| FieldError::new(format!("{name}{}", error.field), error.message))?;
        members.insert(name.clone(), value);
    }
    Ok(members)
}

/// Expands variables and reads files. Variables are expanded first, so that `${…}` inside a file,
/// such as a script, is left unchanged.
fn resolve(raw_members: &Members, folder: &Path, env: Env<'_>) -> Result<Members, FieldError> {
    let mut members = expand(raw_members, env)?;
    read_file(&mut members, "transform", folder)?;

    if let Some(Value::Object(tls)) = members.get_mut("tls") {
        for member in TLS_FILES {
            read_file(tls, member, folder)
                .map_err(|error| FieldError::new(format!("tls.{}", error.field), error.message))?;
        }
    }
    Ok(members)
}

/// Converts a string such as `"10"` or `"true"`, which a variable has produced, into a number or a
/// boolean.
fn parse_scalars(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(parse_scalars),
        Value::String(text) => {
            if let Ok(scalar @ (Value::Number(_) | Value::Bool(_))) = text.parse() {
                *value = scalar;
            }
        }
        _ => {}
    }
}

/// Replaces the key `<name>_file` with `<name>`, whose value is the file's text. If the path is
/// [`MASK`], which means "keep the stored text", the mask is passed on and no file is read.
fn read_file(members: &mut Members, name: &str, folder: &Path) -> Result<(), FieldError> {
    let key = format!("{name}_file");
    let path = match members.remove(&key) {
        None | Some(Value::Null) => return Ok(()),
        Some(_) if members.contains_key(name) => {
            return Err(FieldError::new(
                key,
                format!("cannot be combined with `{name}`: remove one of them"),
            ));
        }
        Some(mask) if mask == MASK => {
            members.insert(name.to_owned(), mask);
            return Ok(());
        }
        // A private key that was pasted here must not count as a path, because the error would
        // quote it.
        Some(Value::String(path)) if !path.contains('\n') && !path.starts_with("-----") => {
            folder.join(path)
        }
        Some(_) => return Err(FieldError::new(key, "must be the path of a file")),
    };

    let text = secret_file::read(&path).map_err(|error| {
        FieldError::new(key, format!("{} cannot be read: {error}", path.display()))
    })?;
    members.insert(name.to_owned(), text.expose_secret().into());
    Ok(())
}

/// Parses the values of the settings that are not text, because a variable always expands to text.
fn parse_typed_members(members: &mut Members) {
    let defaults = json!(NewSubscription::new("", "", ""));
    for (key, value) in members {
        let has_typed_default = matches!(
            defaults[key],
            Value::Number(_) | Value::Bool(_) | Value::Array(_)
        );
        if has_typed_default || key == "rate" || key == "start" {
            parse_scalars(value);
        }
    }
}

/// Whether a source is in hooks.yaml, is built in, or may be a managed source.
fn may_exist(config: &Config, source: &str) -> bool {
    let may_be_managed = config.managed_sources && hooks_core::config::check_name(source).is_ok();
    config.file_sources().contains_key(source) || source == SYSTEM_SOURCE || may_be_managed
}

/// Reads and checks one subscription.
fn read_entry(config: &Config, name: &str, mut members: Members) -> Validation<NewSubscription> {
    parse_typed_members(&mut members);

    members.insert("name".to_owned(), name.into());
    let source = members
        .get("source")
        .and_then(Value::as_str)
        .and_then(|name| config.file_sources().get(name));
    sign_by_default(&mut members, source.is_some_and(Source::is_published));

    let subscription = NewSubscription::read(members)?;
    let mut errors = subscription.errors();
    if !may_exist(config, &subscription.source) {
        errors.push(FieldError::new(
            "source",
            format!(
                "there is no source `{}`: use one that `sources` defines",
                subscription.source
            ),
        ));
    }

    if errors.is_empty() {
        Ok(subscription)
    } else {
        Err(errors)
    }
}
