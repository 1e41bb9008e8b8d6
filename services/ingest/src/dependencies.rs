//! Dependencies that tests can replace.

use hooks_core::Clock;
use hooks_core::service::spans::Spans;
use hooks_verify::Fetch;
use std::sync::Arc;
use std::time::Duration;

/// What ingest takes from its environment. The default has the real clock and network.
#[derive(Debug, Clone)]
pub struct Dependencies {
    /// Supplies the time against which signatures and held webhooks are checked.
    pub clock: Clock,
    /// Sends the requests that fetch a provider's public keys or confirm a subscription at the
    /// provider. With `None`, ingest sends real HTTPS requests.
    pub fetch: Option<Arc<dyn Fetch>>,
    /// Collects trace spans. The default collects none.
    pub spans: Spans,
    /// How long ingest still reports ready in a database outage, so that a load balancer keeps
    /// sending webhooks, which ingest holds in memory. After that it reports not ready, in case
    /// other ingest processes can still reach the database.
    pub ready_in_outage_for: Duration,
}

impl Default for Dependencies {
    fn default() -> Self {
        Self {
            clock: Clock::system(),
            fetch: None,
            spans: Spans::default(),
            ready_in_outage_for: Duration::from_secs(300),
        }
    }
}
