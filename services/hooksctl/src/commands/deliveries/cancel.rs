//! `hooksctl deliveries cancel`: cancels a backlog, or deliveries that were given up.

use super::act::{Action, act_on_each};
use super::retry::failed_or_pending;
use crate::args::Global;
use crate::args::when::{Bounds, Period};
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::confirm;
use crate::output::fields::json_line;
use crate::output::{counted, done, line, note};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::push::{BulkCancel, StateWord};
use serde_json::json;

/// Cancel waiting, retrying or given-up deliveries
///
/// Without names, cancels the backlog of a subscription: it shows how many, and asks.
/// Without --since and --until, this includes the events that the subscription has not reached yet.
/// With --state failed, it cancels only the deliveries that were given up.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Events such as demo/2, or ids of deliveries
    #[arg(conflicts_with_all = ["since", "until", "state", "include_failed", "dry_run"])]
    deliveries: Vec<String>,
    /// Only to this subscription
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
    #[command(flatten)]
    period: Period,
    /// pending (backlog, default) or failed (given up)
    #[arg(
        long,
        value_name = "STATE",
        value_parser = failed_or_pending(),
        hide_possible_values = true,
        conflicts_with = "include_failed"
    )]
    state: Option<DeliveryState>,
    /// Given-up ones too, so that nobody retries them
    #[arg(long, requires = "subscription")]
    include_failed: bool,
    /// Only show how many
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask
    #[arg(long, short = 'y')]
    yes: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let subscription = args.subscription.as_deref();
    if !args.deliveries.is_empty() {
        return act_on_each(
            global,
            &inspector,
            &args.deliveries,
            subscription,
            Action::Cancel,
        )
        .await;
    }

    let name = subscription.ok_or_else(|| {
        CommandError::usage(
            "specify an event such as demo/2, or --subscription (optionally with --since and \
             --until)",
        )
    })?;
    cancel_all(global, &inspector, name, &args).await
}

/// Counts the matching deliveries of the subscription `name`, asks, and cancels them.
async fn cancel_all(global: &Global, inspector: &Inspector, name: &str, args: &Args) -> Result<()> {
    let subscription = inspector.subscription_id(name).await?;
    let Bounds { from, until } = args.period.bounds()?;
    args.period.print();

    let request = BulkCancel {
        subscription,
        from,
        until,
        state: args.state,
        include_failed: args.include_failed,
        dry_run: true,
    };
    let count = inspector.cancel_deliveries(&request).await?.cancelled;

    let at_least = if count > BulkCancel::MAX_EXACT_COUNT {
        "at least "
    } else {
        ""
    };
    let state = if args.include_failed {
        format!("{} or {}", StateWord::Backlog, StateWord::GivenUp)
    } else {
        StateWord::from(args.state.unwrap_or(DeliveryState::Pending)).to_string()
    };
    let summary = format!("{at_least}{} {state}", counted(count, "delivery"));

    if args.dry_run {
        if global.json {
            return line(&json!({"count": count, "dry_run": true}).to_string());
        }
        return line(&summary);
    }

    note(&summary);
    if count == 0 {
        return Err(CommandError::not_found(format!("no matching delivery is {state}")).into());
    }
    note("The receiver never gets the events of cancelled deliveries, unless you replay them.");
    confirm(args.yes, &format!("Cancel {at_least}{count}?"))?;

    let result = inspector
        .cancel_deliveries(&BulkCancel {
            dry_run: false,
            ..request
        })
        .await?;
    if global.json {
        return json_line(&result);
    }
    done(&format!("cancelled {}", result.cancelled));
    Ok(())
}
