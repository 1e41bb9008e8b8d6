//! Chooses the failed and the delivered events that `rule` compares, which are the two *sides* of
//! the comparison. docs/design/search-and-reports.md#findings explains each step.

use std::collections::{HashMap, HashSet};

/// The maximum number of events on each side.
pub const MAX_EVENTS: usize = 200;
/// A larger body is not read, so it is compared only by its size.
pub const MAX_BODY_BYTES: usize = 256 << 10;
/// The maximum size of the headers and bodies that are read for each side.
pub const MAX_BYTES_PER_SIDE: usize = 8 << 20;
/// The maximum number of deliveries that are read around the failures.
const MAX_NEIGHBOURS: usize = 4_000;

/// An event without its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampledEvent {
    pub sequence: i64,
    pub event_type: Option<String>,
    pub header_bytes: usize,
    pub body_bytes: usize,
}

impl SampledEvent {
    /// Whether its body is small enough to be read.
    pub fn is_readable(&self) -> bool {
        self.body_bytes <= MAX_BODY_BYTES
    }

    /// How much the event counts against [`MAX_BYTES_PER_SIDE`].
    pub fn bytes_to_read(&self) -> usize {
        if self.is_readable() {
            self.header_bytes + self.body_bytes
        } else {
            0
        }
    }
}

#[derive(Debug)]
pub struct Failure {
    pub event: SampledEvent,
    /// Whether this is the first failure of a *run*, a series with no delivered event in between.
    /// Only such failures count as evidence (*vote*), so that a whole outage counts only once.
    pub votes: bool,
}

/// The two sides of the comparison.
#[derive(Debug)]
pub struct Samples {
    /// The failed events, oldest first.
    pub failed: Vec<Failure>,
    /// If `failed` has only some of a cause's failures, these are the others. They are on neither
    /// side.
    pub other_failed: Vec<SampledEvent>,
    /// The nearest delivered events with the types of the failed ones.
    pub delivered: Vec<SampledEvent>,
    /// How many delivered events of any type lie around the failures.
    pub neighbours: usize,
    /// The types of those events.
    pub neighbour_types: HashSet<Option<String>>,
}

/// How many deliveries to read before and after each failure, given the number of failures.
pub fn neighbours_per_side(failures: usize) -> usize {
    MAX_NEIGHBOURS / 2 / failures.max(1)
}

impl Samples {
    /// Chooses from the newest failures with one cause, and the delivered events around them.
    pub fn choose(failed: Vec<SampledEvent>, mut neighbours: Vec<SampledEvent>) -> Self {
        let mut failed = newest(failed);
        failed.reverse();

        // Events from before the first failure may have met a handler that didn't have the bug yet.
        let oldest = failed.first().map_or(i64::MAX, |event| event.sequence);
        neighbours.retain(|event| event.sequence > oldest);
        neighbours.sort_by_key(|event| event.sequence);

        Self {
            delivered: within_limits(nearest_of_same_type(&failed, &neighbours)),
            failed: with_votes(failed, &neighbours),
            other_failed: Vec::new(),
            neighbours: neighbours.len(),
            neighbour_types: neighbours
                .into_iter()
                .map(|event| event.event_type)
                .collect(),
        }
    }

    /// The failed events without their votes.
    pub fn failed_events(&self) -> impl Iterator<Item = &SampledEvent> {
        self.failed.iter().map(|failure| &failure.event)
    }

    pub fn runs(&self) -> usize {
        self.failed.iter().filter(|failure| failure.votes).count()
    }
}

/// The newest events that fit within the limits of one side, newest first.
pub fn newest(mut events: Vec<SampledEvent>) -> Vec<SampledEvent> {
    events.sort_by_key(|event| -event.sequence);
    within_limits(events)
}

/// The first events that fit within the limits of one side.
fn within_limits(events: Vec<SampledEvent>) -> Vec<SampledEvent> {
    let mut bytes = 0;
    let fits = |event: &SampledEvent| {
        bytes += event.bytes_to_read();
        bytes <= MAX_BYTES_PER_SIDE
    };
    events
        .into_iter()
        .take(MAX_EVENTS)
        .take_while(fits)
        .collect()
}

/// Marks the first failure of each run. Both lists must be sorted by sequence.
fn with_votes(failed: Vec<SampledEvent>, delivered: &[SampledEvent]) -> Vec<Failure> {
    let mut failures = Vec::new();
    let mut previous_count = None;

    for event in failed {
        let earlier_count = delivered.partition_point(|other| other.sequence < event.sequence);
        let votes = previous_count != Some(earlier_count);
        previous_count = Some(earlier_count);
        failures.push(Failure { event, votes });
    }
    failures
}

/// Lets the failures take turns at picking the nearest delivered event of their own type. Nearby
/// events rule out differences that come from traffic changing over time, and events of the same
/// type reveal a bug in the handler for that one type.
fn nearest_of_same_type(failed: &[SampledEvent], delivered: &[SampledEvent]) -> Vec<SampledEvent> {
    let mut by_type: HashMap<&Option<String>, Vec<&SampledEvent>> = HashMap::new();
    for event in delivered {
        by_type.entry(&event.event_type).or_default().push(event);
    }

    let mut taken = Vec::new();
    loop {
        let count_before = taken.len();
        for failure in failed.iter().rev() {
            let free = by_type.get_mut(&failure.event_type);
            taken.extend(free.and_then(|free| take_nearest(free, failure.sequence)));
        }
        if taken.len() == count_before || taken.len() >= MAX_EVENTS {
            return taken;
        }
    }
}

/// Removes and returns the event that is nearest to `sequence`. `events` must be sorted by
/// sequence.
fn take_nearest(events: &mut Vec<&SampledEvent>, sequence: i64) -> Option<SampledEvent> {
    let next = events.partition_point(|event| event.sequence < sequence);
    let adjacent = next.saturating_sub(1)..events.len().min(next + 1);
    let nearest = adjacent.min_by_key(|index| events[*index].sequence.abs_diff(sequence))?;
    Some(events.remove(nearest).clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is an event of that type. The capital ones have failed.
    fn choose(log: &str, body_bytes: usize) -> Samples {
        let events = |is_failed: bool| {
            let letters = (0..).zip(log.chars());
            let chosen = letters.filter(|(_, letter)| letter.is_uppercase() == is_failed);
            let event = |(sequence, letter): (i64, char)| SampledEvent {
                sequence,
                event_type: Some(letter.to_lowercase().to_string()),
                header_bytes: 0,
                body_bytes,
            };
            chosen.map(event).collect()
        };
        Samples::choose(events(true), events(false))
    }

    #[test]
    fn only_the_first_failure_of_a_run_votes() {
        let samples = choose("aAAAbAaBA", 1);

        let votes: Vec<_> = samples.failed.iter().map(|failure| failure.votes).collect();
        assert_eq!(votes, [true, false, false, true, true, false]);
    }

    #[test]
    fn failures_take_turns_at_the_nearest_events_of_their_type_after_the_first_failure() {
        let samples = choose("abAcaabBbc", 1);

        let taken: Vec<_> = samples
            .delivered
            .iter()
            .map(|event| event.sequence)
            .collect();
        assert_eq!(taken, [6, 4, 8, 5]);
    }

    #[test]
    fn large_bodies_shrink_the_samples_unless_they_are_not_read() {
        let log = "Aa".repeat(300);
        let sizes = |samples: Samples| (samples.failed.len(), samples.delivered.len());

        assert_eq!(sizes(choose(&log, MAX_BODY_BYTES)), (32, 32));
        assert_eq!(sizes(choose(&log, MAX_BODY_BYTES + 1)), (200, 200));
    }
}
