//! Signs requests as a provider does, with the signature scheme and the secret of a source.

use super::definition::{Definition, DefinitionOrigin};
use super::receiver::TargetUrl;
use crate::error::CommandError;
use crate::output::{hooksctl, indented_prose, with_commands};
use crate::whole_config::WholeConfig;
use anyhow::Result;
use hooks_core::FieldError;
use hooks_core::config::{ConfigError, Source};
use hooks_http1::Request;
use hooks_inspector_api::Role;
use hooks_push_api::declared;
use hooks_verify::{Signer, Verifier, can_sign, public_address};
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

/// A signature scheme with its secret.
#[derive(Debug)]
pub struct Signing {
    signer: Signer,
    preset: Option<&'static str>,
    /// The URL that the source's verifier expects, for schemes that sign the URL. With `None`, the
    /// request's own URL is signed.
    address: Option<String>,
}

/// Returns the path in `HOOKS_CONFIG`, or else `hooks.yaml` in this folder.
pub fn config_file() -> PathBuf {
    match std::env::var_os("HOOKS_CONFIG") {
        Some(path) if !path.is_empty() => PathBuf::from(path),
        _ => PathBuf::from("hooks.yaml"),
    }
}

/// Compiles the source's scheme with its newest secret.
pub fn compile(definition: &Definition) -> Result<Signing> {
    let Definition { source, origin, .. } = definition;
    let name = &source.name;
    if source.is_published() {
        let problem = format!("`{name}` has `verifier: publish`, so it has no secret to sign with");
        let publish = hooksctl!("publish {name} test '{{}}'");
        return Err(CommandError::usage(with_commands(
            &problem,
            &[("publish an event", &publish)],
        ))
        .into());
    }

    let settings = definition.settings();
    let compiled =
        Verifier::compile(&settings).map_err(|errors| invalid_source(origin, name, &errors))?;
    if !can_sign(&settings.verifier) {
        let problem = format!(
            "hooksctl cannot sign for `{name}`: its verifier has no shared secret. Let the \
             provider send the event{}",
            test_event_advice(compiled.verifier.preset())
        );
        let tail = hooksctl!("tail {name}");
        return Err(
            CommandError::usage(with_commands(&problem, &[("watch it arrive", &tail)])).into(),
        );
    }

    if definition.needs_secret() {
        let set = hooksctl!("sources set-secret {name} --secret-file -").needs(Role::Admin);
        let problem = format!("`{name}` has no secret yet");
        return Err(CommandError::usage(with_commands(&problem, &[("set it", &set)])).into());
    }

    let signer =
        Signer::from_settings(&settings).map_err(|errors| match (errors.as_slice(), origin) {
            ([error], DefinitionOrigin::File(path)) if error.key == "secrets" => {
                CommandError::usage(format!("{}: sources.{name}.{error}", path.display()))
            }
            (errors, _) => invalid_source(origin, name, errors),
        })?;
    let address = public_address(&settings, &source.path());
    Ok(Signing {
        signer,
        preset: compiled.verifier.preset(),
        address,
    })
}

/// Returns advice on how to make a preset's provider send an event, or an empty string if there is
/// none. It starts with a full stop, because it is appended to an unfinished sentence.
pub fn test_event_advice(preset: Option<&str>) -> String {
    let setup = preset.and_then(|name| hooks_verify::preset(name)?.setup);
    match setup.and_then(|setup| setup.test_event.as_deref()) {
        Some(text) => format!(". {text}"),
        None => String::new(),
    }
}

/// Checks the verifiers, recovery settings and subscriptions of a configuration, because loading
/// the file doesn't find their errors.
pub fn check(path: &Path, config: &WholeConfig) -> Result<(), CommandError> {
    let mut errors = Vec::new();
    for source in config.file_sources().values() {
        errors.extend(source_errors(source, config));
    }
    if let Err(subscription_errors) = declared::check(config, &config.push) {
        errors.extend(subscription_errors);
    }

    if !errors.is_empty() {
        return Err(invalid_file(path, errors));
    }
    Ok(())
}

/// Finds the errors in a source's verifier and in its settings for recovery.
fn source_errors(source: &Source, config: &WholeConfig) -> Vec<FieldError> {
    let compilation = Verifier::compile(&source.verification(config));
    let preset = match &compilation {
        Ok(compiled) => compiled.verifier.preset(),
        Err(_) => None,
    };

    let mut errors = Vec::new();
    if let Some(recover) = &source.recover
        && let Err(error) = recover.check(preset)
    {
        let field = format!("sources.{}.recover", source.name);
        errors.push(FieldError::new(field, error));
    }
    if let Err(verifier_errors) = &compilation {
        for error in verifier_errors {
            errors.push(field_error(&source.name, error));
        }
    }
    errors
}

fn invalid_file(path: &Path, errors: Vec<FieldError>) -> CommandError {
    let message = ConfigError::in_file(path, errors).to_string();
    CommandError::failed(indented_prose(&message))
}

fn field_error(name: &str, error: &hooks_verify::SettingsError) -> FieldError {
    FieldError {
        field: format!("sources.{name}.{}", error.key),
        message: error.message.clone(),
    }
}

/// Returns the error for a source whose verifier does not compile.
pub fn invalid_source(
    origin: &DefinitionOrigin,
    name: &str,
    errors: &[hooks_verify::SettingsError],
) -> CommandError {
    let DefinitionOrigin::File(path) = origin else {
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        return CommandError::failed(format!("source `{name}`: {}", errors.join("; ")));
    };

    let errors = errors
        .iter()
        .map(|error| field_error(name, error))
        .collect();
    invalid_file(path, errors)
}

/// Reads the event type from the header or field in which the signer's scheme puts it, as ingest
/// does.
pub fn event_type(signer: &Signer, request: &Request) -> Option<String> {
    signer.event_type(&as_received(request))
}

/// A request as its receiver's verifier sees it.
pub fn as_received(request: &Request) -> hooks_verify::Request<'_> {
    hooks_verify::Request {
        method: &request.method,
        target: &request.target,
        headers: &request.headers,
        body: &request.body,
        remote_addr: None,
    }
}

impl Signing {
    /// Returns the signer for a target other than ingest. It signs the target's own URL instead of
    /// the source's public URL.
    pub fn for_other_targets(self) -> hooks_outgoing::Signing {
        hooks_outgoing::Signing::Source(self.signer)
    }

    pub fn preset(&self) -> Option<&'static str> {
        self.preset
    }

    /// The event type that ingest finds in a signed request.
    pub fn event_type(&self, request: &Request) -> Option<String> {
        event_type(&self.signer, request)
    }

    /// The query of the source's public URL, which the provider includes in every request.
    pub fn query(&self) -> Option<&str> {
        let (_, query) = self.address.as_deref()?.split_once('?')?;
        Some(query)
    }

    /// Replaces any signature of a request to `target` by a new one, made at `now`.
    pub fn sign(
        &self,
        request: &mut Request,
        target: &TargetUrl,
        id: &str,
        event_type: Option<&str>,
        now: OffsetDateTime,
    ) -> Result<(), CommandError> {
        let message = hooks_verify::Message {
            method: &request.method,
            url: self.address.as_deref().unwrap_or(target.url().as_str()),
            headers: &request.headers,
            body: &request.body,
            id,
            event_type,
            now,
        };

        let signature = self.signer.sign(&message).map_err(|error| {
            CommandError::failed(format!("the event cannot be signed: {error}"))
        })?;
        hooks_outgoing::apply_signature(request, target.url(), signature);
        Ok(())
    }
}
