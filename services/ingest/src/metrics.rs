//! Ingest's metrics. The number of series is bounded, because labels name only sources that exist,
//! and the set of outcomes is fixed.

use hooks_server::budget::MemoryBudget;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct RequestLabels {
    /// Empty if the source is unknown.
    pub source: String,
    /// `stored`, `duplicate`, `challenge`, or the reason why the request was not accepted.
    pub outcome: &'static str,
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct SourceLabel {
    pub source: String,
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct OutcomeLabel {
    pub outcome: &'static str,
}

hooks_core::metrics! {
    Metrics in "hooks_ingest" {
        "Requests by source and outcome"
        requests: Family<RequestLabels, Counter>;
        #[unstable]
        "Bytes of stored bodies"
        body_bytes: Counter;
        "Events stored with headers as the HTTP library parsed them, because the raw head was \
         unusable"
        inexact_heads: Counter;
        "Bytes of request bodies in memory"
        budget_used_bytes: Gauge;
        "Seconds for which this process has been unable to store events, or some of them; 0 if it \
         can"
        outage_seconds: Gauge;
        #[unstable]
        "Webhooks that got 503 and are held in memory"
        held_events: Gauge;
        #[unstable]
        "Bytes of held webhooks; at most half of `ingest.byte_budget`"
        held_bytes: Gauge;
        "Webhooks that got 503 in an outage, by what became of them. `stored` and `duplicate` are \
         in the log. `not_held`, `expired`, `no_capacity`, `withdrawn`, `not_storable` and \
         `stopped` are lost unless the provider retries"
        outage_webhooks: Family<OutcomeLabel, Counter>;
        #[unstable]
        "Batches of events committed"
        batches: Counter;
        "Batches sent again because their result was unknown or they failed temporarily"
        batches_retried: Counter;
        "Events per batch"
        batch_rows: Histogram = Histogram::new(exponential_buckets(1.0, 2.0, 10));
        "Seconds from sending a batch until its commit is confirmed"
        commit_seconds: Histogram = Histogram::new(exponential_buckets(0.0005, 2.0, 15));
        #[unstable]
        "Events that a provider could not deliver and that were requested again"
        recovered: Family<SourceLabel, Counter>;
        "Times the sequence numbers were raised after a promotion or a restore of the database"
        heads_raised: Counter;
    }
}

impl Metrics {
    /// Counts a request, and updates the gauge of the memory in use.
    pub fn count(&self, source: &str, outcome: &'static str, budget: &MemoryBudget) {
        let labels = RequestLabels {
            source: source.to_owned(),
            outcome,
        };
        self.requests.get_or_create(&labels).inc();
        self.budget_used_bytes.set(budget.used() as i64);
    }
}
