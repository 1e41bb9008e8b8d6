//! `hooksctl replay`: sends stored events again, whatever their age.

mod bulk;
mod direct;
mod file;
mod listeners;
mod plan;
mod relayed;

use crate::args::period::{Period, PeriodBounds};
use crate::args::state;
use crate::args::{Global, SendOptions, Where};
use crate::client::number_queries;
use crate::error::CommandError;
use crate::output::{Hint, printable, quoted};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_filter::{EventSearch, Filter};
use hooks_inspector_api::events::EventState;
use hooks_subscribe_api::{ListQuery, Order};
use std::str::FromStr;
use uuid::Uuid;

/// Send stored events again
///
/// EVENTS are numbers of a source: demo/17, demo/5..9 (both included) or demo/5..9,17. With a
/// period, --provider-id, --state or --search it is only the source. Unless you name one event, the
/// command shows its plan and asks.
///
/// With --to, the events are sent from here, whatever their age. In the folder of `hooksctl dev`,
/// stale signatures are renewed. Elsewhere, add --sign-with if the receiver checks them.
///
/// With --subscription, the relay sends the events, in batches. A subscription gets an event even
/// if it has had it before, but only if its filter matches; `all` means every subscription of the
/// source. A delivery that is unfinished is left alone: `hooksctl deliveries retry` sends that now.
/// The command waits for the first attempts, and exits with 1 if one fails. It stops if most of a
/// batch fails. Whenever it stops, it prints how to continue.
///
/// With --listeners, the connected listeners get one event, without a change of their position.
///
/// Talks to: the subscribe service; with --subscription and --listeners the inspector.
#[derive(Debug, clap::Args)]
#[command(
    group = clap::ArgGroup::new("where").required(true),
    override_usage = "hooksctl replay [EVENTS] <--to <URL>|--subscription <NAME>|--listeners>"
)]
pub struct Args {
    /// Events to send, such as demo/2 or demo/5..9
    #[arg(
        value_name = "EVENTS",
        required = false,
        required_unless_present = "file",
        default_value_if("file", clap::builder::ArgPredicate::IsPresent, "-")
    )]
    selection: SourceAndEvents,
    /// Send an export instead; - for standard input
    ///
    /// Needs --to, but no relay. Sends the events in the file's order, and does not ask.
    #[arg(
        long,
        value_name = "FILE",
        requires = "to",
        conflicts_with_all = ["selection", "subscription", "listeners"]
    )]
    file: Option<std::path::PathBuf>,
    /// Send to a port (3000), localhost:3000/x or URL
    #[arg(long, group = "where", value_name = "URL")]
    to: Option<String>,
    /// Deliver again to a subscription
    #[arg(long, short = 's', group = "where", value_name = "NAME")]
    subscription: Vec<String>,
    /// Send one event to the connected listeners
    #[arg(
        long,
        group = "where",
        conflicts_with_all = ["since", "until", "filter", "search", "state", "ignore_filter"]
    )]
    listeners: bool,
    #[command(flatten)]
    period: Period,
    /// All events with this provider's id
    #[arg(long, hide_short_help = true, value_name = "ID")]
    provider_id: Option<String>,
    #[command(flatten)]
    matching: Where,
    /// Only events that this search finds
    ///
    /// Values and conditions, as in the search box: 'cus_123 type=invoice.paid'. A value must be the
    /// whole value of a field, unless you add --words. Not with --to.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["to", "filter"], hide_short_help = true)]
    search: Option<String>,
    /// Let the values of --search match as words, as in `events list`
    #[arg(long, requires = "search", hide_short_help = true)]
    words: bool,
    /// Only events in this state, such as given-up or undelivered
    ///
    /// The states are those of `events list`. If you name a subscription, only its state counts.
    /// Not with --to.
    #[arg(
        long,
        conflicts_with = "to",
        hide_short_help = true,
        value_parser = state::one_of(&EventState::ALL),
        hide_possible_values = true
    )]
    state: Option<EventState>,
    #[command(flatten)]
    sending: SendOptions,
    /// Stop at the first event that is not accepted
    #[arg(long, requires = "to", hide_short_help = true)]
    exit_on_error: bool,
    /// Also send events that the subscription's filter excludes
    ///
    /// For administrators, and not with `all`. The audit log records each such event.
    #[arg(
        long,
        requires = "subscription",
        conflicts_with = "to",
        hide_short_help = true
    )]
    ignore_filter: bool,
    /// Continue a replay whose last response was lost
    ///
    /// The replay prints this option when it stops. It keeps the last batch from being sent twice.
    #[arg(
        long,
        value_name = "ID",
        requires = "subscription",
        conflicts_with_all = ["to", "listeners"],
        hide_short_help = true
    )]
    resume: Option<Uuid>,
    /// Only show the plan
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

impl Args {
    /// Whether --search or --state narrows the events.
    fn has_search(&self) -> bool {
        self.search.is_some() || self.state.is_some()
    }

    /// Whether `--search` has a value that `--words` would also find inside of longer ones.
    fn has_whole_values(&self) -> bool {
        let search = self.search.as_deref().map(EventSearch::parse);
        !self.words && search.is_some_and(|it| it.is_ok_and(|it| !it.values().is_empty()))
    }

    /// The text of `--search` or `--where`, to send to the inspector as its search query.
    fn search_text(&self) -> Option<String> {
        let filter = self.matching.filter.as_ref();
        let text = self.search.as_deref().or(filter.map(Filter::as_written));
        text.map(str::to_owned)
    }

    /// The names given with `--subscription`, formatted for a message.
    fn subscription_names(&self) -> String {
        if self.subscription == ["all"] {
            return "all matching subscriptions".to_owned();
        }
        printable(&self.subscription.join(", "))
    }

    /// The command that replays the `remaining` events to the subscriptions. `resume` is the id of
    /// this replay, if the first of them may be queued already.
    fn continuation(&self, remaining: &Ranges, resume: Option<Uuid>) -> Hint {
        let mut words = vec![format!("replay {}/{remaining}", self.selection.source)];
        for name in &self.subscription {
            words.push(format!("--subscription {}", quoted(name)));
        }
        if let Some(filter) = &self.matching.filter {
            words.push(format!("--where {}", quoted(filter.as_written())));
        }
        if let Some(text) = &self.search {
            words.push(format!("--search={}", quoted(text)));
        }
        if let Some(state) = self.state {
            words.push(format!("--state {}", state::word(state.as_str())));
        }

        for (is_set, flag) in [
            (self.words, "--words"),
            (self.ignore_filter, "--ignore-filter"),
            (self.yes, "--yes"),
        ] {
            if is_set {
                words.push(flag.to_owned());
            }
        }
        if let Some(action_id) = resume {
            words.push(format!("--resume {action_id}"));
        }
        Hint::new(&words.join(" "))
    }
}

/// The EVENTS argument: a source (`demo`), optionally with event numbers (`demo/5..9`).
#[derive(Debug, Clone)]
struct SourceAndEvents {
    source: String,
    events: Option<Ranges>,
}

impl FromStr for SourceAndEvents {
    type Err = CommandError;

    fn from_str(text: &str) -> Result<Self, CommandError> {
        let Some((source, numbers)) = text.split_once('/') else {
            return Ok(Self {
                source: text.to_owned(),
                events: None,
            });
        };

        let events = numbers
            .parse::<Ranges>()
            .map_err(|error| CommandError::usage(error.to_string()))?;
        Ok(Self {
            source: source.to_owned(),
            events: Some(events),
        })
    }
}

/// The events that a replay sends.
enum ReplayScope {
    /// The events with these numbers.
    Events(Ranges),
    /// The events of a period, or those with a provider's id.
    Query(Box<ListQuery>),
}

impl ReplayScope {
    fn from_args(args: &Args) -> Result<Self, CommandError> {
        let source = &args.selection.source;
        let events = args.selection.events.as_ref();
        if args
            .search
            .as_ref()
            .is_some_and(|text| text.trim().is_empty())
        {
            return Err(CommandError::usage(
                "--search is empty: give a value or a condition",
            ));
        }
        if args.state.is_some() && args.subscription.len() > 1 {
            return Err(CommandError::usage(
                "--state differs between subscriptions: replay to one at a time",
            ));
        }
        let PeriodBounds { from, until } = args.period.bounds()?;

        let selectors = [
            events.is_some(),
            args.period.is_given(),
            args.provider_id.is_some(),
        ];
        let selector_count = selectors.into_iter().filter(|is_given| *is_given).count();
        if selector_count == 0 && !args.has_search() {
            return Err(CommandError::usage(format!(
                "say which events to send: {source}/17, {source}/5..9, --since 2h or \
                 --provider-id ID"
            )));
        }
        if selector_count > 1 {
            return Err(CommandError::usage(
                "say in one way only which events to send",
            ));
        }

        if let Some(events) = events {
            return Ok(ReplayScope::Events(events.clone()));
        }
        Ok(ReplayScope::Query(Box::new(ListQuery {
            from,
            until,
            provider_id: args.provider_id.clone(),
            order: Some(Order::OldestFirst),
            ..ListQuery::default()
        })))
    }

    fn is_single(&self) -> bool {
        matches!(self, ReplayScope::Events(events) if events.count() == 1)
    }

    /// Returns the queries that together list the events, oldest first.
    fn queries(&self, filter: Option<&Filter>) -> Vec<ListQuery> {
        let mut queries = match self {
            ReplayScope::Events(events) => number_queries(events),
            ReplayScope::Query(query) => vec![ListQuery::clone(query)],
        };

        for query in &mut queries {
            query.filter = filter.map(Filter::to_string);
        }
        queries
    }

    /// Returns the message for the case that no event was found.
    fn empty_message(&self, source: &str, filter: Option<&Filter>) -> String {
        if filter.is_some() {
            return format!("none of these events of {source} matches the filter");
        }

        match self {
            ReplayScope::Events(events) if events.count() == 1 => {
                format!("there is no event {source}/{events}")
            }
            ReplayScope::Events(events) => format!("there are no events {source}/{events}"),
            ReplayScope::Query(query) => match &query.provider_id {
                Some(id) => format!(
                    "{source} has no event with the provider's id {}",
                    printable(id)
                ),
                None => format!("{source} has received nothing within that time"),
            },
        }
    }
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if let (Some(path), Some(to)) = (&args.file, &args.to) {
        return file::run(global, &args, path, to).await;
    }

    let scope = ReplayScope::from_args(&args)?;
    args.period.print();

    match &args.to {
        Some(to) => direct::run(global, &args, to, scope).await,
        None => relayed::run(global, &args, scope).await,
    }
}
