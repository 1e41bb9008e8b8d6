//! `hooksctl events`: finds, shows, exports and erases stored events.

mod erase;
mod export;

use crate::args::Global;
use crate::args::event_name::{EventArg, EventName};
use crate::args::search::SearchArgs;
use crate::args::timestamp::parse_timestamp;
use crate::client::Endpoint;
use crate::client::stream::{Message, MessageBody};
use crate::error::CommandError;
use crate::output::fields::{List, facts, time};
use crate::output::{
    Colour, Column, Paint, cut, cut_line, displayable, line, note, printable, quoted, raw, size,
    stdout_is_terminal, step, with_commands,
};
use anyhow::Result;
use hooks_api::subscribe::{EventDetail, EventQuery, EventSummary, Order};
use hooks_api::{Timestamp, events};
use hooks_core::event::Header;
use serde_json::Value;
use std::borrow::Cow;

/// Find, show, export and erase stored events
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    List(ListArgs),
    Show(ShowArgs),
    Export(export::ExportArgs),
    Erase(erase::Args),
}

/// List or search events, newest first
///
/// A search has the syntax of the search box: whole values in any field or header, and conditions. All must match:
///
///   hooksctl events list demo ada@example.com type=order.paid headers.x-region=eu
///
/// Talks to: the subscribe service, which checks up to 20,000 events and says how far it got. A search uses the
/// inspector's index instead if the token may, and the only other options are --from, --until and --limit.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Source of the events
    source: String,
    #[command(flatten)]
    search: SearchArgs,
    /// Number of events
    #[arg(long, short = 'n', default_value = "20", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Only events with a higher number
    #[arg(long, value_name = "NUMBER")]
    after: Option<i64>,
    /// Only events with a lower number
    #[arg(long, value_name = "NUMBER")]
    before: Option<i64>,
    /// Received since then: RFC 3339, or 2h
    #[arg(long, value_parser = parse_timestamp, value_name = "TIME")]
    from: Option<Timestamp>,
    /// Received before then: RFC 3339, or 2h
    #[arg(long, value_parser = parse_timestamp, value_name = "TIME")]
    until: Option<Timestamp>,
    /// Only with this provider's id
    #[arg(long, value_name = "ID")]
    provider_id: Option<String>,
    /// Only of this type
    #[arg(long = "type", value_name = "TYPE")]
    event_type: Option<String>,
    /// Oldest first
    #[arg(long)]
    asc: bool,
}

/// Show the headers and the body of an event
///
/// Credentials in headers are masked; `--json` prints them if the token has the scope `credentials`.
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    #[command(flatten)]
    event: EventArg,
    /// Print only the body, byte for byte
    #[arg(long)]
    body: bool,
}

pub async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::List(args) => list(global, args).await,
        Command::Show(args) => show(global, args).await,
        Command::Export(args) => export::run(global, args).await,
        Command::Erase(args) => erase::run(global, args).await,
    }
}

async fn list(global: &Global, args: ListArgs) -> Result<()> {
    let search = args.search.text()?;
    let more = match search_index(global, &args, search.as_deref()).await {
        Some((events, more)) => {
            List::new(global.json, &COLUMNS).print(&events, |event| cells(&args.source, event))?;
            (!events.is_empty()).then_some(more)
        }
        None => list_stored(global, &args, search.clone()).await?,
    };
    match more {
        None if !global.json => note(&empty_message(&args, search.as_deref())),
        Some(true) => note("There are more. Show them with --limit or --before."),
        _ => {}
    }
    Ok(())
}

/// How many pages to request for a search. The server checks up to 1,000 events for each.
const MAX_FILTERED_PAGES: u32 = 20;

/// Prints the events that match the options. Returns whether there are more, or `None` if there are none at all.
async fn list_stored(global: &Global, args: &ListArgs, search: Option<String>) -> Result<Option<bool>> {
    let (endpoint, source) = (global.subscribe()?, &args.source);
    let query = EventQuery {
        after: args.after,
        before: args.before,
        from: args.from,
        until: args.until,
        delivery_id: args.provider_id.clone(),
        event_type: args.event_type.clone(),
        filter: None,
        q: search,
        order: args.asc.then_some(Order::OldestFirst),
        limit: i64::try_from(args.limit).ok(),
    };
    let limit = usize::try_from(args.limit).unwrap_or(usize::MAX);
    let (mut list, mut printed, mut searched) = (List::new(global.json, &COLUMNS), 0, 0);
    let mut pages = endpoint.event_pages(source, &query)?;
    while let Some(page) = pages.next().await? {
        let events = &page[..page.len().min(limit - printed)];
        list.print(events, |event| cells(source, event))?;
        printed += events.len();
        if printed == limit {
            return Ok(Some(events.len() < page.len() || pages.has_next()));
        }
        searched += 1;
        let position = |next: EventQuery| if args.asc { next.after } else { next.before };
        if query.q.is_some()
            && searched == MAX_FILTERED_PAGES
            && let Some(number) = pages.next_query().and_then(position)
        {
            let option = if args.asc { "after" } else { "before" };
            note(&format!("Searched up to {source}/{number}. Continue there with --{option} {number}."));
            return Ok(Some(false));
        }
    }
    Ok((printed > 0).then_some(false))
}

/// The events that the inspector's index finds, and whether there are more. None if subscribe has to scan instead: the
/// inspector lacks an option, rejects a listener's token, does not show the source, or cannot be reached.
async fn search_index(
    global: &Global,
    args: &ListArgs,
    search: Option<&str>,
) -> Option<(Vec<EventSummary>, bool)> {
    let needs_scan = args.asc
        || args.after.or(args.before).is_some()
        || args.provider_id.is_some()
        || args.event_type.is_some();
    // The default inspector may belong to another relay than the given server.
    if needs_scan || global.server.is_some() && global.inspector.is_none() {
        return None;
    }
    let all = events::EventQuery { source: Some(args.source.clone()), ..events::EventQuery::default() };
    let query =
        events::EventQuery { q: Some(search?.to_owned()), from: args.from, until: args.until, ..all.clone() };
    let (inspector, limit) = (global.inspector().ok()?, usize::try_from(args.limit).unwrap_or(usize::MAX));
    let (found, more) = inspector.search_events(&query).ok()?.take(limit).await.ok()?;
    if found.is_empty() {
        // The inspector also returns an empty list for a source that is misspelt or that the token may not see.
        inspector.search_events(&all).ok()?.find(|_| true).await.ok()??;
    }
    Some((found.into_iter().map(EventSummary::from).collect(), more))
}

fn empty_message(args: &ListArgs, search: Option<&str>) -> String {
    let source = &args.source;
    let filtered = args.after.or(args.before).is_some()
        || args.from.or(args.until).is_some()
        || args.provider_id.is_some()
        || args.event_type.is_some();
    if let Some(search) = search {
        let list = |search: &str| format!("hooksctl events list {} {search}", quoted(source));
        return with_commands(
            &format!("No events of {source} match `{}`. Search for", printable(search)),
            &[
                ("a whole value", &list("ada@example.com")),
                ("one with spaces or =", &list("'\"Ada Lovelace\"'")),
                ("a field of the body", &list("body.customer.id=42")),
                ("a header", &list("headers.x-region=eu")),
            ],
        );
    }
    if filtered {
        return format!("No events of {source} match these options.");
    }
    with_commands(
        &format!("No events of {source} yet. Send one:"),
        &[("", &format!("hooksctl send {source}"))],
    )
}

const COLUMNS: [Column; 5] = [
    Column::left("Event"),
    Column::left("Type"),
    Column::right("Size"),
    Column::left("Received"),
    Column::left("Provider's id"),
];

fn cells(source: &str, event: &EventSummary) -> Vec<String> {
    let paint = Paint::stdout();
    vec![
        paint.paint(Colour::Faint, &format!("{source}/{}", event.sequence)),
        paint.paint(Colour::Strong, &printable(event.event_type.as_deref().unwrap_or("(no type)"))),
        size(event.body_bytes.unsigned_abs()),
        paint.paint(Colour::Faint, &time(event.received_at)),
        paint.paint(Colour::Faint, &printable(&event.delivery_id)),
    ]
}

async fn show(global: &Global, args: ShowArgs) -> Result<()> {
    let event = args.event.name()?;
    let endpoint = global.subscribe()?;
    if args.body && global.json {
        return Err(CommandError::usage("--body gives bytes and --json gives JSON: choose one").into());
    }
    let (message, detail) = endpoint.event(&event.source, event.sequence).await?;
    if args.body {
        return raw(&endpoint.body(&message).await?);
    }
    if global.json {
        return line(&message.to_json()?);
    }
    show_text(&endpoint, &event, &message, &detail).await
}

async fn show_text(
    endpoint: &Endpoint,
    event: &EventName,
    message: &Message,
    detail: &EventDetail,
) -> Result<()> {
    let paint = Paint::stdout();
    let event_type = message.event_type.as_deref().map_or("(no type)".to_owned(), printable);
    line(&format!("{event}  {}", paint.paint(Colour::Strong, &event_type)))?;
    line("")?;
    let EventDetail { event: stored, duplicates, .. } = detail;
    let times = |times: &[Timestamp]| times.iter().copied().map(time).collect::<Vec<_>>().join(", ");
    let received_again = match duplicates.count {
        0 => String::new(),
        count => format!("{count}, received at {}", times(&duplicates.latest)),
    };
    facts(&[
        ("Received", time(stored.received_at)),
        ("Request", printable(&format!("{} {}", stored.method, stored.path))),
        ("Provider id", printable(&stored.delivery_id)),
        ("Event id", printable(&stored.event_id)),
        ("Body", size(message.body_bytes())),
        ("SHA-256", printable(&stored.body_sha256)),
        ("Duplicates", received_again),
        ("Redelivered", times(&duplicates.redelivered_at)),
    ])?;
    line("")?;
    let header = |(name, value): &Header| {
        let name = printable(&String::from_utf8_lossy(name));
        let value = printable(&String::from_utf8_lossy(value));
        format!("{} {value}", paint.paint(Colour::Faint, &format!("{name}:")))
    };
    let masked = message.locations.masked_headers(message.path.as_bytes(), &message.headers);
    let mut lines: Vec<String> = masked.iter().map(header).collect();
    lines.push(String::new());
    match &message.body {
        MessageBody::Reference { .. } => lines.push("(a large body: --body prints it)".to_owned()),
        MessageBody::Inline(_) => match std::str::from_utf8(&endpoint.body(message).await?) {
            Ok(text) => lines.extend(readable(text).lines().map(printable)),
            Err(_) => lines.push("(not text: --body prints it)".to_owned()),
        },
    }
    lines.iter().try_for_each(|text| cut_line(text))?;
    if stdout_is_terminal() && lines.iter().any(|text| cut(text) != displayable(text)) {
        note(&format!(
            "\n{}",
            step("Some lines are cut. See all", &format!("hooksctl events show {event} | less"))
        ));
    }
    Ok(())
}

/// JSON with line breaks for a terminal. Everything else is unchanged.
fn readable(text: &str) -> Cow<'_, str> {
    let json = stdout_is_terminal().then(|| serde_json::from_str::<Value>(text).ok()).flatten();
    json.and_then(|json| serde_json::to_string_pretty(&json).ok()).map_or(text.into(), Cow::from)
}
