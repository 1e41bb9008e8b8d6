//! Explains a rejected request that ingest has stored, through the inspector.

use crate::args::Global;
use crate::client::Inspector;
use crate::client::definition::{Definition, DefinitionOrigin};
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::fields::{facts, json_line, optional, time};
use crate::output::{
    Colour, Paint, cut_line, hooksctl, line, printable, prose, size, with_commands,
};
use anyhow::Result;
use hooks_core::Secret;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::sources::RejectedRequestDetail;
use hooks_verify::doctor::{self, Case};
use hooks_verify::{Locations, RecordedRequest, Verifier};
use serde_json::json;
use std::path::Path;

/// Shows the request with this id, or the newest one. `secret` replaces the source's own secrets.
pub(crate) async fn explain(
    global: &Global,
    source: &str,
    id: Option<i64>,
    config: &Path,
    secret: Option<Secret>,
) -> Result<()> {
    let inspector = global.inspector()?;
    let detail = match inspector.rejected_request(source, id).await {
        Err(error) if error.is_exit(Exit::NotFound) => {
            return Err(explain_missing(inspector, source, id, config, error).await);
        }
        result => result?,
    };

    if global.json {
        json_line(&detail)?
    } else {
        show(source, &detail)?;
        let definition = Definition::find_or_ask(config, source, Some(inspector))
            .await
            .ok()
            .flatten();
        if let Some(definition) = definition
            && let Some(verdict) = verify_again(definition, secret, &detail)
        {
            line("")?;
            prose(&verdict)?;
        }
    }

    // As for a file whose request does not verify, the exit code is 1.
    Err(CommandError::silent(Exit::Failure).into())
}

/// Improves a "not found" error by saying whether the source or only the request is missing.
async fn explain_missing(
    inspector: Inspector,
    source: &str,
    id: Option<i64>,
    config: &Path,
    error: anyhow::Error,
) -> anyhow::Error {
    let Ok(sources) = inspector.sources().await else {
        return error;
    };

    let names: Vec<String> = sources
        .iter()
        .map(|source| printable(&source.name))
        .filter(|name| name != SYSTEM_SOURCE)
        .collect();
    if !names.iter().any(|name| name == source) {
        let names = names.join(", ");
        return CommandError::not_found(format!(
            "there is no source `{}`; there are: {names}",
            printable(source)
        ))
        .into();
    }
    if id.is_some() {
        return error;
    }

    let text = format!("{source} has rejected no request in the last day");
    let list = hooksctl!("events list {source}");
    let mut message = with_commands(&text, &[("see what arrived", &list)]);

    if let Ok(Some(definition)) = Definition::find_or_ask(config, source, Some(inspector)).await
        && let Some(advice) = ack_advice(source, &definition)
    {
        message += &format!("\n{advice}");
    }
    CommandError::not_found(message).into()
}

/// If the source acknowledges webhooks with 202, explains how to change that to 200, because some
/// senders report 202 as a failure. The advice includes a JSON body, because others, such as
/// Supabase, also reject a response without one.
fn ack_advice(source: &str, definition: &Definition) -> Option<String> {
    let verifier = Verifier::compile(&definition.settings()).ok()?.verifier;
    if verifier.ack().status != 202 {
        return None;
    }

    let fact = "The source responds with 202. If its sender takes that for a failure";
    let ack = r#"{status: 200, content_type: application/json, body: "{}"}"#;
    let advice = match &definition.origin {
        DefinitionOrigin::File(_) => {
            format!("{fact},\nset this for the source in hooks.yaml:\n  ack: {ack}")
        }
        DefinitionOrigin::Database | DefinitionOrigin::Inspector => {
            let update = hooksctl!("sources update {source} --set 'ack={ack}'");
            with_commands(&format!("{fact}:"), &[("respond with 200", &update)])
        }
    };
    Some(advice)
}

/// Verifies the request again, with the current settings but its original arrival time, and returns
/// a sentence about the result. Returns `None` if the result would mean nothing, for example if
/// verification fails but ingest did not store everything that the signature covers.
fn verify_again(
    definition: Definition,
    secret: Option<Secret>,
    detail: &RejectedRequestDetail,
) -> Option<String> {
    let RejectedRequestDetail {
        rejected,
        target,
        headers,
        remote_addr,
        body_base64,
        ..
    } = detail;

    // These rejections have nothing to do with the signature.
    if matches!(rejected.status, 405 | 408 | 413 | 431 | 500 | 508)
        || matches!(
            rejected.verdict.as_str(),
            "late_handshake" | "broken_body" | "invalid_http" | "repeated_content_type"
        )
        || target.starts_with("/publish/")
    {
        return None;
    }

    let basis = match (&definition.origin, &secret) {
        (_, Some(_)) => "this secret".to_owned(),
        (DefinitionOrigin::File(path), None) => format!("the current {}", path.display()),
        (DefinitionOrigin::Database, None) => "the current secret".to_owned(),
        (DefinitionOrigin::Inspector, None) => {
            return Some("To try a secret on it, add --secret-file FILE.".to_owned());
        }
    };
    let settings = definition.with_secret(secret).settings();

    let record = json!({
        "method": rejected.method,
        "url": target,
        "headers": headers,
        "body_base64": body_base64,
        "remote_addr": remote_addr,
    });
    let request = RecordedRequest::read(record.to_string().as_bytes())
        .ok()?
        .request()
        .ok()?;
    let now = rejected.at.0;

    let locations = Locations::from_verifier(&settings.verifier);
    let has_masked_signature = headers
        .iter()
        .any(|(name, _)| locations.is_weak_signature_header(name.as_bytes()));
    let is_whole = request.body.len() as i64 == rejected.body_bytes
        && locations.credentials.is_empty()
        && !has_masked_signature;

    let diagnosis = doctor::examine(&Case {
        settings: &settings,
        request: &request,
        now,
        others: &[],
    });
    if diagnosis.is_accepted() {
        Some(format!(
            "With {basis} it verifies. Ask the provider to send it again."
        ))
    } else if is_whole {
        Some(format!("With {basis} it still does not verify."))
    } else {
        None
    }
}

/// Says why the request was rejected, and what to do.
///
/// Reasons that suggest a command are worded here, because ingest cannot know how this user runs
/// hooksctl (with a profile, or under Docker Compose).
fn reasons(source: &str, detail: &RejectedRequestDetail) -> Vec<String> {
    match detail.rejected.verdict.as_str() {
        "needs_secret" => {
            let set = hooksctl!("sources set-secret {source} --secret-file -");
            vec![format!(
                "The source had no secret when this request came. If it still has none, set it \
                 with `{set}`. Then ask the provider to send the event again."
            )]
        }
        "late_handshake" => {
            let accept = hooksctl!("sources set-secret --from-provider {source}");
            vec![format!(
                "The time for the first handshake has expired. Accept a secret with `{accept}`, \
                 then repeat the handshake at the provider."
            )]
        }
        _ => detail.rejected.reasons.clone(),
    }
}

fn show(source: &str, detail: &RejectedRequestDetail) -> Result<()> {
    let paint = Paint::stdout();
    let rejected = &detail.rejected;

    line(&paint.paint(Colour::Bad, &printable(&rejected.verdict)))?;
    for reason in reasons(source, detail) {
        prose(&printable(&reason))?;
    }
    line("")?;

    facts(&[
        (
            "Rejected",
            format!("{}, with status {}", time(rejected.at), rejected.status),
        ),
        ("Source", source.to_owned()),
        ("From", optional(detail.remote_addr.as_deref())),
        (
            "Request",
            printable(&format!("{} {}", rejected.method, detail.target)),
        ),
        ("Body", size(rejected.body_bytes.unsigned_abs())),
        ("Id", rejected.id.to_string()),
    ])?;
    line("")?;

    for (name, value) in &detail.headers {
        let label = paint.paint(Colour::Faint, &format!("{}:", printable(name)));
        cut_line(&format!("{label} {}", printable(value)))?;
    }
    Ok(())
}
