//! The log of the relay's programs, as `HOOKS_LOG_LEVEL` and `HOOKS_LOG_FORMAT` ask for it.

use hooks_telemetry::logging::{self, LogSettings};
use log::LevelFilter;

/// The log targets by which `hooksctl dev` recognizes records. It never matches their messages,
/// because the wording may change.
pub mod target {
    /// Ingest has received a duplicate. The record has `source` and `sequence`.
    pub const DUPLICATE: &str = "hooks_ingest::duplicate";
    /// Ingest has rejected a request. The record has `source`, `reason` and `detail`.
    pub const REJECTED: &str = "hooks_ingest::rejected";
    /// A setting of a source is valid but probably a mistake.
    pub const SOURCE_WARNING: &str = "hooks_core::source_warning";
    /// A stream has skipped a stale event. Logged at the level `debug`.
    pub const STALE_EVENT: &str = "hooks_subscribe::listener::stale_event";
    /// Deliveries of a subscription have failed permanently.
    pub const DELIVERIES_FAILED: &str = "hooks_push_worker::deliveries_failed";
    /// A subscription was disabled. The record has `reason`.
    pub const SUBSCRIPTION_DISABLED: &str = "hooks_push_worker::subscription_disabled";
}

/// Starts logging. Every line contains `service`. Further calls have no effect.
pub fn start(service: &'static str, default_level: LevelFilter) {
    let levels = std::env::var("HOOKS_LOG_LEVEL").unwrap_or_default();
    let invalid = logging::start(LogSettings {
        service,
        own_target: "hooks",
        default_level,
        levels: &levels,
        is_json: std::env::var("HOOKS_LOG_FORMAT").is_ok_and(|format| format == "json"),
    });

    for part in invalid {
        log::warn!(
            "HOOKS_LOG_LEVEL: ignoring the invalid part `{part}`; use off, error, warn, info, \
             debug or trace, or a library with its level, such as tokio_postgres=debug"
        );
    }
}
