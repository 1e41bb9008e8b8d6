//! The model's own books: what a report must say about an event, given the requests that were made
//! for it.

use super::reference::State;
use hooks_inspector_api::report::EventOutcome;

/// The results that workers have recorded for an event, whether or not they still had its claim.
#[derive(Debug, Clone, Copy, Default)]
pub struct Requests {
    count: i32,
    has_arrived: bool,
    has_failed_first: bool,
}

impl Requests {
    pub fn add(&mut self, has_succeeded: bool) {
        self.count += 1;
        self.has_arrived |= has_succeeded;
        self.has_failed_first |= !self.has_arrived;
    }

    /// The event's outcome, and its number of attempts.
    pub fn entry(self, state: State, is_erased: bool) -> (EventOutcome, i32) {
        let outcome = match state {
            _ if self.has_arrived && self.has_failed_first => EventOutcome::Recovered,
            _ if self.has_arrived => EventOutcome::Delivered,
            _ if is_erased => EventOutcome::Erased,
            State::InLog | State::Pending | State::Claimed(_) => EventOutcome::Waiting,
            State::Delivered => EventOutcome::Delivered,
            State::Failed => EventOutcome::GivenUp,
            State::Cancelled => EventOutcome::Cancelled,
            State::Replaced(_) => EventOutcome::Replaced,
        };
        (outcome, self.count)
    }
}
