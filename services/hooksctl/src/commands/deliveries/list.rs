//! `hooksctl deliveries list`: lists deliveries, newest first.

use crate::args::Global;
use crate::args::when::Bounds;
use crate::args::window::Window;
use crate::output::delivery::{brief, event_name, is_stopped, last_problem, state};
use crate::output::fields::{List, time};
use crate::output::{Colour, Column, Paint, hooksctl, note, printable, with_commands};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::Role;
use hooks_inspector_api::push::{Delivery, DeliveryQuery};

const COLUMNS: [Column; 5] = [
    Column::left("Event").keeping(12),
    Column::left("Subscription"),
    Column::left("Result").keeping(27),
    Column::right("Attempts"),
    Column::left("When").keeping(13),
];

/// List deliveries, newest first
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only of this push subscription
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
    /// Only of this source
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    /// pending, processing, delivered, failed, cancelled
    #[arg(long, value_name = "STATE")]
    state: Option<DeliveryState>,
    #[command(flatten)]
    window: Window,
}

pub async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let Args {
        subscription,
        source,
        state,
        window,
    } = args;
    let Bounds { from, until } = window.period.bounds()?;
    let is_filtered =
        subscription.is_some() || source.is_some() || state.is_some() || window.period.is_given();

    let subscription = match subscription {
        Some(name) => Some(inspector.subscription_id(&name).await?),
        None => None,
    };
    let query = DeliveryQuery {
        subscription,
        source,
        state,
        from,
        until,
        limit: Some(window.page_size()),
        ..DeliveryQuery::default()
    };
    let (deliveries, has_more) = inspector
        .deliveries(&query)?
        .take(window.limit as usize)
        .await?;

    if deliveries.is_empty() && !global.json {
        if is_filtered {
            note("No deliveries match.");
        } else {
            note(&no_deliveries_yet());
        }
    }
    print(global, &deliveries)?;
    if has_more {
        note("There are more. Show them with --limit.");
    }
    Ok(())
}

fn no_deliveries_yet() -> String {
    let message =
        "No deliveries yet. They appear when a source with a push subscription receives an event:";
    let list = hooksctl!("push list");
    let add = hooksctl!("push add SOURCE URL").needs(Role::Admin);
    with_commands(message, &[("", &list), ("", &add)])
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
        delivery.tries.to_string(),
        paint.paint(Colour::Faint, &time_cell(delivery)),
    ]
}

/// Returns the problem of the last attempt, if that is why the event has not arrived.
fn current_problem(delivery: &Delivery) -> Option<String> {
    match delivery.state {
        DeliveryState::Pending if is_stopped(delivery.subscription_state) => None,
        DeliveryState::Pending | DeliveryState::Failed => last_problem(delivery),
        DeliveryState::Processing | DeliveryState::Delivered | DeliveryState::Cancelled => None,
    }
}

/// Says when the delivery was completed, or when its next attempt is due.
fn time_cell(delivery: &Delivery) -> String {
    if delivery.state != DeliveryState::Pending {
        return delivery.completed_at.map(time).unwrap_or_default();
    }
    if is_stopped(delivery.subscription_state) {
        return String::new();
    }

    match delivery.next_attempt_at {
        Some(at) if delivery.waits_for_period => format!("due {}", time(at)),
        Some(at) => format!("next {}", time(at)),
        None => "in its turn".to_owned(),
    }
}
