//! `hooksctl replay --to`: fetches stored events from the relay, and sends them to a URL from this
//! machine.

use super::plan::ReplayPlan;
use super::{Args, ReplayScope};
use crate::args::Global;
use crate::client::stream::Message;
use crate::client::{Endpoint, StoredEvents};
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::forwarding::suggestion::FreshSignature;
use crate::forwarding::{AttemptPrinter, RetryingSender, SendOutcome};
use crate::interrupt::unless_interrupted;
use crate::output::{Screen, note_unjudged};
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_core::api::Unjudged;
use hooks_filter::{Ambiguity, Filter};
use hooks_subscribe_api::ListQuery;

pub(crate) async fn run(
    global: &Global,
    args: &Args,
    to: &str,
    mut scope: ReplayScope,
) -> Result<()> {
    let source = &args.selection.source;
    let endpoint = global.subscribe()?;
    let forwarder = args.sending.forwarder(&endpoint, to, source).await?;
    let filter = args.matching.filter.as_ref();

    if args.dry_run || !scope.is_single() || filter.is_some() {
        let plan = plan(&endpoint, source, &scope, filter).await?;
        if plan.events.is_empty() && !args.dry_run {
            return Err(CommandError::not_found(scope.empty_message(source, filter)).into());
        }
        if args.dry_run {
            return plan.print(global, args);
        }

        plan.confirm(global, args, &scope)?;
        scope = ReplayScope::Events(plan.events);
    }

    let screen = match &scope {
        ReplayScope::Events(events) if events.count() > 1 => {
            Screen::with_progress(global.json, events.count())
        }
        _ => Screen::plain(global.json),
    };
    let options = args
        .sending
        .replay_options(global, source, forwarder.target(), filter)
        .await;
    let report = AttemptPrinter::new(screen, source, options);
    let mut replay = UrlReplay {
        endpoint,
        sender: RetryingSender {
            forwarder,
            report,
            rule: args.sending.rule(),
        },
        exit_on_error: args.exit_on_error,
        delivered: 0,
        cancelled: 0,
        not_accepted: Ranges::default(),
        unfinished_from: None,
        signature: None,
    };

    let result = unless_interrupted(replay.send_all(source, &scope, filter)).await;
    let is_complete = replay.not_accepted.is_empty();
    let on_terminal = replay.sender.report.is_on_terminal();
    replay.print_summary(source, &scope);

    match result {
        // The line that was printed for the attempt already shows this error.
        Err(error) if on_terminal && error.is_exit(Exit::Unreachable) => {
            Err(CommandError::silent(Exit::Unreachable).into())
        }
        Ok(()) if !is_complete => Err(CommandError::silent(Exit::Failure).into()),
        result => result,
    }
}

/// Lists the stored events that the replay would send. Fails if one matches only because it lacks a
/// negated field.
async fn plan(
    endpoint: &Endpoint,
    source: &str,
    scope: &ReplayScope,
    filter: Option<&Filter>,
) -> Result<ReplayPlan> {
    let (events, unjudged) = matching(endpoint, source, scope, filter).await?;
    note_unjudged(&unjudged);

    if let Some(ambiguity) = filter.and_then(Ambiguity::of_filter) {
        let found = ReplayScope::Events(events.clone());
        let (narrow, _) = matching(endpoint, source, &found, Some(ambiguity.narrow())).await?;

        let mut narrow = narrow.numbers();
        if let Some(lacking) = events
            .numbers()
            .find(|number| narrow.next() != Some(*number))
        {
            let refusal = ambiguity.refusal(format!("{source}/{lacking}"));
            return Err(CommandError::usage(refusal).into());
        }
    }

    Ok(ReplayPlan {
        events,
        ..ReplayPlan::default()
    })
}

/// The numbers of the events that match, and the events on which the filter can't decide.
async fn matching(
    endpoint: &Endpoint,
    source: &str,
    scope: &ReplayScope,
    filter: Option<&Filter>,
) -> Result<(Ranges, Unjudged)> {
    let mut events = Ranges::default();
    let mut unjudged = Unjudged::default();
    for query in scope.queries(filter) {
        let mut pages = endpoint.event_pages(source, &query)?;
        while let Some(page) = pages.next().await? {
            for event in page {
                events.push(event.sequence..=event.sequence);
            }
        }
        unjudged.extend(pages.unjudged);
    }
    Ok((events, unjudged))
}

/// A replay to a URL that is in progress.
struct UrlReplay {
    endpoint: Endpoint,
    sender: RetryingSender,
    exit_on_error: bool,
    delivered: u64,
    cancelled: u64,
    not_accepted: Ranges,
    /// Where to continue if the replay stops now. `None` before the first event and after the last.
    unfinished_from: Option<i64>,
    /// How the suggested `replay` command should sign, if an undelivered event may need a fresh
    /// signature.
    signature: Option<FreshSignature>,
}

impl UrlReplay {
    async fn send_all(
        &mut self,
        source: &str,
        scope: &ReplayScope,
        filter: Option<&Filter>,
    ) -> Result<()> {
        let mut has_events = false;
        for query in scope.queries(filter) {
            has_events |= self.send_matching(source, &query).await?;
        }
        self.unfinished_from = None;

        if has_events {
            return Ok(());
        }

        if let ReplayScope::Events(events) = scope
            && events.count() == 1
            && let Some(range) = events.iter().next()
            && self.endpoint.is_erased(source, *range.start()).await?
        {
            return Err(CommandError::erased(format!("event {source}/{events} was erased")).into());
        }
        Err(CommandError::not_found(scope.empty_message(source, filter)).into())
    }

    /// Sends every event that matches the query. Returns false if there are none.
    async fn send_matching(&mut self, source: &str, query: &ListQuery) -> Result<bool> {
        let endpoint = self.endpoint.clone();
        let mut events = StoredEvents::new(&endpoint, source, query);
        let mut has_events = false;
        while let Some(message) = events.next().await? {
            self.send(&message).await?;
            has_events = true;
        }
        Ok(has_events)
    }

    /// Sends one event, with the retries that the rule allows.
    async fn send(&mut self, message: &Message) -> Result<()> {
        let sequence = message.sequence;
        let event = format!("{}/{sequence}", message.source);
        self.unfinished_from = Some(sequence);
        let body = self.endpoint.body(message).await?;

        let is_replay = true;
        let (attempt, outcome) = self.sender.send(message, &body, is_replay).await?;
        let has_failed = matches!(
            outcome,
            SendOutcome::NotAccepted | SendOutcome::Unreachable(_)
        );
        if has_failed && self.signature.is_none() {
            self.signature = FreshSignature::for_failed_attempt(&attempt, message);
        }

        match outcome {
            SendOutcome::Delivered => self.delivered += 1,
            SendOutcome::Cancelled => self.cancelled += 1,
            SendOutcome::NotAccepted => self.not_accepted.push(sequence..=sequence),
            SendOutcome::Unreachable(error) => return Err(error.into()),
        }

        self.sender.report.screen.advance(1);
        if has_failed && self.exit_on_error {
            let stopped = format!("{event} was not accepted; stopped (--exit-on-error)");
            return Err(CommandError::failed(stopped).into());
        }
        self.unfinished_from = Some(sequence + 1);
        Ok(())
    }

    /// Prints the result, and the command that sends the remaining events.
    fn print_summary(self, source: &str, scope: &ReplayScope) {
        self.sender.report.screen.clear();

        let mut summary = format!("{} delivered", self.delivered);
        if self.cancelled > 0 {
            summary += &format!(", {} cancelled", self.cancelled);
        }
        if !self.not_accepted.is_empty() {
            summary += &format!(", not accepted: {source}/{}", self.not_accepted);
        }
        // On a terminal, the line of a single event already shows its result.
        let is_redundant = scope.is_single() && self.sender.report.is_on_terminal();
        if !is_redundant {
            self.sender.report.screen.note(&summary);
        }

        let mut remaining = self.not_accepted;
        if let Some(first) = self.unfinished_from
            && let ReplayScope::Events(events) = scope
        {
            for range in events.starting_at(first) {
                remaining.push(range);
            }
        }
        if !remaining.is_empty() {
            self.sender.report.suggest(&remaining, self.signature);
        }
    }
}
