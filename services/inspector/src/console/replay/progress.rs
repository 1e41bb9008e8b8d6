//! Queues the batches of a replay, and shows their results.
//!
//! The progress is kept in the URL, so the replay can continue after a reload. `replay.js` submits
//! the page's form once for each batch. A form that is sent again gets the same batch as before.

use super::PATH;
use super::selection::{chosen_events, filter_facts, ranges_of, search_request};
use super::targets::parse_subscriptions;
use crate::console::parts::queued_results::{OutcomeCard, QueuedEvents, QueuedResults};
use crate::events::bulk_replay::next_batch;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, paging};
use crate::push::api::bulk::action_id;
use crate::push::api::subscriptions::visible;
use crate::ui::layout::{csrf, detail};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::counted;
use hooks_inspector_api::bulk_replay::{
    BulkReplay, BusySubscription, EventRange, ReplayTotals, ResultCounts,
};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::SubscriptionState;
use maud::{Html, html};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The state of a running replay, which is encoded in the query parameter `progress`.
#[derive(Serialize, Deserialize)]
pub(super) struct ReplayProgress {
    action_id: Option<Uuid>,
    range: EventRange,
    /// The first and the last sequence of each range that has not been queued completely.
    remaining: Vec<(i64, i64)>,
    subscriptions: ReplayTargets,
    ignore_filter: bool,
    next_sequence: i64,
    /// Where the next batch continues. None before the first batch and after the last.
    cursor: Option<String>,
    totals: ReplayTotals,
    /// The results of all batches but the latest.
    earlier: ResultCounts,
    /// The events that the latest batch has queued, for each subscription.
    latest: Vec<QueuedEvents>,
    /// Whether the replay has stopped because most deliveries of the latest batch failed. The user
    /// can continue it.
    has_stopped: bool,
}

fn list_request(context: &RequestContext) -> Result<BulkReplay, Error> {
    search_request(&ListAddress::filters_of(&context.query))
}

pub(super) async fn show(
    context: &RequestContext,
    progress: &ReplayProgress,
) -> Result<Response, Error> {
    let latest = read_latest(context, progress).await?;
    progress_page(context, progress, &latest, None).await
}

/// The initial state of a replay, from the form on the confirmation page (`plan.rs`).
fn begin(form: &Pairs) -> Result<ReplayProgress, Error> {
    let number = |name| {
        let number = form.number(name, 1, i64::MAX)?;
        number.ok_or(Error::invalid_field(name, "is required"))
    };
    let ranges = if form.has("id") {
        let ticked = chosen_events(form)?.into_iter();
        ranges_of(ticked.map(|(_, sequence)| sequence).collect())
    } else {
        vec![EventRange {
            first: number("first")?,
            last: number("last")?,
        }]
    };
    let range = EventRange {
        first: ranges[0].first,
        last: ranges[ranges.len() - 1].last,
    };

    Ok(ReplayProgress {
        action_id: action_id(form)?,
        range,
        remaining: ranges
            .iter()
            .map(|range| (range.first, range.last))
            .collect(),
        subscriptions: parse_subscriptions(form)?,
        ignore_filter: form.flag("ignore_filter"),
        next_sequence: range.first,
        cursor: None,
        totals: ReplayTotals::default(),
        earlier: ResultCounts::default(),
        latest: Vec::new(),
        has_stopped: false,
    })
}

async fn read_latest(
    context: &RequestContext,
    progress: &ReplayProgress,
) -> Result<QueuedResults, Error> {
    let source = list_request(context)?.source;

    let mut latest = QueuedResults::default();
    for queued in &progress.latest {
        latest.read_more(context, &source, queued).await?;
    }
    Ok(latest)
}

/// Queues the next batch, and shows the progress. Nothing is queued while the latest batch waits
/// for its first attempts. If most of that batch has failed, the replay stops until the user
/// continues it.
pub(crate) async fn advance(context: RequestContext) -> Result<Response, Error> {
    let Some(mut progress) = paging::decode::<ReplayProgress>(context.query.get("progress"))?
    else {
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
    mut progress: ReplayProgress,
    mut latest: QueuedResults,
) -> Result<Response, Error> {
    let remaining = progress.remaining.iter();
    let ranges = remaining.map(|&(first, last)| EventRange { first, last });
    let request = BulkReplay {
        ranges: Some(ranges.collect()),
        subscriptions: progress.subscriptions.clone(),
        ignore_filter: progress.ignore_filter,
        cursor: progress.cursor.take(),
        action_id: progress.action_id,
        ..list_request(context)?
    };

    let batch = next_batch(context, &request).await?;
    progress.totals.add(&batch.subscriptions);
    progress.next_sequence = batch.next_sequence;
    progress.cursor = batch.cursor;
    progress
        .remaining
        .retain(|(_, last)| *last >= batch.next_sequence);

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
    progress: &ReplayProgress,
) -> Result<Vec<Subscription>, Error> {
    let source = list_request(context)?.source;
    let mut subscriptions = visible(context, Some(&source)).await?;
    if let ReplayTargets::Only(ids) = &progress.subscriptions {
        subscriptions.retain(|subscription| ids.contains(&subscription.id));
        // The ids come from the URL, which somebody else may have written. Fail rather than show a
        // page that leaves out one of the recipients.
        if subscriptions.len() != ids.len() {
            return Err(Error::NotFound("subscription"));
        }
    }

    Ok(subscriptions)
}

/// Names the subscriptions that get the events, and says which of them must be resumed first.
fn recipient_facts(subscriptions: &[Subscription], progress: &ReplayProgress) -> Html {
    html! { @for subscription in subscriptions {
        dt { "To" }
        dd {
            a href={ "/subscriptions/" (subscription.id) } target="_blank" {
                (subscription.settings.name)
            }
            @if progress.ignore_filter { ", ignoring its filter" }
            @if subscription.state != SubscriptionState::Active { ", when it is resumed" }
        }
    } }
}

async fn progress_page(
    context: &RequestContext,
    progress: &ReplayProgress,
    latest: &QueuedResults,
    busy: Option<BusySubscription>,
) -> Result<Response, Error> {
    let recipients = recipients(context, progress).await?;

    // The confirmation page has converted the time period into a range of sequences, so drop the
    // period.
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
    Ok(detail(
        context,
        ("Events", ListAddress::PATH),
        "Replay",
        content,
    ))
}

fn range_fact(address: &ListAddress, range: EventRange) -> Html {
    let source = address.get(Param::Source).unwrap_or_default();
    html! { dt { "Range" } dd { (source) "/" (range.first) ".." (range.last) } }
}

fn controls(label: &str) -> Html {
    html! {
        p { "Keep this page open until the end. Queued events are sent even if you stop." }
        p data-notice role="status" {}
        div.buttons { button.primary { (label) } }
    }
}

/// Describes the search that selected the events.
fn search_facts(address: &ListAddress) -> Result<Html, Error> {
    let facts = filter_facts(address)?;

    Ok(html! {
        @if let Some(text) = address.get(Param::Search) { dt { "Search" } dd { code { (text) } } }
        @for (name, value) in facts { dt { (name) } dd { (value) } }
    })
}

fn totals_text(totals: &ReplayTotals) -> Html {
    html! {
        (counted(i64::from(totals.queued), "event")) "."
        @if totals.filtered_out > 0 {
            " The filter leaves out " (totals.filtered_out) (totals.unreadable_remark()) "."
        }
        @if let Some(text) = totals.left_alone() { " " (text) }
    }
}

/// Shows the results of the whole replay, and links to the subscriptions that fail now.
fn outcome_card(
    progress: &ReplayProgress,
    latest: &QueuedResults,
    recipients: &[Subscription],
) -> Html {
    let names = recipients.iter().map(|one| one.settings.name.as_str());
    let remarks = html! {
        @for batch in &latest.batches {
            @if batch.counts.retrying > 0 || batch.counts.failed > 0 { p.hint {
                a.link href={ "/subscriptions/" (batch.id) } target="_blank" {
                    "See why " (batch.name) " fails, and retry"
                }
            } }
        }
        @if progress.totals.open > 0 && let Some(recipient) = recipients.first() { p.hint {
            "A replay leaves unfinished deliveries alone. To send them now, "
            a.link href=(ListAddress::of_source(&recipient.source).with_tab(Tab::Failures).path()) {
                "retry them"
            } "."
        } }
    };

    let card = OutcomeCard {
        tally: latest.tally(progress.earlier),
        recipients: names.collect(),
        failed_words: "failed",
        is_sending: latest.waiting_for().is_some(),
        is_partial: progress.cursor.is_some(),
        dismiss: None,
        end: html! {},
        remarks,
    };
    card.render()
}
