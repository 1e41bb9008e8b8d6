//! Replays any number of events to subscriptions, one batch per request (ADR 48).

use super::plan::{self, ReplayPlan};
use super::results::{FINISHING, Results, nothing_sent, print_for_scripts};
use super::wait::Wait;
use super::{Args, ReplayScope, single};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::interrupt::GracefulStop;
use crate::output::delivery::{is_stopped, resume};
use crate::output::{Screen, hooksctl, note, printable, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, BulkReplay, EventRange, ReplayBatch, ReplayTotals, ReplayedEvents,
};
use hooks_inspector_api::events::{PushTargets, ReplayResult};

/// The most ranges in one request. They fill a batch, and fit into the inspector's 64 KiB.
const MAX_RANGES: usize = 2 * BATCH_EVENTS;

/// The requests of a replay, and how far they have got.
#[derive(Clone)]
struct Batches {
    request: BulkReplay,
    /// The numbers for which the inspector has not confirmed a batch.
    remaining: Ranges,
}

impl Batches {
    async fn next(&mut self, inspector: &Inspector, args: &Args) -> Result<ReplayBatch> {
        let ranges = self.remaining.iter().map(|range| EventRange {
            first: *range.start(),
            last: *range.end(),
        });
        self.request.ranges = Some(ranges.take(MAX_RANGES).collect());

        let mut batch = inspector.replay_batch(&self.request).await?;
        if args.treats_events_singly() {
            for result in &mut batch.subscriptions {
                single::add_pending(inspector, &self.request, result).await?;
            }
        }

        self.request.cursor = batch.cursor.clone();
        self.remaining = self.remaining.within(batch.next_sequence, batch.range.last);
        Ok(batch)
    }
}

/// A planned replay. It does not include events that arrive after the plan was made.
pub struct Replay<'a> {
    inspector: &'a Inspector,
    args: &'a Args,
    batches: Batches,
    has_one_recipient: bool,
    totals: ReplayTotals,
    results: Results,
}

impl<'a> Replay<'a> {
    /// Plans a replay whose batches apply the period, the search and the state.
    pub async fn of_search(
        inspector: &'a Inspector,
        args: &'a Args,
        scope: &ReplayScope,
        push: &PushTargets,
    ) -> Result<(Self, ReplayPlan)> {
        let mut request = BulkReplay {
            q: args.search_text(),
            subscription: args.state_subscription(push),
            state: args.state,
            ..request_for(args, push)
        };
        let remaining = match scope {
            ReplayScope::Events(events) => events.clone(),
            ReplayScope::Query(query) => {
                request.from = query.from;
                request.until = query.until;
                Ranges::from(1..=i64::MAX)
            }
        };
        Self::plan(inspector, args, Batches { request, remaining }).await
    }

    /// Plans a replay of events that are selected already.
    pub async fn of_events(
        inspector: &'a Inspector,
        args: &'a Args,
        events: &Ranges,
        push: &PushTargets,
    ) -> Result<(Self, ReplayPlan)> {
        let request = request_for(args, push);
        let remaining = events.clone();
        Self::plan(inspector, args, Batches { request, remaining }).await
    }

    /// Makes the plan with a dry run.
    async fn plan(
        inspector: &'a Inspector,
        args: &'a Args,
        mut batches: Batches,
    ) -> Result<(Self, ReplayPlan)> {
        let mut dry_run = batches.clone();
        dry_run.request.dry_run = true;
        let mut batch = dry_run.next(inspector, args).await?;

        // The first response fixes the end of the replay.
        let EventRange { first, last } = batch.range;
        batches.remaining = batches.remaining.within(first, last);

        let mut plan = ReplayPlan::default();
        loop {
            plan.totals.add(&batch.subscriptions);
            for number in batch.events(|result| &result.queued) {
                plan.events.push(number..=number);
            }
            if dry_run.remaining.is_empty() {
                break;
            }
            batch = dry_run.next(inspector, args).await?;
        }

        let replay = Self {
            inspector,
            args,
            batches,
            has_one_recipient: batch.subscriptions.len() == 1,
            totals: ReplayTotals::default(),
            results: Results::default(),
        };
        Ok((replay, plan))
    }

    /// Queues all batches, and prints how to continue if it stops. Returns the results so far.
    pub async fn run(mut self, global: &Global, plan: &ReplayPlan) -> Result<Results> {
        let screen = Screen::with_progress(global.json, plan.events.count());
        let result = self.queue_all(&screen).await;
        screen.clear();

        let queued = plan::events(self.totals.queued.into());
        let has_news = !global.json && self.totals.queued > 0;
        if has_news || result.is_err() || self.results.counts().has_failure() {
            let subject = format!(
                "{queued} of {} to {}",
                self.args.selection.source,
                self.args.names()
            );
            self.results.print(&subject, result.is_ok());
        }
        if result.is_err() && !self.batches.remaining.is_empty() {
            // The inspector may have queued a batch whose response did not arrive.
            let text = format!(
                "Stopped with {queued} confirmed as queued. What is queued is still sent. \
                 Continue with"
            );
            let continuation = self.args.continuation(&self.batches.remaining);
            note(&with_commands(&text, &[("", &continuation)]));
        }
        result?;

        if !global.json {
            plan::report_filtered_out(&self.totals);
            if let Some(text) = self.totals.left_alone() {
                note(&text);
            }
        }

        self.fail_if_refused()?;
        Ok(self.results)
    }

    /// Fails where the replay of each single event would fail, which keeps the exit codes of 1.0.0.
    fn fail_if_refused(&self) -> Result<(), CommandError> {
        if self.totals.queued > 0 || !self.args.treats_events_singly() {
            return Ok(());
        }
        if !self.args.listeners {
            return Err(nothing_sent());
        }

        if self.has_one_recipient && self.totals.filtered_out == 0 {
            return Err(CommandError::rejected(format!(
                "the events went to the listeners, but not to the subscription: check `{}`",
                hooksctl!("push list")
            )));
        }
        Ok(())
    }

    async fn queue_all(&mut self, screen: &Screen) -> Result<()> {
        let mut stop = GracefulStop::watch()?;
        let mut wait = Wait::begin();
        loop {
            let request = self.batches.next(self.inspector, self.args);
            let batch = stop.finish(request, || screen.note(FINISHING)).await?;
            let replayed = self.record(screen, &batch)?;

            let follow = self.results.follow(self.inspector, screen, &replayed);
            let mostly_fails = stop.abortable(follow).await?;
            if self.batches.remaining.is_empty() {
                return Ok(());
            }
            if mostly_fails {
                let message = "the replay has stopped, because most of a batch failed";
                return Err(CommandError::failed(message).into());
            }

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

        let mut replayed = Vec::new();
        for result in &batch.subscriptions {
            if !result.queued.is_empty() {
                self.results.expect(result.queued.len());
                replayed.push(ReplayedEvents {
                    source: self.args.selection.source.clone(),
                    subscription: result.id.clone(),
                    events: result.queued.clone(),
                });
            }
        }

        let queued = batch.events(|result| &result.queued).len();
        screen.advance(queued as u64);
        for line in json_lines(self.args, batch) {
            if screen.json {
                screen.line(&serde_json::to_string(&line)?)?;
            } else if self.args.treats_events_singly() {
                print_for_scripts(&line.deliveries)?;
            }
        }
        Ok(replayed)
    }
}

fn request_for(args: &Args, push: &PushTargets) -> BulkReplay {
    BulkReplay {
        source: args.selection.source.clone(),
        push: push.clone(),
        ignore_filter: args.ignore_filter,
        ..BulkReplay::default()
    }
}

/// What `--json` prints for a batch.
fn json_lines(args: &Args, batch: &ReplayBatch) -> Vec<ReplayResult> {
    let mut events = batch.events(|result| &result.queued);
    if !args.treats_events_singly() {
        if events.is_empty() {
            return Vec::new();
        }
        return vec![json_line(args, batch, |_| true)];
    }

    events.extend(batch.events(|result| &result.open));
    events.extend(batch.events(|result| &result.not_reached));
    if args.listeners {
        events.extend(batch.events(|result| &result.filtered_out));
    }
    events
        .iter()
        .map(|event| json_line(args, batch, |number| number == event))
        .collect()
}

/// Those events of a batch that `includes` accepts, in the form that a single replay has.
fn json_line(args: &Args, batch: &ReplayBatch, includes: impl Fn(&i64) -> bool) -> ReplayResult {
    let has_any = |events: &[i64]| events.iter().any(&includes);
    let mut line = ReplayResult {
        listeners: args.listeners,
        ..ReplayResult::default()
    };

    for result in &batch.subscriptions {
        for (number, delivery) in result.queued.iter().zip(&result.deliveries) {
            if includes(number) {
                line.deliveries.push(delivery.clone());
            }
        }
        line.ignored_filter |= has_any(&result.ignored_filter);

        if has_any(&result.queued) {
            line.recipients.push(result.id.clone());
        }
        if has_any(&result.filtered_out) {
            line.filtered_out.push(result.id.clone());
        }
        if has_any(&result.open) || has_any(&result.not_reached) {
            line.in_flight.push(result.id.clone());
        }
    }
    line
}
