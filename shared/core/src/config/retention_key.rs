//! The keys under which services record their retentions in the database, for maintenance.

/// The push-worker's backlog limit.
pub const BACKLOG_LIMIT: &str = "push.backlog_limit";
/// The retention of finished deliveries.
pub const HISTORY: &str = "push.history";
/// The retention of the audit log.
pub const AUDIT: &str = "inspector.audit_retention";
