//! `hooksctl events show`: prints one event.

use crate::args::Global;
use crate::args::event_name;
use crate::client::Endpoint;
use crate::client::stream::{Message, MessageBody};
use crate::error::CommandError;
use crate::output::fields::{facts, time};
use crate::output::{
    Colour, Paint, cut, cut_line, displayable, hooksctl, labelled_command, line, note, printable,
    raw, size, stdout_is_terminal, warn_of_redirection,
};
use crate::platform::shell::PAGER;
use anyhow::Result;
use bytes::Bytes;
use hooks_core::Timestamp;
use hooks_filter::BodyFormat;
use hooks_inspector_api::erasure::EventKey;
use hooks_subscribe_api::{EventDetail, ListQuery};
use hooks_verify::Header;
use serde_json::Value;
use std::borrow::Cow;

/// The size limit for a decompressed body, which is the same as in the console.
const MAX_DECOMPRESSED_BYTES: usize = 1 << 20;

/// Show the headers and the body of an event
///
/// Credentials in headers are masked; `--json` prints them if the token has the scope
/// `credentials`.
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    /// The event, such as demo/2, or the provider's id
    #[arg(value_name = "EVENT")]
    event: String,
    /// Print only the body, byte for byte
    #[arg(long)]
    body: bool,
}

pub(crate) async fn run(global: &Global, args: ShowArgs) -> Result<()> {
    let endpoint = global.subscribe()?;
    if args.body && global.json {
        return Err(
            CommandError::usage("--body gives bytes and --json gives JSON: choose one").into(),
        );
    }

    let event = find(&endpoint, &args).await?;
    let (message, detail) = endpoint.event(&event.source, event.sequence).await?;
    if args.body {
        warn_of_redirection();
        return raw(&endpoint.body(&message).await?);
    }
    if global.json {
        return line(&message.to_json()?);
    }
    show_text(&endpoint, &event, &message, &detail).await
}

/// Reads `demo/2` as the name of an event, and looks up anything else as a provider's id.
async fn find(endpoint: &Endpoint, args: &ShowArgs) -> Result<EventKey> {
    if let Ok(name) = event_name::parse(&args.event) {
        return Ok(name);
    }

    let found = with_provider_id(endpoint, &args.event).await?;
    if let Some(event) = event_name::only_one(&args.event, found)? {
        return Ok(event);
    }

    // `demo` and `demo/x` are more likely a mistyped name than an id.
    let sources = endpoint.searched_sources().await?;
    if args.event.contains('/') || sources.contains(&args.event) {
        return Ok(event_name::parse(&args.event)?);
    }

    let id = printable(&args.event);
    let message = format!(
        "no stored event has the id `{id}`; write a provider's id, or a source and a number, such \
         as demo/2"
    );
    Err(CommandError::not_found(message).into())
}

/// The newest event with this id in each source that has one.
async fn with_provider_id(endpoint: &Endpoint, id: &str) -> Result<Vec<EventKey>> {
    let query = ListQuery {
        provider_id: Some(id.to_owned()),
        ..ListQuery::default()
    };

    let mut found = Vec::new();
    for source in endpoint.searched_sources().await? {
        if let Some(sequence) = endpoint.first(&source, query.clone()).await? {
            found.push(EventKey { source, sequence });
        }
    }
    Ok(found)
}

async fn show_text(
    endpoint: &Endpoint,
    event: &EventKey,
    message: &Message,
    detail: &EventDetail<'_>,
) -> Result<()> {
    let paint = Paint::stdout();
    let event_type = printable(message.event_type.as_deref().unwrap_or("(no type)"));
    line(&format!(
        "{event}  {}",
        paint.paint(Colour::Strong, &event_type)
    ))?;
    line("")?;

    print_facts(event, message, detail)?;
    line("")?;

    let lines = request_lines(endpoint, message).await?;
    for text in &lines {
        cut_line(text)?;
    }

    if stdout_is_terminal() && lines.iter().any(|text| cut(text) != displayable(text)) {
        let show_all = hooksctl!("events show {event} | {PAGER}");
        let advice = labelled_command("Some lines are cut. See all", &show_all);
        note(&format!("\n{advice}"));
    }
    Ok(())
}

fn print_facts(event: &EventKey, message: &Message, detail: &EventDetail<'_>) -> Result<()> {
    let EventDetail {
        event: stored,
        duplicates,
        ..
    } = detail;
    let received_again = match duplicates.count {
        0 => String::new(),
        count => format!("{count}, received at {}", times(&duplicates.latest)),
    };

    facts(&[
        ("Received", time(stored.received_at)),
        (
            "Request",
            printable(&format!("{} {}", stored.method, stored.path)),
        ),
        ("Provider id", printable(&stored.provider_id)),
        ("Event id", printable(&stored.event_id)),
        ("Body", size(message.body_bytes())),
        ("SHA-256", printable(&stored.body_sha256)),
        ("Duplicates", received_again),
        ("Redelivered", times(&duplicates.redelivered_at)),
        ("Not sent", replacements(&event.source, detail)),
    ])
}

/// Says for which subscriptions a newer event has replaced this one: `Replaced by cms/57 for site`.
fn replacements(source: &str, detail: &EventDetail<'_>) -> String {
    let mut texts = Vec::new();
    for delivery in &detail.deliveries {
        if let Some(sequence) = delivery.replaced_by {
            let name = &delivery.subscription;
            texts.push(format!("Replaced by {source}/{sequence} for {name}"));
        }
    }
    printable(&texts.join(". "))
}

fn times(timestamps: &[Timestamp]) -> String {
    let texts: Vec<_> = timestamps.iter().copied().map(time).collect();
    texts.join(", ")
}

fn header_line((name, value): &Header) -> String {
    let name = printable(&String::from_utf8_lossy(name));
    let value = printable(&String::from_utf8_lossy(value));
    let label = Paint::stdout().paint(Colour::Faint, &format!("{name}:"));
    format!("{label} {value}")
}

/// Returns the masked headers of an event, an empty line, and its body.
async fn request_lines(endpoint: &Endpoint, message: &Message) -> Result<Vec<String>> {
    let masked = message
        .locations
        .masked_headers(message.path.as_bytes(), &message.headers);
    let mut lines: Vec<String> = masked.iter().map(header_line).collect();
    lines.push(String::new());

    match &message.body {
        MessageBody::Reference { .. } => lines.push("(a large body: --body prints it)".to_owned()),
        MessageBody::Inline(_) => {
            let body = endpoint.body(message).await?;
            match body_text(&message.headers, &body) {
                Some(text) => lines.extend(pretty_print(&text).lines().map(printable)),
                None => lines.push("(not text: --body prints it)".to_owned()),
            }
        }
    }
    Ok(lines)
}

/// Returns the body decompressed and in UTF-8, or `None` if it isn't text. A multipart form that
/// contains a binary file is converted to the JSON that filters see.
fn body_text(headers: &[Header], body: &Bytes) -> Option<String> {
    let format = BodyFormat::from_headers(headers);
    let plain = format.decompress_up_to(body, MAX_DECOMPRESSED_BYTES).ok()?;

    let text = if format.is_multipart() && std::str::from_utf8(&plain).is_err() {
        format.json(&plain)?
    } else {
        format.text(&plain)?
    };
    String::from_utf8(text.to_vec()).ok()
}

/// Pretty-prints JSON for a terminal. Everything else is unchanged.
fn pretty_print(text: &str) -> Cow<'_, str> {
    if stdout_is_terminal()
        && let Ok(json) = serde_json::from_str::<Value>(text)
        && let Ok(pretty) = serde_json::to_string_pretty(&json)
    {
        return pretty.into();
    }
    text.into()
}
