//! The state that webhooks, published events and recovery share.

use crate::intake::span::IngestSpan;
use crate::metrics::Metrics;
use crate::outage::Outages;
use crate::side_tasks::SideTasks;
use crate::sources::CurrentSources;
use crate::store::event::NewEvent;
use crate::store::tokens::PublishTokens;
use crate::writer::{EventOrigin, StoreOutcome, WriterPool};
use actix_web::HttpRequest;
use hooks_core::service::logging::target;
use hooks_core::service::spans::Spans;
use hooks_core::timing::clock::Clock;
use hooks_ingest_api::config::IngestSettings;
use hooks_server::budget::{MemoryBudget, Reservation};
use ipnet::IpNet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;
use time::OffsetDateTime;
use tokio::sync::Semaphore;

/// State shared by all requests. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Ingest {
    pub side_tasks: SideTasks,
    pub sources: CurrentSources,
    pub writers: WriterPool,
    pub outages: Outages,
    pub settings: IngestSettings,
    pub budget: MemoryBudget,
    pub clock: Clock,
    pub metrics: Metrics,
    pub spans: Spans,
    pub trusted_proxies: Vec<IpNet>,
    pub tokens: PublishTokens,
    /// The log level for duplicates. Developers see each one, but in production retries would fill
    /// the log.
    pub duplicates_level: log::Level,
    /// Limits how many large bodies are verified at the same time.
    pub verification_slots: Arc<Semaphore>,
}

impl Ingest {
    /// The sender's address. `X-Forwarded-For` counts only if it comes from a trusted proxy.
    pub fn sender(&self, request: &HttpRequest) -> Option<IpAddr> {
        hooks_server::sender(request, &self.trusted_proxies)
    }

    /// Stores an event like [`WriterPool::store`], and also records metrics and a trace span that
    /// starts at `began`.
    pub fn commit(
        &self,
        event: NewEvent,
        origin: EventOrigin,
        memory: Reservation,
        began: OffsetDateTime,
        waiting_since: Instant,
    ) -> impl Future<Output = StoreOutcome> + use<'_> {
        let source = event.source.clone();
        let body_bytes = event.body.len() as u64;
        let span = IngestSpan::begin(&self.spans, &event, began);
        let storing = self.writers.store(event, origin, memory, waiting_since);

        async move {
            let outcome = storing.await;
            if let Some(span) = span {
                span.end(&self.spans, &outcome, self.clock.now());
            }

            match outcome {
                StoreOutcome::Stored { .. } => {
                    self.metrics.body_bytes.inc_by(body_bytes);
                    self.metrics.count(&source, "stored", &self.budget);
                }
                StoreOutcome::Duplicate { sequence } => {
                    log::log!(target: target::DUPLICATE, self.duplicates_level,
                        source = source.as_ref(), sequence; "duplicate");
                    self.metrics.count(&source, "duplicate", &self.budget);
                }
                StoreOutcome::NotStorable | StoreOutcome::Unavailable => {}
            }
            outcome
        }
    }
}
