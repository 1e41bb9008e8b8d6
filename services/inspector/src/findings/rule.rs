//! Finds what sets failed events apart from delivered ones. This is a pure function of the samples
//! and their bodies. A wrong claim is worse than none, and ADR 58 explains each threshold.

use super::conditions::{Delivered, Difference, Gap, Test, Value};
use super::fields::{BODY, FieldId, Fields};
use super::samples::{Event, Samples};
use hooks_filter::{Json, Node};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::BuildHasher as _;

/// With fewer votes, nothing is reported.
pub const MIN_VOTES: usize = 8;
/// With longer runs on average, the receiver fails at certain times, whatever the events are.
const MAX_FAILURES_PER_RUN: usize = 10;
/// The odds against a split by chance. Thousands of conditions are tried, so they must be high.
const MIN_ODDS: f64 = 1e7;
/// No framework rejects a smaller body for its size.
const MIN_LARGE_BODY_BYTES: usize = 2 << 10;

/// The bodies that have fields, by sequence. Any other event has only a size.
pub type Bodies = HashMap<i64, Json>;

/// How many of the failures a pattern must describe.
#[derive(Debug, Clone, Copy)]
pub enum Share {
    /// Enough to suspect one of several bugs.
    Quarter,
    /// Enough to report it.
    ThreeQuarters,
}

impl Share {
    /// The share of this many failures, rounded up.
    pub fn of(self, failures: usize) -> usize {
        match self {
            Self::Quarter => failures.div_ceil(4),
            Self::ThreeQuarters => (3 * failures).div_ceil(4),
        }
    }
}

/// What a share of the failed events has, and no delivered one.
#[derive(Debug)]
pub struct Pattern {
    pub shared: Shared,
    /// The sequences of the failed events that have it.
    pub events: Vec<i64>,
    /// Whether one of [`Samples::other_failed`] has it too, as an event with two bugs does.
    pub has_more_events: bool,
    /// With how many delivered events they were compared.
    pub delivered: usize,
}

#[derive(Debug)]
pub enum Shared {
    /// These types are never delivered.
    Types(Vec<String>),
    Content {
        /// The same events meet all of these. The best is first, and each has another field.
        conditions: Vec<Condition>,
        /// The types of the delivered events. Empty unless all have one.
        types: Vec<String>,
    },
}

#[derive(Debug)]
pub struct Condition {
    /// The names that lead to the field. Empty for the whole body.
    pub path: Vec<String>,
    pub test: Test,
    /// The narrowest one, if the test compares a length or a number.
    pub gap: Option<Gap>,
}

/// Whether the failures are spread enough to say anything, so that their bodies are worth reading.
pub fn has_enough_runs(samples: &Samples) -> bool {
    let runs = samples.runs();
    runs >= MIN_VOTES && runs * MAX_FAILURES_PER_RUN >= samples.failed.len()
}

/// Finds the pattern, if there is one. `is_credential` names the fields that it must not look at.
pub fn find(
    samples: &Samples,
    share: Share,
    bodies: &Bodies,
    is_credential: &dyn Fn(&str) -> bool,
) -> Option<Pattern> {
    if !has_enough_runs(samples) {
        return None;
    }
    by_types(samples, share).or_else(|| by_content(samples, share, bodies, is_credential))
}

/// Whether these failures, given by their index, are enough against this many delivered events.
fn is_convincing(
    samples: &Samples,
    share: Share,
    failures: &[usize],
    lost_votes: usize,
    delivered: usize,
) -> bool {
    let voters = failures
        .iter()
        .filter(|index| samples.failed[**index].votes);
    let votes = voters.count().saturating_sub(lost_votes);

    // The number of ways to choose the voters among them and the delivered events.
    let odds: f64 = (1..=votes)
        .map(|n| (delivered + n) as f64 / n as f64)
        .product();
    failures.len() >= share.of(samples.failed.len()) && votes >= MIN_VOTES && odds >= MIN_ODDS
}

fn sequences(samples: &Samples, failures: &[usize]) -> Vec<i64> {
    failures
        .iter()
        .map(|index| samples.failed[*index].event.sequence)
        .collect()
}

fn by_types(samples: &Samples, share: Share) -> Option<Pattern> {
    let mut failures = Vec::new();
    let mut types = BTreeSet::new();
    for (index, failure) in samples.failed.iter().enumerate() {
        let event_type = &failure.event.event_type;
        if let Some(name) = event_type
            && !samples.neighbour_types.contains(event_type)
        {
            failures.push(index);
            types.insert(name.clone());
        }
    }

    let others = samples.other_failed.iter();
    let mut other_types = others.filter_map(|event| event.event_type.as_ref());
    let has_more_events = other_types.any(|name| types.contains(name));

    // Any event can be called the only one of its type, so each further type costs a vote.
    let lost_votes = types.len().saturating_sub(1);
    is_convincing(samples, share, &failures, lost_votes, samples.neighbours).then(|| Pattern {
        shared: Shared::Types(types.into_iter().collect()),
        events: sequences(samples, &failures),
        has_more_events,
        delivered: samples.neighbours,
    })
}

/// What the delivered events are like.
struct Baseline<'a> {
    /// All of them, and those whose fields are known.
    all: Vec<&'a Event>,
    with_fields: Vec<&'a Event>,
    by_field: Vec<Delivered>,
    /// The fields that every body has.
    constant_fields: Vec<FieldId>,
    has_emoji: bool,
    has_non_ascii: bool,
}

impl<'a> Baseline<'a> {
    fn of(samples: &'a Samples, bodies: &'a Bodies, fields: &mut Fields<'a>) -> Self {
        let mut with_fields = Vec::new();
        let mut by_field: Vec<Delivered> = Vec::new();
        let mut constant_fields: Option<Vec<FieldId>> = None;

        for event in &samples.delivered {
            let Some(values) = values_of(event, bodies, fields) else {
                continue;
            };
            with_fields.push(event);

            let present = present_fields(&values);
            let constant = constant_fields.get_or_insert_with(|| present.clone());
            constant.retain(|field| present.binary_search(field).is_ok());

            for (field, node) in values {
                if field >= by_field.len() {
                    by_field.resize(field + 1, Delivered::default());
                }
                by_field[field].add(&Value::of(node));
            }
        }

        Self {
            all: samples.delivered.iter().collect(),
            with_fields,
            constant_fields: constant_fields.unwrap_or_default(),
            has_emoji: by_field.iter().any(|field| field.has_emoji),
            has_non_ascii: by_field.iter().any(|field| field.has_non_ascii),
            by_field,
        }
    }

    /// The events against which a test is made.
    fn compared(&self, test: &Test) -> &[&'a Event] {
        if *test == Test::Larger {
            &self.all
        } else {
            &self.with_fields
        }
    }

    /// All that sets a failed event apart. Without a delivered event of its type, nothing does.
    fn differences(
        &self,
        event: &Event,
        values: Option<Vec<(FieldId, Node<'_>)>>,
    ) -> Vec<(FieldId, Difference)> {
        let has_its_type = |others: &[&Event]| {
            others
                .iter()
                .any(|other| other.event_type == event.event_type)
        };
        let mut differences = Vec::new();

        let largest = self
            .all
            .iter()
            .map(|other| other.body_bytes)
            .max()
            .unwrap_or(0);
        if event.body_bytes > largest.max(MIN_LARGE_BODY_BYTES) && has_its_type(&self.all) {
            let gap = Some(Gap {
                failed: event.body_bytes as f64,
                delivered: largest as f64,
            });
            differences.push((
                BODY,
                Difference {
                    test: Test::Larger,
                    gap,
                },
            ));
        }

        if let Some(values) = values
            && has_its_type(&self.with_fields)
        {
            differences.extend(self.differences_in_fields(values));
        }
        differences
    }

    fn differences_in_fields(
        &self,
        values: Vec<(FieldId, Node<'_>)>,
    ) -> Vec<(FieldId, Difference)> {
        let plain = |field, test| (field, Difference { test, gap: None });
        let mut differences = Vec::new();

        let present = present_fields(&values);
        for field in &self.constant_fields {
            if present.binary_search(field).is_err() {
                differences.push(plain(*field, Test::Missing));
            }
        }

        let unseen = Delivered::default();
        for (field, node) in values {
            let value = Value::of(node);
            if value.has_emoji && !self.has_emoji {
                differences.push(plain(BODY, Test::Emoji));
            }
            if !value.is_ascii && !self.has_non_ascii {
                differences.push(plain(BODY, Test::NonAscii));
            }

            if field != BODY {
                let delivered = self.by_field.get(field).unwrap_or(&unseen);
                let found = delivered.differences(value).into_iter();
                differences.extend(found.map(|difference| (field, difference)));
            }
        }
        differences
    }
}

fn values_of<'a>(
    event: &Event,
    bodies: &'a Bodies,
    fields: &mut Fields<'a>,
) -> Option<Vec<(FieldId, Node<'a>)>> {
    fields.values(bodies.get(&event.sequence)?)
}

/// The fields that have a value, in order.
fn present_fields(values: &[(FieldId, Node<'_>)]) -> Vec<FieldId> {
    let mut present: Vec<FieldId> = values.iter().map(|(field, _)| *field).collect();
    present.sort_unstable();
    present.dedup();
    present
}

/// The failures that meet a condition.
#[derive(Debug, Default)]
struct Tally {
    /// Their indexes, in order.
    failures: Vec<usize>,
    /// The gap of each, if the test has one. In a list, the most extreme element counts.
    gaps: Vec<Gap>,
}

impl Tally {
    fn add(&mut self, failure: usize, gap: Option<Gap>) {
        if self.failures.last() != Some(&failure) {
            self.failures.push(failure);
            self.gaps.extend(gap);
        } else if let (Some(gap), Some(last)) = (gap, self.gaps.last_mut())
            && gap.width() > last.width()
        {
            *last = gap;
        }
    }
}

/// Finds the failures that meet each condition.
fn tally<'a>(
    samples: &Samples,
    share: Share,
    bodies: &'a Bodies,
    baseline: &Baseline<'_>,
    fields: &mut Fields<'a>,
) -> HashMap<(FieldId, Test), Tally> {
    let mut tallies: HashMap<(FieldId, Test), Tally> = HashMap::new();
    // Most conditions are an id of one event. To keep them from filling the memory, a condition is
    // only a hash until a second failure meets it.
    let mut first_failures: HashMap<u64, usize> = HashMap::new();

    for (index, event) in samples.failed_events().enumerate() {
        let values = values_of(event, bodies, fields);
        let can_new_one_win = samples.failed.len() - index >= share.of(samples.failed.len());

        for (field, Difference { test, gap }) in baseline.differences(event, values) {
            let key = (field, test);
            // A field has only a few conditions with a gap.
            if gap.is_some() || tallies.contains_key(&key) {
                tallies.entry(key).or_default().add(index, gap);
                continue;
            }

            let hash = tallies.hasher().hash_one(&key);
            match first_failures.get(&hash).copied() {
                Some(first) if first < index => {
                    tallies.entry(key).or_default().failures = vec![first, index];
                }
                None if can_new_one_win => {
                    first_failures.insert(hash, index);
                }
                _ => {}
            }
        }
    }
    tallies
}

/// A condition that is convincing. There can be thousands, so only the winners get a path.
struct Candidate {
    field: FieldId,
    test: Test,
    gap: Option<Gap>,
    failures: Vec<usize>,
}

impl Candidate {
    fn into_condition(self, fields: &Fields<'_>) -> Condition {
        let names = fields.path(self.field);
        Condition {
            path: names.into_iter().map(Cow::into_owned).collect(),
            test: self.test,
            gap: self.gap,
        }
    }
}

fn by_content(
    samples: &Samples,
    share: Share,
    bodies: &Bodies,
    is_credential: &dyn Fn(&str) -> bool,
) -> Option<Pattern> {
    let mut fields = Fields::new(is_credential);
    let baseline = Baseline::of(samples, bodies, &mut fields);
    let tallies = tally(samples, share, bodies, &baseline, &mut fields);

    let mut candidates = Vec::new();
    for ((field, test), Tally { failures, gaps }) in tallies {
        let is_secret =
            matches!(&test, Test::Text(text) if may_hold_credential(text, is_credential));
        if !is_secret && is_convincing(samples, share, &failures, 0, baseline.compared(&test).len())
        {
            let gap = gaps
                .into_iter()
                .min_by(|a, b| a.width().total_cmp(&b.width()));
            candidates.push(Candidate {
                field,
                test,
                gap,
                failures,
            });
        }
    }

    let winners = winners(candidates, &fields);
    let best = winners.first()?;
    let compared = baseline.compared(&best.test);

    let has_more_events = samples.other_failed.iter().any(|event| {
        if best.test == Test::Larger {
            return best
                .gap
                .is_some_and(|gap| event.body_bytes as f64 >= gap.failed);
        }
        let Some(values) = values_of(event, bodies, &mut fields) else {
            return false;
        };
        let mut differences = baseline.differences_in_fields(values).into_iter();
        differences.any(|(field, difference)| field == best.field && difference.test == best.test)
    });

    Some(Pattern {
        events: sequences(samples, &best.failures),
        has_more_events,
        delivered: compared.len(),
        shared: Shared::Content {
            types: types_by_frequency(compared),
            conditions: winners
                .into_iter()
                .map(|winner| winner.into_condition(&fields))
                .collect(),
        },
    })
}

/// Whether a string is a URL with a login or a query, or names a credential, as embedded JSON can.
fn may_hold_credential(text: &str, is_credential: &dyn Fn(&str) -> bool) -> bool {
    let is_private_url = text.contains("://") && text.contains(['@', '?']);
    is_private_url || is_credential(text)
}

/// The condition that the most failures meet, followed by those that the same failures meet.
fn winners(mut candidates: Vec<Candidate>, fields: &Fields<'_>) -> Vec<Candidate> {
    candidates.sort_by_cached_key(|candidate| {
        let path = fields.path(candidate.field);
        (
            Reverse(candidate.failures.len()),
            candidate.field == BODY,
            candidate.test.clone(),
            path.len(),
            path,
        )
    });
    let Some(failures) = candidates.first().map(|best| best.failures.clone()) else {
        return candidates;
    };

    let mut seen_fields = HashSet::new();
    candidates
        .retain(|candidate| candidate.failures == failures && seen_fields.insert(candidate.field));

    // The whole body adds nothing to a field that has the same events.
    if candidates.len() > 1 {
        candidates.retain(|candidate| candidate.field != BODY);
    }

    // A missing customer explains a missing `customer.id`. A long list doesn't explain its items.
    let explaining: HashSet<FieldId> = candidates
        .iter()
        .filter(|candidate| !matches!(candidate.test, Test::Longer(_)))
        .map(|candidate| candidate.field)
        .collect();
    candidates.retain(|candidate| {
        !fields
            .parents(candidate.field)
            .any(|parent| explaining.contains(&parent))
    });
    candidates
}

fn types_by_frequency(events: &[&Event]) -> Vec<String> {
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for event in events {
        let Some(name) = &event.event_type else {
            return Vec::new();
        };
        *counts.entry(name).or_default() += 1;
    }

    let mut types: Vec<String> = counts.keys().map(|name| (*name).clone()).collect();
    types.sort_by_key(|name| Reverse(counts[name]));
    types
}
