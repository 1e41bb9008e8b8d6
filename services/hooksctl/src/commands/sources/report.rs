//! Prints a source after a change, with what to do next.

use crate::args::Global;
use crate::client::definition::{is_published, verifier};
use crate::database::sources::can_read_secrets;
use crate::discovery::ingest_url;
use crate::output::fields::json_line;
use crate::output::{Hint, done, hooksctl, labelled_command, line, note, printable, quoted};
use anyhow::Result;
use hooks_inspector_api::Role;
use hooks_inspector_api::sources::{ChangedSource, Source, SourceStatus};
use hooks_net::remote::is_loopback;
use hooks_verify::{HANDSHAKE_NOTE, SecretOrigin, Setup, can_sign, has_handshakes, preset};
use url::Url;

/// Prints the result of a change.
///
/// `action` precedes the source's name, such as "Created". Only a generated secret goes to standard
/// output.
pub fn print(
    global: &Global,
    result: &ChangedSource,
    action: &str,
    details: &[String],
) -> Result<()> {
    if global.json {
        return json_line(result);
    }

    let status = match result.source.status {
        SourceStatus::Active | SourceStatus::Deleted => String::new(),
        SourceStatus::NeedsSecret => " It responds with 503 until it has a secret.".to_owned(),
        SourceStatus::Invalid => {
            let reason = result
                .source
                .status_reason
                .clone()
                .unwrap_or_else(|| format!("see `{}`", hooksctl!("status")));
            format!(
                " It responds with 503, because it is invalid: {}",
                printable(&reason)
            )
        }
    };
    done(&format!(
        "{action} {}.{status}",
        printable(&result.source.name)
    ));

    for text in details {
        note(text);
    }
    for warning in &result.warnings {
        note(&format!("warning: {}", printable(warning)));
    }
    if !result.applied {
        note(&format!(
            "warning: the change is saved, but some services do not use it yet. `{}` shows which.",
            hooksctl!("doctor")
        ));
    }

    let Some(secret) = &result.secret else {
        return Ok(());
    };
    note("\nSecret (shown only once):");
    line(secret)
}

/// Returns the lines that give the URL of a new source, and say what to do at its provider.
pub fn setup(source: &Source) -> Vec<String> {
    let url = source.url.clone().unwrap_or_else(|| local_url(source));
    let mut lines = vec![format!("  URL   {}", printable(&url))];
    // Beside `dev`, `next_step` suggests `forward` instead.
    if source.subscriptions == 0 && ingest_url().is_none() {
        let add = hooksctl!("subscriptions add {} URL", printable(&source.name));
        let subscribe = labelled_command("First subscribe your handler", &add.needs(Role::Admin));
        lines.push(format!("\n{subscribe}"));
    }
    if verifier(source).is_some_and(has_handshakes) {
        lines.push(format!("\n{HANDSHAKE_NOTE}"));
    }

    let Some(setup) = provider_setup(source) else {
        return lines;
    };
    if let Some(cli) = &setup.cli
        && is_on_this_machine(&url)
    {
        let command = cli.forward_command(&quoted(&url));
        lines.push(format!("\n{}\n  {command}\n\n{}", cli.text, cli.secret));
        lines.push(format!("Documentation: {}", setup.docs));
        return lines;
    }
    lines.push(format!("\n{}", setup.url));

    if let Some(secret) = &setup.secret {
        let advice = match (secret.origin, source.status) {
            (SecretOrigin::Chosen, SourceStatus::Active) => "Enter the secret there, too.",
            (SecretOrigin::Provider, SourceStatus::Active) => {
                "Its secret must be the one that the provider shows."
            }
            _ => &secret.text,
        };
        lines.push(advice.to_owned());
    }
    if source.status == SourceStatus::NeedsSecret
        && let Some(key) = setup.key_in_place_of_secret()
    {
        lines.push(format!(
            "Set one value of `{}` as the secret. {}",
            key.name, key.text
        ));
    }

    lines.extend(handshake_commands(setup, &printable(&source.name)));
    lines.push(format!("Documentation: {}", setup.docs));
    lines
}

fn is_on_this_machine(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| is_loopback(&url))
}

/// Builds a source's URL, for when the inspector doesn't know it.
fn local_url(source: &Source) -> String {
    let base = ingest_url().unwrap_or_else(|| "https://<your host>".into());
    let route = if is_published(source) {
        "publish"
    } else {
        "ingest"
    };
    format!("{base}/{route}/{}", source.name)
}

/// Suggests the commands that show and replace a secret that the provider sends in a handshake.
/// Returns `None` for other providers.
///
/// The preset's own instructions can't include these commands in full, because they know neither
/// the source nor the profile.
pub fn handshake_commands(setup: &Setup, source: &str) -> Option<String> {
    if setup.secret.as_ref()?.origin != SecretOrigin::Handshake {
        return None;
    }

    let show = hooksctl!("sources show-secret {source}");
    let accept = hooksctl!("sources set-secret --from-provider {source}");
    Some(format!(
        "`{show}` prints the secret once. `{accept}` accepts a new one."
    ))
}

/// Suggests the command that gives the source a secret, or tests it.
pub fn next_step(global: &Global, source: &Source) -> Option<String> {
    let name = printable(&source.name);
    let origin = provider_setup(source)
        .and_then(|setup| setup.secret.as_ref())
        .map(|secret| secret.origin);

    let next = match source.status {
        SourceStatus::NeedsSecret => labelled_command(
            "Set the secret",
            &hooksctl!("sources set-secret {name} --secret-file -").needs(Role::Admin),
        ),
        SourceStatus::Active if is_published(source) => {
            labelled_command("Test it", &hooksctl!("publish {name} test '{{}}'"))
        }
        SourceStatus::Active
            if origin != Some(SecretOrigin::Handshake) && can_sign(verifier(source)?) =>
        {
            let send = labelled_command("Try a sample", &send_command(global, source));
            let has_receiver = source.subscriptions + source.listeners > 0;
            if has_receiver || ingest_url().is_none() {
                send
            } else {
                let forward = hooksctl!("forward {name} --to :3000/webhooks");
                format!(
                    "{}\n{send}",
                    labelled_command("In another terminal", &forward)
                )
            }
        }
        SourceStatus::Active => labelled_command("Watch events arrive", &hooksctl!("tail {name}")),
        SourceStatus::Invalid | SourceStatus::Deleted => return None,
    };
    Some(format!("\n{next}"))
}

/// The command that sends a test event from here.
///
/// Unless `dev` runs in this folder, hooksctl may know neither the secret nor the address of
/// ingest.
fn send_command(global: &Global, source: &Source) -> Hint {
    let mut arguments = source.name.clone();
    if !can_read_secrets() {
        arguments += " --secret-file -";
    }

    let knows_ingest = global
        .ingest()
        .is_ok_and(|ingest| ingest.expect_same_relay().is_ok());
    if !knows_ingest {
        let path = format!("/ingest/{}", source.name);
        let base = source.url.as_ref().and_then(|url| url.strip_suffix(&path));
        arguments += &format!(" --ingest {}", quoted(base.unwrap_or("URL")));
    }

    hooksctl!("send {}", printable(&arguments))
}

fn provider_setup(source: &Source) -> Option<&'static Setup> {
    let preset_name = source.verifier.as_deref()?;
    preset(preset_name)?.setup
}
