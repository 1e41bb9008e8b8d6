//! Replays any number of events to subscriptions, one batch per request
//! (docs/design/delivery.md#bulk-replay).

use super::plan::{self, ReplayPlan};
use super::{Args, ReplayScope};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::interrupt::GracefulStop;
use crate::output::delivery::{is_stopped, resume};
use crate::output::{Screen, note, printable, with_commands};
use crate::ranges::Ranges;
use crate::results::{FirstAttemptResults, SubscriptionWait};
use anyhow::Result;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, BulkReplay, EventRange, ReplayBatch, ReplayTotals, ReplayedEvents,
};
use hooks_inspector_api::events::ReplayTargets;
use serde_json::json;
use uuid::Uuid;

/// What a user sees after Ctrl-C, while a request that queues events is in progress.
const FINISHING: &str = "Waiting for the open request. Press Ctrl-C again to quit now.";

/// The maximum number of ranges of event numbers in one request. That is enough to fill a batch,
/// and keeps the request within the inspector's limit of 64 KiB.
const MAX_RANGES: usize = 2 * BATCH_EVENTS;

/// Requests the batches of a replay one after another, and tracks which events remain.
#[derive(Clone)]
struct BatchRequests {
    request: BulkReplay,
    /// The event numbers that the inspector has not yet confirmed as processed.
    remaining: Ranges,
    /// Whether the inspector may have begun a batch that it has not confirmed.
    is_batch_open: bool,
}

impl BatchRequests {
    async fn next(&mut self, inspector: &Inspector) -> Result<ReplayBatch> {
        let ranges = self.remaining.iter().map(|range| EventRange {
            first: *range.start(),
            last: *range.end(),
        });
        self.request.ranges = Some(ranges.take(MAX_RANGES).collect());

        self.is_batch_open = true;
        let batch = inspector.replay_batch(&self.request).await?;
        self.is_batch_open = batch.subscriptions.is_empty() && batch.waiting_for.is_none();
        self.request.cursor = batch.cursor.clone();
        self.remaining = self.remaining.within(batch.next_sequence, batch.range.last);
        Ok(batch)
    }
}

/// A planned replay. It does not include events that arrive after the plan was made.
pub struct SubscriptionReplay<'a> {
    inspector: &'a Inspector,
    args: &'a Args,
    batches: BatchRequests,
    totals: ReplayTotals,
    results: FirstAttemptResults,
}

impl<'a> SubscriptionReplay<'a> {
    /// Plans the replay with a dry run. `numbers` are the candidate events, which the inspector
    /// narrows down by the period, the search and the state.
    pub async fn plan(
        inspector: &'a Inspector,
        args: &'a Args,
        scope: &ReplayScope,
        numbers: Ranges,
        subscriptions: &ReplayTargets,
    ) -> Result<(Self, ReplayPlan)> {
        let mut batches = BatchRequests {
            request: request(args, scope, subscriptions),
            remaining: numbers,
            is_batch_open: false,
        };

        let mut dry_run = batches.clone();
        dry_run.request.dry_run = true;
        let mut batch = dry_run.next(inspector).await?;

        // The first response determines the last event, so events that arrive later are left out.
        let EventRange { first, last } = batch.range;
        batches.remaining = batches.remaining.within(first, last);
        batches.request.action_id = Some(args.resume.unwrap_or_else(Uuid::new_v4));

        let mut plan = ReplayPlan::default();
        let mut unjudged = hooks_core::api::Unjudged::default();
        loop {
            unjudged.extend(batch.unreadable.clone());
            plan.totals.add(&batch.subscriptions);
            for result in &batch.subscriptions {
                plan.deliveries += result.queued.len() as u64;
                for &number in &result.open {
                    let unfinished = plan.unfinished.entry(result.id.clone()).or_default();
                    unfinished.push(number..=number);
                }
            }
            for number in batch.events(|result| &result.queued) {
                plan.events.push(number..=number);
            }
            if dry_run.remaining.is_empty() {
                break;
            }
            batch = dry_run.next(inspector).await?;
        }
        crate::output::note_unjudged(&unjudged);

        let replay = Self {
            inspector,
            args,
            batches,
            totals: ReplayTotals::default(),
            results: FirstAttemptResults::default(),
        };
        Ok((replay, plan))
    }

    /// Queues all batches and reports their results. If it stops, it prints how to continue.
    pub async fn run(mut self, global: &Global, plan: &ReplayPlan) -> Result<()> {
        let screen = Screen::with_progress(global.json, plan.deliveries);
        let result = self.queue_all(&screen).await;
        screen.clear();

        let queued = plan::describe_event_count(self.totals.queued.into());
        if !global.json {
            let source = &self.args.selection.source;
            let subject = format!("{queued} of {source} to {}", self.args.subscription_names());
            self.results
                .print(self.inspector, &subject, result.is_ok())
                .await;
        }
        self.report_omissions(global, &self.totals)?;

        if result.is_err() && !self.batches.remaining.is_empty() {
            let text = format!(
                "Stopped with {queued} confirmed as queued. What is queued is still sent. \
                 Continue with"
            );
            let action_id = self.batches.request.action_id;
            let resume = action_id.filter(|_| self.batches.is_batch_open);
            let continuation = self.args.continuation(&self.batches.remaining, resume);
            note(&with_commands(&text, &[("", &continuation)]));
        }
        result?;
        self.results.exit()
    }

    /// Reports that there is nothing to replay, because the events will be delivered anyway.
    pub fn report_nothing_to_replay(&self, global: &Global, plan: &ReplayPlan) -> Result<()> {
        if !global.json {
            note("Nothing to replay.");
        }
        self.report_omissions(global, &plan.totals)
    }

    /// Says which events were not sent. With `--json`, prints them together with the results.
    fn report_omissions(&self, global: &Global, totals: &ReplayTotals) -> Result<()> {
        if global.json {
            return self.results.print_json(json!({
                "filtered_out": totals.filtered_out,
                "unreadable": totals.unreadable,
                "ignored_filter": totals.ignored_filter,
                "open": totals.open,
                "not_reached": totals.not_reached,
            }));
        }

        if totals.filtered_out > 0 {
            let excluded = plan::describe_event_count(totals.filtered_out.into());
            let remark = totals.unreadable_remark();
            note(&format!(
                "A subscription's filter left out {excluded}{remark}."
            ));
        }
        if let Some(text) = totals.left_alone() {
            note(&text);
        }
        Ok(())
    }

    async fn queue_all(&mut self, screen: &Screen) -> Result<()> {
        let mut stop = GracefulStop::watch()?;
        let mut wait = SubscriptionWait::begin();
        loop {
            let request = self.batches.next(self.inspector);
            let batch = stop.finish(request, || screen.note(FINISHING)).await?;
            let replayed = self.record(&batch);

            let attempts = self
                .results
                .wait_for_attempts(self.inspector, screen, &replayed);
            let mostly_fails = stop.abortable(attempts).await?;
            if self.batches.remaining.is_empty() {
                return Ok(());
            }
            if mostly_fails {
                let message = "the replay has stopped, because most of a batch failed";
                return Err(CommandError::failed(message).into());
            }

            match &batch.waiting_for {
                None => wait = SubscriptionWait::begin(),
                Some(busy) if is_stopped(busy.state) => {
                    let resume = resume(&self.inspector.subscription(&busy.id).await?);
                    let text = with_commands(&printable(&busy.to_string()), &[("first", &resume)]);
                    return Err(CommandError::rejected(text).into());
                }
                Some(busy) => stop.abortable(wait.pause(screen, busy)).await?,
            }
        }
    }

    /// Counts a batch. Returns the events that it has queued for each subscription.
    fn record(&mut self, batch: &ReplayBatch) -> Vec<ReplayedEvents> {
        self.totals.add(&batch.subscriptions);

        let mut replayed = Vec::new();
        for result in &batch.subscriptions {
            if !result.queued.is_empty() {
                self.results.add_queued(result.queued.len() as i64);
                replayed.push(ReplayedEvents {
                    source: self.args.selection.source.clone(),
                    subscription: result.id.clone(),
                    events: result.queued.clone(),
                });
            }
        }
        replayed
    }
}

fn request(args: &Args, scope: &ReplayScope, subscriptions: &ReplayTargets) -> BulkReplay {
    let mut request = BulkReplay {
        source: args.selection.source.clone(),
        q: args.search_text(),
        words: args.words,
        state: args.state,
        subscriptions: subscriptions.clone(),
        ignore_filter: args.ignore_filter,
        ..BulkReplay::default()
    };

    if let ReplayScope::Query(query) = scope {
        request.from = query.from;
        request.until = query.until;
    }
    // Apply `--state` to the named subscription only. By default, it covers all subscriptions.
    if args.state.is_some()
        && let ReplayTargets::Only(ids) = subscriptions
    {
        request.subscription = ids.first().cloned();
    }
    request
}
