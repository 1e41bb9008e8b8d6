//! A set of one source's sequences, which can be consumed from either end.

use crate::event_log::store::events::SequenceRange;
use hooks_subscribe_api::Order;
use std::collections::{HashMap, VecDeque};
use std::ops::RangeInclusive;

/// Sequences, stored as ascending ranges that neither overlap nor touch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sequences(VecDeque<RangeInclusive<i64>>);

impl Sequences {
    /// All sequences above `after`, up to and including `last`.
    pub fn between(after: i64, last: i64) -> Self {
        let first = after.max(0).checked_add(1);
        first.map(|first| first..=last).into_iter().collect()
    }

    /// Collects ranges of several sources.
    pub fn by_source(ranges: impl IntoIterator<Item = SequenceRange>) -> HashMap<String, Self> {
        let mut by_source: HashMap<String, Vec<RangeInclusive<i64>>> = HashMap::new();
        for range in ranges {
            let ranges = by_source.entry(range.source).or_default();
            ranges.push(range.after + 1..=range.last);
        }

        let joined = |(source, ranges)| (source, Self::from_iter(ranges));
        by_source.into_iter().map(joined).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The smallest range that has them all. None if there are none.
    pub fn span(&self, source: &str) -> Option<SequenceRange> {
        Some(SequenceRange {
            source: source.to_owned(),
            after: self.0.front()?.start() - 1,
            last: *self.0.back()?.end(),
        })
    }

    /// The ranges, beginning with the one that this order reads first.
    pub fn ranges(&self, order: Order) -> impl Iterator<Item = RangeInclusive<i64>> {
        let count = self.0.len();
        (0..count).map(move |at| match order {
            Order::OldestFirst => self.0[at].clone(),
            Order::NewestFirst => self.0[count - 1 - at].clone(),
        })
    }

    /// The sequences that are in both sets.
    pub fn intersection(&self, other: &Self) -> Self {
        let mut common = VecDeque::new();
        for range in &self.0 {
            let first = other.0.partition_point(|part| part.end() < range.start());
            let overlapping = other.0.range(first..);
            for part in overlapping.take_while(|part| part.start() <= range.end()) {
                common.push_back(*range.start().max(part.start())..=*range.end().min(part.end()));
            }
        }
        Self(common)
    }

    /// Removes `sequence`, and all that this order reads before it.
    pub fn remove_through(&mut self, sequence: i64, order: Order) {
        let rest = match order {
            Order::OldestFirst => Self::between(sequence, i64::MAX),
            Order::NewestFirst => Self::between(0, sequence - 1),
        };
        *self = rest.intersection(self);
    }
}

impl FromIterator<RangeInclusive<i64>> for Sequences {
    fn from_iter<T: IntoIterator<Item = RangeInclusive<i64>>>(ranges: T) -> Self {
        let positive = |range: RangeInclusive<i64>| *range.start().max(&1)..=*range.end();
        let mut ranges: Vec<_> = ranges.into_iter().map(positive).collect();
        ranges.retain(|range| !range.is_empty());
        ranges.sort_unstable_by_key(|range| *range.start());

        let mut joined: VecDeque<RangeInclusive<i64>> = VecDeque::new();
        for range in ranges {
            match joined.back_mut() {
                Some(last) if range.start() - 1 <= *last.end() => {
                    *last = *last.start()..=*last.end().max(range.end());
                }
                _ => joined.push_back(range),
            }
        }
        Self(joined)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_joined_cut_and_consumed() {
        let mut sequences: Sequences = [8..=9, -5..=2, 3..=4, 20..=i64::MAX].into_iter().collect();
        let ranges = |sequences: &Sequences| Vec::from_iter(sequences.ranges(Order::NewestFirst));
        assert_eq!(ranges(&sequences), [20..=i64::MAX, 8..=9, 1..=4]);

        let part = sequences.intersection(&Sequences::between(3, 20));
        assert_eq!(ranges(&part), [20..=20, 8..=9, 4..=4]);

        sequences.remove_through(9, Order::NewestFirst);
        sequences.remove_through(2, Order::OldestFirst);
        assert_eq!(ranges(&sequences), [8..=8, 3..=4]);
        assert!(Sequences::between(i64::MAX, i64::MAX).is_empty());
    }
}
