//! `hooksctl subscriptions preview`: what a script does with stored events.

use super::change::{report_matches, try_filter};
use crate::args::{Global, value};
use crate::error::{CommandError, Exit};
use crate::output::delivery::filter_text;
use crate::output::fields::json_line;
use crate::output::{Colour, Mark, Paint, is_unicode, line, note, printable, size};
use anyhow::Result;
use hooks_inspector_api::push::{PreviewedEvent, ScriptPreviewRequest, ScriptResult};
use std::path::PathBuf;

/// Show what a script does with the last events
///
/// Prints each request and the output of console.log, without the subscription's credentials and
/// signatures. Nothing is sent or saved. Exits with 1 if the script fails for an event.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name or id
    subscription: String,
    /// Script to try [default: the subscription's]
    #[arg(long, value_name = "FILE")]
    transform: Option<PathBuf>,
    /// How many events to use, up to 20
    #[arg(
        long,
        short = 'n',
        default_value_t = ScriptPreviewRequest::DEFAULT_EVENTS,
        value_parser = clap::value_parser!(i64).range(1..=ScriptPreviewRequest::MAX_EVENTS),
        value_name = "N"
    )]
    limit: i64,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let transform = args
        .transform
        .map(|path| value::file("--transform", &path))
        .transpose()?;
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    let subscription = inspector.subscription(&id).await?;
    let source = printable(&subscription.source);

    let request = ScriptPreviewRequest {
        transform,
        last: Some(args.limit),
    };
    let events = inspector.preview_script(&id, &request).await?.events;

    if events.is_empty() {
        note(&format!(
            "{source} has no recent events for this subscription on which to try the script."
        ));
        if let Some(filter) = filter_text(&subscription.settings)
            && let Some(preview) = try_filter(&inspector, &source, Some(&filter)).await
        {
            report_matches(&source, &filter, &preview);
        }
    }
    for event in &events {
        if global.json {
            json_line(event)?
        } else {
            print(&source, event)?
        }
    }

    let has_error = events
        .iter()
        .any(|event| matches!(event.result, ScriptResult::Error { .. }));
    if has_error {
        return Err(CommandError::silent(Exit::Failure).into());
    }
    Ok(())
}

fn print(source: &str, event: &PreviewedEvent) -> Result<()> {
    let paint = Paint::stdout();
    let (mark, summary) = match &event.result {
        ScriptResult::Send { method, url, .. } => (Mark::Good, format!("{method} {url}")),
        ScriptResult::Cancel => (Mark::Warning, "cancelled by the script".to_owned()),
        ScriptResult::Error { message } => (Mark::Bad, format!("the script failed: {message}")),
    };
    let name = paint.paint(Colour::Strong, &format!("{source}/{}", event.sequence));
    let event_type = printable(event.event_type.as_deref().unwrap_or("(no type)"));
    line(&format!(
        "{name}  {event_type}  {} {}",
        mark.painted(paint, is_unicode()),
        printable(&summary)
    ))?;

    let print_indented = |text: &str| line(&format!("  {}", printable(text)));
    for log in &event.logs {
        print_indented(&format!("console.log: {log}"))?;
    }

    if let ScriptResult::Send {
        headers,
        body,
        body_bytes,
        ..
    } = &event.result
    {
        for [name, value] in headers {
            print_indented(&format!("{name}: {value}"))?;
        }
        line("")?;
        body.lines().try_for_each(print_indented)?;
        if *body_bytes > body.len() {
            print_indented(&format!("… {} in total", size(*body_bytes as u64)))?;
        }
    }

    line("")
}
