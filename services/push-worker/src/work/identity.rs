//! How a worker identifies itself to the database.

/// The name and version that a worker sends with every claim and result.
#[derive(Debug, Clone)]
pub struct WorkerIdentity {
    /// The name of the worker, which is shown to operators.
    pub name: String,
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
}
