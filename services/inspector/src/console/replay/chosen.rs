//! Sends stored events again: one from its page, or several from the list.

use super::results::{PATH, results_path};
use super::targets::{Forecasts, TargetChoices, consequence, parse_targets, target_fields};
use crate::console::list::filter::parse_filter;
use crate::events::bulk_replay::replay_selection;
use crate::events::replay::{check_permissions, replay};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::visible;
use crate::sources;
use crate::ui::confirm::Confirmation;
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::phrases::counted;
use crate::ui::words::date_time;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, ReplayTotals, SubscriptionBatch, distinct_events,
};
use hooks_inspector_api::events::{PushTargets, ReplayTargets};
use hooks_inspector_api::quantity::noun;
use maud::{Markup, html};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// The most events that one request replays. Their names must fit into a form of 64 KiB.
const MAX_EVENTS: usize = BATCH_EVENTS;
/// How long the search for the events may take: a third of the time limit of a request.
pub(super) const SEARCH_TIME: Duration = Duration::from_secs(10);
/// How many events that search reads at a time.
const SEARCH_PAGE_EVENTS: usize = 100;

/// Replays one event, and returns to its page.
pub(crate) async fn single(context: RequestContext) -> Result<Response, Error> {
    let source = context.param("source");
    let sequence = context.sequence()?;
    let form = context.form()?;
    let result = replay(&context, source, sequence, &parse_targets(&form)?).await?;

    if result.is_filtered_out() && !context.caller.is_admin() {
        return Err(Error::invalid(
            "nothing was sent, because the filter excludes this event",
        ));
    }
    if result.is_filtered_out() {
        return Err(Error::invalid(
            "nothing was sent, because the filter excludes this event: choose another \
             subscription, or select \"Ignore its filter\"",
        ));
    }

    let list = ListAddress::of(&context.query);
    let query = list.query().with("done", Some("replayed"));
    Ok(Response::see_other(event_path(source, sequence, &query)))
}

/// Reads the source and the sequence in `orders/17`.
fn parse_event_name(name: &str) -> Option<(String, i64)> {
    let (source, number) = name.rsplit_once('/')?;
    let sequence = number.parse().ok()?;
    // PostgreSQL rejects text with NUL.
    if sequence <= 0 || source.contains('\0') {
        return None;
    }
    Some((source.to_owned(), sequence))
}

/// The source and the sequence of each event that was selected in the list.
pub fn chosen_events(pairs: &Pairs) -> Result<Vec<(String, i64)>, Error> {
    let ids: Vec<_> = pairs
        .all("id")
        .map(parse_event_name)
        .collect::<Option<_>>()
        .ok_or(Error::NotFound("event"))?;

    match ids.len() {
        0 => Err(Error::invalid("select at least one event")),
        1..=MAX_EVENTS => Ok(ids),
        _ => Err(Error::invalid(format!(
            "select at most {MAX_EVENTS} events"
        ))),
    }
}

/// The events that the list's search finds, oldest first. None if they are too many for one form,
/// or if the search takes too long.
async fn matching_events(context: &RequestContext) -> Result<Option<Vec<(String, i64)>>, Error> {
    let address = ListAddress::of(&context.query);
    let mut filter = parse_filter(context, &address, SEARCH_PAGE_EVENTS)?;
    filter.includes_skipped = false;
    let db = context.reader().await?;
    let started_at = Instant::now();
    let mut ids = Vec::new();

    loop {
        let page = crate::events::list(&db, &context.caller.visible_sources(), &filter).await?;
        let rows = page
            .rows
            .into_iter()
            .filter(|(row, _)| row.erased_at.is_none());
        ids.extend(rows.map(|(row, _)| (row.source, row.sequence)));
        if ids.len() > MAX_EVENTS {
            return Ok(None);
        }

        if page.next.is_none() {
            ids.reverse();
            return Ok(Some(ids));
        }
        if started_at.elapsed() > SEARCH_TIME {
            return Ok(None);
        }
        filter.below = page.next;
    }
}

/// Sends an operator on to the page for large replays.
fn replay_in_batches(context: &RequestContext) -> Result<Response, Error> {
    if !context.caller.is_operator() {
        return Err(Error::invalid(format!(
            "listeners get at most {MAX_EVENTS} events: choose a source or a shorter period"
        )));
    }

    let address = ListAddress::filters_of(&context.query);
    Ok(Response::see_other(address.at(PATH)))
}

/// Replays events to subscriptions, and returns the results for each source that has any.
async fn replay_to_subscriptions<'a>(
    context: &RequestContext,
    ids: &'a [(String, i64)],
    targets: &ReplayTargets,
) -> Result<BTreeMap<&'a str, Vec<SubscriptionBatch>>, Error> {
    check_permissions(context, targets)?;

    let mut by_source: BTreeMap<&str, BTreeSet<i64>> = BTreeMap::new();
    for (source, sequence) in ids {
        by_source.entry(source).or_default().insert(*sequence);
    }
    if targets.push == PushTargets::All {
        let subscriptions = visible(context, None).await?;
        by_source.retain(|source, _| subscriptions.iter().any(|one| one.source == *source));
    }

    let mut results = BTreeMap::new();
    for (source, sequences) in by_source {
        let sequences = Vec::from_iter(sequences);
        let batches = match replay_selection(context, source, &sequences, targets).await {
            // It was deleted after the events were selected.
            Err(Error::NotFound("source")) => continue,
            batches => batches?,
        };
        results.insert(source, batches);
    }
    Ok(results)
}

/// Replays the events as a dry run, and counts them for each subscription.
async fn forecasts(context: &RequestContext, ids: &[(String, i64)]) -> Result<Forecasts, Error> {
    let targets = ReplayTargets {
        push: PushTargets::All,
        dry_run: true,
        ..ReplayTargets::default()
    };
    let results = replay_to_subscriptions(context, ids, &targets).await?;

    let mut forecasts: HashMap<SubscriptionId, ReplayTotals> = HashMap::new();
    for mut result in results.into_values().flatten() {
        // The replay of a single event leaves nothing alone.
        if ids.iter().all(|id| *id == ids[0]) {
            result.queued.append(&mut result.open);
            result.queued.append(&mut result.not_reached);
        }
        let totals = forecasts.entry(result.id.clone()).or_default();
        totals.add(&[result]);
    }
    Ok(Forecasts {
        totals: forecasts,
        is_partial: false,
    })
}

/// Shows the plan for the chosen events or for a search, and asks who receives them. The form names
/// each event, so those that arrive later are not sent.
pub(crate) async fn plan(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let is_search = !context.query.has("id") && address.is_filtered();
    let ids = if is_search {
        match matching_events(&context).await? {
            Some(ids) => ids,
            None => return replay_in_batches(&context),
        }
    } else {
        chosen_events(&context.query)?
    };
    if ids.is_empty() {
        return Err(Error::invalid("no events match this search"));
    }

    let visible_sources = context.caller.visible_sources();
    if ids
        .iter()
        .any(|(source, _)| !visible_sources.covers(source))
    {
        return Err(Error::NotFound("event"));
    }

    let sources: BTreeSet<&str> = ids.iter().map(|(source, _)| source.as_str()).collect();
    let mut subscriptions = visible(&context, None).await?;
    subscriptions.retain(|subscription| sources.contains(subscription.source.as_str()));
    let mut listeners =
        sources::store::listeners::listeners(&*context.connection().await?, None).await?;
    listeners.retain(|listener| sources.contains(listener.source.as_str()));

    let forecasts = if context.caller.is_operator() {
        forecasts(&context, &ids).await?
    } else {
        Forecasts::default()
    };
    // A list that is filtered by a subscription names it, also for selected rows.
    let recipient = address
        .get(Param::Subscription)
        .or(address.get(Param::Recipient));
    let preselected = subscriptions.iter().find(|subscription| {
        if let Some(id) = recipient {
            return subscription.id.as_str() == id;
        }
        let forecast = forecasts.totals.get(&subscription.id);
        forecast.is_some_and(|forecast| forecast.filtered_out == 0)
    });
    let choices = TargetChoices {
        subscriptions: &subscriptions,
        preselected,
        forecasts: &forecasts,
        listener_count: Some(listeners.len()),
        is_one_source: sources.len() == 1,
    };

    let mut facts = filter_facts(&address)?;
    // No single subscription can be chosen, so no choice shows its forecast.
    if !choices.is_one_source && !forecasts.totals.is_empty() {
        let lines = html! { @for subscription in &subscriptions {
            div { (subscription.settings.name) ": " (forecasts.of(&subscription.id)) }
        } };
        facts.push(("Subscriptions", lines));
    }

    let total = ids.len() as i64;
    let events = counted(total, "event");
    let question = if choices.is_one_source {
        format!("Replay {events} of {}?", ids[0].0)
    } else {
        format!("Replay {events}?")
    };
    let names: Vec<_> = ids
        .iter()
        .map(|(source, sequence)| format!("{source}/{sequence}"))
        .collect();

    let confirmation = Confirmation {
        question,
        consequence: consequence(address.get(Param::Search), total == 1),
        facts,
        fields: html! {
            @for name in &names { input type="hidden" name="id" value=(name); }
            (target_fields(&context, choices))
            details.more open[!is_search] { summary { (events) } p { (names.join(", ")) } }
        },
        action: "/events/replay".to_owned(),
        back: address.path(),
        button: Some(format!("Replay {}", noun(total, "event"))),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

/// The type and the period that selected the events.
pub(super) fn filter_facts(address: &ListAddress) -> Result<Vec<(&'static str, Markup)>, Error> {
    let mut facts = Vec::new();
    if let Some(name) = address.get(Param::Type) {
        facts.push(("Type", html! { code { (name) } }));
    }
    if let Some(at) = address.period_start()? {
        facts.push(("Received since", date_time(at)));
    }
    if let Some(at) = address.period_end()? {
        facts.push(("Received before", date_time(at)));
    }
    Ok(facts)
}

/// Describes the search that selected the events.
pub(super) fn search_facts(address: &ListAddress) -> Result<Markup, Error> {
    let facts = filter_facts(address)?;

    Ok(html! {
        @if let Some(text) = address.get(Param::Search) { dt { "Search" } dd { code { (text) } } }
        @for (name, value) in facts { dt { (name) } dd { (value) } }
    })
}

pub(super) fn totals_text(totals: &ReplayTotals) -> Markup {
    html! {
        (counted(i64::from(totals.queued), "event")) "."
        @if totals.filtered_out > 0 { " The filter leaves out " (totals.filtered_out) "." }
        @if let Some(text) = totals.left_alone() { " " (text) }
    }
}

/// Replays the events that the form of [`plan`] names. Shows the results if they are of one
/// source and go to subscriptions, and otherwise returns to the list.
pub(crate) async fn many(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let mut ids = chosen_events(&form)?;
    let targets = parse_targets(&form)?;

    // The list has the newest event first, but each source's events must be sent oldest first.
    ids.sort();
    ids.dedup();

    if targets.listeners {
        let sent = replay_to_listeners(&context, &ids, &targets).await?;
        let notice = notice(ids.len(), sent, 0);
        return Ok(Response::see_other(with_query(ListAddress::PATH, notice)));
    }

    let results = match ids.as_slice() {
        [(source, sequence)] => {
            let results = replay_one(&context, source, *sequence, &targets).await?;
            BTreeMap::from([(source.as_str(), results)])
        }
        _ => replay_to_subscriptions(&context, &ids, &targets).await?,
    };

    let mut sent = 0;
    let mut filtered = 0;
    for results in results.values() {
        let queued = distinct_events(results, |result| &result.queued);
        let filtered_out = distinct_events(results, |result| &result.filtered_out);
        sent += queued.len();
        filtered += filtered_out.difference(&queued).count();
    }
    let notice = notice(ids.len(), sent, filtered);

    let source = ids[0].0.as_str();
    if ids.iter().all(|(other, _)| other == source)
        && let Some(results) = results.get(source)
        && let Some(path) = results_path(source, &targets, results)
    {
        return Ok(Response::see_other(format!("{path}&{notice}")));
    }
    Ok(Response::see_other(with_query(ListAddress::PATH, notice)))
}

/// The query that makes the next page say what became of the `selected` events.
fn notice(selected: usize, sent: usize, filtered: usize) -> String {
    let skipped = selected - sent - filtered;
    format!("done=replayed_events&n={sent}&filtered={filtered}&skipped={skipped}")
}

/// Sends events to the listeners one by one. Returns how many of them are still stored.
async fn replay_to_listeners(
    context: &RequestContext,
    ids: &[(String, i64)],
    targets: &ReplayTargets,
) -> Result<usize, Error> {
    let mut sent = 0;
    for (source, sequence) in ids {
        match replay(context, source, *sequence, targets).await {
            Ok(_) => sent += 1,
            Err(Error::NotFound(_) | Error::EventErased { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(sent)
}

/// Replays one event to subscriptions. Unlike a batch, this also makes a pending delivery due.
async fn replay_one(
    context: &RequestContext,
    source: &str,
    sequence: i64,
    targets: &ReplayTargets,
) -> Result<Vec<SubscriptionBatch>, Error> {
    let result = match replay(context, source, sequence, targets).await {
        // It is being sent already, or has expired since.
        Err(Error::Conflict { .. } | Error::NotFound(_) | Error::EventErased { .. }) => {
            return Ok(Vec::new());
        }
        result => result?,
    };

    let queued = result.recipients.into_iter().map(|id| SubscriptionBatch {
        queued: vec![sequence],
        ..SubscriptionBatch::empty(id)
    });
    let filtered_out = result.filtered_out.into_iter().map(|id| SubscriptionBatch {
        filtered_out: vec![sequence],
        ..SubscriptionBatch::empty(id)
    });
    Ok(queued.chain(filtered_out).collect())
}
