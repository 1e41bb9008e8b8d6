//! Asks the relay to send events again, to subscriptions or listeners.

use super::bulk::SubscriptionReplay;
use super::plan::{self, ReplayPlan};
use super::{Args, ReplayScope, listeners};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::confirm_on_terminal;
use crate::output::delivery::{is_stopped, resume_advice};
use crate::output::fields::warn_about;
use crate::output::{hooksctl, note, printable, quoted, role, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::bulk_replay::ReplayTotals;
use hooks_inspector_api::events::{ReplayTargets, SearchQuery};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::Debounce;

const OLD_SIGNATURE_WARNING: &str = "The provider's signature is not renewed and may have expired, \
    so your handler can drop these events even if it responds with 200.";

pub(crate) async fn run(global: &Global, args: &Args, scope: ReplayScope) -> Result<()> {
    let inspector = global.inspector()?;
    let numbers = candidate_numbers(&inspector, &args.selection.source, &scope).await?;
    if args.listeners {
        return listeners::run(global, &inspector, args, &scope, numbers).await;
    }

    let subscriptions = replay_targets(&inspector, &args.subscription).await?;
    let (replay, plan) =
        SubscriptionReplay::plan(&inspector, args, &scope, numbers, &subscriptions).await?;
    let recipients = recipients(&inspector, &args.selection.source, &subscriptions).await?;
    if !plan.events.is_empty() {
        warn_about_recipients(&inspector, &args.selection.source, &recipients).await;
    }
    let suggest_retries = || {
        if !global.json {
            plan.suggest_retries(&args.selection.source, &recipients);
        }
    };

    if args.dry_run {
        plan.print(global, args)?;
        suggest_retries();
        return Ok(());
    }

    if plan.events.is_empty() && plan.totals.left_alone().is_some() {
        replay.report_nothing_to_replay(global, &plan)?;
        suggest_retries();
        return check_recipients(&recipients);
    }
    if plan.events.is_empty() {
        return explain_empty_plan(&inspector, args, &scope, &plan).await;
    }

    plan.confirm(global, args, &scope)?;
    let is_foreign = |recipient: &Subscription| recipient.source != args.selection.source;
    if scope.is_single() && recipients.iter().any(is_foreign) {
        confirm_on_terminal(args.yes, "Replay it anyway?")?;
    }

    let result = replay.run(global, &plan).await;
    suggest_retries();
    result
}

/// Returns the numbers of the candidate events, which the period, search and state narrow down.
async fn candidate_numbers(
    inspector: &Inspector,
    source: &str,
    scope: &ReplayScope,
) -> Result<Ranges> {
    let provider_id = match scope {
        ReplayScope::Events(events) => return Ok(events.clone()),
        ReplayScope::Query(query) => &query.provider_id,
    };
    if provider_id.is_none() {
        return Ok(Ranges::from(1..=i64::MAX));
    }

    // Look up the provider's id with a search, which uses an index. A bulk replay would have to
    // read every event.
    let query = SearchQuery {
        source: Some(source.to_owned()),
        provider_id: provider_id.clone(),
        ..SearchQuery::default()
    };
    let found = inspector.search_events(&query)?.all().await?;
    let stored = found.iter().filter(|event| event.erased_at.is_none());
    Ok(stored.map(|event| event.sequence).collect())
}

/// Fails with the reason why there is nothing to send.
async fn explain_empty_plan(
    inspector: &Inspector,
    args: &Args,
    scope: &ReplayScope,
    plan: &ReplayPlan,
) -> Result<()> {
    let source = args.selection.source.as_str();
    if let ReplayScope::Events(events) = scope
        && let Some(sequence) = events.only_number()
    {
        inspector.require_stored(source, sequence).await?;
    }

    let filter = args.matching.filter.as_ref();
    let error = match plan.totals.filtered_out {
        0 if args.has_search() => nothing_found(source, args),
        0 => CommandError::not_found(scope.empty_message(source, filter)),
        _ => all_filtered_out(&plan.totals, args),
    };
    Err(error.into())
}

/// Resolves the values of `--subscription`.
async fn replay_targets(inspector: &Inspector, names: &[String]) -> Result<ReplayTargets> {
    if names == ["all"] {
        if let Some(namesake) = inspector.subscription_named("all").await? {
            let message = format!(
                "nothing was sent: `all` means every subscription, but one has that name. To \
                 replay to that one, use `--subscription {}`. To replay to all, rename it first",
                namesake.id
            );
            return Err(CommandError::usage(message).into());
        }
        return Ok(ReplayTargets::All);
    }

    let mut ids = Vec::new();
    for name in names {
        ids.push(inspector.subscription_id(name).await?);
    }
    Ok(ReplayTargets::Only(ids))
}

async fn recipients(
    inspector: &Inspector,
    source: &str,
    subscriptions: &ReplayTargets,
) -> Result<Vec<Subscription>> {
    let ReplayTargets::Only(ids) = subscriptions else {
        return inspector.subscriptions(Some(source)).await;
    };

    let mut recipients = Vec::new();
    for id in ids {
        recipients.push(inspector.subscription(id).await?);
    }
    Ok(recipients)
}

/// Warns about each recipient that belongs to another source, uses `debounce`, or would get the
/// provider's old signatures.
async fn warn_about_recipients(inspector: &Inspector, source: &str, recipients: &[Subscription]) {
    // Ignore a failed lookup of the source, because a deleted source's events can be replayed too.
    let has_expiring_signatures = recipients.iter().any(keeps_old_signatures)
        && inspector
            .source(source)
            .await
            .is_ok_and(|source| source.time_protected);

    for recipient in recipients {
        let mut warnings = Vec::new();
        if recipient.source != source {
            warnings.push(format!(
                "it subscribes to {}, so its handler may not expect events of {source}",
                recipient.source
            ));
        }
        if recipient.settings.debounce.is_some() {
            warnings.push(Debounce::RESEND_WARNING.to_owned());
        }
        if has_expiring_signatures && keeps_old_signatures(recipient) {
            warnings.push(OLD_SIGNATURE_WARNING.to_owned());
        }
        warn_about(&recipient.settings.name, &warnings);
    }
}

fn keeps_old_signatures(subscription: &Subscription) -> bool {
    subscription.settings.signing.keeps_provider_signature()
        && subscription.renews_signatures != Some(true)
}

fn all_filtered_out(totals: &ReplayTotals, args: &Args) -> CommandError {
    let mut message = format!(
        "nothing was sent: the filter left out {}{}",
        plan::describe_event_count(totals.filtered_out.into()),
        totals.unreadable_remark()
    );
    if role::may_be_admin() {
        message += if args.subscription == ["all"] {
            ". To override it, name the subscription and add --ignore-filter"
        } else {
            ". To override it, add --ignore-filter"
        };
    }
    CommandError::rejected(message)
}

/// For a replay whose events are all in the backlog already, explains why they are not arriving.
/// Fails if a receiver is failing, because repeating a failed replay would otherwise look like a
/// success.
fn check_recipients(recipients: &[Subscription]) -> Result<()> {
    for recipient in recipients {
        let name = printable(&recipient.settings.name);
        if is_stopped(recipient.state) {
            note(&resume_advice(recipient));
        }
        if recipient.failing_since.is_some() {
            let message = format!("the events have not arrived, because {name} is failing");
            return Err(CommandError::failed(message).into());
        }
    }
    Ok(())
}

/// The error when `--search` or `--state` finds nothing. For a search, it suggests `events list`,
/// which gives hints on other ways to search.
fn nothing_found(source: &str, args: &Args) -> CommandError {
    let mut message = format!("no events of {source} match this search");
    let Some(search) = &args.search else {
        return CommandError::not_found(message);
    };
    if args.has_whole_values() {
        message += &format!("\n{}", super::plan::WHOLE_VALUES);
    }

    let list = hooksctl!("events list {source} {}", quoted(&printable(search)));
    CommandError::not_found(with_commands(
        &message,
        &[("see other ways to search", &list)],
    ))
}
