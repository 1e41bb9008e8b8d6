//! Tells apart several bugs behind one cause, by applying the rule to parts of its failures.
//!
//! A small share of the failures often has something in common by chance. So each part must pass
//! the rule by itself, and together the parts must explain as much as a single pattern has to.

use super::rule::{self, Pattern, Share};
use super::samples::{Event, Samples};
use crate::http::error::Error;

/// The most patterns of one cause. Finding them applies the rule up to seven times.
const MAX_PARTS: usize = 3;

/// Has access to the bodies of events.
pub trait Examiner {
    /// Calls [`rule::find`], after reading those bodies of the samples that it hasn't read yet.
    fn apply_rule(
        &mut self,
        samples: Samples,
        share: Share,
    ) -> impl Future<Output = Result<Option<Pattern>, Error>> + Send;
}

/// Finds the patterns of the failures with one cause. No event belongs to two of them.
pub(crate) async fn find(
    examiner: &mut impl Examiner,
    failed: &[Event],
    neighbours: &[Event],
) -> Result<Vec<Pattern>, Error> {
    let samples = Samples::choose(failed.to_vec(), neighbours.to_vec());
    let dominant = pattern_of(examiner, samples, Share::ThreeQuarters).await?;

    let mut parts = Vec::new();
    let mut rest = failed.to_vec();
    if let Some(pattern) = &dominant {
        parts.push(pattern.events.clone());
        (_, rest) = split(&rest, &pattern.events);
    }
    while parts.len() < MAX_PARTS {
        let samples = Samples::choose(rest.clone(), neighbours.to_vec());
        let Some(pattern) = pattern_of(examiner, samples, Share::Quarter).await? else {
            break;
        };
        (_, rest) = split(&rest, &pattern.events);
        parts.push(pattern.events);
    }

    // A single part has either passed the rule already, or is too small.
    if parts.len() < 2 {
        return Ok(Vec::from_iter(dominant));
    }

    let mut confirmed = Vec::new();
    let mut covered = 0;
    for part in parts {
        let (members, others) = split(failed, &part);
        let mut samples = Samples::choose(members, neighbours.to_vec());
        samples.other_failed = others;

        if let Some(pattern) = pattern_of(examiner, samples, Share::ThreeQuarters).await? {
            covered += pattern.events.len();
            confirmed.push(pattern);
        }
    }

    if covered < Share::ThreeQuarters.of(failed.len()) {
        return Ok(Vec::from_iter(dominant));
    }
    Ok(confirmed)
}

async fn pattern_of(
    examiner: &mut impl Examiner,
    samples: Samples,
    share: Share,
) -> Result<Option<Pattern>, Error> {
    if !rule::has_enough_runs(&samples) {
        return Ok(None);
    }
    examiner.apply_rule(samples, share).await
}

/// The events that have one of these sequences, and the others.
fn split(events: &[Event], sequences: &[i64]) -> (Vec<Event>, Vec<Event>) {
    let events = events.iter().cloned();
    events.partition(|event| sequences.contains(&event.sequence))
}
