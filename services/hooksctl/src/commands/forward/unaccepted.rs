//! Remembers the events that `forward` has given up on because the target did not accept them. The
//! user can send them again by typing `r`, or with a `hooksctl replay` command that `forward`
//! prints.

use crate::forwarding::AttemptPrinter;
use crate::forwarding::suggestion::FreshSignature;
use crate::ranges::Ranges;
use std::collections::VecDeque;

/// How many events are remembered. Their numbers must fit into one `replay` command even in
/// cmd.exe, which has the lowest limit of all shells: 8,191 characters.
const MAX_EVENTS: usize = 500;

/// An event that the target has not accepted.
#[derive(Debug)]
pub struct UnacceptedEvent {
    pub sequence: i64,
    /// How `replay` should sign the event, if it may need a fresh signature.
    pub signature: Option<FreshSignature>,
    /// Whether the `replay` command for this event is printed only at the end of the run, because
    /// the user can type `r` to send it again while `forward` runs.
    pub is_command_deferred: bool,
}

impl UnacceptedEvent {
    /// Prints the command that sends this event again.
    pub fn suggest(&self, printer: &AttemptPrinter) {
        printer.suggest(&Ranges::from(self.sequence..=self.sequence), self.signature);
    }
}

/// The events that `forward` has given up on, in the order of their last failure.
#[derive(Debug, Default)]
pub struct UnacceptedEvents {
    events: VecDeque<UnacceptedEvent>,
}

impl UnacceptedEvents {
    /// Records an event as the most recent failure. If the list is full, removes and returns the
    /// oldest event.
    pub fn push(&mut self, event: UnacceptedEvent) -> Option<UnacceptedEvent> {
        self.remove(event.sequence);
        self.events.push_back(event);

        if self.events.len() <= MAX_EVENTS {
            return None;
        }
        self.events.pop_front()
    }

    /// Forgets an event. Returns whether it was remembered.
    pub fn remove(&mut self, sequence: i64) -> bool {
        let count = self.events.len();
        self.events.retain(|event| event.sequence != sequence);
        self.events.len() < count
    }

    /// The sequence of the most recently failed event.
    pub fn newest(&self) -> Option<i64> {
        self.events.back().map(|event| event.sequence)
    }

    /// Prints one `replay` command for all events, unless a command was already printed for each.
    pub fn suggest_all(&self, printer: &AttemptPrinter) {
        if !self.events.iter().any(|event| event.is_command_deferred) {
            return;
        }

        let numbers: Ranges = self.events.iter().map(|event| event.sequence).collect();
        let signature = self.events.iter().find_map(|event| event.signature);
        printer.suggest(&numbers, signature);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_list_hands_back_the_event_that_failed_longest_ago() {
        let mut unaccepted = UnacceptedEvents::default();
        let mut push = |sequence| {
            let dropped = unaccepted.push(UnacceptedEvent {
                sequence,
                signature: None,
                is_command_deferred: true,
            });
            dropped.map(|event| event.sequence)
        };

        for sequence in (1..).take(MAX_EVENTS) {
            assert_eq!(push(sequence), None);
        }
        assert_eq!(push(1), None);
        assert_eq!(push(9000), Some(2));

        assert!(unaccepted.remove(9000));
        assert_eq!(unaccepted.newest(), Some(1));
    }
}
