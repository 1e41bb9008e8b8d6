//! Replays all events of a search to subscriptions, batch by batch (ADR 48).
//!
//! The address holds the progress, so a reloaded page can continue. `replay.js` submits the form
//! for each batch.

use super::chosen::{SEARCH_TIME, filter_facts, search_facts, totals_text};
use super::results::{PATH, Progress, outcome_card};
use super::targets::{Forecasts, TargetChoices, consequence, target_fields};
use crate::console::list::filter::parse_filter;
use crate::console::parts::results::{QueuedEvents, Results};
use crate::events::bulk_replay::next_batch;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, paging};
use crate::push::api::subscriptions::visible;
use crate::ui::confirm::{self, Confirmation};
use crate::ui::layout::{csrf, detail};
use crate::ui::list_address::{ListAddress, Param};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{
    BulkReplay, BusySubscription, EventRange, ReplayTotals, ResultCounts,
};
use hooks_inspector_api::events::{PushTargets, SearchQuery};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use std::collections::{BTreeSet, HashMap};
use std::time::Instant;

/// The request for a search, without its period. The plan turns that into a range.
fn search_request(query: &Pairs) -> Result<BulkReplay, Error> {
    let search: SearchQuery = ListAddress::filters_of(query).query().deserialize()?;
    Ok(BulkReplay {
        source: search.source.ok_or(Error::invalid("choose a source"))?,
        q: search.q,
        event_type: search.event_type,
        subscription: search.subscription,
        state: search.push,
        ..BulkReplay::default()
    })
}

fn page(context: &RequestContext, content: Markup) -> Response {
    detail(context, ("Events", ListAddress::PATH), "Replay", content)
}

/// Shows the plan, or how far a replay has got.
pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    if let Some(progress) = paging::decode(context.query.get("progress"))? {
        let latest = read_latest(&context, &progress).await?;
        return progress_page(&context, &progress, &latest, None).await;
    }

    let address = ListAddress::of(&context.query);
    let filter = parse_filter(&context, &address, 0)?;
    let subscriptions = visible(&context, filter.source.as_deref()).await?;

    let chosen_id = filter.subscription.as_ref();
    let mut sources: BTreeSet<&str> = BTreeSet::new();
    for subscription in &subscriptions {
        let is_chosen = chosen_id.is_none_or(|id| *id == subscription.id);
        if is_chosen && filter.covers(&subscription.source) {
            sources.insert(subscription.source.as_str());
        }
    }
    let path_for = |source: &str| {
        format!(
            "{PATH}?{}",
            context.query.with(Param::Source.name(), Some(source))
        )
    };

    let Some(first_source) = sources.first() else {
        return Err(Error::invalid(
            "only a subscription can get so many events: add one, or choose a shorter period",
        ));
    };
    if filter.source.is_some() {
        return plan_page(&context, &subscriptions).await;
    }
    if sources.len() == 1 {
        return Ok(Response::see_other(path_for(first_source)));
    }

    let confirmation = Confirmation {
        question: "Replay the events of which source?".to_owned(),
        consequence: html! { "A large replay covers one source at a time." },
        fields: html! { @for source in &sources {
            (confirm::link(&path_for(source), *source, "button large"))
        } },
        action: PATH.to_owned(),
        back: address.path(),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

/// What each subscription of the source would get.
struct Plan {
    range: EventRange,
    totals: HashMap<SubscriptionId, ReplayTotals>,
    /// The first sequence that was not counted, if time ran out.
    uncounted_from: Option<i64>,
}

/// Counts the events with dry runs, for at most [`SEARCH_TIME`].
async fn make_plan(context: &RequestContext) -> Result<Plan, Error> {
    let address = ListAddress::of(&context.query);
    let mut request = BulkReplay {
        from: address.period_start()?.map(hooks_core::Timestamp),
        until: address.period_end()?.map(hooks_core::Timestamp),
        push: PushTargets::All,
        dry_run: true,
        ..search_request(&context.query)?
    };

    let started_at = Instant::now();
    let mut batch = next_batch(context, &request).await?;
    let mut plan = Plan {
        range: batch.range,
        totals: HashMap::new(),
        uncounted_from: None,
    };
    loop {
        for result in batch.subscriptions {
            plan.totals
                .entry(result.id.clone())
                .or_default()
                .add(&[result]);
        }
        if batch.cursor.is_none() {
            return Ok(plan);
        }
        if started_at.elapsed() > SEARCH_TIME {
            plan.uncounted_from = Some(batch.next_sequence);
            return Ok(plan);
        }

        request.cursor = batch.cursor;
        batch = next_batch(context, &request).await?;
    }
}

async fn plan_page(
    context: &RequestContext,
    subscriptions: &[Subscription],
) -> Result<Response, Error> {
    let Plan {
        range,
        totals,
        uncounted_from,
    } = make_plan(context).await?;
    if range.first > range.last {
        return Err(Error::invalid("no events match this search"));
    }

    let address = ListAddress::filters_of(&context.query);
    let source = address.get(Param::Source).unwrap_or_default();
    let mut facts = vec![(
        "Range",
        html! { (source) "/" (range.first) ".." (range.last) },
    )];
    facts.extend(filter_facts(&address)?);

    let chosen_id = address.get(Param::Subscription);
    let preselected = subscriptions
        .iter()
        .find(|one| subscriptions.len() == 1 || chosen_id == Some(one.id.as_str()));
    let choices = TargetChoices {
        subscriptions,
        preselected,
        forecasts: &Forecasts {
            totals,
            is_partial: uncounted_from.is_some(),
        },
        listener_count: None,
        is_one_source: true,
    };

    let confirmation = Confirmation {
        question: format!("Replay these events of {source}?"),
        consequence: consequence(address.get(Param::Search), false),
        facts,
        fields: html! {
            input type="hidden" name="first" value=(range.first);
            input type="hidden" name="last" value=(range.last);
            (target_fields(context, choices))
            @if let Some(sequence) = uncounted_from {
                p { "Counting stopped at event " (sequence) ". The replay also covers the rest." }
            }
            p.hint { "Keep the page open until all are queued." }
        },
        action: address.at(PATH),
        back: address.path(),
        button: Some("Replay events".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}

fn range_fact(address: &ListAddress, range: EventRange) -> Markup {
    let source = address.get(Param::Source).unwrap_or_default();
    html! { dt { "Range" } dd { (source) "/" (range.first) ".." (range.last) } }
}

fn controls(label: &str) -> Markup {
    html! {
        p { "Keep this page open until the end. Queued events are sent even if you stop." }
        p data-notice role="status" {}
        div.buttons { button.primary { (label) } }
    }
}

/// Reads the choices in the form of the plan.
fn begin(form: &Pairs) -> Result<Progress, Error> {
    let number = |name| {
        let number = form.number(name, 1, i64::MAX)?;
        number.ok_or(Error::invalid_field(name, "is required"))
    };
    let range = EventRange {
        first: number("first")?,
        last: number("last")?,
    };
    let push = match form.text("to")? {
        Some(word) if word == "all" => PushTargets::All,
        Some(id) => PushTargets::Only(vec![id.into()]),
        None => return Err(Error::invalid("choose a subscription")),
    };

    Ok(Progress {
        range,
        push,
        ignore_filter: form.flag("ignore_filter"),
        next_sequence: range.first,
        cursor: None,
        totals: ReplayTotals::default(),
        earlier: ResultCounts::default(),
        latest: Vec::new(),
        has_stopped: false,
    })
}

async fn read_latest(context: &RequestContext, progress: &Progress) -> Result<Results, Error> {
    let source = search_request(&context.query)?.source;

    let mut latest = Results::default();
    for queued in &progress.latest {
        latest.read_more(context, &source, queued).await?;
    }
    Ok(latest)
}

/// Queues the next batch if the results of the latest one allow it, and shows the progress.
pub(crate) async fn advance(context: RequestContext) -> Result<Response, Error> {
    let Some(mut progress) = paging::decode::<Progress>(context.query.get("progress"))? else {
        let progress = begin(&context.form()?)?;
        let latest = read_latest(&context, &progress).await?;
        return queue_batch(&context, progress, latest).await;
    };

    let latest = read_latest(&context, &progress).await?;
    if progress.cursor.is_none() || latest.waiting_for().is_some() {
        progress.has_stopped = false;
        return progress_page(&context, &progress, &latest, None).await;
    }
    if latest.mostly_fails() && !progress.has_stopped {
        progress.has_stopped = true;
        return progress_page(&context, &progress, &latest, None).await;
    }
    queue_batch(&context, progress, latest).await
}

async fn queue_batch(
    context: &RequestContext,
    mut progress: Progress,
    mut latest: Results,
) -> Result<Response, Error> {
    let request = BulkReplay {
        ranges: Some(vec![progress.range]),
        push: progress.push.clone(),
        ignore_filter: progress.ignore_filter,
        cursor: progress.cursor.take(),
        ..search_request(&context.query)?
    };

    let batch = next_batch(context, &request).await?;
    progress.totals.add(&batch.subscriptions);
    progress.next_sequence = batch.next_sequence;
    progress.cursor = batch.cursor;

    if batch.waiting_for.is_none() {
        progress.earlier = latest.added_to(progress.earlier);
        progress.has_stopped = false;
        progress.latest = batch
            .subscriptions
            .into_iter()
            .filter(|result| !result.queued.is_empty())
            .map(|result| QueuedEvents::new(result.id, &result.queued))
            .collect();
        latest = read_latest(context, &progress).await?;
    }
    progress_page(context, &progress, &latest, batch.waiting_for).await
}

/// The subscriptions that get the events.
async fn recipients(
    context: &RequestContext,
    progress: &Progress,
) -> Result<Vec<Subscription>, Error> {
    let source = search_request(&context.query)?.source;
    let mut subscriptions = visible(context, Some(&source)).await?;
    if let PushTargets::Only(ids) = &progress.push {
        subscriptions.retain(|subscription| ids.contains(&subscription.id));
        // Somebody else's link must not hide a recipient.
        if subscriptions.len() != ids.len() {
            return Err(Error::NotFound("subscription"));
        }
    }

    Ok(subscriptions)
}

/// Names the subscriptions that get the events, and says which of them send nothing now.
fn recipient_facts(subscriptions: &[Subscription], progress: &Progress) -> Markup {
    html! { @for subscription in subscriptions {
        dt { "To" }
        dd {
            a href={ "/push/" (subscription.id) } target="_blank" { (subscription.settings.name) }
            @if progress.ignore_filter { ", ignoring its filter" }
            @if subscription.state != SubscriptionState::Active { ", when it is resumed" }
        }
    } }
}

async fn progress_page(
    context: &RequestContext,
    progress: &Progress,
    latest: &Results,
    busy: Option<BusySubscription>,
) -> Result<Response, Error> {
    let recipients = recipients(context, progress).await?;

    // The range in `progress` has replaced the period.
    let address = ListAddress::filters_of(&context.query)
        .without(&Param::PERIOD)
        .without(&[Param::Cause]);
    let action = format!(
        "{PATH}?{}",
        address
            .query()
            .with("progress", Some(&paging::encode(progress)))
    );

    let range = progress.range;
    let handled = progress.next_sequence.saturating_sub(range.first);
    let total = range.last.saturating_sub(range.first).saturating_add(1);
    let has_more = progress.cursor.is_some();

    // After the user has chosen to continue, a busy subscription is the only reason to wait.
    let shows_failure = progress.has_stopped && busy.is_none();
    let busy = busy.or_else(|| latest.waiting_for());
    let busy = busy.as_ref();
    let is_stopped = busy.is_some_and(|busy| busy.state != SubscriptionState::Active);
    let is_running = has_more || busy.is_some();

    let content = html! {
        form.card.narrow id="batches" method="post" action=(action)
            data-continues[is_running && !is_stopped && !shows_failure]
            data-only-reads[is_running && !has_more]
            data-pending=[busy.map(BusySubscription::pending)]
        {
            dl.facts {
                (range_fact(&address, range))
                (search_facts(&address)?)
                (recipient_facts(&recipients, progress))
            }
            (outcome_card(progress, latest, &recipients))
            @if has_more {
                progress value=(handled) max=(total) aria-label="Progress" {}
                p {
                    "Queued so far: " (totals_text(&progress.totals))
                    " The next event is " (progress.next_sequence) "."
                }
                @if shows_failure { p.note.wait role="status" {
                    "Stopped, because most of the last batch failed. Repair the receiver, retry \
                     those deliveries, and then continue."
                } }
                (csrf(&context.caller))
                (controls("Continue"))
            } @else if is_running {
                p { "Queued " (totals_text(&progress.totals)) " You can leave this page." }
                (csrf(&context.caller))
                p data-notice role="status" {}
                div.buttons { button { "Refresh" } }
            } @else {
                p { "Queued " (totals_text(&progress.totals)) }
                div.buttons { a.button href=(address.path()) { "Show events" } }
            }
            @if let Some(busy) = busy { p {
                "Waiting: " (busy) "." @if is_stopped { " Resume it, then continue." }
            } }
        }
    };
    Ok(page(context, content))
}
