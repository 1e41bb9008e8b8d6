//! `hooksctl report`: accounts for every event of a period.

mod events;
mod remarks;
mod table;

use crate::args::Global;
use crate::args::period::{Period, PeriodBounds, parse_moment};
use crate::args::search::SearchArgs;
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::fields::json_line;
use crate::output::{Screen, raw, warn_of_redirection};
use anyhow::Result;
use hooks_core::FieldError;
use hooks_core::timing::timestamp;
use hooks_input::duration;
use hooks_input::moment::{Moment, Zone};
use hooks_inspector_api::report::{CommaList, EventOutcome, Grouping, Report, ReportQuery};
use std::time::Duration;

/// Count what has become of every event
///
/// For a subscription, each received event is in exactly one column. It is `delivered` if it has
/// arrived without a failure, and `recovered` if it has arrived after one. The delay runs from
/// accepting an event to its first success. Without a subscription, the command counts each
/// source's events, and shows the balance of each subscription.
///
/// This writes the customers whom an outage has affected as a spreadsheet:
///
/// `hooksctl report -s billing --since 2h --late 5s --field data.object.customer --csv`
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
#[command(
    mut_arg("since", |option| option.value_parser(parse_start)),
    mut_arg("containing", |option| option.hide(true)),
    mut_arg("include_partial", |option| option.hide(true))
)]
pub struct Args {
    #[command(flatten)]
    search: SearchArgs,
    /// Only this subscription (name or id)
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
    #[command(flatten)]
    period: Period,
    /// Only events of this type
    #[arg(long = "type", value_name = "TYPE")]
    event_type: Option<String>,
    /// Only with this provider's id
    #[arg(long, value_name = "ID", hide_short_help = true)]
    provider_id: Option<String>,
    /// hour, day, type, source or subscription; or two
    ///
    /// Separate two with a comma: day,type. Hours and days are those of your time zone.
    #[arg(
        long,
        value_name = "WHAT",
        value_delimiter = ',',
        value_parser = parse_word::<Grouping>,
        conflicts_with_all = ["events", "outcome", "late", "field"]
    )]
    by: Vec<Grouping>,
    /// Exit with 6 unless all events are settled
    ///
    /// That is, if an event is waiting, given up, unreadable or unknown, or if retention may have
    /// deleted events from after --since.
    #[arg(long, conflicts_with_all = ["events", "outcome", "late", "field"])]
    check: bool,
    /// List each event instead of the totals
    ///
    /// The list has one row for each event and subscription, oldest first.
    #[arg(long)]
    events: bool,
    /// List only these, such as recovered,given-up
    ///
    /// Any of `delivered`, `recovered`, `waiting`, `given-up`, `cancelled`, `filtered-out`,
    /// `erased`, `replaced`, `skipped`, `unreadable`, `not-subscribed` and `unknown`. Implies
    /// --events.
    #[arg(
        long,
        value_name = "OUTCOME",
        value_delimiter = ',',
        value_parser = parse_word::<EventOutcome>
    )]
    outcome: Vec<EventOutcome>,
    /// List those that didn't arrive within, say, 5s
    ///
    /// Unlike --outcome recovered, this also finds the events that only had to wait behind others.
    /// It includes all that are given up, cancelled, unreadable or unknown. Implies --events.
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    late: Option<Duration>,
    /// Add a column from the body, such as data.id
    ///
    /// Up to 20 fields, named as in a filter. Implies --events.
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    field: Vec<String>,
    /// Print CSV for a spreadsheet
    #[arg(long)]
    csv: bool,
}

/// Parses a word as the table prints it, as this command takes it, or as the API has it.
fn parse_word<T: std::str::FromStr<Err = FieldError>>(text: &str) -> Result<T, String> {
    let word = text.trim().to_lowercase().replace(['-', ' '], "_");
    let parsed = word.parse::<T>();
    parsed.map_err(|error| error.to_string().replace('_', "-"))
}

/// Makes an age such as `2h` begin with a whole second, because the suggested commands repeat it.
fn parse_start(text: &str) -> Result<Moment, FieldError> {
    let mut start = parse_moment(text)?;
    if timestamp::parse(text).is_err() {
        start.at = start.at.truncate_to_second();
    }
    Ok(start)
}

/// How the result is printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Table,
    Json,
    Csv,
}

impl Args {
    fn format(&self, global: &Global) -> Result<Format, CommandError> {
        match (self.csv, global.json) {
            (true, true) => Err(CommandError::usage("use only one of --csv and --json")),
            (true, false) => Ok(Format::Csv),
            (false, true) => Ok(Format::Json),
            (false, false) => Ok(Format::Table),
        }
    }

    fn lists_events(&self) -> bool {
        self.events || !self.outcome.is_empty() || self.late.is_some() || !self.field.is_empty()
    }
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let format = args.format(global)?;
    let selection = args.search.read()?;
    if selection.containing.is_some() {
        let message = "a report has no --containing: search for the text with --search";
        return Err(CommandError::usage(message).into());
    }

    let by = CommaList::of(args.by.iter().copied());
    if CommaList::values(by.as_ref()).len() > Grouping::MAX {
        return Err(CommandError::usage("--by takes one or two values").into());
    }

    let PeriodBounds { from, until } = args.period.bounds()?;
    let search = selection.inspector_query();
    let mut query = ReportQuery {
        source: search.source,
        q: search.q,
        whole_values: search.whole_values,
        event_type: args.event_type.clone(),
        provider_id: args.provider_id.clone(),
        from,
        until,
        by,
        outcome: CommaList::of(args.outcome.iter().copied()),
        late: args.late.map(|late| format!("{}ms", late.as_millis())),
        fields: CommaList::of(args.field.iter().map(|name| name.trim().to_owned())),
        ..ReportQuery::default()
    };

    let inspector = global.inspector()?;
    if let Some(name) = &args.subscription {
        query.subscription = Some(inspector.subscription_id(name).await?);
    }
    if format == Format::Csv {
        warn_of_redirection();
    }
    args.period.print();

    let result = if args.lists_events() {
        events::print(&inspector, query, format).await
    } else {
        print_totals(global, &inspector, query, format, args.check).await
    };
    let Err(error) = result else { return Ok(()) };

    if let Some(word) = &selection.source
        && error.is_exit(Exit::NotFound)
        && inspector.subscription_id(word).await.is_ok()
    {
        let message = format!("`{word}` is a subscription, and not a source: put -s before it");
        return Err(CommandError::not_found(message).into());
    }
    Err(selection.explain(error))
}

async fn print_totals(
    global: &Global,
    inspector: &Inspector,
    mut query: ReportQuery,
    format: Format,
    is_check: bool,
) -> Result<()> {
    query.zone = Some(Zone::system().name());
    let screen = Screen::showing("counting events".to_owned());
    let report = inspector.report(&query).await?;
    drop(screen);

    let printed = match format {
        Format::Table => table::print(&report, query.subscription.is_some()),
        Format::Json => json_line(&report),
        Format::Csv => raw(&report.to_csv()),
    };
    remarks::print(&report, &query);
    remarks::print_if_nothing_matches(global, &report, &query).await;

    // The result of the check counts even if nobody has read the output to its end.
    if is_check && !is_settled(&report) {
        return Err(CommandError::silent(Exit::Unsettled).into());
    }
    printed
}

/// Whether the report shows that nothing is left to do. Without a start, its period is that of the
/// stored events, into which retention cannot cut.
fn is_settled(report: &Report) -> bool {
    let has_deleted = report
        .sources
        .iter()
        .any(|one| one.deleted_before.is_some());
    let is_whole = report.from.is_none() || !has_deleted;
    is_whole
        && report
            .subscriptions()
            .all(|(_, one)| one.total.unsettled() == 0)
}
