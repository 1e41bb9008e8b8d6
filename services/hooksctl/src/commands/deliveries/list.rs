//! `hooksctl deliveries list`: lists deliveries, newest first.

use crate::args::Global;
use crate::args::list_options::ListOptions;
use crate::args::period::PeriodBounds;
use crate::args::state::one_of;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::delivery::{brief, event_name, last_problem, state};
use crate::output::fields::{List, time};
use crate::output::{Colour, Column, Paint, hooksctl, note, printable, with_commands};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::Role;
use hooks_inspector_api::push::{Delivery, DeliveryQuery, StateFilter, Subscription, WaitsFor};
use std::time::{Duration, Instant};

/// How often `--wait` reads the list.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// After this time, `--wait` says what it is waiting for.
const SILENT_WAIT: Duration = Duration::from_secs(3);

const COLUMNS: [Column; 5] = [
    Column::left("Event").never_cut_below(12),
    Column::left("Subscription"),
    Column::left("Result").never_cut_below(27),
    Column::right("Attempts"),
    Column::left("When").never_cut_below(13),
];

/// List deliveries, newest first
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only deliveries of this subscription
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
    /// Only deliveries from this source
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    /// Only in this state, such as retrying
    ///
    /// One of `waiting`, `retrying`, `sending`, `given-up`, `delivered`, `cancelled` and
    /// `replaced`. `backlog` means waiting or retrying, and `failures` means retrying or given up.
    #[arg(long, value_parser = one_of(&StateFilter::ALL), hide_possible_values = true)]
    state: Option<StateFilter>,
    /// Only failures with this error
    ///
    /// `subscriptions show` prints the id of the most frequent error, and `status --json` has the
    /// others. You can also pass a status such as 500, or a kind such as timeout.
    #[arg(long, value_name = "ID", requires = "subscription")]
    error: Option<String>,
    /// Wait until a listed delivery has a result
    ///
    /// Any result counts, even a failed attempt or that of an old delivery. To wait for a new
    /// subscription's first event, select it with --subscription. There is no time limit.
    #[arg(long, conflicts_with = "until")]
    wait: bool,
    #[command(flatten)]
    listing: ListOptions,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let Args {
        subscription,
        source,
        state,
        error,
        wait,
        listing,
    } = args;
    let PeriodBounds { from, until } = listing.period.bounds()?;
    let is_narrowed = subscription.is_some() || source.is_some() || listing.period.is_given();

    let subscription_id = match &subscription {
        Some(name) => Some(inspector.subscription_id(name).await?),
        None => None,
    };
    let query = DeliveryQuery {
        subscription: subscription_id,
        source,
        state,
        error,
        from,
        until,
        limit: Some(listing.page_size()),
        ..DeliveryQuery::default()
    };
    let limit = listing.limit as usize;
    let (deliveries, has_more) = if wait {
        wait_for_result(&inspector, &query, limit).await?
    } else {
        inspector.deliveries(&query)?.take(limit).await?
    };

    if deliveries.is_empty() && !global.json {
        if is_narrowed || state.is_some() {
            note("No deliveries match.");
        } else {
            note(&no_deliveries_yet(&inspector.subscriptions(None).await?));
        }
    }
    print(global, &deliveries)?;
    if has_more {
        note("There are more. Show them with --limit.");
    }
    Ok(())
}

/// Reads the list until one of its deliveries has a result. Also returns whether there are more.
async fn wait_for_result(
    inspector: &Inspector,
    query: &DeliveryQuery,
    limit: usize,
) -> Result<(Vec<Delivery>, bool)> {
    let source = query.source.as_deref();
    if query.subscription.is_none() && inspector.subscriptions(source).await?.is_empty() {
        let message = match source {
            Some(name) => format!("no subscription has the source {}", printable(name)),
            None => "there is no subscription".to_owned(),
        };
        return Err(CommandError::not_found(with_commands(
            &format!("{message}, so there is nothing to wait for"),
            &[("list subscriptions", &hooksctl!("subscriptions list"))],
        ))
        .into());
    }

    let began_at = Instant::now();
    let mut has_explained = false;

    loop {
        let (deliveries, has_more) = inspector.deliveries(query)?.take(limit).await?;
        if deliveries.iter().any(has_result) {
            return Ok((deliveries, has_more));
        }

        if !has_explained && began_at.elapsed() > SILENT_WAIT {
            note(&with_commands(
                "Waiting until a delivery has a result. Ctrl-C stops.",
                &[("check the relay", &hooksctl!("status"))],
            ));
            has_explained = true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Whether the delivery is finished, or is waiting for a retry after a failed attempt.
fn has_result(delivery: &Delivery) -> bool {
    if delivery.state == DeliveryState::Pending {
        return last_problem(delivery).is_some();
    }
    delivery.state.is_final()
}

/// Says why the list is empty, and what to do next.
fn no_deliveries_yet(subscriptions: &[Subscription]) -> String {
    if subscriptions.is_empty() {
        let add = hooksctl!("subscriptions add SOURCE URL").needs(Role::Admin);
        let message = "No deliveries yet, because there is no subscription.";
        return with_commands(message, &[("add one", &add)]);
    }

    let has_backlog = subscriptions
        .iter()
        .any(|subscription| subscription.pending() > 0);
    let message = if has_backlog {
        "No deliveries yet, but events are waiting to be sent."
    } else {
        "No deliveries yet. They appear when an event arrives for a subscription."
    };
    with_commands(
        message,
        &[
            ("wait for the first", &hooksctl!("deliveries list --wait")),
            ("list subscriptions", &hooksctl!("subscriptions list")),
        ],
    )
}

pub fn print(global: &Global, deliveries: &[Delivery]) -> Result<()> {
    List::new(global.json, &COLUMNS).print(deliveries, cells)
}

fn cells(delivery: &Delivery) -> Vec<String> {
    let paint = Paint::stdout();
    let problem = current_problem(delivery)
        .map(|problem| format!(": {}", brief(&problem, delivery.last_error_kind)))
        .unwrap_or_default();

    vec![
        paint.paint(Colour::Faint, &event_name(delivery)),
        printable(&delivery.subscription_name),
        format!("{}{problem}", state(paint, delivery)),
        delivery.history_length().to_string(),
        paint.paint(Colour::Faint, &time_cell(delivery)),
    ]
}

/// Returns the problem of the last attempt, if that is why the event has not arrived.
fn current_problem(delivery: &Delivery) -> Option<String> {
    if !delivery.is_actionable() || delivery.waits_for() == Some(WaitsFor::Subscription) {
        return None;
    }
    last_problem(delivery)
}

/// Says when the delivery was completed, or when its next attempt is due.
fn time_cell(delivery: &Delivery) -> String {
    match delivery.waits_for() {
        None => delivery.completed_at.map(time).unwrap_or_default(),
        Some(WaitsFor::Subscription) => String::new(),
        Some(WaitsFor::EarlierEvents) => "after earlier events".to_owned(),
        Some(WaitsFor::NewerEvents(at)) => format!("due {}", time(at)),
        Some(WaitsFor::FirstAttempt(at) | WaitsFor::Retry(at)) => format!("next {}", time(at)),
    }
}
