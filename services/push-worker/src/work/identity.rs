//! How a worker identifies itself to the database.
//!
//! # Invariant: outdated workers do nothing
//!
//! Every worker has a claim protocol version. Every statement that claims, fans out or records
//! compares it with the schema's version. A worker with an older version claims nothing and reports
//! this in `/readyz`.

/// The name and version that a worker sends with every claim and result.
#[derive(Debug, Clone)]
pub struct WorkerIdentity {
    /// The name of the worker, which is shown to operators.
    pub name: String,
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
}
