//! Sends test events straight to a handler, without a relay.

use super::Args;
use super::sample::{SampleOverrides, SampleTemplate};
use crate::args::Global;
use crate::client::signing::test_event_advice;
use crate::client::stream::{Message, MessageBody, SleepAwareInstant};
use crate::error::{CommandError, Exit};
use crate::forwarding::SendOutcome;
use anyhow::Result;
use bytes::Bytes;
use hooks_outgoing::Signing;
use hooks_verify::{Locations, can_sign, preset, unknown_preset};
use time::OffsetDateTime;

pub(crate) async fn run(global: &Global, args: &Args, to: &str) -> Result<()> {
    let Some(preset) = preset(&args.source) else {
        let problem = unknown_preset(&args.source);
        return Err(CommandError::usage(format!("with --to, name a preset: {problem}")).into());
    };
    let signing = signing(args, preset.name)?;
    let mut sender = args
        .sending
        .standalone_sender(global, to, Some(signing))
        .await?;
    sender.forwarder.sends_samples = true;

    let data = args.read_body(Some(preset.name))?;
    let template = SampleTemplate::for_preset(Some(preset.name));
    let overrides = SampleOverrides {
        id: args.id.as_deref(),
        event_type: args.event_type.as_deref(),
        body: data.as_deref(),
    };

    for number in 1..=args.count {
        let (mut message, body) = test_event(preset.name, number.try_into()?, &template, overrides);
        if data.is_some() {
            message.event_type = sender.forwarder.signed_type(&message, &body);
        }
        if number == 1 {
            args.warn_of_other_type(message.event_type.as_deref());
        }

        let is_replay = false;
        let (_, outcome) = sender.send(&message, &body, is_replay).await?;
        match outcome {
            SendOutcome::Delivered | SendOutcome::Cancelled => {}
            SendOutcome::NotAccepted => return Err(CommandError::silent(Exit::Failure).into()),
            SendOutcome::Unreachable(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Prepares the signature, from `--sign-with` or from the preset and `--secret-file`.
fn signing(args: &Args, preset: &str) -> Result<Signing> {
    if let Some(signing) = args.sending.explicit_signing()? {
        return Ok(signing);
    }

    if !can_sign(&preset.into()) {
        let advice = test_event_advice(Some(preset));
        let problem =
            format!("`{preset}` has no shared secret: let the provider send the event{advice}");
        return Err(CommandError::usage(problem).into());
    }
    let Some(file) = &args.secret_file else {
        return Err(CommandError::usage(format!(
            "--to needs the handler's secret: add --secret-file FILE or --sign-with \
             {preset}:env:NAME"
        ))
        .into());
    };

    let secret = args.read_secret(file)?;
    Signing::preset(preset, &[secret]).map_err(|errors| {
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        CommandError::usage(format!("cannot sign as {preset}: {}", errors.join("; "))).into()
    })
}

/// Creates an unsigned event and its body, as if a source with the preset's name had stored it.
fn test_event(
    preset: &str,
    sequence: i64,
    template: &SampleTemplate,
    overrides: SampleOverrides<'_>,
) -> (Message, Bytes) {
    let now = OffsetDateTime::now_utc();
    let sample = template.sample(overrides, now);
    let body = Bytes::from(sample.body);
    let headers = sample
        .headers
        .into_iter()
        .map(|(name, value)| (name.into_bytes(), value.into_bytes()));
    // The sample's type does not apply to the user's own body.
    let event_type = match overrides.body {
        Some(_) => overrides.event_type.map(str::to_owned),
        None => Some(sample.event_type),
    };

    let message = Message {
        source: preset.to_owned(),
        sequence,
        moves_cursor: false,
        provider_id: sample.id.clone(),
        event_id: sample.id,
        event_type,
        received_at: now.into(),
        signed_at: None,
        method: "POST".to_owned(),
        path: "/".to_owned(),
        headers: headers.collect(),
        locations: Locations::default(),
        body: MessageBody::Inline(body.clone()),
        body_sha256: String::new(),
        raw: String::new(),
        read_at: SleepAwareInstant::now(),
    };
    (message, body)
}
