//! Reads the bodies that the rule needs for one cause. However often the rule is applied, each body
//! is read and parsed only once.
//!
//! The failed and the delivered events are the two *sides* of the comparison, and each side may
//! read [`MAX_BYTES_PER_SIDE`] in total. Events beyond that limit are compared only by size.

use super::parts::RuleRunner;
use super::rule::{self, Bodies, Pattern, RequiredShare};
use super::samples::{MAX_BODY_BYTES, MAX_BYTES_PER_SIDE, SampledEvent, Samples};
use super::store::{self, EventTimes};
use crate::event_log::store::summaries::SummaryInput;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_core::event::decode_headers;
use hooks_filter::{BodyFormat, Json};
use std::mem;

/// Applies the rule to stored events.
pub struct BodyReader<'a> {
    state: &'a AppState,
    source: &'a str,
    progress: ReadProgress,
}

/// What has been read so far.
#[derive(Default)]
struct ReadProgress {
    failed: Side,
    delivered: Side,
    bodies: Bodies,
}

/// The progress of reading either the failed or the delivered events.
#[derive(Default)]
struct Side {
    unread: EventTimes,
    read_bytes: usize,
    decompressed_bytes: usize,
}

impl<'a> BodyReader<'a> {
    /// Creates a reader for samples that will be chosen from these events.
    pub fn new(
        state: &'a AppState,
        source: &'a str,
        failed: EventTimes,
        delivered: EventTimes,
    ) -> Self {
        let mut progress = ReadProgress::default();
        progress.failed.unread = failed;
        progress.delivered.unread = delivered;
        Self {
            state,
            source,
            progress,
        }
    }

    /// Reads the failed and the delivered events that were not part of earlier samples.
    async fn read_new(&mut self, samples: &Samples) -> Result<[Vec<SummaryInput>; 2], Error> {
        let failed = self.progress.failed.take_unread(samples.failed_events());
        let delivered = self.progress.delivered.take_unread(&samples.delivered);
        if failed.is_empty() && delivered.is_empty() {
            return Ok([Vec::new(), Vec::new()]);
        }

        let db = self.state.connection().await?;
        let failed = store::contents(&db, self.source, &failed).await?;
        let delivered = store::contents(&db, self.source, &delivered).await?;
        Ok([failed, delivered])
    }
}

impl RuleRunner for BodyReader<'_> {
    async fn apply_rule(
        &mut self,
        samples: Samples,
        share: RequiredShare,
    ) -> Result<Option<Pattern>, Error> {
        let credentials = self
            .state
            .schemes
            .locations(self.source)
            .credential_fields();
        // An empty field name means that the whole body is a credential, so no body may be read.
        let [failed, delivered] = if credentials.contains("") {
            [Vec::new(), Vec::new()]
        } else {
            self.read_new(&samples).await?
        };

        let mut progress = mem::take(&mut self.progress);
        let task = tokio::task::spawn_blocking(move || {
            progress.failed.parse(failed, &mut progress.bodies);
            progress.delivered.parse(delivered, &mut progress.bodies);

            let is_credential = |name: &str| credentials.forbids_quoting(name);
            let pattern = rule::find(&samples, share, &progress.bodies, &is_credential);
            (progress, pattern)
        });

        let (progress, pattern) = task.await.map_err(|_| Error::Internal)?;
        self.progress = progress;
        Ok(pattern)
    }
}

impl Side {
    /// Returns the unread events that are within the limits, and counts them as read.
    fn take_unread<'a>(
        &mut self,
        events: impl IntoIterator<Item = &'a SampledEvent>,
    ) -> EventTimes {
        let mut times = EventTimes::new();
        for event in events {
            if !event.is_readable() {
                continue;
            }
            let Some(received_at) = self.unread.remove(&event.sequence) else {
                continue;
            };

            // Stop instead of skipping to events that still fit, which would favour small bodies.
            self.read_bytes += event.bytes_to_read();
            if self.read_bytes > MAX_BYTES_PER_SIDE {
                break;
            }
            times.insert(event.sequence, received_at);
        }
        times
    }

    /// Parses bodies as filters do. The limits also hold after decompression.
    fn parse(&mut self, contents: Vec<SummaryInput>, bodies: &mut Bodies) {
        for content in contents {
            if self.decompressed_bytes >= MAX_BYTES_PER_SIDE {
                break;
            }

            let format = BodyFormat::from_headers(&decode_headers(&content.headers));
            let body = format.decompress_up_to(&content.body, MAX_BODY_BYTES);
            self.decompressed_bytes += body.as_ref().map_or(MAX_BODY_BYTES, |body| body.len());

            let text = body.ok().and_then(|body| format.json(&body));
            if let Some(json) = text.and_then(|text| Json::parse(text).ok()) {
                bodies.insert(content.sequence, json);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::OffsetDateTime;

    #[test]
    fn each_body_is_read_once_and_all_samples_share_the_limit() {
        let mut side = Side::default();
        let mut events = Vec::new();
        for sequence in 0..50 {
            side.unread.insert(sequence, OffsetDateTime::UNIX_EPOCH);
            events.push(SampledEvent {
                sequence,
                event_type: None,
                header_bytes: 0,
                body_bytes: MAX_BODY_BYTES,
            });
        }

        assert_eq!(side.take_unread(&events[..20]).len(), 20);
        assert_eq!(side.take_unread(&events[..25]).len(), 5);
        assert_eq!(side.take_unread(&events).len(), 7);
        assert!(side.take_unread(&events).is_empty());
    }
}
