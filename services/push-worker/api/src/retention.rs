//! The retention of the audit log, which maintenance applies.

use hooks_core::config::{ConfigTable, Retention, RetentionSetting};
use std::time::Duration;

/// The default retention of the audit log, which covers a yearly audit.
const DEFAULT_AUDIT_RETENTION: Duration = Duration::from_secs(400 * 86_400);

/// Reads `audit_retention` from the section `inspector`. The function is in this crate because the
/// push-worker needs it too: its maintenance deletes the old rows of the audit log.
pub fn read_audit_retention(inspector: &ConfigTable<'_>) -> RetentionSetting {
    let default = RetentionSetting::Default(Retention::For(DEFAULT_AUDIT_RETENTION));
    RetentionSetting::read(inspector, "audit_retention", Retention::SHORTEST).unwrap_or(default)
}
