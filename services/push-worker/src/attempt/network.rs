//! What every request needs, whether it is a delivery, a test or a token request.

use crate::attempt::error_readers::ErrorReaders;
use hooks_core::Clock;
use hooks_http1::destination::Resolver;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The parts that a reload does not replace. The sender and the policy are in
/// [`WorkerConfig`](super::config::WorkerConfig).
#[derive(Clone, derive_more::Debug)]
pub struct Network {
    #[debug(skip)]
    pub resolver: Arc<dyn Resolver>,
    /// The clock for signatures and `Retry-After` dates.
    #[debug(skip)]
    pub clock: Clock,
    /// Cuts off open requests after the drain deadline.
    pub cut_off: CancellationToken,
    pub error_readers: ErrorReaders,
}
