//! The page before a replay, which counts what each subscription would get and asks who should
//! receive the events.

use super::PATH;
use super::selection::{chosen_events, filter_facts, ranges_of, search_request};
use super::targets::{Forecasts, TargetChoices, consequence, target_fields};
use crate::console::list::filter::parse_filter;
use crate::events::bulk_replay::next_batch;
use crate::events::listeners::may_replay;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::bulk::ACTION_ID;
use crate::push::api::subscriptions::visible;
use crate::sources::api::sources::visible_listeners;
use crate::ui::confirm::{self, Confirmation};
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::counted;
use hooks_core::Timestamp;
use hooks_inspector_api::bulk_replay::{BulkReplay, EventRange};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_api::push::Subscription;
use maud::html;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use uuid::Uuid;

/// How long one count of events may take. The page makes up to two, which must fit into a request's
/// time limit.
const COUNT_TIME: Duration = Duration::from_secs(8);

/// What each subscription of a source would get.
#[derive(Default)]
struct ReplayPlan {
    subscriptions: Vec<Subscription>,
    forecasts: Forecasts,
    /// What the subscriptions whose filter leaves out events would get if it were ignored.
    unfiltered: Forecasts,
    /// The sequences that the replay covers. They are fixed now, so that the replay leaves out
    /// events that arrive later.
    range: Option<EventRange>,
}

impl ReplayPlan {
    async fn make(context: &RequestContext, mut request: BulkReplay) -> Result<Self, Error> {
        let mut plan = Self {
            subscriptions: visible(context, Some(&request.source)).await?,
            ..Self::default()
        };
        if plan.subscriptions.is_empty() || !context.caller.is_operator() {
            return Ok(plan);
        }

        let (forecasts, range) = count(context, request.clone()).await?;
        plan.forecasts = forecasts;
        plan.range = Some(range);

        let filtering = plan.forecasts.filtering_subscriptions();
        if context.caller.is_admin() && !filtering.is_empty() {
            request.subscriptions = ReplayTargets::Only(filtering);
            request.ignore_filter = true;
            (plan.unfiltered, _) = count(context, request).await?;
        }
        Ok(plan)
    }

    /// The recipients that the form offers. It preselects the `preferred` subscription. Without a
    /// preference, it preselects the first subscription whose filter matches all the events.
    fn choices(&self, preferred: Option<&str>, listener_count: Option<usize>) -> TargetChoices<'_> {
        let preselected = self.subscriptions.iter().find(|subscription| {
            if let Some(id) = preferred {
                return subscription.id.as_str() == id;
            }
            let forecast = self.forecasts.totals.get(&subscription.id);
            forecast.is_some_and(|forecast| forecast.filtered_out == 0)
        });

        TargetChoices {
            subscriptions: &self.subscriptions,
            preselected,
            forecasts: &self.forecasts,
            unfiltered: &self.unfiltered,
            listener_count,
        }
    }
}

/// Counts the events of a request with dry runs, for at most [`COUNT_TIME`]. Also returns the
/// sequences that the request covers.
async fn count(
    context: &RequestContext,
    mut request: BulkReplay,
) -> Result<(Forecasts, EventRange), Error> {
    request.dry_run = true;
    let started_at = Instant::now();
    let mut forecasts = Forecasts::default();
    let mut first_range = None;

    loop {
        let batch = next_batch(context, &request).await?;
        let range = *first_range.get_or_insert(batch.range);
        forecasts.unjudged.extend(batch.unreadable);
        for result in batch.subscriptions {
            let totals = forecasts.totals.entry(result.id.clone());
            totals.or_default().add(&[result]);
        }

        if batch.cursor.is_none() {
            return Ok((forecasts, range));
        }
        if started_at.elapsed() > COUNT_TIME {
            forecasts.uncounted_from = Some(batch.next_sequence);
            return Ok((forecasts, range));
        }
        request.cursor = batch.cursor;
    }
}

/// Asks who should receive a single event. Unlike several events, it can also go to listeners. The
/// form posts to the event's own replay route.
pub(crate) async fn for_event(
    context: &RequestContext,
    source: &str,
    sequence: i64,
    preferred: Option<&str>,
) -> Result<Response, Error> {
    let request = BulkReplay {
        source: source.to_owned(),
        ranges: Some(ranges_of(vec![sequence])),
        ..BulkReplay::default()
    };
    let plan = ReplayPlan::make(context, request).await?;
    let listeners = visible_listeners(context, Some(source)).await?;

    let list = ListAddress::of(&context.query);
    let event = event_path(source, sequence, "");
    let confirmation = Confirmation {
        question: format!("Replay {source}/{sequence}?"),
        consequence: consequence(None, true),
        fields: target_fields(context, plan.choices(preferred, Some(listeners.len()))),
        action: list.at(&format!("{event}/replay")),
        back: list.at(&event),
        button: may_replay(context).then(|| "Replay event".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}

/// Asks who should receive the events that are ticked in the list. If none are ticked, the replay
/// covers all events that match the list's filters.
pub(super) async fn for_list(context: &RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let mut ticked = Vec::new();
    if context.query.has("id") || !address.is_filtered() {
        ticked = chosen_events(&context.query)?;
    }

    let visible_sources = context.caller.visible_sources();
    if !ticked
        .iter()
        .all(|(source, _)| visible_sources.covers(source))
    {
        return Err(Error::NotFound("event"));
    }
    if let Some(chosen) = address.get(Param::Source) {
        ticked.retain(|(source, _)| source == chosen);
    }

    // If the list is filtered by a subscription, preselect it, even when rows are ticked.
    let preferred = address
        .get(Param::Subscription)
        .or(address.get(Param::Recipient));
    if let [(source, sequence)] = &ticked[..] {
        return for_event(context, source, *sequence, preferred).await;
    }
    if !context.caller.is_operator() {
        return Err(Error::Forbidden(
            "listeners get single events only, and replaying to subscriptions requires an operator \
             or an administrator",
        ));
    }

    let sources = if context.query.has("id") {
        ticked.iter().map(|(source, _)| source.clone()).collect()
    } else {
        sources_with_subscriptions(context, &address).await?
    };
    match &Vec::from_iter(sources)[..] {
        [] => Err(no_subscription()),
        [source] => {
            let sequences = ticked.iter().map(|(_, sequence)| *sequence).collect();
            for_source(context, source, sequences, preferred).await
        }
        sources => Ok(choose_source(context, sources)),
    }
}

fn no_subscription() -> Error {
    Error::invalid("no subscription can get these events, and listeners get single events only")
}

/// The sources that match the list's filters and have a subscription to replay to.
async fn sources_with_subscriptions(
    context: &RequestContext,
    address: &ListAddress,
) -> Result<BTreeSet<String>, Error> {
    let filter = parse_filter(context, address, 0)?;
    let chosen_id = filter.subscription.as_ref();

    let mut subscriptions = visible(context, filter.source.as_deref()).await?;
    subscriptions.retain(|one| chosen_id.is_none_or(|id| *id == one.id));
    subscriptions.retain(|one| filter.covers(&one.source));
    Ok(subscriptions.into_iter().map(|one| one.source).collect())
}

fn choose_source(context: &RequestContext, sources: &[String]) -> Response {
    let path_for = |source: &str| {
        let query = context.query.with(Param::Source.name(), Some(source));
        with_query(PATH, query)
    };

    let confirmation = Confirmation {
        question: "Replay the events of which source?".to_owned(),
        consequence: html! { "A replay covers one source at a time." },
        fields: html! { @for source in sources {
            (confirm::link(&path_for(source), source, "button large"))
        } },
        action: PATH.to_owned(),
        back: ListAddress::of(&context.query).path(),
        ..Confirmation::default()
    };
    confirmation.respond(context)
}

/// Asks who should receive the `ticked` events of one source. If `ticked` is empty, the replay
/// covers all of its events that match the list's filters.
async fn for_source(
    context: &RequestContext,
    source: &str,
    ticked: Vec<i64>,
    preferred: Option<&str>,
) -> Result<Response, Error> {
    let list = ListAddress::filters_of(&context.query);
    let address = list.with(Param::Source, source);

    let mut request = search_request(&address)?;
    request.from = address.period_start()?.map(Timestamp);
    request.until = address.period_end()?.map(Timestamp);
    let mut question = format!("Replay these events of {source}?");
    if !ticked.is_empty() {
        request.ranges = Some(ranges_of(ticked.clone()));
        question = format!(
            "Replay {} of {source}?",
            counted(ticked.len() as i64, "event")
        );
    }

    let plan = ReplayPlan::make(context, request).await?;
    let range = plan.range.ok_or_else(no_subscription)?;
    if plan.forecasts.has_no_events() {
        let unjudged = plan.forecasts.unjudged.describe();
        let message = unjudged.as_deref().unwrap_or("no events match this search");
        return Err(Error::invalid(message));
    }

    let mut facts = filter_facts(&address)?;
    let names: Vec<String> = ticked
        .iter()
        .map(|number| format!("{source}/{number}"))
        .collect();
    if !names.is_empty() {
        facts.push(("Events", html! { (names.join(", ")) }));
    }

    let confirmation = Confirmation {
        question,
        consequence: consequence(address.get(Param::Search), false),
        facts,
        fields: html! {
            input type="hidden" name=(ACTION_ID) value=(Uuid::new_v4());
            input type="hidden" name="first" value=(range.first);
            input type="hidden" name="last" value=(range.last);
            @for name in &names { input type="hidden" name="id" value=(name); }
            (target_fields(context, plan.choices(preferred, None)))
            @if let Some(text) = plan.forecasts.unjudged.describe() { p { (text) } }
            @if let Some(sequence) = plan.forecasts.uncounted_from {
                p { "Counting stopped at event " (sequence) ". The replay also covers the rest." }
            }
        },
        action: address.at(PATH),
        back: list.path(),
        button: Some("Replay events".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}
