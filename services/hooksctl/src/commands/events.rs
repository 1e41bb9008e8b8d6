//! `hooksctl events`: finds, shows, exports and erases stored events.

mod erase;
mod export;
mod plan;

use crate::args::Global;
use crate::args::event_name::{EventArg, EventName};
use crate::args::search::{SearchArgs, Selection};
use crate::args::when::{Bounds, Period};
use crate::client::Endpoint;
use crate::client::stream::{Message, MessageBody};
use crate::error::CommandError;
use crate::output::delivery::push_state;
use crate::output::fields::{List, facts, optional, time};
use crate::output::{
    Colour, Column, Paint, cut, cut_line, displayable, hooksctl, line, note, printable, raw, size,
    stdout_is_terminal, step, with_commands,
};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::events::{self, PushFilter};
use hooks_subscribe_api::{EventDetail, EventQuery, EventSummary, Order};
use hooks_verify::Header;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::HashMap;

/// Find, show, export and erase stored events
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    List(ListArgs),
    Show(ShowArgs),
    Export(export::ExportArgs),
    Erase(erase::Args),
}

/// The options that the inspector's list lacks. Only that list knows deliveries.
const NOT_WITH_DELIVERIES: [&str; 3] = ["containing", "after", "before"];

fn event_number(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| match text {
        "latest" => format!(
            "expected an event number. The list starts with the latest event; \
             `{}` waits for new ones",
            hooksctl!("tail")
        ),
        _ => "expected an event number, such as 42. For a time, use --since or --until".to_owned(),
    })
}

/// List or search events, newest first
///
/// A search has the syntax of the search box: whole values in any field or header, and conditions.
/// All must match:
///
///   hooksctl events list demo ada@example.com type=order.paid headers.x-region=eu
///
/// Talks to: the subscribe service, which checks up to 20,000 events of each source and says how
/// far it got. The list comes from the inspector instead if the token may, and the only options are
/// a search, --since, --until, --limit and --asc. Its rows then have the summary and the delivery
/// state. --subscription and --state always need the inspector.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    #[command(flatten)]
    search: SearchArgs,
    /// Number of events
    #[arg(
        long,
        short = 'n',
        default_value = "20",
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    limit: u64,
    /// Only events with a higher number
    #[arg(long, value_name = "NUMBER", value_parser = event_number, conflicts_with = "containing")]
    after: Option<i64>,
    /// Only events with a lower number
    #[arg(long, value_name = "NUMBER", value_parser = event_number, conflicts_with = "containing")]
    before: Option<i64>,
    #[command(flatten)]
    period: Period,
    /// Only with this provider's id
    #[arg(long, value_name = "ID", conflicts_with = "containing")]
    provider_id: Option<String>,
    /// Only of this type
    #[arg(long = "type", value_name = "TYPE", conflicts_with = "containing")]
    event_type: Option<String>,
    /// Only events for this push subscription (name or id)
    #[arg(long, short = 's', value_name = "NAME", conflicts_with_all = NOT_WITH_DELIVERIES)]
    subscription: Option<String>,
    /// Only in this state, such as failed or undelivered
    ///
    /// One of `delivered`, `failed`, `pending` and `cancelled`, or `undelivered` for the last
    /// three. `none` finds events without deliveries. With --subscription, only its state counts.
    #[arg(long, conflicts_with_all = NOT_WITH_DELIVERIES)]
    state: Option<PushFilter>,
    /// Oldest first
    #[arg(long)]
    asc: bool,
}

/// Show the headers and the body of an event
///
/// Credentials in headers are masked; `--json` prints them if the token has the scope
/// `credentials`.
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

impl ListArgs {
    fn limit(&self) -> usize {
        usize::try_from(self.limit).unwrap_or(usize::MAX)
    }

    /// Sorts events of several sources, and keeps those within the limit. Returns whether there
    /// were more.
    fn keep_first<T>(
        &self,
        events: &mut Vec<T>,
        position: impl Fn(&T) -> (Timestamp, i64),
    ) -> bool {
        events.sort_by_key(position);
        if !self.asc {
            events.reverse();
        }

        let has_more = events.len() > self.limit();
        events.truncate(self.limit());
        has_more
    }

    fn has_delivery_condition(&self) -> bool {
        self.subscription.is_some() || self.state.is_some()
    }

    /// Whether the inspector may replace the subscribe service for this list.
    fn prefers_inspector(&self, global: &Global) -> bool {
        !self.has_field_condition() && !may_be_other_relay(global)
    }

    /// The options as the inspector takes them, except for the subscription.
    fn inspector_query(
        &self,
        global: &Global,
        selection: &Selection,
    ) -> Result<events::EventQuery> {
        let Bounds { from, until } = self.period.bounds()?;
        Ok(events::EventQuery {
            source: selection.source.clone(),
            q: selection.text.clone(),
            event_type: self.event_type.clone(),
            delivery_id: self.provider_id.clone(),
            push: self.state,
            summaries: if global.json { None } else { Some(true) },
            from,
            until,
            ..events::EventQuery::default()
        })
    }

    fn has_number_range(&self) -> bool {
        self.after.is_some() || self.before.is_some()
    }

    /// Whether an option selects events by their number, provider's id or type.
    fn has_field_condition(&self) -> bool {
        self.has_number_range() || self.provider_id.is_some() || self.event_type.is_some()
    }
}

/// Whether the default inspector may belong to another relay than the given server.
fn may_be_other_relay(global: &Global) -> bool {
    global.server.is_some() && global.inspector.is_none()
}

/// A row of the list.
#[derive(serde::Serialize)]
struct ListedEvent {
    source: String,
    #[serde(flatten)]
    event: EventSummary,
}

async fn list(global: &Global, args: ListArgs) -> Result<()> {
    let selection = args.search.read()?;
    if selection.source.is_none() && args.has_number_range() {
        return Err(CommandError::usage(
            "--after and --before need a source, because each has its own numbers",
        )
        .into());
    }

    if let Some(mut scan) = plan::scan(global, &selection, args.period).await? {
        let has_more = args.keep_first(&mut scan.events, |event| {
            (event.received_at, event.sequence)
        });
        List::new(global.json, &plan::COLUMNS).print(&scan.events, plan::cells)?;
        if has_more {
            note("There are more. Show them with --limit.");
        }
        return Ok(());
    }

    let result = print_events(global, &args, &selection).await;
    let ListOutcome {
        row_count,
        remainder,
    } = result.map_err(|error| selection.explain(error))?;

    match remainder {
        Remainder::Nothing if row_count == 0 && !global.json => {
            note(&empty_message(&args, &selection))
        }
        Remainder::More if selection.source.is_some() && !args.has_delivery_condition() => {
            note("There are more. Show them with --limit or --before.")
        }
        Remainder::More => note("There are more. Show them with --limit."),
        Remainder::Nothing | Remainder::NotSearched => {}
    }
    if row_count == 0 {
        selection.print_hint();
    }
    Ok(())
}

/// Prints the list from the service that supports the options.
async fn print_events(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Result<ListOutcome> {
    if args.has_delivery_condition() {
        let matches = search_by_delivery(global, args, selection).await?;
        return print_index_matches(global, matches);
    }
    if args.asc && !global.json && args.prefers_inspector(global) {
        return list_oldest(global, args, selection).await;
    }

    match search_index(global, args, selection).await {
        Some(matches) => print_index_matches(global, matches),
        None => list_from_subscribe(global, &global.subscribe()?, args, selection).await,
    }
}

/// Finds events by their subscription or state. The inspector lists the newest first, so `--asc`
/// reads the whole period.
async fn search_by_delivery(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Result<IndexMatches> {
    if may_be_other_relay(global) {
        let message = "--subscription and --state need the inspector: add --inspector URL";
        return Err(CommandError::usage(message).into());
    }

    let inspector = global.inspector()?;
    let mut query = args.inspector_query(global, selection)?;
    if let Some(name) = &args.subscription {
        query.subscription = Some(inspector.subscription_id(name).await?);
    }

    let mut pages = inspector.search_events(&query)?;
    let mut events = Vec::new();
    let mut has_more = false;
    while (args.asc || events.len() < args.limit())
        && let Some(page) = pages.next().await?
    {
        events.extend(page.into_iter().filter(|event| is_listed(event, &query)));
        has_more |= args.keep_first(&mut events, |event| (event.received_at, event.sequence));
    }

    if events.is_empty()
        && let Some(source) = &selection.source
    {
        // A misspelt source must be an error, and not look as if nothing had failed.
        inspector.source(source).await?;
    }

    let remainder = if has_more || pages.has_next() {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    Ok(IndexMatches { events, remainder })
}

/// Whether to print an event: not an erased one, and the relay's own only on request.
fn is_listed(event: &events::EventSummary, query: &events::EventQuery) -> bool {
    let has_one_source = query.source.is_some() || query.subscription.is_some();
    event.erased_at.is_none() && (has_one_source || event.source != SYSTEM_SOURCE)
}

/// Prints the oldest events. The subscribe service finds them, and the inspector describes them.
async fn list_oldest(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Result<ListOutcome> {
    let mut rows = Vec::new();
    let remainder = list_selection(&global.subscribe()?, args, selection, |page| {
        rows.extend(page);
        Ok(())
    })
    .await?;

    let query = args.inspector_query(global, selection)?;
    match describe(global, query, &rows).await {
        Some(events) => List::new(global.json, &PAGE_COLUMNS).print(&events, page_cells)?,
        None => List::new(global.json, &COLUMNS).print(&rows, cells)?,
    }
    Ok(ListOutcome {
        row_count: rows.len(),
        remainder,
    })
}

/// Reads `rows`, which are oldest first, from the inspector. `None` unless it shows all of them.
async fn describe(
    global: &Global,
    mut query: events::EventQuery,
    rows: &[ListedEvent],
) -> Option<Vec<events::EventSummary>> {
    let newest = rows.last()?.event.received_at;
    query.from = Some(rows.first()?.event.received_at);
    query.until = Some(Timestamp(newest.0 + std::time::Duration::from_millis(1)));

    let inspector = global.inspector().ok()?;
    let mut pages = inspector.search_events(&query).ok()?;
    let mut by_id = HashMap::new();
    while let Some(page) = pages.next().await.ok()? {
        for event in page {
            by_id.insert(event.event_id.clone(), event);
        }
    }

    rows.iter()
        .map(|row| by_id.remove(&row.event.event_id))
        .collect()
}

fn print_index_matches(global: &Global, matches: IndexMatches) -> Result<ListOutcome> {
    let IndexMatches { events, remainder } = matches;
    let row_count = events.len();

    if global.json {
        let rows: Vec<_> = events
            .into_iter()
            .map(|event| ListedEvent {
                source: event.source.clone(),
                event: event.into(),
            })
            .collect();
        List::new(global.json, &COLUMNS).print(&rows, cells)?;
    } else {
        List::new(global.json, &PAGE_COLUMNS).print(&events, page_cells)?;
    }

    Ok(ListOutcome {
        row_count,
        remainder,
    })
}

/// Prints the matching events that the subscribe service finds.
async fn list_from_subscribe(
    global: &Global,
    endpoint: &Endpoint,
    args: &ListArgs,
    selection: &Selection,
) -> Result<ListOutcome> {
    let mut list = List::new(global.json, &COLUMNS);
    let mut row_count = 0;
    let print = |events: Vec<ListedEvent>| {
        row_count += events.len();
        list.print(&events, cells)
    };

    let remainder = list_selection(endpoint, args, selection, print).await?;
    Ok(ListOutcome {
        row_count,
        remainder,
    })
}

/// Passes on the matching events of the selected source, or of all sources.
async fn list_selection(
    endpoint: &Endpoint,
    args: &ListArgs,
    selection: &Selection,
    on_page: impl FnMut(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let search = selection.text.as_deref();
    match &selection.source {
        Some(source) => list_source(endpoint, args, source, search, on_page).await,
        None => list_all(endpoint, args, search, on_page).await,
    }
}

/// How many rows a list has printed, and what follows them.
struct ListOutcome {
    row_count: usize,
    remainder: Remainder,
}

/// What follows the events of a list. For several sources, the variant that is declared last wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Remainder {
    Nothing,
    /// The search stopped early, so more events may match.
    NotSearched,
    /// The limit has cut off the list.
    More,
}

/// Merges the lists of all sources.
async fn list_all(
    endpoint: &Endpoint,
    args: &ListArgs,
    search: Option<&str>,
    print: impl FnOnce(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let mut rows = Vec::new();
    let mut remainder = Remainder::Nothing;

    for source in endpoint.searched_sources().await? {
        let source_remainder = list_source(endpoint, args, &source, search, |page| {
            rows.extend(page);
            Ok(())
        })
        .await?;
        remainder = remainder.max(source_remainder);

        let has_more =
            args.keep_first(&mut rows, |row| (row.event.received_at, row.event.sequence));
        if has_more {
            remainder = Remainder::More;
        }
    }

    print(rows)?;
    Ok(remainder)
}

/// How many pages to request for a search. The server checks up to 1,000 events for each.
const MAX_FILTERED_PAGES: u32 = 20;

/// Passes on the events of a source that match the options, page by page.
async fn list_source(
    endpoint: &Endpoint,
    args: &ListArgs,
    source: &str,
    search: Option<&str>,
    mut on_page: impl FnMut(Vec<ListedEvent>) -> Result<()>,
) -> Result<Remainder> {
    let Bounds { from, until } = args.period.bounds()?;
    let query = EventQuery {
        after: args.after,
        before: args.before,
        from,
        until,
        delivery_id: args.provider_id.clone(),
        event_type: args.event_type.clone(),
        filter: None,
        q: search.map(str::to_owned),
        order: args.asc.then_some(Order::OldestFirst),
        limit: i64::try_from(args.limit).ok(),
    };

    let mut missing = args.limit();
    let mut page_count = 0;
    let mut pages = endpoint.event_pages(source, &query)?;
    while let Some(page) = pages.next().await? {
        let count = page.len();
        let rows = page.into_iter().take(missing).map(|event| ListedEvent {
            source: source.to_owned(),
            event,
        });
        on_page(rows.collect())?;

        if count >= missing {
            return Ok(if count > missing || pages.has_next() {
                Remainder::More
            } else {
                Remainder::Nothing
            });
        }
        missing -= count;

        page_count += 1;
        let position = |next: EventQuery| if args.asc { next.after } else { next.before };
        if query.q.is_some()
            && page_count == MAX_FILTERED_PAGES
            && let Some(number) = pages.next_query().and_then(position)
        {
            let option = if args.asc { "after" } else { "before" };
            note(&format!(
                "Searched up to {source}/{number}. Continue there with --{option} {number}."
            ));
            return Ok(Remainder::NotSearched);
        }
    }

    Ok(Remainder::Nothing)
}

/// The events that the inspector's index has found.
struct IndexMatches {
    events: Vec<events::EventSummary>,
    remainder: Remainder,
}

/// Searches the inspector's index.
///
/// Returns `None` if subscribe has to scan instead: the inspector lacks an option, rejects a
/// listener's token, does not show the source, or cannot be reached.
async fn search_index(
    global: &Global,
    args: &ListArgs,
    selection: &Selection,
) -> Option<IndexMatches> {
    if args.asc || !args.prefers_inspector(global) {
        return None;
    }

    let Selection { source, text, .. } = selection;
    // The JSON is the same from both services.
    if global.json && source.is_some() && text.is_none() {
        return None;
    }

    let unfiltered_query = events::EventQuery {
        source: source.clone(),
        ..events::EventQuery::default()
    };
    let query = args.inspector_query(global, selection).ok()?;

    let inspector = global.inspector().ok()?;
    let mut pages = inspector.search_events(&query).ok()?;
    let mut events = Vec::new();
    while events.len() < args.limit()
        && let Some(mut page) = pages.next().await.ok()?
    {
        page.retain(|event| is_listed(event, &query));
        events.extend(page);
    }

    if events.is_empty() {
        // The inspector also returns an empty list for a source that is misspelt or that the token
        // may not see.
        let any_event = inspector
            .search_events(&unfiltered_query)
            .ok()?
            .find(|_| true)
            .await;
        if !matches!(any_event, Ok(Some(_))) {
            return None;
        }
    }

    let remainder = if events.len() > args.limit() || pages.has_next() {
        Remainder::More
    } else {
        Remainder::Nothing
    };
    events.truncate(args.limit());
    Some(IndexMatches { events, remainder })
}

fn empty_message(args: &ListArgs, selection: &Selection) -> String {
    let source = selection.source.as_deref();
    let no_events = match source {
        Some(source) => format!("No events of {source}"),
        None => "No events".to_owned(),
    };

    if let Some(search) = &selection.text
        && !args.has_delivery_condition()
    {
        let list = |search: &str| hooksctl!("events list {} {search}", source.unwrap_or("--where"));
        return with_commands(
            &format!("{no_events} match `{}`. Search for", printable(search)),
            &[
                ("a whole value", &list("ada@example.com")),
                ("one with spaces or =", &list("'\"Ada Lovelace\"'")),
                ("a field of the body", &list("body.customer.id=42")),
                ("a header", &list("headers.x-region=eu")),
            ],
        );
    }

    if args.has_field_condition() || args.has_delivery_condition() || args.period.is_given() {
        return format!("{no_events} match these options.");
    }
    with_commands(
        &format!("{no_events} yet. Send one:"),
        &[("", &hooksctl!("send {}", source.unwrap_or("SOURCE")))],
    )
}

/// The columns of the list on the web page. Only the inspector knows summaries and deliveries.
const PAGE_COLUMNS: [Column; 4] = [
    Column::left("Event").keeping(12),
    Column::left("Summary").at_most(64),
    Column::left("Result").at_most(48),
    Column::left("Received").keeping(16),
];

fn page_cells(event: &events::EventSummary) -> Vec<String> {
    let paint = Paint::stdout();
    vec![
        paint.paint(
            Colour::Faint,
            &format!("{}/{}", printable(&event.source), event.sequence),
        ),
        paint.paint(Colour::Strong, &optional(event.summary.as_deref())),
        push_state(paint, &event.source, &event.push),
        paint.paint(Colour::Faint, &time(event.received_at)),
    ]
}

const COLUMNS: [Column; 5] = [
    Column::left("Event"),
    Column::left("Type"),
    Column::right("Size"),
    Column::left("Received"),
    Column::left("Provider's id"),
];

fn cells(ListedEvent { source, event }: &ListedEvent) -> Vec<String> {
    let paint = Paint::stdout();
    vec![
        paint.paint(Colour::Faint, &format!("{source}/{}", event.sequence)),
        paint.paint(
            Colour::Strong,
            &printable(event.event_type.as_deref().unwrap_or("(no type)")),
        ),
        size(event.body_bytes.unsigned_abs()),
        paint.paint(Colour::Faint, &time(event.received_at)),
        paint.paint(Colour::Faint, &printable(&event.delivery_id)),
    ]
}

async fn show(global: &Global, args: ShowArgs) -> Result<()> {
    let event = args.event.name()?;
    let endpoint = global.subscribe()?;
    if args.body && global.json {
        return Err(
            CommandError::usage("--body gives bytes and --json gives JSON: choose one").into(),
        );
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
        let show_all = hooksctl!("events show {event} | less");
        let advice = step("Some lines are cut. See all", &show_all);
        note(&format!("\n{advice}"));
    }
    Ok(())
}

fn print_facts(event: &EventName, message: &Message, detail: &EventDetail) -> Result<()> {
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
        ("Provider id", printable(&stored.delivery_id)),
        ("Event id", printable(&stored.event_id)),
        ("Body", size(message.body_bytes())),
        ("SHA-256", printable(&stored.body_sha256)),
        ("Duplicates", received_again),
        ("Redelivered", times(&duplicates.redelivered_at)),
        ("Not sent", replacements(&event.source, detail)),
    ])
}

/// Says for which subscriptions a newer event has replaced this one: `Replaced by cms/57 for site`.
fn replacements(source: &str, detail: &EventDetail) -> String {
    let mut texts = Vec::new();
    for delivery in &detail.push {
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
        MessageBody::Inline(_) => match std::str::from_utf8(&endpoint.body(message).await?) {
            Ok(text) => lines.extend(pretty_print(text).lines().map(printable)),
            Err(_) => lines.push("(not text: --body prints it)".to_owned()),
        },
    }
    Ok(lines)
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
