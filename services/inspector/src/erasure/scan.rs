//! Searches for a text in the rejected requests, and then in every stored event, source by source
//! and oldest first. The search index can't help, because it knows neither parts of words
//! nor credentials.

use super::needle::{Found, Needle, Request};
use super::store::{self, EventContent, RejectedContent};
use crate::event_log::schemes::Schemes;
use crate::http::error::Error;
use crate::http::paging;
use hooks_core::Timestamp;
use hooks_core::db::event_days::day_after;
use hooks_core::event::decode_headers;
use hooks_inspector_api::erasure::{ErasurePlan, MAX_EVENTS, PlannedEvent};
use hooks_postgres::Connection;
use hooks_server::body_memory;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long one API request may scan. The scan occupies a pooled connection for that time.
const SCAN_TIME: Duration = Duration::from_secs(3);

/// A source, and the sequence up to which it has been scanned. Sources whose names sort before this
/// source's name are done.
type ScanPosition = (String, i64);
/// The source name in a [`ScanPosition`] while rejected requests are scanned. The position's number
/// is then a request's id. The empty name sorts before every source.
const REJECTED: &str = "";

/// A search for a text in everything that is stored.
pub struct Scan {
    pub needle: Needle,
    /// Whether a partial match selects a request too.
    pub include_partial: bool,
    /// Knows which credentials to mask around a match.
    pub schemes: Arc<Schemes>,
    /// The sources to scan. Empty means all.
    pub sources: Vec<String>,
    pub from: Option<Timestamp>,
    pub until: Option<Timestamp>,
}

impl Scan {
    /// Scans from `start` up to each source's newest sequence in `heads`, or until the time is up
    /// or the response is full.
    pub async fn run(
        &self,
        db: &Connection,
        heads: &BTreeMap<String, i64>,
        start: Option<ScanPosition>,
    ) -> Result<ErasurePlan, Error> {
        let (start_source, start_after) = start.unwrap_or_default();
        let deadline = Instant::now() + SCAN_TIME;
        let mut plan = ErasurePlan::default();

        if start_source == REJECTED {
            let mut after = start_after;
            while let Some(reached) = self
                .scan_next_rejected(db, after, deadline, &mut plan)
                .await?
            {
                after = reached;
                if Instant::now() > deadline || plan.rejected_requests.len() >= MAX_EVENTS {
                    plan.next = Some(paging::encode(&(REJECTED, after)));
                    return Ok(plan);
                }
            }
        }

        for (source, head) in heads.range(start_source.clone()..) {
            let mut after = if *source == start_source {
                start_after
            } else {
                0
            };
            while after < *head {
                let reached = self
                    .scan_next_events(db, source, after, deadline, &mut plan)
                    .await?;
                after = reached.unwrap_or(*head);

                let listed = plan.events.len() + plan.partial.len() + plan.unreadable.len();
                if Instant::now() > deadline || listed >= MAX_EVENTS {
                    plan.next = Some(paging::encode(&(source, after)));
                    return Ok(plan);
                }
            }
        }

        Ok(plan)
    }

    /// Scans the next rejected requests. Returns the id that it has reached, or None if there are
    /// no more.
    ///
    /// Requests whose body cannot be read are added to the plan too. Stored bodies are often cut
    /// off, and deleting a rejected request does no harm, because nothing depends on it.
    async fn scan_next_rejected(
        &self,
        db: &Connection,
        after: i64,
        deadline: Instant,
        plan: &mut ErasurePlan,
    ) -> Result<Option<i64>, Error> {
        let batch =
            store::rejected_contents(db, after, &self.sources, self.from, self.until).await?;

        let needle = self.needle.clone();
        let outcomes = examine(batch, deadline, move |request: RejectedContent| {
            let mut headers = decode_headers(&request.headers);
            // Search the reasons for the rejection as if they were headers, because a reason can
            // quote a body that is not stored.
            for reason in request.reasons {
                headers.push((Vec::new(), reason.into_bytes()));
            }

            let content = Request::new(request.target, headers, request.body.into());
            let (found, is_readable) = needle.find(&content);
            (request.id, found.as_ref().map(Found::is_whole), is_readable)
        })
        .await?;

        for &(id, is_whole, is_readable) in &outcomes {
            if self.selects(is_whole) || !is_readable {
                plan.rejected_requests.push(id);
            } else if is_whole.is_some() {
                plan.partial_rejected_requests += 1;
            }
        }
        Ok(outcomes.last().map(|(id, ..)| *id))
    }

    /// Whether a request belongs to the plan. `is_whole` is `None` if it doesn't have the text.
    fn selects(&self, is_whole: Option<bool>) -> bool {
        is_whole.is_some_and(|is_whole| is_whole || self.include_partial)
    }

    /// Scans the next events of one day. Returns the sequence that it has reached, or None if the
    /// source has no more.
    async fn scan_next_events(
        &self,
        db: &Connection,
        source: &str,
        after: i64,
        deadline: Instant,
        plan: &mut ErasurePlan,
    ) -> Result<Option<i64>, Error> {
        let Some(span) = day_after(db, source, after).await? else {
            return Ok(None);
        };

        let mut period = span.day.start()..span.day.end();
        if let Some(Timestamp(from)) = self.from {
            period.start = period.start.max(from);
        }
        if let Some(Timestamp(until)) = self.until {
            period.end = period.end.min(until);
        }

        let _permit = body_memory::large_body_permit().await;
        let batch = store::contents(db, source, after, period).await?;

        let needle = self.needle.clone();
        let locations = self.schemes.locations(source);
        let outcomes = examine(batch, deadline, move |content: EventContent| {
            let headers = decode_headers(&content.headers);
            let request = Request::new(content.target, headers, content.body.into());
            let (found, is_readable) = needle.find(&request);

            let event = PlannedEvent {
                text_match: found.map(|found| needle.show(&found, &request, &locations)),
                ..content.event.into()
            };
            (event, is_readable)
        });

        let mut reached = span.last_sequence;
        for (event, is_readable) in outcomes.await? {
            reached = Some(event.sequence);
            plan.scanned += 1;

            let is_whole = event.text_match.as_ref().map(|found| found.whole);
            if self.selects(is_whole) {
                plan.events.push(event);
                continue;
            }
            if !is_readable {
                plan.unreadable.push(event.key());
            }
            if is_whole.is_some() {
                plan.partial.push(event);
            }
        }
        Ok(reached)
    }
}

/// Applies `search` to the requests in order until the deadline, but always to at least one.
async fn examine<R: Send + 'static, F: Send + 'static>(
    batch: Vec<R>,
    deadline: Instant,
    search: impl Fn(R) -> F + Send + 'static,
) -> Result<Vec<F>, Error> {
    // Decompressing and decoding take a while, which must not hold up other requests.
    let task = tokio::task::spawn_blocking(move || {
        let mut outcomes = Vec::new();
        for request in batch {
            outcomes.push(search(request));
            if Instant::now() > deadline {
                break;
            }
        }
        outcomes
    });
    task.await.map_err(|_| Error::Internal)
}
