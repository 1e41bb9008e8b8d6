//! Parses and prints sequence numbers: `17`, `5..9`, `5..9,17`.

use hooks_core::FieldError;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// Sequence numbers in ascending order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ranges(Vec<RangeInclusive<i64>>);

impl From<RangeInclusive<i64>> for Ranges {
    fn from(range: RangeInclusive<i64>) -> Self {
        Self(vec![range])
    }
}

impl FromIterator<i64> for Ranges {
    /// Collects numbers in any order.
    fn from_iter<I: IntoIterator<Item = i64>>(numbers: I) -> Self {
        let mut ranges = Self::default();
        for number in BTreeSet::from_iter(numbers) {
            ranges.push(number..=number);
        }
        ranges
    }
}

impl Ranges {
    /// Adds numbers. They must be greater than all numbers so far.
    pub fn push(&mut self, range: RangeInclusive<i64>) {
        if range.is_empty() {
            return;
        }

        match self.0.last_mut() {
            // A range that touches the last one extends it.
            Some(last) if *last.end() >= *range.start() - 1 => *last = *last.start()..=*range.end(),
            _ => self.0.push(range),
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &RangeInclusive<i64>> {
        self.0.iter()
    }

    /// Returns the ranges without the numbers below `first`, which may leave some ranges empty.
    pub fn starting_at(&self, first: i64) -> impl Iterator<Item = RangeInclusive<i64>> {
        self.0
            .iter()
            .map(move |range| first.max(*range.start())..=*range.end())
    }

    /// Returns the numbers from `first` to `last`.
    pub fn within(&self, first: i64, last: i64) -> Self {
        let mut kept = Self::default();
        for range in self.starting_at(first) {
            kept.push(*range.start()..=last.min(*range.end()));
        }
        kept
    }

    pub fn numbers(&self) -> impl Iterator<Item = i64> {
        self.0.iter().cloned().flatten()
    }

    /// Returns the number, if there is exactly one.
    pub fn only_number(&self) -> Option<i64> {
        self.numbers().next().filter(|_| self.count() == 1)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn count(&self) -> u64 {
        self.0
            .iter()
            .map(|range| range.end().abs_diff(*range.start()) + 1)
            .sum()
    }
}

impl fmt::Display for Ranges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, range) in self.0.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            match (range.start(), range.end()) {
                (first, last) if first == last => write!(f, "{comma}{first}")?,
                (first, last) => write!(f, "{comma}{first}..{last}")?,
            }
        }
        Ok(())
    }
}

impl FromStr for Ranges {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        let mut ranges = text.split(',').map(range).collect::<Result<Vec<_>, _>>()?;
        ranges.sort_by_key(|range| *range.start());

        let mut union = Self::default();
        for range in ranges {
            // Leave out the numbers that an earlier range has covered.
            let highest = union.0.last().map_or(0, |last| *last.end());
            let start = highest.max(*range.start() - 1) + 1;
            let end = highest.max(*range.end());
            union.push(start..=end);
        }
        Ok(union)
    }
}

fn range(text: &str) -> Result<RangeInclusive<i64>, FieldError> {
    let invalid =
        || format!("`{text}` is neither an event's number such as 17 nor a range such as 5..9");

    let Some((start, end)) = text.split_once("..") else {
        let number = event_number(text).ok_or_else(invalid)?;
        return Ok(number..=number);
    };

    let first = event_number(start).ok_or_else(invalid)?;
    let last = event_number(end.trim_start_matches('=')).ok_or_else(invalid)?;
    if first > last {
        return Err(format!("`{text}` ends before it begins").into());
    }
    Ok(first..=last)
}

fn event_number(text: &str) -> Option<i64> {
    text.parse().ok().filter(|number| *number > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_include_both_ends_and_are_merged() {
        for (text, expected, count) in [
            ("17", "17", 1),
            ("5..9", "5..9", 5),
            ("5..=9", "5..9", 5),
            ("17,5..9", "5..9,17", 6),
            ("5..9,10,7..12", "5..12", 8),
            ("3,3", "3", 1),
            ("1..9,2..3,11", "1..9,11", 10),
        ] {
            let ranges: Ranges = text.parse().expect(text);

            assert_eq!(ranges.to_string(), expected, "{text}");
            assert_eq!(ranges.count(), count, "{text}");
        }

        for bad in [
            "", "0", "-1", "9..5", "5..", "..9", "5-9", "latest", "1,", "1,,2",
        ] {
            assert!(bad.parse::<Ranges>().is_err(), "{bad}");
        }
    }
}
