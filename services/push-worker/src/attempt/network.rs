//! What every outgoing request needs, whether it is for a delivery, a test request or an OAuth2
//! token.

use crate::attempt::error_readers::ErrorReaders;
use hooks_core::Clock;
use hooks_http1::destination::Resolver;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The networking components that last for the life of the process. The sender and the destination
/// policy change with each reload, so they are in [`WorkerConfig`](super::config::WorkerConfig).
#[derive(Clone, derive_more::Debug)]
pub struct Network {
    #[debug(skip)]
    pub resolver: Arc<dyn Resolver>,
    /// The clock for signatures and `Retry-After` dates.
    #[debug(skip)]
    pub clock: Clock,
    /// Cancelled to abort the requests that are still open when a shutdown reaches `push.drain`.
    pub cut_off: CancellationToken,
    pub error_readers: ErrorReaders,
}
