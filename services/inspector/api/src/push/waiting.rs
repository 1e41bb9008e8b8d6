//! Counts of the events that wait for a subscription.

use crate::quantity::{counted, grouped};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A number of waiting events. Counting them means applying filters, so in a long backlog only the
/// oldest events are checked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitingCount {
    /// How many of the checked events count.
    pub events: i64,
    /// How many later events were not checked. Any of them may count too.
    pub unchecked: i64,
}

impl WaitingCount {
    /// Whether it is certain that no event counts.
    pub fn is_none(self) -> bool {
        self.events == 0 && self.unchecked == 0
    }
}

impl std::ops::Add for WaitingCount {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            events: self.events + other.events,
            unchecked: self.unchecked + other.unchecked,
        }
    }
}

impl std::fmt::Display for WaitingCount {
    /// Writes `3 waiting events`, or a range if some were not checked.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let at_most = counted(self.events + self.unchecked, "waiting event");
        match (self.events, self.unchecked) {
            (_, 0) => f.write_str(&at_most),
            (0, _) => write!(f, "up to {at_most}"),
            (events, _) => write!(f, "{} to {at_most}", grouped(events)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchecked_events_make_the_count_a_range() {
        let text = |events, unchecked| WaitingCount { events, unchecked }.to_string();

        assert_eq!(text(1, 0), "1 waiting event");
        assert_eq!(text(0, 1_500), "up to 1,500 waiting events");
        assert_eq!(text(20, 5), "20 to 25 waiting events");
    }
}
