//! Counts work in progress in a gauge, which stays correct after a panic or a cancelled future.

use prometheus_client::metrics::gauge::Gauge;

/// Raises a gauge by one until it is dropped.
#[derive(Debug)]
pub struct GaugeGuard(Gauge);

impl GaugeGuard {
    /// Raises the gauge by one, and returns the guard that lowers it again.
    pub fn in_gauge(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}
