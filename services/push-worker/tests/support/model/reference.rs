//! What the documents promise, as a queue for each key. It knows no SQL.
//!
//! It is told every request, result and action, and is shown the stored states after each
//! transaction. Quotations are from `docs/concepts/ordering.md`, unless they name a source.

use super::books::Requests;
use super::story::{
    Action, Customer, Minutes, Order, PERIOD, RETRY_AFTER, Recovery, Response, SCHEDULE, Settings,
};
use hooks_inspector_api::report::EventOutcome;
use uuid::Uuid;

/// How many first attempts may pass a due retry. The worker's README gives retries half of the
/// window.
const MAX_PASSING: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    NothingIsLost,
    NothingIsStuck,
    Order,
    OrderInBulkRetry,
    OneRequestPerKey,
    LimitsHold,
    CancelledIsNotSent,
    StaleTokenChangesNothing,
    RetryIsNotStarved,
    RequestsAreBounded,
    RetryAfterHolds,
    NewestArrivesLast,
    ActionIsComplete,
    OutageEndsQuickly,
    BooksBalance,
}

/// A broken promise.
#[derive(Debug)]
pub struct Fault {
    pub promise: Promise,
    /// The event concerned, as the reference sees it.
    pub event: String,
}

pub type Checked = Result<(), Fault>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The subscription has not reached the event.
    InLog,
    Pending,
    Claimed(Uuid),
    Delivered,
    Failed,
    Cancelled,
    /// By the event with this index.
    Replaced(usize),
}

/// What the database says about an event.
#[derive(Debug, Clone, Copy)]
pub struct Stored {
    pub state: State,
    pub tries: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Key {
    Of(Customer),
    SameForAll,
}

/// When a wait ends. The two differ where the documents allow an early request.
#[derive(Debug, Clone, Copy, Default)]
struct Deadline {
    earliest: Minutes,
    latest: Minutes,
}

impl Deadline {
    fn at(time: Minutes) -> Self {
        Self {
            earliest: time,
            latest: time,
        }
    }
}

/// The state of a delivery that begins anew with each retry cycle.
#[derive(Debug, Clone, Copy, Default)]
struct Cycle {
    tries: usize,
    due: Deadline,
    retry_after: Deadline,
    /// How many later events have passed it since its retry became due.
    passed_by: usize,
}

#[derive(Debug, Clone, Copy)]
struct Event {
    customer: Customer,
    key: Option<Key>,
    state: State,
    cycle: Cycle,
    /// The failures of the deliveries that it has replaced.
    inherited_failures: u32,
    /// When its last request ended.
    tried_at: Minutes,
    has_period: bool,
    has_lease: bool,
    is_replay: bool,
    is_erased: bool,
    /// Whether the running action applies to it.
    is_named: bool,
    /// Whether the running action must still change it.
    awaits_action: bool,
    requests: Requests,
}

impl Event {
    fn is_open(&self) -> bool {
        matches!(
            self.state,
            State::InLog | State::Pending | State::Claimed(_)
        )
    }

    fn allow_now(&mut self) {
        self.cycle.due.earliest = 0;
        self.cycle.retry_after.earliest = 0;
    }

    fn is_in_flight(&self) -> bool {
        matches!(self.state, State::Claimed(_)) && self.has_lease
    }
}

pub struct Reference {
    settings: Settings,
    /// An event's index is its sequence minus one.
    events: Vec<Event>,
    now: Minutes,
    pub is_active: bool,
    action: Option<Action>,
    /// Whether the running action has cancelled or retried a delivery. Until then, a request looks
    /// to the receiver like one that came just before the action.
    has_begun: bool,
}

/// Time, events and queues.
impl Reference {
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            events: Vec::new(),
            now: 0,
            is_active: true,
            action: None,
            has_begun: false,
        }
    }

    pub fn wait(&mut self, minutes: Minutes) {
        self.now += minutes;
    }

    pub fn arrive(&mut self, customer: Customer) {
        self.events.push(Event {
            customer,
            key: self.key_of(customer),
            state: State::InLog,
            cycle: Cycle::default(),
            inherited_failures: 0,
            tried_at: 0,
            has_period: false,
            has_lease: false,
            is_replay: false,
            is_erased: false,
            is_named: false,
            awaits_action: false,
            requests: Requests::default(),
        });
    }

    pub fn customers(&self) -> Vec<Customer> {
        self.events.iter().map(|event| event.customer).collect()
    }

    pub fn has_open_events(&self) -> bool {
        self.events.iter().any(Event::is_open)
    }

    fn key_of(&self, customer: Customer) -> Option<Key> {
        match self.settings.order {
            Order::Plain | Order::Ordered => None,
            Order::Latest => Some(Key::SameForAll),
            // "An event that has no value in any of the fields is not ordered."
            _ if customer == Customer::Guest => None,
            Order::ByKey | Order::LatestByKey => Some(Key::Of(customer)),
        }
    }

    /// The other events in the queue of this one, with their indexes.
    fn queue(&self, index: usize) -> impl Iterator<Item = (usize, &Event)> {
        let key = self.events[index].key;
        let is_ordered = self.settings.order == Order::Ordered;
        self.events
            .iter()
            .enumerate()
            .filter(move |(other, event)| {
                *other != index && (is_ordered || key.is_some() && event.key == key)
            })
    }

    fn is_first(&self, index: usize) -> bool {
        !self
            .queue(index)
            .any(|(other, event)| other < index && event.is_open())
    }

    fn is_queue_busy(&self, index: usize) -> bool {
        self.queue(index).any(|(_, event)| event.is_in_flight())
    }

    fn has_room(&self) -> bool {
        let in_flight = self.events.iter().filter(|event| event.is_in_flight());
        self.is_active && in_flight.count() < self.settings.max_in_flight
    }

    /// Whether a claim with enough room must take this event.
    fn is_due(&self, index: usize) -> bool {
        let event = &self.events[index];
        let has_waited = match event.state {
            State::InLog => !self.settings.has_filter && !self.settings.order.has_keys(),
            State::Pending => {
                event.cycle.due.latest.max(event.cycle.retry_after.latest) <= self.now
            }
            State::Claimed(_) => !event.has_lease,
            _ => false,
        };
        has_waited && self.is_first(index) && !self.is_queue_busy(index)
    }

    fn require(&self, promise: Promise, index: usize, is_kept: bool) -> Checked {
        if is_kept {
            return Ok(());
        }
        let event = format!(
            "event {} at minute {}: {:?}",
            index + 1,
            self.now,
            self.events[index]
        );
        Err(Fault { promise, event })
    }
}

/// Requests and their results.
impl Reference {
    /// A worker has claimed these events, each with its token and its number of earlier tries.
    pub fn claimed(&mut self, claims: &[(usize, Uuid, usize)]) -> Checked {
        for &(index, token, tries) in claims {
            self.check_request(index, tries)?;

            let event = &mut self.events[index];
            event.state = State::Claimed(token);
            event.has_lease = true;
            event.awaits_action = false;
            event.cycle.passed_by = 0;
        }

        for &(_, _, tries) in claims {
            if tries > 0 {
                self.events
                    .iter_mut()
                    .for_each(|event| event.cycle.passed_by = 0);
            } else {
                self.pass_due_retries()?;
            }
        }
        Ok(())
    }

    fn check_request(&self, index: usize, tries: usize) -> Checked {
        let event = &self.events[index];
        let require = |promise, is_kept| self.require(promise, index, is_kept);
        let keeps_order = self.settings.order != Order::Plain;

        require(Promise::LimitsHold, self.has_room())?;
        require(
            Promise::RequestsAreBounded,
            event.is_open() && tries == event.cycle.tries,
        )?;
        require(
            Promise::OneRequestPerKey,
            !event.is_in_flight() && !self.is_queue_busy(index),
        )?;

        // An earlier event "still waits for a request of that key", also if its worker has died.
        if matches!(event.state, State::Claimed(_)) {
            return Ok(());
        }

        require(Promise::Order, self.is_first(index))?;
        let passes_a_retry = self.action == Some(Action::RetryAll)
            && self.has_begun
            && self
                .queue(index)
                .any(|(other, earlier)| other < index && earlier.awaits_action);
        require(Promise::OrderInBulkRetry, !passes_a_retry)?;
        let is_cancelling = self.has_begun && self.action != Some(Action::RetryAll);
        require(
            Promise::CancelledIsNotSent,
            !(keeps_order && is_cancelling && event.awaits_action),
        )?;

        require(
            Promise::RetryAfterHolds,
            event.cycle.retry_after.earliest <= self.now,
        )?;
        require(
            Promise::RequestsAreBounded,
            event.cycle.due.earliest <= self.now,
        )?;

        // "Newer events replace the waiting one", but a replay "is never replaced".
        let is_superseded = self.queue(index).any(|(other, newer)| {
            other > index && newer.has_period && newer.state == State::Pending
        });
        require(
            Promise::RequestsAreBounded,
            event.is_replay || !is_superseded,
        )
    }

    /// Counts a first attempt against the due retries that it has passed.
    fn pass_due_retries(&mut self) -> Checked {
        let is_retrying = self
            .events
            .iter()
            .any(|event| event.is_in_flight() && event.cycle.tries > 0);

        for index in 0..self.events.len() {
            let event = &self.events[index];
            if event.cycle.tries > 0 && !is_retrying && self.is_due(index) {
                let passed_by = event.cycle.passed_by + 1;
                self.events[index].cycle.passed_by = passed_by;
                self.require(Promise::RetryIsNotStarved, index, passed_by <= MAX_PASSING)?;
            }
        }
        Ok(())
    }

    /// A worker has found nothing to claim.
    pub fn found_nothing(&self) -> Checked {
        // During a bulk retry or cancellation, "the subscription starts no requests".
        if !self.has_room() || self.action.is_some() {
            return Ok(());
        }
        (0..self.events.len())
            .try_for_each(|index| self.require(Promise::NothingIsStuck, index, !self.is_due(index)))
    }

    /// The receiver has worked, and the subscription has been active, for long enough.
    pub fn check_end(&self) -> Checked {
        let mut events = self.events.iter().enumerate();
        events.try_for_each(|(index, event)| {
            self.require(Promise::NothingIsStuck, index, !event.is_open())
        })
    }

    /// A report has said this about each event: its outcome, and its number of attempts.
    pub fn check_report(&self, reported: &[(EventOutcome, i32)]) -> Checked {
        assert_eq!(reported.len(), self.events.len());
        self.events
            .iter()
            .enumerate()
            .try_for_each(|(index, event)| {
                let expected = event.requests.entry(event.state, event.is_erased);
                self.require(Promise::BooksBalance, index, reported[index] == expected)
            })
    }

    pub fn lose_lease(&mut self, index: usize, token: Uuid) {
        if self.events[index].state == State::Claimed(token) {
            self.events[index].has_lease = false;
        }
    }

    pub fn release(&mut self, index: usize, token: Uuid) {
        if self.events[index].state == State::Claimed(token) {
            self.events[index].state = State::Pending;
        }
    }

    /// `was_owner` is what the database told the worker.
    pub fn record(
        &mut self,
        index: usize,
        token: Uuid,
        response: Response,
        was_owner: bool,
    ) -> Checked {
        let has_succeeded = response == Response::Accepted;
        self.events[index].requests.add(has_succeeded);
        // docs/design/delivery.md#bulk-actions: "A retry skips a delivery that has been tried since
        // the start", also late.
        if matches!(self.action, Some(Action::Retry(_) | Action::RetryAll)) {
            self.events[index].awaits_action = false;
            self.events[index].is_named = false;
        }

        let is_owner = self.events[index].state == State::Claimed(token);
        self.require(
            Promise::StaleTokenChangesNothing,
            index,
            was_owner == is_owner,
        )?;
        if !is_owner {
            return Ok(());
        }

        self.events[index].tried_at = self.now;
        let tries = self.events[index].cycle.tries;
        let cycle = &mut self.events[index].cycle;
        *cycle = Cycle {
            tries: tries + 1,
            ..Cycle::default()
        };
        if response == Response::Busy {
            cycle.retry_after = Deadline::at(self.now + RETRY_AFTER);
        }

        match (response, SCHEDULE.get(tries)) {
            (Response::Accepted, _) => self.events[index].state = State::Delivered,
            (Response::Error | Response::Busy, Some(wait)) => self.retry_later(index, *wait),
            _ => self.fail(index),
        }
        Ok(())
    }

    fn retry_later(&mut self, index: usize, wait: Minutes) {
        self.events[index].state = State::Pending;

        // "Each earlier failure of the key doubles its wait for a retry, up to the period."
        let event = &mut self.events[index];
        let doubled = wait << event.inherited_failures.min(10);
        let backoff = if event.has_period {
            doubled.min(PERIOD)
        } else {
            0
        };
        event.cycle.due = Deadline::at(self.now + wait.max(backoff));
    }

    fn fail(&mut self, index: usize) {
        // docs/design/delivery.md#debounce: "If it fails, even on its last attempt, the next claim
        // replaces it."
        let newer = self.queue(index).find(|(other, newer)| {
            *other > index && newer.has_period && newer.state == State::Pending
        });
        let newer_due = newer.map(|(_, newer)| newer.cycle.due);
        if let Some(due) = newer_due
            && !self.events[index].is_replay
        {
            self.events[index].state = State::Pending;
            self.events[index].cycle.due = due;
            return;
        }

        self.events[index].state = State::Failed;
        if self.settings.stops && self.settings.order != Order::Plain {
            self.is_active = false;
        }
    }
}

/// The end of an outage. `docs/guides/deliver.md` describes it.
impl Reference {
    /// Adopts the changes that the end of an outage may make, and requires those that it must.
    pub fn recover(&mut self, recovery: Recovery, stored: &[Stored]) -> Checked {
        for (index, row) in stored.iter().enumerate() {
            if self.events[index].state != State::Pending {
                continue;
            }
            match recovery {
                Recovery::Short(minutes) => self.retry_early(index, minutes, row.tries)?,
                Recovery::Long => self.restart(index),
            }
        }
        Ok(())
    }

    fn retry_early(&mut self, index: usize, minutes: Minutes, stored_tries: usize) -> Checked {
        let event = self.events[index];
        let has_failed_in_outage = event.cycle.tries > 0 && event.tried_at + minutes >= self.now;

        if has_failed_in_outage && stored_tries == event.cycle.tries - 1 {
            // The try is an extra one, and `Retry-After` still holds.
            let cycle = &mut self.events[index].cycle;
            cycle.tries = stored_tries;
            cycle.due = Deadline::at(self.now);
            return Ok(());
        }

        let waits_for_schedule =
            event.cycle.due.earliest > self.now.max(event.cycle.retry_after.latest);
        let awaits_replacement = event.cycle.tries > SCHEDULE.len();
        self.require(
            Promise::OutageEndsQuickly,
            index,
            !(has_failed_in_outage && waits_for_schedule) || awaits_replacement,
        )
    }

    fn restart(&mut self, index: usize) {
        let cycle = &mut self.events[index].cycle;
        if cycle.tries > 0 {
            *cycle = Cycle::default();
        } else if cycle.retry_after.latest > 0 {
            // A replacement that waits for its receiver counts as a retry.
            cycle.due.earliest = 0;
            cycle.retry_after.earliest = 0;
        }
    }
}

/// Operators' actions.
impl Reference {
    /// `targets` are the events that the action names, or all.
    pub fn begin(&mut self, action: Action, targets: &[usize]) {
        self.action = Some(action);
        match action {
            Action::Pause => self.is_active = false,
            Action::Resume => self.is_active = true,
            Action::Change(order) => self.change(order),
            _ => {}
        }

        for &index in targets {
            self.events[index].is_named = true;
            self.events[index].awaits_action = self.must_change(action, index);
            self.apply(action, index);
        }
    }

    fn must_change(&self, action: Action, index: usize) -> bool {
        let event = &self.events[index];
        let is_failed = event.state == State::Failed;
        let is_retrying = event.state == State::Pending && event.cycle.tries > 0;
        let is_waiting = is_retrying && event.cycle.due.earliest > self.now;

        match action {
            Action::Resume => is_retrying,
            Action::Retry(_) => is_failed || self.is_active && is_retrying,
            Action::RetryAll => is_failed || self.is_active && is_waiting,
            Action::Cancel(_) => is_failed || matches!(event.state, State::Pending | State::InLog),
            Action::CancelAll => {
                matches!(event.state, State::Pending | State::InLog)
            }
            Action::Replay(_) | Action::ReplayAll => !event.is_open() && !event.is_erased,
            Action::Pause | Action::Erase(_) | Action::EraseAll(_) | Action::Change(_) => false,
        }
    }

    /// Applies those effects of an action that the stored state does not show.
    fn apply(&mut self, action: Action, index: usize) {
        let event = &mut self.events[index];
        let is_pending = event.state == State::Pending;

        match action {
            Action::Erase(_) | Action::EraseAll(_) => {
                // After an erasure, the receiver "may still be working on one request".
                event.state = State::Cancelled;
                event.is_erased = true;
                event.key = None;
            }
            // It may be due from now on, and must be once the action has ended.
            Action::Retry(_) if is_pending && self.is_active => event.allow_now(),
            // A replacement that waits for its receiver counts as a retry.
            Action::RetryAll | Action::Resume if event.cycle.retry_after.latest > 0 => {
                event.allow_now();
            }
            _ => {}
        }
    }

    fn change(&mut self, order: Order) {
        let before = std::mem::replace(&mut self.settings.order, order);
        if before == order {
            return;
        }

        for index in 0..self.events.len() {
            let event = self.events[index];
            let key = self.key_of(event.customer);

            // Of several requests that are open for one key, only the earliest gets it
            // (docs/design/delivery.md#ordering-keys).
            let is_claimed = |event: &Event| matches!(event.state, State::Claimed(_));
            let is_second_request = is_claimed(&event)
                && self.events[..index]
                    .iter()
                    .any(|other| is_claimed(other) && other.key == key);
            // After any other change, "deliveries still have their old key, or none".
            let gets_key = event.state == State::InLog
                || !order.has_keys()
                || before == Order::Ordered && !is_second_request;

            let event = &mut self.events[index];
            if event.is_open() && gets_key {
                event.key = key;
            }
            // After such a change, "deliveries stop waiting for their period".
            if event.has_period {
                event.has_period = false;
                event.cycle.due.earliest = 0;
            }
        }
    }

    pub fn end_action(&mut self) -> Checked {
        let has_retried = matches!(self.action.take(), Some(Action::Retry(_))) && self.is_active;
        self.has_begun = false;
        for event in &mut self.events {
            if has_retried && event.is_named && event.state == State::Pending {
                event.cycle = Cycle {
                    tries: event.cycle.tries,
                    ..Cycle::default()
                };
            }
            event.is_named = false;
        }

        let mut events = self.events.iter().enumerate();
        events.try_for_each(|(index, event)| {
            self.require(Promise::ActionIsComplete, index, !event.awaits_action)
        })
    }
}

/// The comparison with the database.
impl Reference {
    /// Adopts the changes whose moment is the product's choice, and rejects any other difference.
    /// Leaves new claims to [`Self::claimed`].
    pub fn compare(&mut self, stored: &[Stored], new_tokens: &[Uuid]) -> Checked {
        // Deliveries are created before they replace others.
        for (index, row) in stored.iter().enumerate() {
            let has_delivery = matches!(row.state, State::Pending | State::Replaced(_));
            if self.events[index].state == State::InLog && has_delivery {
                self.create(index);
            }
        }

        for (index, row) in stored.iter().enumerate() {
            let is_new_claim = new_tokens
                .iter()
                .any(|token| row.state == State::Claimed(*token));
            if !self.events[index].is_erased && !is_new_claim {
                self.compare_event(index, *row)?;
            }
        }

        // A retry that is no longer the head is due as soon as it is the head again
        // (docs/design/delivery.md#ordering-keys).
        for index in 0..self.events.len() {
            let event = &self.events[index];
            let is_queue_claimed = self
                .queue(index)
                .any(|(_, other)| matches!(other.state, State::Claimed(_)));
            if event.key.is_some()
                && event.cycle.tries > 0
                && (is_queue_claimed || !self.is_first(index))
            {
                self.events[index].cycle.due.earliest = 0;
            }
        }
        Ok(())
    }

    fn compare_event(&mut self, index: usize, row: Stored) -> Checked {
        use Action::{Cancel, CancelAll, Replay, ReplayAll, Resume, Retry, RetryAll};
        use State::{Cancelled, Failed, InLog, Pending, Replaced};
        let event = self.events[index];

        match (event.state, row.state, self.action) {
            (Pending, Pending, Some(Retry(_) | RetryAll | Resume))
                if row.tries == 0 && event.cycle.tries > 0 =>
            {
                self.events[index].cycle = Cycle::default();
            }
            (before, after, _) if before == after => {
                let has_same_tries = !event.is_open() || row.tries == event.cycle.tries;
                return self.require(Promise::RequestsAreBounded, index, has_same_tries);
            }
            (Pending, Replaced(newer), _) => self.replace(index, newer)?,
            (Failed, Pending | Replaced(_), Some(RetryAll)) => {
                self.retry_in_bulk(index, row.state)?
            }
            (_, Pending, Some(Retry(_))) if event.awaits_action => self.reopen(index),
            // The delivery may have ended between the start of the replay and its step.
            (_, Pending, Some(Replay(_) | ReplayAll)) if event.is_named && !event.is_open() => {
                self.reopen(index);
            }
            (Failed, Cancelled, Some(Cancel(_))) if event.awaits_action => {
                self.events[index].state = Cancelled;
            }
            (InLog | Pending, Cancelled, Some(action @ (Cancel(_) | CancelAll))) => {
                self.require(
                    Promise::NothingIsLost,
                    index,
                    action == CancelAll || event.awaits_action,
                )?;
                self.has_begun |= event.state == Pending;
                self.events[index].state = Cancelled;
            }
            _ => return self.require(Promise::NothingIsLost, index, false),
        }

        self.has_begun |= self.action == Some(RetryAll) && event.awaits_action;
        self.events[index].awaits_action = false;
        Ok(())
    }

    fn create(&mut self, index: usize) {
        self.events[index].state = State::Pending;

        let event = &mut self.events[index];
        if self.settings.order.is_debounced() && event.key.is_some() {
            event.has_period = true;
            event.cycle.due = Deadline::at(self.now + PERIOD);
        }
    }

    fn reopen(&mut self, index: usize) {
        self.events[index].state = State::Pending;
        let key = self.key_of(self.events[index].customer);

        let event = &mut self.events[index];
        event.key = key;
        event.cycle = Cycle::default();
        event.is_replay = true;
        event.has_period = false;
    }

    /// "The newest event is never dropped", and "a newer event doesn't reset the timer".
    fn replace(&mut self, index: usize, by: usize) -> Checked {
        let older = self.events[index];
        let is_allowed = by > index
            && !older.is_replay
            && self
                .queue(index)
                .any(|(other, newer)| other == by && newer.has_period && newer.is_open());
        self.require(Promise::NothingIsLost, index, is_allowed)?;
        self.events[index].state = State::Replaced(by);

        let newer = &mut self.events[by];
        newer.inherited_failures += older.inherited_failures + older.cycle.tries as u32;

        let Cycle {
            due, retry_after, ..
        } = &mut newer.cycle;
        due.earliest = due.earliest.min(older.cycle.due.earliest);
        if older.has_period {
            due.latest = due
                .latest
                .min(older.cycle.due.latest.max(older.cycle.retry_after.latest));
        }
        retry_after.earliest = retry_after.earliest.max(older.cycle.retry_after.earliest);
        retry_after.latest = retry_after.latest.max(older.cycle.retry_after.latest);
        Ok(())
    }

    /// With `debounce`, a bulk retry "sends only the newest event of each key".
    fn retry_in_bulk(&mut self, index: usize, new_state: State) -> Checked {
        let key = self.key_of(self.events[index].customer);
        let supersedes = |newer: &Event| {
            let counts = !matches!(
                newer.state,
                State::InLog | State::Cancelled | State::Replaced(_)
            );
            // It "doesn't recognise newer events that were sent before the change".
            let has_same_key = key == Some(Key::SameForAll) || key.is_some() && newer.key == key;
            self.settings.order.is_debounced() && has_same_key && counts
        };

        if let State::Replaced(by) = new_state {
            self.require(
                Promise::NothingIsLost,
                index,
                by > index && supersedes(&self.events[by]),
            )?;
            self.events[index].state = new_state;
            return Ok(());
        }

        let is_newest = !self.events[index + 1..].iter().any(supersedes);
        self.require(Promise::NewestArrivesLast, index, is_newest)?;
        self.reopen(index);
        Ok(())
    }
}
