//! Tells apart several bugs behind one cause, such as two different bugs that both give a 500. It
//! splits the failures into *parts*, and applies the rule (`rule::find`) to each part.
//!
//! A small share of the failures often has something in common by chance. So each part must pass
//! the rule by itself, and together the parts must explain as much as a single pattern has to.

use super::rule::{self, Pattern, RequiredShare};
use super::samples::{SampledEvent, Samples};
use crate::http::error::Error;

/// The maximum number of patterns that are reported for one cause. Finding them applies the rule up
/// to seven times, plus once for each of up to three recorded errors.
const MAX_PARTS: usize = 3;

/// Applies the rule, and supplies the bodies that it needs. Tests implement this without a
/// database.
pub trait RuleRunner {
    /// Calls [`rule::find`], after reading any of the samples' bodies that are still missing.
    fn apply_rule(
        &mut self,
        samples: Samples,
        share: RequiredShare,
    ) -> impl Future<Output = Result<Option<Pattern>, Error>> + Send;
}

/// Finds the patterns of the failures with one cause. No event belongs to two of them.
///
/// `errors` has the sequences of the failures for each recorded error, the most frequent first.
/// Failures with the same error evidently belong together, so they can have a pattern even if they
/// are a minority. `neighbours` are the delivered events around the failures.
pub(crate) async fn find(
    runner: &mut impl RuleRunner,
    failed: &[SampledEvent],
    errors: &[Vec<i64>],
    neighbours: &[SampledEvent],
) -> Result<Vec<Pattern>, Error> {
    let mut patterns = find_by_content(runner, failed, neighbours).await?;

    for error in errors.iter().take(MAX_PARTS) {
        let is_explained =
            |pattern: &Pattern| pattern.events.iter().any(|event| error.contains(event));
        let is_whole_cause = failed.iter().all(|event| error.contains(&event.sequence));
        if patterns.len() == MAX_PARTS || is_whole_cause || patterns.iter().any(is_explained) {
            continue;
        }
        patterns.extend(pattern_of_part(runner, failed, error, neighbours).await?);
    }
    Ok(patterns)
}

/// Finds the patterns without knowing the errors, which many applications don't reveal.
async fn find_by_content(
    runner: &mut impl RuleRunner,
    failed: &[SampledEvent],
    neighbours: &[SampledEvent],
) -> Result<Vec<Pattern>, Error> {
    let samples = Samples::choose(failed.to_vec(), neighbours.to_vec());
    let dominant = pattern_of(runner, samples, RequiredShare::ThreeQuarters).await?;

    let mut parts = Vec::new();
    let mut rest = failed.to_vec();
    if let Some(pattern) = &dominant {
        parts.push(pattern.events.clone());
        (_, rest) = split(&rest, &pattern.events);
    }
    while parts.len() < MAX_PARTS {
        let samples = Samples::choose(rest.clone(), neighbours.to_vec());
        let Some(pattern) = pattern_of(runner, samples, RequiredShare::Quarter).await? else {
            break;
        };
        (_, rest) = split(&rest, &pattern.events);
        parts.push(pattern.events);
    }

    // A single part is either the dominant pattern, which has passed the rule, or too small to
    // report.
    if parts.len() < 2 {
        return Ok(Vec::from_iter(dominant));
    }

    let mut confirmed = Vec::new();
    let mut covered = 0;
    for part in parts {
        if let Some(pattern) = pattern_of_part(runner, failed, &part, neighbours).await? {
            covered += pattern.events.len();
            confirmed.push(pattern);
        }
    }

    if covered < RequiredShare::ThreeQuarters.of(failed.len()) {
        return Ok(Vec::from_iter(dominant));
    }
    Ok(confirmed)
}

/// Applies the rule to the failures with these sequences alone.
async fn pattern_of_part(
    runner: &mut impl RuleRunner,
    failed: &[SampledEvent],
    part: &[i64],
    neighbours: &[SampledEvent],
) -> Result<Option<Pattern>, Error> {
    let (members, others) = split(failed, part);
    let mut samples = Samples::choose(members, neighbours.to_vec());
    samples.other_failed = others;
    pattern_of(runner, samples, RequiredShare::ThreeQuarters).await
}

async fn pattern_of(
    runner: &mut impl RuleRunner,
    samples: Samples,
    share: RequiredShare,
) -> Result<Option<Pattern>, Error> {
    if !rule::has_enough_runs(&samples) {
        return Ok(None);
    }
    runner.apply_rule(samples, share).await
}

/// The events that have one of these sequences, and the others.
fn split(events: &[SampledEvent], sequences: &[i64]) -> (Vec<SampledEvent>, Vec<SampledEvent>) {
    let events = events.iter().cloned();
    events.partition(|event| sequences.contains(&event.sequence))
}
