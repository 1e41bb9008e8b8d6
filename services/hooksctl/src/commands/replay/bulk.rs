//! Replays any number of events to push subscriptions, one batch per request (ADR 48).

use super::plan::{self, ReplayPlan};
use super::results::{FINISHING, Results};
use super::wait::Wait;
use super::{Args, ReplayScope};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::interrupt::GracefulStop;
use crate::output::delivery::{is_stopped, resume};
use crate::output::{Screen, note, printable, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::bulk_replay::{
    BulkReplay, EventRange, ReplayBatch, ReplayTotals, ReplayedEvents,
};
use hooks_inspector_api::events::{PushTargets, ReplayResult};

/// A planned replay. It does not include events that arrive after the plan was made.
pub struct Replay<'a> {
    inspector: &'a Inspector,
    args: &'a Args,
    request: BulkReplay,
    /// The numbers for which the inspector has not confirmed a batch.
    remaining: Ranges,
    totals: ReplayTotals,
    results: Results,
}

impl<'a> Replay<'a> {
    /// Makes the plan with a dry run. Returns `None` if the events must be replayed one by one.
    pub async fn plan(
        inspector: &'a Inspector,
        args: &'a Args,
        scope: &ReplayScope,
        push: &PushTargets,
    ) -> Result<Option<(Self, ReplayPlan)>> {
        let is_named = scope.is_single() && !args.has_search();
        if args.listeners || args.provider_id.is_some() || is_named {
            return Ok(None);
        }

        let mut request = BulkReplay {
            source: args.selection.source.clone(),
            q: args.search_text(),
            subscription: args.state_subscription(push),
            state: args.state,
            push: push.clone(),
            ignore_filter: args.ignore_filter,
            ..BulkReplay::default()
        };
        let numbers = match scope {
            ReplayScope::Events(events) => events.clone(),
            ReplayScope::Query(query) => {
                request.from = query.from;
                request.until = query.until;
                Ranges::from(1..=i64::MAX)
            }
        };

        let mut dry_run = BulkReplay {
            ranges: Some(api_ranges(&numbers)),
            dry_run: true,
            ..request.clone()
        };
        let mut batch = inspector.replay_batch(&dry_run).await?;

        // The first response fixes the end of the replay.
        let remaining = within(&numbers, batch.range.first, batch.range.last);
        request.ranges = Some(api_ranges(&remaining));

        let mut plan = ReplayPlan::default();
        loop {
            plan.totals.add(&batch.subscriptions);
            for number in batch.events(|result| &result.queued) {
                plan.events.push(number..=number);
            }
            if batch.cursor.is_none() {
                break;
            }
            dry_run.cursor = batch.cursor;
            batch = inspector.replay_batch(&dry_run).await?;
        }

        let replay = Self {
            inspector,
            args,
            request,
            remaining,
            totals: ReplayTotals::default(),
            results: Results::default(),
        };
        Ok(Some((replay, plan)))
    }

    /// Queues all batches, and prints how to continue if it stops. Returns the results so far.
    pub async fn run(mut self, global: &Global, plan: &ReplayPlan) -> Result<Results> {
        let screen = Screen::with_progress(global.json, plan.events.count());
        let result = self.queue_all(&screen).await;
        screen.clear();

        let queued = plan::events(self.totals.queued.into());
        if !global.json || result.is_err() || self.results.counts().has_failure() {
            let subject = format!(
                "{queued} of {} to {}",
                self.request.source,
                self.args.names()
            );
            self.results.print(&subject, result.is_ok());
        }
        if result.is_err() && !self.remaining.is_empty() {
            // The inspector may have queued a batch whose response did not arrive.
            let text = format!(
                "Stopped with {queued} confirmed as queued. What is queued is still sent. \
                 Continue with"
            );
            let continuation = self.args.continuation(&self.remaining);
            note(&with_commands(&text, &[("", &continuation)]));
        }
        result?;

        if !global.json {
            plan::report_filtered_out(&self.totals);
            if let Some(text) = self.totals.left_alone() {
                note(&text);
            }
        }
        Ok(self.results)
    }

    async fn queue_all(&mut self, screen: &Screen) -> Result<()> {
        let mut stop = GracefulStop::watch()?;
        let mut wait = Wait::begin();
        loop {
            let request = self.inspector.replay_batch(&self.request);
            let batch = stop.finish(request, || screen.note(FINISHING)).await?;
            let replayed = self.record(screen, &batch)?;

            let follow = self.results.follow(self.inspector, screen, &replayed);
            let mostly_fails = stop.abortable(follow).await?;
            if batch.cursor.is_none() {
                return Ok(());
            }
            if mostly_fails {
                let message = "the replay has stopped, because most of a batch failed";
                return Err(CommandError::failed(message).into());
            }
            self.request.cursor = batch.cursor;

            match &batch.waiting_for {
                None => wait = Wait::begin(),
                Some(busy) if is_stopped(busy.state) => {
                    let resume = resume(&self.inspector.subscription(&busy.id).await?);
                    let text = with_commands(&printable(&busy.to_string()), &[("first", &resume)]);
                    return Err(CommandError::rejected(text).into());
                }
                Some(busy) => stop.abortable(wait.pause(screen, busy)).await?,
            }
        }
    }

    /// Counts and prints a batch. Returns the events that it has queued for each subscription.
    fn record(&mut self, screen: &Screen, batch: &ReplayBatch) -> Result<Vec<ReplayedEvents>> {
        self.totals.add(&batch.subscriptions);
        self.remaining = within(&self.remaining, batch.next_sequence, i64::MAX);

        let mut replayed = Vec::new();
        for result in &batch.subscriptions {
            if !result.queued.is_empty() {
                self.results.expect(result.queued.len());
                replayed.push(ReplayedEvents {
                    source: self.request.source.clone(),
                    subscription: result.id.clone(),
                    events: result.queued.clone(),
                });
            }
        }

        let queued = batch.events(|result| &result.queued).len();
        screen.advance(queued as u64);
        if screen.json && queued > 0 {
            screen.line(&serde_json::to_string(&json_result(batch))?)?;
        }
        Ok(replayed)
    }
}

/// A batch in the form that `--json` prints for a single event.
fn json_result(batch: &ReplayBatch) -> ReplayResult {
    let mut line = ReplayResult::default();
    for result in &batch.subscriptions {
        line.deliveries.extend_from_slice(&result.deliveries);
        line.ignored_filter |= !result.ignored_filter.is_empty();

        if !result.queued.is_empty() {
            line.recipients.push(result.id.clone());
        }
        if !result.filtered_out.is_empty() {
            line.filtered_out.push(result.id.clone());
        }
        if !result.open.is_empty() || !result.not_reached.is_empty() {
            line.in_flight.push(result.id.clone());
        }
    }
    line
}

/// The numbers from `first` to `last`.
pub fn within(numbers: &Ranges, first: i64, last: i64) -> Ranges {
    let mut kept = Ranges::default();
    for range in numbers.starting_at(first) {
        kept.push(*range.start()..=last.min(*range.end()));
    }
    kept
}

fn api_ranges(numbers: &Ranges) -> Vec<EventRange> {
    numbers
        .iter()
        .map(|range| EventRange {
            first: *range.start(),
            last: *range.end(),
        })
        .collect()
}
