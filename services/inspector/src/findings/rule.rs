//! The *rule*, which finds what sets failed events apart from delivered ones. It is a pure function
//! of the samples and their bodies. A wrong finding is worse than none, so the rule is strict, and
//! docs/design/search-and-reports.md#findings explains each threshold.
//!
//! A *run* is a series of failures with no delivered event between them. Only the first failure of
//! a run has a *vote*, so that an outage counts as one piece of evidence however many events it
//! hits.

use super::conditions::{DeliveredValues, Difference, Gap, ValueFacts, ValueTest};
use super::fields::{BODY, FieldId, Fields};
use super::samples::{SampledEvent, Samples};
use hooks_filter::{Json, Node};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::BuildHasher as _;

/// The minimum number of votes for a finding.
pub const MIN_VOTES: usize = 8;
/// If runs are longer than this on average, the failures depend on the time, not on the events.
const MAX_FAILURES_PER_RUN: usize = 10;
/// The minimum odds against a condition separating failed from delivered events by chance. They
/// must be high, because thousands of conditions are tested.
const MIN_ODDS: f64 = 1e7;
/// Smaller bodies are never blamed for their size, because no framework has such a low limit.
const MIN_LARGE_BODY_BYTES: usize = 2 << 10;

/// The parsed JSON bodies, by sequence. An event that is missing here is compared only by size.
pub type Bodies = HashMap<i64, Json>;

/// How many of the failures a pattern must describe.
#[derive(Debug, Clone, Copy)]
pub enum RequiredShare {
    /// Enough to suspect one of several bugs.
    Quarter,
    /// Enough to report it.
    ThreeQuarters,
}

impl RequiredShare {
    /// The share of this many failures, rounded up.
    pub fn of(self, failures: usize) -> usize {
        match self {
            Self::Quarter => failures.div_ceil(4),
            Self::ThreeQuarters => (3 * failures).div_ceil(4),
        }
    }
}

/// Something that many of the failed events have in common, and that no delivered event has.
#[derive(Debug)]
pub struct Pattern {
    pub shared: SharedFeature,
    /// The sequences of the failed events that have it.
    pub events: Vec<i64>,
    /// Whether one of [`Samples::other_failed`] has it too, as happens if an event triggers two
    /// bugs.
    pub has_more_events: bool,
    /// How many delivered events the failed ones were compared with.
    pub delivered: usize,
}

#[derive(Debug)]
pub enum SharedFeature {
    /// The failed events have these types, and no nearby delivered event does.
    Types(Vec<String>),
    Content {
        /// The conditions, best first. Each is on a different field, but all describe the same
        /// events.
        conditions: Vec<Condition>,
        /// The types of the delivered events. Empty if any of those events has no type.
        types: Vec<String>,
    },
}

#[derive(Debug)]
pub struct Condition {
    /// The names that lead to the field. Empty for the whole body.
    pub path: Vec<String>,
    pub test: ValueTest,
    /// If the test compares a length or a number, the narrowest gap of any failed event.
    pub gap: Option<Gap>,
}

/// Whether the failures form enough separate runs for a finding. If not, their bodies need not be
/// read.
pub fn has_enough_runs(samples: &Samples) -> bool {
    let runs = samples.runs();
    runs >= MIN_VOTES && runs * MAX_FAILURES_PER_RUN >= samples.failed.len()
}

/// Finds the pattern, if there is one. `is_credential` names the fields that it must not look at.
pub fn find(
    samples: &Samples,
    share: RequiredShare,
    bodies: &Bodies,
    is_credential: &dyn Fn(&str) -> bool,
) -> Option<Pattern> {
    if !has_enough_runs(samples) {
        return None;
    }
    by_types(samples, share).or_else(|| by_content(samples, share, bodies, is_credential))
}

/// Whether it is unlikely to be chance that these `failures` (indexes into `samples.failed`) meet a
/// condition that none of `delivered` events meets. `lost_votes` is subtracted from their votes.
fn is_convincing(
    samples: &Samples,
    share: RequiredShare,
    failures: &[usize],
    lost_votes: usize,
    delivered: usize,
) -> bool {
    let voters = failures
        .iter()
        .filter(|index| samples.failed[**index].votes);
    let votes = voters.count().saturating_sub(lost_votes);

    // The binomial coefficient: the number of ways to choose `votes` among `votes + delivered`.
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

fn by_types(samples: &Samples, share: RequiredShare) -> Option<Pattern> {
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

    // A long enough list of types describes any events, so each type after the first costs a vote.
    let lost_votes = types.len().saturating_sub(1);
    is_convincing(samples, share, &failures, lost_votes, samples.neighbours).then(|| Pattern {
        shared: SharedFeature::Types(types.into_iter().collect()),
        events: sequences(samples, &failures),
        has_more_events,
        delivered: samples.neighbours,
    })
}

/// A summary of the delivered events, with which each failed event is compared.
struct Baseline<'a> {
    /// All delivered events, whereas `with_fields` has only those whose bodies could be flattened.
    all: Vec<&'a SampledEvent>,
    with_fields: Vec<&'a SampledEvent>,
    by_field: Vec<DeliveredValues>,
    /// The fields that every body has.
    constant_fields: Vec<FieldId>,
    has_emoji: bool,
    has_non_ascii: bool,
}

impl<'a> Baseline<'a> {
    fn of(samples: &'a Samples, bodies: &'a Bodies, fields: &mut Fields<'a>) -> Self {
        let mut with_fields = Vec::new();
        let mut by_field: Vec<DeliveredValues> = Vec::new();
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
                    by_field.resize(field + 1, DeliveredValues::default());
                }
                by_field[field].add(&ValueFacts::of(node));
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

    /// The delivered events to which a test applies. Only the size is known for all of them.
    fn compared(&self, test: &ValueTest) -> &[&'a SampledEvent] {
        if *test == ValueTest::Larger {
            &self.all
        } else {
            &self.with_fields
        }
    }

    /// Everything that sets a failed event apart from the delivered ones. Empty if no delivered
    /// event has its type, because the differences could then be due to the type.
    fn differences(
        &self,
        event: &SampledEvent,
        values: Option<Vec<(FieldId, Node<'_>)>>,
    ) -> Vec<(FieldId, Difference)> {
        let has_its_type = |others: &[&SampledEvent]| {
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
                    test: ValueTest::Larger,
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
                differences.push(plain(*field, ValueTest::Missing));
            }
        }

        let unseen = DeliveredValues::default();
        for (field, node) in values {
            let value = ValueFacts::of(node);
            if value.has_emoji && !self.has_emoji {
                differences.push(plain(BODY, ValueTest::Emoji));
            }
            if !value.is_ascii && !self.has_non_ascii {
                differences.push(plain(BODY, ValueTest::NonAscii));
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
    event: &SampledEvent,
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
    /// Their indexes in [`Samples::failed`], ascending.
    failures: Vec<usize>,
    /// The gap of each failure, if the test has one. For a list, the most extreme element counts.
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
    share: RequiredShare,
    bodies: &'a Bodies,
    baseline: &Baseline<'_>,
    fields: &mut Fields<'a>,
) -> HashMap<(FieldId, ValueTest), Tally> {
    let mut tallies: HashMap<(FieldId, ValueTest), Tally> = HashMap::new();
    // Most conditions match a single event, such as "has this id". To keep those from filling the
    // memory, only a condition's hash is stored until a second failure meets it.
    let mut first_failures: HashMap<u64, usize> = HashMap::new();

    for (index, event) in samples.failed_events().enumerate() {
        let values = values_of(event, bodies, fields);
        let can_new_one_win = samples.failed.len() - index >= share.of(samples.failed.len());

        for (field, Difference { test, gap }) in baseline.differences(event, values) {
            let key = (field, test);
            // Conditions with a gap are stored at once, because a field has only a few of them.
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

/// A condition that has passed [`is_convincing`]. There can be thousands, so only those that
/// [`winners`] chooses become a [`Condition`] with its own copy of the path.
struct Candidate {
    field: FieldId,
    test: ValueTest,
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
    share: RequiredShare,
    bodies: &Bodies,
    is_credential: &dyn Fn(&str) -> bool,
) -> Option<Pattern> {
    let mut fields = Fields::new(is_credential);
    let baseline = Baseline::of(samples, bodies, &mut fields);
    let tallies = tally(samples, share, bodies, &baseline, &mut fields);

    let mut candidates = Vec::new();
    for ((field, test), Tally { failures, gaps }) in tallies {
        let is_secret =
            matches!(&test, ValueTest::Text(text) if may_hold_credential(text, is_credential));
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
        if best.test == ValueTest::Larger {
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
        shared: SharedFeature::Content {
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

/// The condition that describes the most failures, followed by the other conditions that describe
/// exactly the same failures.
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

    // If a field describes the same events, a condition on the whole body adds nothing.
    if candidates.len() > 1 {
        candidates.retain(|candidate| candidate.field != BODY);
    }

    // Drop each condition that follows from a condition on a parent field: if `customer` is
    // missing, so is `customer.id`. The length of a list explains nothing about its items, though.
    let explaining: HashSet<FieldId> = candidates
        .iter()
        .filter(|candidate| !matches!(candidate.test, ValueTest::Longer(_)))
        .map(|candidate| candidate.field)
        .collect();
    candidates.retain(|candidate| {
        !fields
            .parents(candidate.field)
            .any(|parent| explaining.contains(&parent))
    });
    candidates
}

fn types_by_frequency(events: &[&SampledEvent]) -> Vec<String> {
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
