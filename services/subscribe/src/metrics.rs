//! The metrics of this service.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct SourceLabel {
    source: String,
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ReasonLabel {
    reason: &'static str,
}

hooks_core::metrics! {
    /// The metrics of this service. Cheap to clone.
    SubscribeMetrics in "hooks_subscribe" {
        "Open event streams"
        listeners: Family<SourceLabel, Gauge>;
        #[unstable]
        "Bytes of serialised events in memory"
        ring_bytes: Family<SourceLabel, Gauge>;
        "Messages sent, replays included"
        messages: Family<SourceLabel, Counter>;
        #[unstable]
        "Bytes of messages sent"
        message_bytes: Family<SourceLabel, Counter>;
        "Stale events skipped while a new stream caught up"
        skipped: Family<SourceLabel, Counter>;
        #[unstable]
        "Events that filters left out of streams"
        filtered: Family<SourceLabel, Counter>;
        #[unstable]
        "Checks of events against filters; listeners with equal filters share them"
        filter_checks: Family<SourceLabel, Counter>;
        #[unstable]
        "Bodies that the filter of a stream needed and could not parse"
        broken_bodies: Family<SourceLabel, Counter>;
        #[unstable]
        "New streams that have caught up"
        initial_backfills: Family<SourceLabel, Counter>;
        #[unstable]
        "Replayed events"
        replays: Family<SourceLabel, Counter>;
        #[unstable]
        "Replays dropped before a listener read them"
        replays_missed: Family<SourceLabel, Counter>;
        "Streams that the service closed"
        cuts: Family<ReasonLabel, Counter>;
        "Pages read from the database for listeners that catch up"
        backfill_reads: Counter;
        #[unstable]
        "Failed backfill reads, which are retried"
        backfill_failures: Counter;
        "Backfill reads waiting for a free slot"
        backfill_waiting: Gauge;
        #[unstable]
        "New streams waiting for the database"
        held_streams: Gauge;
        #[unstable]
        "Reads of the newest sequence number of each source"
        head_reads: Counter;
        "1 while LISTEN works, else 0"
        listen_healthy: Gauge;
    }
}

/// The metrics of one source, so that their label is looked up only once.
#[derive(Debug, Clone)]
pub struct SourceMetrics {
    pub listeners: Gauge,
    pub ring_bytes: Gauge,
    pub messages: Counter,
    pub message_bytes: Counter,
    pub skipped: Counter,
    pub filtered: Counter,
    pub filter_checks: Counter,
    pub broken_bodies: Counter,
    pub initial_backfills: Counter,
    pub replays: Counter,
    pub replays_missed: Counter,
}

impl SubscribeMetrics {
    pub fn for_source(&self, source: &str) -> SourceMetrics {
        let label = SourceLabel {
            source: source.to_owned(),
        };

        SourceMetrics {
            listeners: self.listeners.get_or_create(&label).clone(),
            ring_bytes: self.ring_bytes.get_or_create(&label).clone(),
            messages: self.messages.get_or_create(&label).clone(),
            message_bytes: self.message_bytes.get_or_create(&label).clone(),
            skipped: self.skipped.get_or_create(&label).clone(),
            filtered: self.filtered.get_or_create(&label).clone(),
            filter_checks: self.filter_checks.get_or_create(&label).clone(),
            broken_bodies: self.broken_bodies.get_or_create(&label).clone(),
            initial_backfills: self.initial_backfills.get_or_create(&label).clone(),
            replays: self.replays.get_or_create(&label).clone(),
            replays_missed: self.replays_missed.get_or_create(&label).clone(),
        }
    }

    pub fn count_cut(&self, reason: &'static str) {
        self.cuts.get_or_create(&ReasonLabel { reason }).inc();
    }
}
