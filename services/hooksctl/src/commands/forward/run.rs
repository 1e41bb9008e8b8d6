//! The main loop of `forward`. It takes events from the stream, sends each to the *target* (the
//! receiver at `--to`) with retries, shows the results, and saves the cursor.

mod resend;

use super::cursor::{CursorFile, CursorWriter};
use super::erasures::ErasureCheck;
use super::keyboard::Keyboard;
use super::reporter::ResultReporter;
use super::unaccepted::UnacceptedEvents;
use crate::client::Endpoint;
use crate::client::stream::{
    CatchUp, Comment, Connected, Message, MissedEvents, ReaderOptions, SleepAwareInstant,
    StreamItem, StreamQueue, reconnect_delay,
};
use crate::error::{CommandError, Exit, ExitExt as _, is_erased};
use crate::forwarding::suggestion::FreshSignature;
use crate::forwarding::{Attempt, AttemptPrinter, AttemptResult, Forwarder, NextStep, RetryRule};
use crate::output::{Mark, counted, describe_unjudged, printable};
use crate::ranges::Ranges;
use anyhow::Result;
use bytes::Bytes;
use hooks_filter::Filter;
use hooks_push_api::settings::StartPosition;
use std::time::Duration;
use tokio::time::Instant;

/// How often to check whether an unreachable target is back.
const TARGET_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// After an outage of this length, waiting events may be too old for the target.
pub const LONG_OUTAGE: Duration = Duration::from_secs(60);

/// The time limit for looking up events in the relay. It is short, because a lookup can delay the
/// command's exit.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// How far a run has got, and what has happened to its events.
#[derive(Debug, Default)]
pub struct ForwardProgress {
    /// The sequence of the last finished event, or `None` until the stream has connected.
    cursor: Option<i64>,
    /// Saves `cursor`, once there is one.
    cursor_writer: Option<CursorWriter>,
    /// The source's newest sequence when the stream last connected.
    newest: i64,
    delivered: u64,
    given_up: u64,
    cancelled: u64,
    unaccepted: UnacceptedEvents,
    /// What the status line says about an event that holds up the others. Empty if none does.
    activity: String,
    /// Sequences that the stream has left out, and that the user has not been told about yet. They
    /// can include events that didn't match the filter.
    skipped: Ranges,
    /// Whether the user was already told that the cursor cannot be saved.
    cursor_error_shown: bool,
    erasures: ErasureCheck,
    /// The last event that got a second round of attempts because a probe found the target down.
    /// It is kept here, so that a restart of the stream doesn't give that event a third round.
    retried_after_outage: Option<i64>,
}

impl ForwardProgress {
    /// Summarizes the finished events, such as `3 delivered, 1 given up`.
    fn counts(&self) -> String {
        let mut text = format!("{} delivered", self.delivered);
        if self.cancelled > 0 {
            text += &format!(", {} cancelled", self.cancelled);
        }
        if self.given_up > 0 {
            text += &format!(", {} given up", self.given_up);
        }
        text
    }
}

/// One run of `forward`.
pub struct ForwardRun {
    pub endpoint: Endpoint,
    pub forwarder: Forwarder,
    pub cursor: CursorFile,
    pub printer: AttemptPrinter,
    pub keyboard: Keyboard,
    /// Reports the results to the relay. It is `None` with `--no-report`.
    pub reporter: Option<ResultReporter>,
    pub source: String,
    /// Selects the events to forward. `None` selects all.
    pub filter: Option<Filter>,
    /// True if there is neither a stored cursor nor `--after`.
    pub is_first_run: bool,
    pub rule: RetryRule,
    pub exit_on_error: bool,
    pub progress: ForwardProgress,
    /// When the target became unreachable, if it currently is.
    pub unreachable_since: Option<SleepAwareInstant>,
    /// Whether the stream must restart after a long outage of the target, so that the server skips
    /// the events that have become stale.
    pub needs_restart: bool,
}

/// What happened to an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EventOutcome {
    Delivered,
    Cancelled,
    /// The event was given up, and `forward` continues with the next event.
    Skipped,
    Erased,
    /// The stream restarts, and sends the event again unless it has become stale.
    Postponed,
}

impl ForwardRun {
    /// Delivers the events of the stream. Returns only if an error ends the command.
    pub async fn follow(&mut self, start: StartPosition) -> Result<()> {
        self.draw_status();
        let catch_up = if self.forwarder.signs() {
            CatchUp::ListThenBackfill
        } else {
            CatchUp::Backfill
        };
        let options = ReaderOptions {
            endpoint: self.endpoint.clone(),
            source: self.source.clone(),
            filter: self.filter.clone(),
            catch_up,
            forward_target: self
                .reporter
                .as_ref()
                .map(|reporter| reporter.target.clone()),
        };
        let mut queue = StreamQueue::start(options, start);

        while let Some(item) = self.next_item(&mut queue).await? {
            match item {
                StreamItem::Connected(connected) => self.connected(connected).await,
                StreamItem::Message(message) => {
                    self.deliver(&message, &queue).await?;
                    if self.needs_restart {
                        self.needs_restart = false;
                        queue.restart(self.progress.cursor.unwrap_or(0));
                    }
                }
                StreamItem::Unreadable { sequence, reason } => {
                    self.unreadable(sequence, &reason)?
                }
                StreamItem::Comment(comment) => self.comment(&comment).await,
                StreamItem::Filtered { last } => self.move_cursor(last + 1, last),
                StreamItem::Unjudged {
                    sequence,
                    moves_cursor,
                    reason,
                } => {
                    let text = describe_unjudged(&self.source, sequence, reason);
                    self.printer.message(Mark::Warning, &text);
                    if moves_cursor {
                        self.move_cursor(sequence + 1, sequence);
                    }
                }
                StreamItem::Lost(why) if self.exit_on_error => {
                    return Err(CommandError::unreachable(why).into());
                }
                StreamItem::Lost(why) => self
                    .printer
                    .message(Mark::Warning, &format!("{why}; reconnecting")),
                StreamItem::Stopped(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Waits until the cursor is saved, and prints the summary, also after an interruption.
    pub async fn finish(&mut self) {
        if let Some(writer) = self.progress.cursor_writer.take()
            && let Some(error) = writer.finish().await
        {
            self.show_cursor_error(&error);
        }

        if let Some(reporter) = self.reporter.take() {
            reporter.finish().await;
        }

        self.report_gaps().await;
        self.printer.screen.clear();
        self.progress.unaccepted.suggest_all(&self.printer);

        let Some(cursor) = self.progress.cursor else {
            return;
        };
        let next = match self.cursor.read() {
            Ok(stored) if stored != Some(cursor) => {
                "The next run begins where this one did.".to_owned()
            }
            _ => format!("The next run continues after {}/{cursor}.", self.source),
        };
        self.printer
            .screen
            .note(&format!("{}. {next}", self.progress.counts()));
    }

    async fn connected(&mut self, connected: Connected) {
        let Connected { cursor, newest, .. } = connected;
        if let Some(reporter) = &mut self.reporter {
            reporter.wanted = connected.wanted_reports;
        }

        self.report_gaps().await;
        self.progress.newest = newest;

        let backlog = self.endpoint.count(&self.source, cursor, newest).await;
        let behind = match backlog {
            ..=0 => "waiting for events".to_owned(),
            count => format!("{} behind", counted(count, "event")),
        };

        if self.progress.cursor.is_none() {
            self.store_cursor(cursor);

            let earlier = self.earlier_events_hint(newest).await;
            let route = format!(
                "{} → {}",
                self.source,
                self.forwarder.target().display_url()
            );

            // On a terminal, the status line shows that the command is waiting.
            let state = if backlog <= 0 && self.printer.is_on_terminal() {
                None
            } else {
                Some(behind.as_str())
            };
            self.printer.begin(&route, state, earlier.as_deref());
        } else if connected.is_reconnect {
            self.printer
                .message(Mark::Good, &format!("connected again, {behind}"));
        }

        self.show_status("");
    }

    /// On the first run, says how to get the events that were stored earlier.
    async fn earlier_events_hint(&self, newest: i64) -> Option<String> {
        if !self.is_first_run || newest <= 0 {
            return None;
        }

        let before_oldest = match self
            .endpoint
            .stored_range(&self.source, &(1..=newest), None)
            .await
        {
            Ok(Some(range)) => range.start() - 1,
            Ok(None) | Err(_) => 0,
        };
        let count = self
            .endpoint
            .count(&self.source, before_oldest, newest)
            .await;
        Some(format!(
            "starting with new events; {}: --after 0",
            counted(count, "earlier one")
        ))
    }

    /// Handles what the server says about the stream, such as that it has left out events.
    async fn comment(&mut self, comment: &Comment) {
        match comment {
            Comment::Skipped(MissedEvents { last, .. }) => {
                let cursor = self.progress.cursor.unwrap_or(0);
                if cursor < *last {
                    self.progress.skipped.push(cursor + 1..=*last);
                    self.store_cursor(*last);
                }
                self.report_skipped().await;
            }
            Comment::Expired(MissedEvents { count, first, last }) => {
                let text = format!(
                    "retention deleted {} before they were delivered: {}/{}",
                    counted(*count as i64, "event"),
                    self.source,
                    Ranges::from(*first..=*last)
                );
                self.printer.message(Mark::Warning, &text);
                self.store_cursor(self.progress.cursor.unwrap_or(0).max(*last));
            }
            Comment::AheadOfLog => self.printer.message(
                Mark::Warning,
                "the cursor is ahead of the newest event: nothing comes until the log gets \
                 there. Was the database restored or set up anew? Start lower with --after",
            ),
            Comment::Keepalive => {}
        }
    }

    /// Reports gaps between the received events, in case the connection ended before the server
    /// could explain them. With a filter, gaps are ignored, because most are non-matching events.
    async fn report_gaps(&mut self) {
        if self.filter.is_some() {
            self.progress.skipped = Ranges::default();
        }
        self.report_skipped().await;
    }

    /// Reports the events that the server skipped because the target would reject them as too old.
    async fn report_skipped(&mut self) {
        let numbers = std::mem::take(&mut self.progress.skipped);
        let lookup = self.trim_to_events(&numbers);
        let events = match tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await {
            Ok(Ok(events)) => events,
            _ => numbers,
        };

        if !events.is_empty() {
            let text = format!(
                "{}/{events} left out, because the signature has expired",
                self.source
            );
            let signature = self.fresh_signature(&events).await;
            self.printer.message(Mark::Warning, &text);
            self.printer.suggest(&events, signature);
        }
    }

    /// Finds out how the suggested `replay` command must sign the skipped events. The stream has
    /// not sent them, so this fetches the first one. Returns `None` if `replay` needs no option,
    /// because it can renew the signature by itself.
    async fn fresh_signature(&mut self, events: &Ranges) -> Option<FreshSignature> {
        let first = events.iter().next().map_or(0, |range| *range.start());
        let lookup = self.endpoint.event(&self.source, first);
        let Ok(Ok((message, _))) = tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await else {
            return Some(FreshSignature::UnknownPreset);
        };

        if self.forwarder.renewal.is_some() {
            let download = self.endpoint.body(&message);
            if let Ok(Ok(body)) = tokio::time::timeout(LOOKUP_TIMEOUT, download).await
                && self.forwarder.can_renew(&message, &body).await
            {
                return None;
            }
        }
        Some(FreshSignature::for_event(&message))
    }

    /// Narrows each range to its first and last stored event. Not every sequence has an event,
    /// because retention deletes events and a failover skips numbers.
    async fn trim_to_events(&self, numbers: &Ranges) -> Result<Ranges> {
        let filter = self.filter.as_ref();
        let mut events = Ranges::default();

        for range in numbers.iter() {
            if let Some(range) = self
                .endpoint
                .stored_range(&self.source, range, filter)
                .await?
            {
                events.push(range);
            }
        }
        Ok(events)
    }

    /// Reports an event that cannot be read, and moves past it.
    fn unreadable(&mut self, sequence: Option<i64>, why: &str) -> Result<()> {
        let event = match sequence {
            Some(number) => format!("{}/{number}", self.source),
            None => "an event".to_owned(),
        };
        self.printer.message(
            Mark::Bad,
            &format!("{event} cannot be read and is left out: {}", printable(why)),
        );

        if self.exit_on_error {
            return Err(CommandError::failed(format!("{event} cannot be read")).into());
        }
        if let Some(sequence) = sequence {
            self.move_cursor(sequence, sequence);
        }
        Ok(())
    }

    /// Delivers one event, counts its outcome, and moves the cursor.
    async fn deliver(&mut self, message: &Message, queue: &StreamQueue) -> Result<()> {
        let result = match self.body(message).await {
            Ok(body) => self.attempts(message, &body, queue).await,
            Err(error) => Err(error),
        };
        let outcome = match result {
            Ok(outcome) => outcome,
            Err(error) if is_erased(&error) => EventOutcome::Erased,
            // The event itself is invalid: sending it again cannot help.
            Err(error) if error.is_exit(Exit::Failure) && !self.exit_on_error => {
                self.unreadable(
                    message.moves_cursor.then_some(message.sequence),
                    &error.to_string(),
                )?;
                self.progress.given_up += 1;
                EventOutcome::Skipped
            }
            Err(error) => return Err(error),
        };

        if outcome == EventOutcome::Postponed {
            return Ok(());
        }

        self.record(message.sequence, outcome);
        if message.moves_cursor {
            self.move_cursor(message.sequence, message.sequence);
        }
        self.show_status("");
        Ok(())
    }

    /// Counts an event that needs no further attempt, and stops offering it for `r`.
    fn record(&mut self, sequence: i64, outcome: EventOutcome) {
        match outcome {
            EventOutcome::Delivered => self.progress.delivered += 1,
            EventOutcome::Cancelled => self.progress.cancelled += 1,
            EventOutcome::Erased => {
                let text = format!("{}/{sequence} was erased and is left out", self.source);
                self.printer.message(Mark::Warning, &text);
            }
            EventOutcome::Skipped | EventOutcome::Postponed => return,
        }

        if self.progress.unaccepted.remove(sequence) {
            self.progress.given_up -= 1;
        }
    }

    /// Fetches the body, and retries until that works. Gives up if the event was deleted or the
    /// request is rejected.
    async fn body(&mut self, message: &Message) -> Result<Bytes> {
        let mut has_warned = false;
        loop {
            let error = match self.endpoint.body(message).await {
                Ok(body) => return Ok(body),
                Err(error) => error,
            };

            if is_erased(&error) {
                return Err(error);
            }
            if error.is_exit(Exit::NotFound) {
                return Err(CommandError::failed(error.to_string()).into());
            }
            if error.is_exit(Exit::Failure) || error.is_exit(Exit::Rejected) || self.exit_on_error {
                return Err(error);
            }

            if !has_warned {
                has_warned = true;
                self.printer
                    .message(Mark::Warning, &format!("{error}; trying again"));
            }
            tokio::time::sleep(reconnect_delay()).await;
        }
    }

    /// Sends an event until the retry rule says that it is finished.
    async fn attempts(
        &mut self,
        message: &Message,
        body: &Bytes,
        queue: &StreamQueue,
    ) -> Result<EventOutcome> {
        let is_replay = !message.moves_cursor;
        let rule = if is_replay {
            RetryRule::ONCE
        } else {
            self.rule
        };
        let mut started = Instant::now();
        let mut number = 1;
        let mut is_retry = false;

        loop {
            let erasures = &mut self.progress.erasures;
            if erasures.is_erased(&self.endpoint, message, is_retry).await {
                return Ok(EventOutcome::Erased);
            }

            let attempt_started = Instant::now();
            let attempt = self
                .forwarder
                .attempt(message, body, is_replay, number)
                .await?;
            let mut next = match rule.next(&attempt, started.elapsed()) {
                next @ (NextStep::Done | NextStep::Cancelled) => next,
                _ if self.exit_on_error => NextStep::Stop,
                next => next,
            };

            let probe_failed = next == NextStep::Skip && self.is_outage(message, &attempt).await;
            if probe_failed {
                self.progress.retried_after_outage = Some(message.sequence);
                self.unreachable_since = None;
                next = NextStep::Wait;
            }

            let is_known_outage = next == NextStep::Wait && self.unreachable_since.is_some();
            if !is_known_outage {
                self.report_attempt(message, body, &attempt, next)?;
            }

            match next {
                NextStep::Done => {
                    self.unreachable_since = None;
                    return Ok(EventOutcome::Delivered);
                }
                NextStep::Cancelled => return Ok(EventOutcome::Cancelled),
                NextStep::Skip => {
                    self.unreachable_since = None;
                    self.give_up(message, &attempt);
                    return Ok(EventOutcome::Skipped);
                }
                NextStep::Stop => return Err(stopped(message, &attempt)),
                NextStep::Retry(pause) => {
                    self.unreachable_since = None;
                    self.show_status(&format!(
                        "trying {}/{} again, {} waiting",
                        message.source,
                        message.sequence,
                        queue.waiting()
                    ));
                    if let Some(outcome) = self.pause(message, attempt_started + pause).await? {
                        return Ok(outcome);
                    }

                    number = number.saturating_add(1);
                    is_retry = true;
                }
                NextStep::Wait => {
                    let down_since = *self
                        .unreachable_since
                        .get_or_insert_with(SleepAwareInstant::now);
                    let sent_again = self.wait_for_target(message, queue, probe_failed).await?;

                    // An application that has just started often fails at first, so the outage must
                    // not use up the time for retries.
                    started = Instant::now();
                    if probe_failed {
                        number = 1;
                        is_retry = true;
                    }

                    if down_since.elapsed() > LONG_OUTAGE && !self.forwarder.signs() {
                        self.unreachable_since = None;
                        self.needs_restart = true;
                    }

                    if let Some(outcome) = sent_again {
                        self.unreachable_since = None;
                        return Ok(outcome);
                    }
                    if self.needs_restart && !is_replay {
                        return Ok(EventOutcome::Postponed);
                    }
                }
            }
        }
    }

    /// Prints an attempt in the terminal, and reports it to the relay for the console.
    fn report_attempt(
        &self,
        message: &Message,
        body: &Bytes,
        attempt: &Attempt,
        next: NextStep,
    ) -> Result<()> {
        self.printer.attempt(message, attempt, next)?;
        if let Some(reporter) = &self.reporter {
            reporter.add(message, body, attempt);
        }
        Ok(())
    }

    /// Probes the target before an event is given up. Returns true if the target is down, so that
    /// the event should wait for it instead.
    ///
    /// An event gets this chance only once, because the event itself may be what crashes the
    /// application. A replayed event never gets it, because replays are not retried.
    async fn is_outage(&mut self, message: &Message, attempt: &Attempt) -> bool {
        let is_replay = !message.moves_cursor;
        let has_had_chance = self.progress.retried_after_outage == Some(message.sequence);
        if is_replay || has_had_chance || !attempt.outcome.may_be_outage() {
            return false;
        }
        self.forwarder.is_down().await
    }

    /// Waits until the target accepts connections or, if `probe_failed`, until a probe succeeds.
    /// Returns the event's outcome if `r` finishes it first.
    async fn wait_for_target(
        &mut self,
        message: &Message,
        queue: &StreamQueue,
        probe_failed: bool,
    ) -> Result<Option<EventOutcome>> {
        self.show_status(&format!(
            "{} waiting for {}",
            queue.waiting() + 1,
            self.forwarder.target().describe_address()
        ));

        loop {
            let next_check = Instant::now() + TARGET_POLL_INTERVAL;
            if let Some(outcome) = self.pause(message, next_check).await? {
                return Ok(Some(outcome));
            }

            let is_up = if probe_failed {
                !self.forwarder.is_down().await
            } else {
                self.forwarder.reach().await
            };
            if is_up {
                return Ok(None);
            }
        }
    }

    /// Moves the cursor to `sequence`, and remembers the sequences between the old cursor and
    /// `next` as skipped. The cursor never moves back, although the server may report skipped
    /// events after newer messages.
    fn move_cursor(&mut self, next: i64, sequence: i64) {
        let cursor = self.progress.cursor.unwrap_or(0);
        if cursor >= sequence {
            return;
        }

        // Only events that existed when the stream connected can have been skipped.
        if cursor < self.progress.newest {
            self.progress.skipped.push(cursor + 1..=next - 1);
        }
        self.store_cursor(sequence);
    }

    fn store_cursor(&mut self, sequence: i64) {
        self.progress.cursor = Some(sequence);

        let writer = &mut self.progress.cursor_writer;
        match writer {
            Some(writer) => writer.save(sequence),
            None => *writer = Some(CursorWriter::start(self.cursor.clone(), sequence)),
        }

        if let Some(error) = writer.as_ref().and_then(CursorWriter::error) {
            self.show_cursor_error(&error);
        }
    }

    fn show_cursor_error(&mut self, error: &str) {
        if !self.progress.cursor_error_shown {
            self.progress.cursor_error_shown = true;
            let text = format!("{error}; the next run will send again what this one delivers");
            self.printer.message(Mark::Bad, &text);
        }
    }

    fn show_status(&mut self, activity: &str) {
        activity.clone_into(&mut self.progress.activity);
        self.draw_status();
    }

    fn draw_status(&self) {
        if self.progress.cursor.is_none() {
            self.printer.screen.status("connecting".to_owned());
            return;
        }

        let mut text = self.progress.counts();
        if !self.progress.activity.is_empty() {
            text += &format!(" · {}", self.progress.activity);
        } else if let Some(sequence) = self.progress.unaccepted.newest()
            && self.keyboard.is_available()
        {
            text += &format!(" · r + Enter sends {}/{sequence} again", self.source);
        }
        self.printer.screen.status(text);
    }
}

/// Returns the error with which `--exit-on-error` ends the command.
fn stopped(message: &Message, attempt: &Attempt) -> anyhow::Error {
    let what = if matches!(attempt.outcome, AttemptResult::Rejected(_))
        && let Some(status) = attempt.status()
    {
        format!("got status {status}")
    } else {
        "was not delivered".to_owned()
    };
    let why = match attempt.outcome.explanation() {
        Some(why) if !why.is_empty() => format!(": {why}"),
        _ => String::new(),
    };

    let event = format!("{}/{}", message.source, message.sequence);
    CommandError::failed(format!("{event} {what}{why}; stopped (--exit-on-error)")).into()
}
