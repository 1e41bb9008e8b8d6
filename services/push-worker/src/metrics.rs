//! The metrics of the worker.

use hooks_push_api::Outcome;
use parking_lot::Mutex;
use prometheus_client::encoding::{EncodeLabelSet, EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// The maximum number of subscriptions that get their own label in a counter. All others share
/// `LABEL_OF_OTHERS`.
const MAX_LABELS: usize = 1_000;
const LABEL_OF_OTHERS: &str = "(others)";

/// The label `outcome`.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct OutcomeLabel {
    outcome: &'static str,
}

/// The label `subscription`, whose value is the subscription's name.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct SubscriptionLabel {
    pub subscription: String,
}

impl SubscriptionLabel {
    pub fn new(name: String) -> Self {
        Self { subscription: name }
    }
}

/// The labels of a subscription that is lagging.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct LaggingLabels {
    pub subscription: String,
    pub limited_by: &'static str,
}

/// A gauge that has no sample while its value is unknown.
#[derive(Debug, Default, Clone)]
pub struct OptionalGauge(Arc<Mutex<Option<i64>>>);

impl OptionalGauge {
    pub fn set(&self, value: Option<i64>) {
        *self.0.lock() = value;
    }
}

impl EncodeMetric for OptionalGauge {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> std::fmt::Result {
        match *self.0.lock() {
            Some(value) => encoder.encode_gauge(&value),
            None => Ok(()),
        }
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

impl hooks_core::metrics::AddSample for OptionalGauge {
    fn add_sample(&self) {
        self.set(Some(0));
    }
}

/// A counter for each subscription, with a bounded number of labels.
#[derive(Debug, Default, Clone)]
pub struct SubscriptionCounter {
    counters: Family<SubscriptionLabel, Counter>,
    names: Arc<Mutex<HashSet<String>>>,
}

impl SubscriptionCounter {
    /// Adds to the counter of the subscription with this name.
    pub fn add(&self, name: &str, count: u64) {
        let mut names = self.names.lock();
        if names.len() < MAX_LABELS {
            names.insert(name.to_owned());
        }
        let name = if names.contains(name) {
            name
        } else {
            LABEL_OF_OTHERS
        };

        let label = SubscriptionLabel::new(name.to_owned());
        self.counters.get_or_create(&label).inc_by(count);
    }
}

impl EncodeMetric for SubscriptionCounter {
    fn encode(&self, encoder: MetricEncoder<'_>) -> std::fmt::Result {
        self.counters.encode(encoder)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }

    fn is_empty(&self) -> bool {
        self.names.lock().is_empty()
    }
}

impl hooks_core::metrics::AddSample for SubscriptionCounter {
    fn add_sample(&self) {
        self.add("", 0);
    }
}

hooks_core::metrics! {
    /// All metrics of the worker. Cheap to clone.
    Metrics in "hooks_push" {
        "Events that active subscriptions still have to get: the sum of their lag"
        pending_events: OptionalGauge;
        "Deliveries that could start now and wait only for a worker. Scale the workers by this"
        claimable_deliveries: OptionalGauge;
        #[unstable]
        "Events that an active subscription still has to get, at most; the 100 with the worst lag"
        lag_events: Family<SubscriptionLabel, Gauge>;
        "The age of the oldest of these events"
        lag_seconds: Family<SubscriptionLabel, Gauge>;
        "1 while a subscription is lagging"
        lagging: Family<LaggingLabels, Gauge>;
        "Seconds for which every attempt of a subscription has failed; the 100 that have failed \
         longest"
        failing_seconds: Family<SubscriptionLabel, Gauge<f64, AtomicU64>>;

        "Unix time of the last complete run of maintenance, in any process; 0 if none is known"
        maintenance_completed_timestamp_seconds: OptionalGauge;
        "Unix time after which maintenance is late; 0 if no complete run is known"
        maintenance_deadline_timestamp_seconds: OptionalGauge;

        "Deliveries that this worker holds"
        in_flight: Gauge;
        "Deliveries claimed"
        claims: Counter;
        "Deliveries taken over from a lost claim"
        reclaims: Counter;
        "Late attempts: another worker had taken over, because the lease is too short or this \
         worker stalled"
        superseded: Counter;
        #[unstable]
        "Claims released without a request"
        released: Counter;
        #[unstable]
        "Results that were not recorded because the delivery no longer exists"
        dropped_results: Counter;
        "Deliveries given up after too many lost claims"
        lost_to_ceiling: Counter;
        "Results by outcome; `not_allowed` and `unsendable` had no request"
        attempts: Family<OutcomeLabel, Counter> = every_outcome();

        #[unstable]
        "Events that the filter of a subscription excluded"
        filtered_out: SubscriptionCounter;
        "Events that are sent in no order, because they have no value or several for the \
         `ordering_key`"
        without_key: SubscriptionCounter;
        #[unstable]
        "Deliveries that a newer event replaced, with `debounce`"
        replaced: SubscriptionCounter;
        #[unstable]
        "Bodies that a filter needed and could not parse"
        broken_bodies: Counter;

        #[unstable]
        "Claimed deliveries that wait for their script or are running it"
        script_queue: Gauge;
        #[unstable]
        "Scripts that failed: an exception, an exceeded limit or an invalid result"
        script_failures: Counter;
        #[unstable]
        "Deliveries that a script cancelled"
        script_cancellations: Counter;
        #[unstable]
        "Duration of scripts in seconds, without the wait for a free process"
        script_seconds: Histogram = Histogram::new(exponential_buckets(0.000_25, 2.0, 14));

        "Duration of attempts in seconds"
        attempt_seconds: Histogram = Histogram::new(exponential_buckets(0.001, 2.0, 16));
        "Seconds from the arrival of an event to the end of its first attempt"
        first_attempt_seconds: Histogram = Histogram::new(exponential_buckets(0.001, 2.0, 24));
        "Duration of the transactions that record results, in seconds"
        record_seconds: Histogram = Histogram::new(exponential_buckets(0.000_25, 2.0, 14));
    }
}

/// Starts every outcome at zero, so that all of them are exported from the beginning.
fn every_outcome() -> Family<OutcomeLabel, Counter> {
    let attempts = Family::default();
    for outcome in Outcome::ALL {
        let outcome = outcome.as_str();
        drop(attempts.get_or_create(&OutcomeLabel { outcome }));
    }
    attempts
}

impl Metrics {
    pub fn count_outcome(&self, outcome: Outcome) {
        let outcome = outcome.as_str();
        self.attempts.get_or_create(&OutcomeLabel { outcome }).inc();
    }
}
