//! State that the tasks of a worker share.

use crate::attempt::config::WorkerConfig;
use crate::dependencies::Dependencies;
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::Slots;
use crate::limits::window::Windows;
use crate::metrics::Metrics;
use crate::work::list::Agenda;
use hooks_core::admin::Readiness;
use hooks_core::db::{Pool, Target};
use hooks_core::sealed::Keyring;
use hooks_core::sources::LiveSources;
use hooks_outgoing::script::Runner;
use std::sync::Arc;
use tokio::sync::{Notify, Semaphore, watch};
use tokio_util::sync::CancellationToken;

/// The maximum size of the bodies in memory, in KiB: once for those that claims load, and once for larger ones.
pub const BODIES_KIB: usize = 128 << 10;

/// Shared by the claiming loop, the attempts and the recorder.
#[derive(Debug)]
pub struct Context {
    /// The name of the worker, which is shown to operators.
    pub worker: String,
    /// A reload replaces it.
    pub config: watch::Sender<Arc<WorkerConfig>>,
    pub dependencies: Dependencies,
    pub keyring: Keyring,
    pub target: Target,
    pub pool: Pool,
    pub metrics: Metrics,
    pub readiness: Readiness,
    pub shutdown: CancellationToken,
    /// Cuts off open requests after the drain deadline.
    pub cut: CancellationToken,
    pub slots: Slots,
    pub large_bodies: Arc<Semaphore>,
    pub agenda: Arc<Agenda>,
    pub scripts: Runner,
    pub script_queue: ScriptQueue,
    pub windows: Windows,
    /// Wakes the task that applies filters.
    pub new_events: Notify,
    /// Wakes the task that sends tests.
    pub new_tests: Notify,
    /// Wakes the task that reports incidents.
    pub new_incidents: Notify,
    /// Whether to store the beginning of error responses for all subscriptions, as developers expect.
    pub records_errors: bool,
    pub sources: LiveSources,
}

impl Context {
    /// The newest configuration. Attempts use that of their [`Definition`](crate::attempt::subscription::Definition) instead.
    pub fn config(&self) -> Arc<WorkerConfig> {
        self.config.borrow().clone()
    }
}
