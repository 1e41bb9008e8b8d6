//! Decides an event's outcome from what is recorded. Every outcome needs a record that shows it,
//! and an event without one is unknown.

use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::report::EventOutcome;
use hooks_postgres::FromRow;
use time::OffsetDateTime;

/// The cause of a failure without a request, as the lists of deliveries name it.
const NOT_SENT: &str = "not_sent";

/// What has become of one event for one subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The column in which the event is counted.
    pub outcome: EventOutcome,
    /// The number of requests, including those of replays.
    pub attempts: i32,
    /// When the first successful request ended.
    pub delivered_at: Option<OffsetDateTime>,
    /// The status or the kind of the first failure before that.
    pub first_failure: Option<Box<str>>,
}

impl Entry {
    /// Whether the event was due and has missed this deadline, or may have. One that the
    /// subscription doesn't want, such as a filtered one, is never late.
    pub fn is_late(&self, deadline: OffsetDateTime) -> bool {
        match (self.delivered_at, self.outcome) {
            (Some(at), _) => at > deadline,
            (None, EventOutcome::Waiting) => OffsetDateTime::now_utc() > deadline,
            (None, EventOutcome::Cancelled) => true,
            (None, outcome) => EventOutcome::UNSETTLED.contains(&outcome),
        }
    }

    /// An event for which no request is recorded.
    pub(super) fn untried(outcome: EventOutcome) -> Self {
        Self {
            outcome,
            attempts: 0,
            delivered_at: None,
            first_failure: None,
        }
    }

    /// An event whose only request has succeeded.
    pub(super) fn delivered(at: OffsetDateTime) -> Self {
        Self {
            attempts: 1,
            delivered_at: Some(at),
            ..Self::untried(EventOutcome::Delivered)
        }
    }
}

/// What the rules need to know about an event.
#[derive(Debug, Clone, Copy)]
pub(super) struct EventFacts {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub is_erased: bool,
}

/// A delivery's state, and the times of its first success and its first failures.
#[derive(Debug, FromRow)]
pub(super) struct History {
    state: DeliveryState,
    attempts: i32,
    is_replaced: bool,
    /// Whether a script has cancelled it.
    is_skipped: bool,
    succeeded_at: Option<OffsetDateTime>,
    /// The end of its first failed request, which had this `cause`.
    failed_at: Option<OffsetDateTime>,
    cause: Option<String>,
    /// Its first failure without a request.
    unsent_at: Option<OffsetDateTime>,
}

impl History {
    /// Any success counts, even that of a late attempt, and whatever a replay has done since.
    pub fn entry(&self, is_erased: bool) -> Entry {
        let first_failure = self.first_failure();
        let outcome = match self.state {
            _ if self.succeeded_at.is_some() && first_failure.is_some() => EventOutcome::Recovered,
            _ if self.succeeded_at.is_some() => EventOutcome::Delivered,
            _ if is_erased => EventOutcome::Erased,
            DeliveryState::Pending | DeliveryState::Processing => EventOutcome::Waiting,
            DeliveryState::Failed => EventOutcome::GivenUp,
            DeliveryState::Delivered => EventOutcome::Delivered,
            DeliveryState::Cancelled if self.is_replaced => EventOutcome::Replaced,
            DeliveryState::Cancelled if self.is_skipped => EventOutcome::Skipped,
            DeliveryState::Cancelled => EventOutcome::Cancelled,
        };

        Entry {
            outcome,
            attempts: self.attempts,
            delivered_at: self.succeeded_at,
            first_failure: first_failure.map(Box::from),
        }
    }

    /// The cause of the first failure, unless the event had arrived by then.
    fn first_failure(&self) -> Option<&str> {
        let request = self.failed_at.zip(self.cause.as_deref());
        let unsent = self.unsent_at.map(|at| (at, NOT_SENT));
        let (at, cause) = request.into_iter().chain(unsent).min()?;

        let had_arrived = self.succeeded_at.is_some_and(|success| success < at);
        (!had_arrived).then_some(cause)
    }
}

/// What a subscription has recorded about the events that have no delivery. The lists are sorted.
#[derive(Debug, Default, FromRow)]
pub(super) struct Account {
    cursor: i64,
    deleted_at: Option<OffsetDateTime>,
    start_after: i64,
    unrecorded_through: i64,
    /// The ranges that the cursor passes with a filter, as their start and their end in turn.
    filtered: Vec<i64>,
    /// The cancelled backlogs, in the same form.
    cancelled: Vec<i64>,
    unreadable: Vec<i64>,
    dismissed: Vec<i64>,
}

impl Account {
    /// The outcome of an event that has no delivery.
    pub fn outcome(&self, event: EventFacts) -> EventOutcome {
        let sequence = event.sequence;
        let is_too_late = self.deleted_at.is_some_and(|at| at <= event.received_at);
        if sequence <= self.start_after || (sequence > self.cursor && is_too_late) {
            return EventOutcome::NotSubscribed;
        }

        // These records say that the event was never sent, however old they are.
        let unsent = if sequence > self.cursor && self.deleted_at.is_none() {
            Some(EventOutcome::Waiting)
        } else if sequence > self.cursor || is_within(&self.cancelled, sequence) {
            Some(EventOutcome::Cancelled)
        } else if self.unreadable.binary_search(&sequence).is_ok() {
            Some(EventOutcome::Unreadable)
        } else {
            None
        };

        match unsent {
            None if sequence <= self.unrecorded_through => EventOutcome::Unknown,
            _ if event.is_erased => EventOutcome::Erased,
            Some(outcome) => outcome,
            None if self.dismissed.binary_search(&sequence).is_ok() => EventOutcome::Cancelled,
            None if is_within(&self.filtered, sequence) => EventOutcome::FilteredOut,
            None => EventOutcome::Unknown,
        }
    }
}

/// Whether a sequence lies in one of the ranges whose starts and ends these are.
fn is_within(bounds: &[i64], sequence: i64) -> bool {
    bounds.partition_point(|bound| *bound <= sequence) % 2 == 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use EventOutcome::*;

    fn at(second: i64) -> OffsetDateTime {
        OffsetDateTime::from_unix_timestamp(second).unwrap()
    }

    fn event(sequence: i64, is_erased: bool) -> EventFacts {
        EventFacts {
            sequence,
            received_at: at(sequence),
            is_erased,
        }
    }

    fn account() -> Account {
        Account {
            cursor: 90,
            deleted_at: None,
            start_after: 10,
            unrecorded_through: 30,
            filtered: vec![11, 61, 81, 101],
            cancelled: vec![21, 23, 41, 46, 46, 51],
            unreadable: vec![25, 55],
            dismissed: vec![26, 56],
        }
    }

    #[test]
    fn event_without_a_delivery_needs_a_record() {
        for (sequence, stored, erased) in [
            (10, NotSubscribed, NotSubscribed),
            (11, Unknown, Unknown),
            (22, Cancelled, Erased),
            (25, Unreadable, Erased),
            (26, Unknown, Unknown),
            (30, Unknown, Unknown),
            (31, FilteredOut, Erased),
            (45, Cancelled, Erased),
            (46, Cancelled, Erased),
            (51, FilteredOut, Erased),
            (56, Cancelled, Erased),
            (60, FilteredOut, Erased),
            (61, Unknown, Erased),
            (90, FilteredOut, Erased),
            (91, Waiting, Erased),
        ] {
            let outcomes =
                [false, true].map(|is_erased| account().outcome(event(sequence, is_erased)));
            assert_eq!(outcomes, [stored, erased], "{sequence}");
        }
    }

    #[test]
    fn deleting_a_subscription_cancels_its_backlog() {
        let deleted = Account {
            deleted_at: Some(at(95)),
            ..account()
        };

        let outcomes = [90, 94, 95].map(|sequence| deleted.outcome(event(sequence, false)));
        assert_eq!(outcomes, [FilteredOut, Cancelled, NotSubscribed]);
    }

    #[test]
    fn only_failures_before_the_first_success_count() {
        use DeliveryState as State;

        for (state, succeeded, failed, unsent, outcome, failure) in [
            (
                State::Delivered,
                Some(5),
                Some(2),
                None,
                Recovered,
                Some("500"),
            ),
            (
                State::Delivered,
                Some(5),
                None,
                Some(2),
                Recovered,
                Some(NOT_SENT),
            ),
            (
                State::Delivered,
                Some(5),
                Some(3),
                Some(2),
                Recovered,
                Some(NOT_SENT),
            ),
            (State::Failed, Some(5), Some(8), Some(9), Delivered, None),
            (
                State::Pending,
                Some(5),
                Some(2),
                Some(9),
                Recovered,
                Some("500"),
            ),
            (State::Cancelled, Some(5), None, None, Delivered, None),
            (State::Pending, None, Some(2), None, Waiting, Some("500")),
            (State::Failed, None, Some(2), None, GivenUp, Some("500")),
        ] {
            let history = History {
                state,
                attempts: 2,
                is_replaced: false,
                is_skipped: false,
                succeeded_at: succeeded.map(at),
                failed_at: failed.map(at),
                cause: failed.map(|_| "500".to_owned()),
                unsent_at: unsent.map(at),
            };

            let entry = history.entry(false);
            assert_eq!(
                (entry.outcome, entry.first_failure.as_deref()),
                (outcome, failure),
                "{history:?}"
            );
        }
    }
}
