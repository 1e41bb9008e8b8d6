//! `hooksctl events list`: lists events from the inspector, or from subscribe if the user has no
//! access to the inspector.

mod inspector;
mod rows;
mod subscribe;

use super::hints::search_hints;
use super::plan;
use crate::args::Global;
use crate::args::period::Period;
use crate::args::search::{EventSelection, SearchArgs};
use crate::args::state::one_of;
use crate::error::CommandError;
use crate::output::fields::List;
use crate::output::{
    Hint, hooksctl, labelled_command, note, printable, quoted, role, with_commands,
};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_inspector_api::Role;
use hooks_inspector_api::events::EventState;
use rows::{COLUMNS, INSPECTOR_COLUMNS, ListedEvent, Remainder, cells, inspector_cells};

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
/// A search has the syntax of the search box: words in any field, and conditions. All must match:
///
///   hooksctl events list demo ada@example.com type=order.paid headers.x-region=eu
///
/// Talks to: the inspector. With only --server, or with a listener's token, it reads from the
/// subscribe service instead, which has no index, and knows neither summaries nor deliveries.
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
    /// Only events of this type
    #[arg(long = "type", value_name = "TYPE", conflicts_with = "containing")]
    event_type: Option<String>,
    /// Only events for this subscription (name or id)
    #[arg(long, short = 's', value_name = "NAME", conflicts_with = "containing")]
    subscription: Option<String>,
    /// Only in this state, such as retrying
    ///
    /// One of `waiting`, `retrying`, `given-up`, `delivered`, `cancelled` and `replaced`. `backlog`
    /// means waiting or retrying, and `failures` means retrying or given up. `unreadable` finds
    /// what a filter could not read, `undelivered` all that a subscription lacks, and `none` events
    /// without deliveries. With --subscription, only its state counts.
    #[arg(
        long,
        value_parser = one_of(&EventState::ALL),
        hide_possible_values = true,
        conflicts_with = "containing"
    )]
    state: Option<EventState>,
    /// Oldest first
    #[arg(long)]
    asc: bool,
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

    fn has_number_range(&self) -> bool {
        self.after.is_some() || self.before.is_some()
    }

    /// Whether an option selects events by their number, provider's id or type.
    fn has_field_condition(&self) -> bool {
        self.has_number_range() || self.provider_id.is_some() || self.event_type.is_some()
    }
}

pub(crate) async fn run(global: &Global, args: ListArgs) -> Result<()> {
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
        plan::print_events(global, &scan.events)?;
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

    let mut hints = Vec::new();
    if row_count == 0 {
        hints = search_hints(
            global,
            selection.source.as_deref(),
            selection.text.as_deref(),
        )
        .await;
    }

    match remainder {
        Remainder::Nothing if row_count == 0 && !global.json && hints.is_empty() => {
            note(&empty_message(&args, &selection))
        }
        Remainder::Nothing if row_count == 0 && !global.json => note("No events match."),
        Remainder::More if selection.source.is_some() => {
            let option = if args.asc { "--after" } else { "--before" };
            note(&format!(
                "There are more. Show them with --limit or {option}."
            ))
        }
        Remainder::More => note("There are more. Show them with --limit."),
        Remainder::Nothing => {}
    }
    for hint in &hints {
        note(hint);
    }

    // A hint may suggest quoting a value with spaces, but a shell would remove plain quotes.
    if row_count == 0
        && let Some(phrase) = selection.search.as_phrase()
    {
        let argument = quoted(&printable(&phrase));
        note(&format!(
            "In a shell, a value with spaces is written as {argument}."
        ));
    }

    // If there are no hints, `empty_message` has already suggested this command.
    if !hints.is_empty() && selection.search.needs_body() && role::may_be_admin() {
        let command = list_containing(&selection);
        note(&labelled_command("To find a text anywhere", &command));
    }
    Ok(())
}

/// How many rows a list has printed, and what follows them.
struct ListOutcome {
    row_count: usize,
    remainder: Remainder,
}

async fn print_events(
    global: &Global,
    args: &ListArgs,
    selection: &EventSelection,
) -> Result<ListOutcome> {
    if global.may_mix_relays() {
        return print_from_subscribe(global, args, selection, "add --inspector URL").await;
    }

    let inspector = global.inspector()?;
    if !inspector.may_read().await? {
        let remedy = "use a personal token instead of a listener's";
        return print_from_subscribe(global, args, selection, remedy).await;
    }

    let (events, remainder) = inspector::search(global, &inspector, args, selection).await?;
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
        List::new(global.json, &INSPECTOR_COLUMNS).print(&events, inspector_cells)?;
    }

    Ok(ListOutcome {
        row_count,
        remainder,
    })
}

/// Prints the matching events that the subscribe service finds. `remedy` says how to reach the
/// inspector instead.
async fn print_from_subscribe(
    global: &Global,
    args: &ListArgs,
    selection: &EventSelection,
    remedy: &str,
) -> Result<ListOutcome> {
    if args.has_delivery_condition() {
        let message = format!("--subscription and --state need the inspector: {remedy}");
        return Err(CommandError::usage(message).into());
    }

    let mut list = List::new(global.json, &COLUMNS);
    let mut row_count = 0;
    let print = |events: Vec<ListedEvent>| {
        row_count += events.len();
        list.print(&events, cells)
    };

    let remainder = subscribe::list_selection(&global.subscribe()?, args, selection, print).await?;
    Ok(ListOutcome {
        row_count,
        remainder,
    })
}

fn empty_message(args: &ListArgs, selection: &EventSelection) -> String {
    let source = selection.source.as_deref();
    let no_events = match source {
        Some(source) => format!("No events of {source}"),
        None => "No events".to_owned(),
    };

    if let Some(search) = &selection.text
        && !args.has_delivery_condition()
    {
        let list =
            |search: &str| hooksctl!("events list {} {search}", source.unwrap_or("--search"));
        return with_commands(
            &format!("{no_events} match `{}`. Search for", printable(search)),
            &[
                ("a word or an id", &list("ada@example.com")),
                ("a phrase", &list("'\"Ada Lovelace\"'")),
                ("a field of the body", &list("body.customer.id=42")),
                ("a header", &list("headers.x-region=eu")),
                ("a part of a field", &list("'body.title*=invoice'")),
                ("a text anywhere", &list_containing(selection)),
            ],
        );
    }

    if args.has_field_condition() || args.has_delivery_condition() || args.period.is_given() {
        return format!("{no_events} match these options.");
    }
    with_commands(
        &format!("{no_events} yet. If the source has a shared secret, send a test event:"),
        &[("", &hooksctl!("send {}", source.unwrap_or("SOURCE")))],
    )
}

/// The command that finds the search's first value anywhere, even in a header or the path.
fn list_containing(selection: &EventSelection) -> Hint {
    let text = match selection.search.values().first() {
        Some(value) => quoted(&printable(value)),
        None => "TEXT".to_owned(),
    };

    let command = match &selection.source {
        Some(source) => hooksctl!("events list {source} --containing {text}"),
        None => hooksctl!("events list --containing {text}"),
    };
    command.needs(Role::Admin)
}
