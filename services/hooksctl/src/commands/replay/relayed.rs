//! Asks the relay to send events again, to subscriptions or listeners.

use super::plan::{self, ReplayPlan};
use super::results::nothing_sent;
use super::{Args, ReplayScope, bulk, listeners, matching, single};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::delivery::{is_stopped, resume};
use crate::output::fields::warn_about;
use crate::output::{hooksctl, note, printable, quoted, role, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::events::{PushTargets, ReplayTargets};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::LatestOnly;

const OLD_SIGNATURE_WARNING: &str = "The provider's signature is not renewed and may have expired, \
    so your handler can drop these events even if it responds with 200.";

/// The requests that a replay makes.
enum Route<'a> {
    /// One request for this event, to all of its targets.
    Single(i64),
    /// One request for each event.
    Listeners,
    /// Batches for the subscriptions. Any listeners get the events before them.
    Batches(Box<bulk::Replay<'a>>),
    /// None, because the source has no subscription.
    Nobody,
}

pub(crate) async fn run(global: &Global, args: &Args, scope: ReplayScope) -> Result<()> {
    let inspector = global.inspector()?;
    let source = args.selection.source.as_str();
    let targets = ReplayTargets {
        listeners: args.listeners,
        push: push_targets(&inspector, &args.subscription).await?,
        ignore_filter: args.ignore_filter,
        dry_run: false,
    };

    let (route, plan) = make_plan(&inspector, args, &scope, &targets).await?;
    if !plan.events.is_empty() {
        warn_about_recipients(&inspector, source, &targets.push).await?;
    }
    if args.dry_run {
        return plan.print(global, args);
    }
    if plan.events.is_empty() {
        return explain_empty_plan(&inspector, args, &scope, &plan, &targets.push).await;
    }
    plan.confirm(global, args, &scope)?;

    let results = match route {
        Route::Single(number) => {
            single::send(global, &inspector, args, number, &plan, &targets).await?
        }
        Route::Listeners => {
            return listeners::send(&inspector, args, &plan.events, global.json, false).await;
        }
        Route::Nobody => return Err(nothing_sent().into()),
        Route::Batches(batches) => {
            if args.listeners {
                listeners::send(&inspector, args, &plan.events, global.json, true).await?;
            }
            batches.run(global, &plan).await?
        }
    };

    report_inactive_subscriptions(&inspector, args).await?;
    results.exit()
}

/// Chooses the route, and finds out with dry runs what it would send.
async fn make_plan<'a>(
    inspector: &'a Inspector,
    args: &'a Args,
    scope: &ReplayScope,
    targets: &ReplayTargets,
) -> Result<(Route<'a>, ReplayPlan)> {
    let source = args.selection.source.as_str();
    let push = &targets.push;

    let Some(events) = list_events(inspector, args, scope, push).await? else {
        let (batches, plan) = bulk::Replay::of_search(inspector, args, scope, push).await?;
        return Ok((Route::Batches(Box::new(batches)), plan));
    };
    if let Some(number) = events.only_number() {
        let plan = single::plan(inspector, source, number, targets).await?;
        return Ok((Route::Single(number), plan));
    }

    let mut plan = ReplayPlan {
        events,
        ..ReplayPlan::default()
    };
    if plan.events.is_empty() || !has_recipient(inspector, source, push).await? {
        let route = if args.listeners {
            Route::Listeners
        } else {
            Route::Nobody
        };
        return Ok((route, plan));
    }

    let (batches, queued) = bulk::Replay::of_events(inspector, args, &plan.events, push).await?;
    // Listeners also get the events that no subscription needs.
    if args.listeners {
        plan.totals = queued.totals;
    } else {
        plan = queued;
    }
    Ok((Route::Batches(Box::new(batches)), plan))
}

/// Lists the selected events. Returns `None` if the batches can select them by themselves.
async fn list_events(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    push: &PushTargets,
) -> Result<Option<Ranges>> {
    if let ReplayScope::Events(events) = scope
        && let Some(number) = events.only_number()
        && !args.has_search()
    {
        if let Some(filter) = &args.matching.filter
            && !matching::matches(inspector, &args.selection.source, number, filter).await?
        {
            return Ok(Some(Ranges::default()));
        }
        return Ok(Some(events.clone()));
    }

    if args.listeners {
        return Ok(Some(listeners::select(inspector, args, scope, push).await?));
    }

    // The search has an index of the providers' ids, while a batch would read every event.
    if args.provider_id.is_some() {
        let query = args.search_query(scope, push);
        let found = inspector.search_events(&query)?.all().await?;
        let stored = found.iter().filter(|event| event.erased_at.is_none());
        return Ok(Some(stored.map(|event| event.sequence).collect()));
    }
    Ok(None)
}

async fn has_recipient(inspector: &Inspector, source: &str, push: &PushTargets) -> Result<bool> {
    if *push == PushTargets::All {
        return Ok(!inspector.subscriptions(Some(source)).await?.is_empty());
    }
    Ok(*push != PushTargets::None)
}

/// Says why there is nothing to send. That is an error, unless the events are on their way.
async fn explain_empty_plan(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    plan: &ReplayPlan,
    push: &PushTargets,
) -> Result<()> {
    let source = args.selection.source.as_str();

    if let Some(left_alone) = plan.totals.left_alone() {
        note(&format!("Nothing to replay. {left_alone}"));
        report_inactive_subscriptions(inspector, args).await?;
        return fail_if_failing(inspector, source, push).await;
    }

    let filter = args.matching.filter.as_ref();
    let error = match plan.totals.filtered_out {
        0 if args.has_search() => nothing_found(source, args.search.as_deref()),
        0 => CommandError::not_found(scope.empty_message(source, filter)),
        count => all_filtered_out(count.into()),
    };
    Err(error.into())
}

/// Resolves the values of `--subscription`.
async fn push_targets(inspector: &Inspector, names: &[String]) -> Result<PushTargets> {
    if names.is_empty() {
        return Ok(PushTargets::None);
    }
    if names == ["all"] {
        return Ok(PushTargets::All);
    }

    let mut ids = Vec::new();
    for name in names {
        ids.push(inspector.subscription_id(name).await?);
    }
    Ok(PushTargets::Only(ids))
}

/// Prints a warning for each recipient that has `latest_only`, or that gets old signatures.
async fn warn_about_recipients(
    inspector: &Inspector,
    source: &str,
    push: &PushTargets,
) -> Result<()> {
    let mut recipients = Vec::new();
    match push {
        PushTargets::None => {}
        PushTargets::All => recipients = inspector.subscriptions(Some(source)).await?,
        PushTargets::Only(ids) => {
            for id in ids {
                recipients.push(inspector.subscription(id).await?);
            }
        }
    }

    // The events of a deleted source can be replayed too.
    let has_expiring_signatures = recipients.iter().any(keeps_old_signatures)
        && inspector
            .source(source)
            .await
            .is_ok_and(|source| source.time_protected);

    for recipient in recipients {
        let mut warnings = Vec::new();
        if recipient.settings.latest_only.is_some() {
            warnings.push(LatestOnly::RESEND_WARNING.to_owned());
        }
        if has_expiring_signatures && keeps_old_signatures(&recipient) {
            warnings.push(OLD_SIGNATURE_WARNING.to_owned());
        }
        warn_about(&recipient.settings.name, &warnings);
    }
    Ok(())
}

fn keeps_old_signatures(subscription: &Subscription) -> bool {
    subscription.settings.signing.keeps_provider_signature()
        && subscription.renews_signatures != Some(true)
}

fn all_filtered_out(count: i64) -> CommandError {
    let mut message = format!(
        "nothing was sent: the filter left out {}",
        plan::events(count)
    );
    if role::may_be_admin() {
        message += ". To override it, name the subscription and add --ignore-filter";
    }
    CommandError::rejected(message)
}

/// Points out the named subscriptions that send nothing until they are resumed.
async fn report_inactive_subscriptions(inspector: &Inspector, args: &Args) -> Result<()> {
    // Who replays only to listeners may lack the right to read subscriptions.
    if args.subscription.is_empty() {
        return Ok(());
    }

    let source = args.selection.source.as_str();
    for subscription in inspector.subscriptions(Some(source)).await? {
        let name = printable(&subscription.settings.name);
        let is_named = |value: &String| *value == name || value == subscription.id.as_str();
        if is_stopped(subscription.state) && args.subscription.iter().any(is_named) {
            let message = format!("{name} gets it when it is resumed:");
            note(&with_commands(&message, &[("", &resume(&subscription))]));
        }
    }
    Ok(())
}

/// Fails if pending events wait for a receiver that is failing. Otherwise repeating a failed replay
/// would look like a success.
async fn fail_if_failing(inspector: &Inspector, source: &str, push: &PushTargets) -> Result<()> {
    for subscription in inspector.subscriptions(Some(source)).await? {
        let is_recipient = match push {
            PushTargets::Only(ids) => ids.contains(&subscription.id),
            _ => true,
        };
        if !is_recipient || subscription.failing_since.is_none() {
            continue;
        }

        let name = printable(&subscription.settings.name);
        let retry = hooksctl!("deliveries retry --subscription {}", quoted(&name));
        let message = format!("the events have not arrived, because {name} is failing");
        let text = with_commands(&message, &[("after the repair", &retry)]);
        return Err(CommandError::failed(text).into());
    }
    Ok(())
}

/// The error for `--search` or `--state` without results. `events list` explains a search.
fn nothing_found(source: &str, search: Option<&str>) -> CommandError {
    let message = format!("no events of {source} match this search");
    let Some(search) = search else {
        return CommandError::not_found(message);
    };

    let list = hooksctl!("events list {source} {}", quoted(&printable(search)));
    CommandError::not_found(with_commands(
        &message,
        &[("see other ways to search", &list)],
    ))
}
