//! `--sign-with`: signs events again, so that a strict verifier on this machine accepts them
//! although the original signature is old or was made with another secret.

use super::value;
use crate::client::definition::{self, Definition};
use crate::client::signing;
use crate::error::CommandError;
use crate::output::{Hint, with_commands};
use hooks_core::ExposeSecret as _;
use hooks_core::Secret;
use hooks_core::config::Source;
use hooks_outgoing::Signing;
use hooks_verify::{preset, unknown_preset};

/// Selects the source's own scheme and secret.
pub const AUTO: &str = "auto";

/// Parses `auto`, `scheme:@FILE`, `scheme:env:NAME` or `scheme:SECRET`. Errors never contain the
/// secret.
pub(crate) async fn parse(text: &str, source: &str) -> anyhow::Result<Signing> {
    if text == AUTO {
        signing_of_source(source).await
    } else {
        parse_scheme_and_secret(text)
    }
}

/// Parses every form except `auto`.
pub fn parse_scheme_and_secret(text: &str) -> anyhow::Result<Signing> {
    let Some((scheme, reference)) = text.split_once(':') else {
        return Err(CommandError::usage(format!(
            "--sign-with needs `auto`, or a scheme and a secret: {EXAMPLES} (what was given has \
             no `:`)"
        ))
        .into());
    };

    let preset = preset(scheme)
        .ok_or_else(|| CommandError::usage(format!("--sign-with: {}", unknown_preset(scheme))))?;
    let secret = read_secret(reference)?;

    let signing = Signing::preset(preset.name, &[secret]).map_err(|errors| {
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        CommandError::usage(format!("--sign-with {scheme}: {}", errors.join("; ")))
    })?;
    Ok(signing)
}

/// Returns the option's value for a suggested command. A placeholder replaces a literal secret.
pub fn suggested_value(text: &str) -> String {
    match text.split_once(':') {
        Some((scheme, secret)) if !value::is_reference(secret) => format!("{scheme}:SECRET"),
        _ => text.to_owned(),
    }
}

/// Returns the secrets that `--sign-with` signs with. `text` must already have been validated,
/// because errors are ignored here.
pub(crate) async fn secrets(text: &str, source: &str) -> Vec<Secret> {
    if let Some((_, reference)) = text.split_once(':') {
        return read_secret(reference).into_iter().collect();
    }

    match Definition::find(&signing::config_file(), source).await {
        Ok(Some(definition)) => definition.source.secrets.clone(),
        _ => Vec::new(),
    }
}

/// The error for `auto` when there is no hooks.yaml, usually because the relay runs elsewhere.
fn missing_config_error(source: &str) -> CommandError {
    let (scheme, replace) = match preset(&source.replace('-', "_")) {
        Some(preset) => (preset.name, ""),
        None => (
            "PRESET",
            ", replace PRESET with the source's verifier, such as stripe",
        ),
    };
    let text = format!(
        "--sign-with auto reads the source's secret from the relay's hooks.yaml, and this folder has \
         none. If you run the relay yourself, change to its folder. Otherwise sign with any secret \
         that your handler checks. Set WEBHOOK_SECRET to it{replace}, and use this option"
    );

    let option = Hint::verbatim(format!("--sign-with {scheme}:env:WEBHOOK_SECRET"));
    CommandError::usage(with_commands(&text, &[("", &option)]))
}

async fn signing_of_source(source: &str) -> anyhow::Result<Signing> {
    let path = signing::config_file();
    let Some(definition) = Definition::find(&path, source).await? else {
        if !path.exists() {
            return Err(missing_config_error(source).into());
        }

        let alternative = Hint::verbatim("--sign-with PRESET:@FILE");
        return Err(definition::not_found(&path, source, &alternative));
    };

    Ok(signing::compile(&definition)?.for_other_targets())
}

/// Fails if the option would sign a script's output with the provider's secret.
///
/// The receiver would believe that the provider has sent that output. `source` is `None` if
/// hooksctl cannot read the source's definition.
pub fn check_for_script(text: &str, source: Option<&Source>) -> Result<(), CommandError> {
    let uses_source_secret = match text.split_once(':') {
        Some((_, reference)) => {
            let given_secret = read_secret(reference)?;
            source
                .iter()
                .flat_map(|source| &source.secrets)
                .any(|secret| secret.expose_secret() == given_secret.expose_secret())
        }
        None => text == AUTO,
    };

    if uses_source_secret {
        return Err(CommandError::usage(
            "--transform cannot be combined with the source's secret in --sign-with: a script's \
             output is never signed as the provider. Use a secret of the receiver, such as \
             --sign-with standard_webhooks:env:NAME",
        ));
    }
    Ok(())
}

const EXAMPLES: &str =
    "standard_webhooks:@FILE, standard_webhooks:env:NAME or standard_webhooks:whsec_…";

fn read_secret(reference: &str) -> Result<Secret, CommandError> {
    let text = value::read("--sign-with", reference)?;
    if text.is_empty() {
        return Err(CommandError::usage(format!(
            "--sign-with gives an empty secret; write {EXAMPLES}"
        )));
    }
    Ok(Secret::from(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::receiver::TargetUrl;
    use bytes::Bytes;
    use hooks_http1::Request;
    use serde_json::Value;
    use time::OffsetDateTime;

    const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

    /// Returns all values of a header, separated by `|`.
    fn header_values(request: &Request, name: &str) -> String {
        let values: Vec<_> = request
            .headers
            .iter()
            .filter(|(header, _)| header.eq_ignore_ascii_case(name.as_bytes()))
            .map(|(_, value)| String::from_utf8_lossy(value).into_owned())
            .collect();
        values.join("|")
    }

    #[test]
    fn old_signature_is_replaced_by_a_current_one() {
        let signing = parse_scheme_and_secret(&format!("standard-webhooks:{SECRET}"))
            .expect("a scheme and a secret");
        let mut request = Request {
            method: "POST".to_owned(),
            target: "/".to_owned(),
            headers: vec![
                (b"Webhook-Signature".to_vec(), b"v1,old".to_vec()),
                (b"X-Other".to_vec(), b"1".to_vec()),
            ],
            body: Bytes::from_static(br#"{"test": 2432232314}"#),
        };
        let target = TargetUrl::parse("http://localhost:3000/").expect("a URL");
        let now = OffsetDateTime::from_unix_timestamp(1614265330).expect("a time");

        signing
            .sign(
                &mut request,
                target.url(),
                "msg_p5jXN8AQM9LWM0D4loKWxJek",
                None,
                now,
            )
            .expect("signed");

        // The example of the Standard Webhooks specification.
        assert_eq!(
            header_values(&request, "webhook-signature"),
            "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
        );
        assert_eq!(header_values(&request, "webhook-timestamp"), "1614265330");
        assert_eq!(header_values(&request, "x-other"), "1");
    }

    /// Returns a secret for the preset, as a source has it.
    fn source_secret(preset: &str) -> String {
        match preset {
            "adyen" | "adyen_platform" | "airtable" | "contentful" => "0123456789abcdef".repeat(4),
            "chargebee" | "postmark" | "generic_basic" => "hook:a-long-enough-password".to_owned(),
            "braintree" => "private-key".to_owned(),
            _ => SECRET.to_owned(),
        }
    }

    /// Returns the same secret as `--sign-with` takes it.
    fn option_secret(preset: &str) -> String {
        match preset {
            "braintree" => "public|private-key".to_owned(),
            _ => source_secret(preset),
        }
    }

    #[test]
    fn every_preset_with_a_shared_secret_signs_and_verifies() {
        let now = OffsetDateTime::from_unix_timestamp(1614265330).expect("a time");
        let target = TargetUrl::parse("http://localhost:3000/hook?x=1").expect("a URL");
        let item = serde_json::json!({"NotificationRequestItem": {"pspReference": "p"}});
        let body = serde_json::json!({
            "id": "e",
            "value": [{"n": 1}, {"n": 2}],
            "notificationItems": [item],
        });

        for preset in hooks_verify::presets() {
            let secret = option_secret(preset.name);
            let signing = parse_scheme_and_secret(&format!("{}:{secret}", preset.name));
            if !hooks_verify::can_sign(preset.verifier) {
                assert!(signing.is_err(), "{}", preset.name);
                continue;
            }

            let mut request = Request {
                method: "POST".to_owned(),
                target: target.path(),
                headers: Vec::new(),
                body: body.to_string().into(),
            };
            let signing = signing.unwrap_or_else(|error| panic!("{}: {error}", preset.name));
            signing
                .sign(&mut request, target.url(), "msg_1", Some("x.y"), now)
                .expect(preset.name);

            let verifier = match preset.name {
                "braintree" => serde_json::json!({"preset": "braintree", "public_key": "public"}),
                name => Value::from(name),
            };
            let settings = hooks_verify::VerifierSettings {
                verifier,
                secrets: vec![Secret::from(source_secret(preset.name))],
                base_url: Some("http://localhost:3000".to_owned()),
                ..hooks_verify::VerifierSettings::default()
            };
            let verifier = hooks_verify::Verifier::compile(&settings)
                .expect(preset.name)
                .verifier;
            let parts = hooks_verify::OwnedRequest {
                method: request.method,
                target: request.target,
                headers: request.headers,
                body: request.body.to_vec(),
                remote_addr: None,
            };

            assert_eq!(
                verifier.verify(&parts.as_request(), now).as_str(),
                "ok",
                "{}: {parts:?}",
                preset.name
            );
        }
    }

    #[test]
    fn suggested_command_contains_no_secret() {
        for (given, expected) in [
            ("auto", "auto"),
            ("stripe:@secret.txt", "stripe:@secret.txt"),
            ("stripe:env:SECRET_OF_STRIPE", "stripe:env:SECRET_OF_STRIPE"),
            ("stripe:hunter2", "stripe:SECRET"),
        ] {
            assert_eq!(suggested_value(given), expected);
        }
    }

    #[test]
    fn errors_name_the_cause_and_never_the_secret() {
        for (text, expected) in [
            ("hunter2", "has no `:`"),
            ("standar:hunter2", "standard_webhooks"),
            ("standard_webhooks:", "empty"),
            (
                "standard_webhooks:env:HOOKS_NOT_SET_ANYWHERE",
                "HOOKS_NOT_SET_ANYWHERE",
            ),
            ("standard_webhooks:@/nowhere/secret", "/nowhere/secret"),
            ("standard_webhooks:hunter2!", "standard_webhooks"),
            ("discord:hunter2", "provider"),
        ] {
            let error = parse_scheme_and_secret(text).expect_err(text).to_string();

            assert!(
                error.contains(expected) && !error.contains("hunter2"),
                "{text}: {error}"
            );
        }
    }
}
