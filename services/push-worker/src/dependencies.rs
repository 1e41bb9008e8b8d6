//! The parts of a worker that tests replace.

use crate::APPLICATION;
use crate::attempt::config::WrapSender;
use hooks_core::Clock;
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::service::StartError;
use hooks_core::service::spans::Spans;
use hooks_http1::destination::{Resolver, SystemResolver};
use std::sync::Arc;

/// The clock, the network and other parts that tests replace.
#[derive(Clone, derive_more::Debug)]
pub struct Dependencies {
    /// The clock for signatures and `Retry-After` dates. Leases and due times use the database's
    /// clock.
    #[debug(skip)]
    pub clock: Clock,
    /// Wraps the real sender. It is called at startup and after every reload.
    #[debug(skip)]
    pub wrap_sender: Arc<WrapSender>,
    /// Resolves the host names of receivers.
    #[debug(skip)]
    pub resolver: Arc<dyn Resolver>,
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// Exports a span for each attempt.
    #[debug(skip)]
    pub spans: Spans,
}

impl Dependencies {
    /// Returns the parts that production uses.
    ///
    /// # Errors
    /// If the export of spans cannot be set up from the environment.
    pub fn real() -> Result<Self, StartError> {
        Ok(Self {
            clock: Clock::system(),
            wrap_sender: Arc::new(|sender| sender),
            resolver: Arc::new(SystemResolver),
            protocol: PROTOCOL_VERSION,
            spans: Spans::from_env(APPLICATION)?,
        })
    }
}
