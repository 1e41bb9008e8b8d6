//! Replays any number of events to push subscriptions, one batch per request (ADR 48).

use super::plan::{self, ReplayPlan};
use super::{Args, ReplayScope};
use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::delivery::{is_stopped, resume};
use crate::output::{Hint, Screen, done, hooksctl, note, printable, quoted, step, with_commands};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_inspector_api::bulk_replay::{
    BulkReplay, BusySubscription, EventRange, ReplayBatch, ReplayTotals,
};
use hooks_inspector_api::events::{PushTargets, ReplayResult};
use std::time::{Duration, Instant};

/// The shortest and the longest pause before asking again for a batch.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// When a wait is first reported, and how often after that.
const FIRST_NOTICE: Duration = Duration::from_secs(10);
const NOTICE_INTERVAL: Duration = Duration::from_secs(60);
/// How long a subscription may send nothing. Probes find a repaired receiver within ten minutes.
const STALL_LIMIT: Duration = Duration::from_secs(15 * 60);

/// A planned replay. It does not include events that arrive after the plan was made.
pub struct Replay<'a> {
    inspector: &'a Inspector,
    args: &'a Args,
    request: BulkReplay,
    /// The numbers for which the inspector has not confirmed a batch.
    remaining: Ranges,
    totals: ReplayTotals,
}

impl<'a> Replay<'a> {
    /// Makes the plan with a dry run. Returns `None` if the events must be replayed one by one.
    pub async fn plan(
        inspector: &'a Inspector,
        args: &'a Args,
        scope: &ReplayScope,
        push: &PushTargets,
    ) -> Result<Option<(Self, ReplayPlan)>> {
        if args.listeners || args.provider_id.is_some() || scope.is_single() {
            return Ok(None);
        }

        let mut request = BulkReplay {
            source: args.selection.source.clone(),
            q: args.matching.filter.as_ref().map(ToString::to_string),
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
        };
        Ok(Some((replay, plan)))
    }

    /// Queues all batches. Prints a summary, or how to continue.
    pub async fn run(mut self, global: &Global, plan: &ReplayPlan) -> Result<()> {
        let screen = Screen::with_progress(global.json, plan.events.count());
        let result = unless_interrupted(self.queue_all(&screen)).await;
        screen.clear();

        let queued = plan::events(self.totals.queued.into());
        if result.is_err() && !self.remaining.is_empty() {
            // The inspector may have queued a batch whose response did not arrive.
            let text = format!(
                "Stopped with {queued} confirmed as queued. What is queued is still sent. \
                 Continue with"
            );
            note(&with_commands(&text, &[("", &self.continuation())]));
        }
        result?;

        if global.json {
            return Ok(());
        }

        let source = &self.request.source;
        let names = printable(&self.args.subscription.join(", "));
        done(&format!("{queued} of {source} queued for {names}"));
        plan::report_filtered_out(&self.totals);
        if let Some(text) = self.totals.left_alone() {
            note(&text);
        }

        let list = hooksctl!("deliveries list --source {}", quoted(source));
        note(&step("Check that they arrive", &list));
        Ok(())
    }

    async fn queue_all(&mut self, screen: &Screen) -> Result<()> {
        let mut wait = Wait::begin();
        loop {
            let batch = self.inspector.replay_batch(&self.request).await?;
            self.totals.add(&batch.subscriptions);
            self.remaining = within(&self.remaining, batch.next_sequence, i64::MAX);

            let queued = batch.events(|result| &result.queued).len();
            screen.advance(queued as u64);
            if screen.json && queued > 0 {
                screen.line(&serde_json::to_string(&json_result(&batch))?)?;
            }

            if batch.cursor.is_none() {
                return Ok(());
            }
            self.request.cursor = batch.cursor;

            match &batch.waiting_for {
                None => wait = Wait::begin(),
                Some(busy) if is_stopped(busy.state) => {
                    let resume = resume(&self.inspector.subscription(&busy.id).await?);
                    let text = with_commands(&printable(&busy.to_string()), &[("first", &resume)]);
                    return Err(CommandError::rejected(text).into());
                }
                Some(busy) => wait.pause(screen, busy).await?,
            }
        }
    }

    /// The command that replays the remaining events.
    fn continuation(&self) -> Hint {
        let mut words = vec![format!("replay {}/{}", self.request.source, self.remaining)];
        for name in &self.args.subscription {
            words.push(format!("--subscription {}", quoted(name)));
        }
        if let Some(filter) = &self.request.q {
            words.push(format!("--where {}", quoted(filter)));
        }
        if self.request.ignore_filter {
            words.push("--ignore-filter".to_owned());
        }
        if self.args.yes {
            words.push("--yes".to_owned());
        }
        Hint::new(&words.join(" "))
    }
}

/// The wait until a busy subscription has room for the next batch.
struct Wait {
    began_at: Instant,
    /// How long after `began_at` the wait is reported next.
    next_notice: Duration,
    /// When `pending` last fell.
    progressed_at: Instant,
    /// The subscription's backlog in the previous response.
    pending: i64,
}

impl Wait {
    fn begin() -> Self {
        let now = Instant::now();
        Self {
            began_at: now,
            next_notice: FIRST_NOTICE,
            progressed_at: now,
            pending: 0,
        }
    }

    /// Sleeps until the next request. Explains a long wait, and fails if nothing is being sent.
    async fn pause(&mut self, screen: &Screen, busy: &BusySubscription) -> Result<()> {
        if busy.pending() < self.pending {
            self.progressed_at = Instant::now();
        }
        self.pending = busy.pending();

        let mut reason = printable(&busy.to_string());
        if self.progressed_at.elapsed() >= FIRST_NOTICE {
            let purpose = "check the receiver and the push-workers";
            reason = with_commands(&reason, &[(purpose, &hooksctl!("doctor"))]);
        }
        if self.progressed_at.elapsed() > STALL_LIMIT {
            return Err(CommandError::failed(format!("no progress: {reason}")).into());
        }

        let waited = self.began_at.elapsed();
        if waited > self.next_notice {
            screen.note(&format!("Waiting: {reason}"));
            self.next_notice = waited + NOTICE_INTERVAL;
        }

        // Short pauses keep a fast receiver busy. They grow, so that a long wait costs little.
        let pause = (waited / 10).clamp(MIN_PAUSE, MAX_PAUSE);
        tokio::time::sleep(pause).await;
        Ok(())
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
fn within(numbers: &Ranges, first: i64, last: i64) -> Ranges {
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
