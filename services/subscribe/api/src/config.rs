//! The section `subscribe` of hooks.yaml. `shared/docs/reference/configuration.md` describes its
//! keys for users.

use hooks_core::FieldError;
use hooks_core::config::ConfigTable;
use std::time::Duration;

// The defaults and limits that the configuration reference documents.
const DEFAULT_KEEPALIVE: Duration = Duration::from_secs(15);
const MIN_KEEPALIVE: Duration = Duration::from_millis(100);
const DEFAULT_RING_BYTES: u64 = 16 << 20;
const DEFAULT_STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The minimum number of database connections: one each for LISTEN, new events and the pool.
const MIN_CONNECTIONS: u64 = 3;
/// By default, `max_connections` is `backfill_reads` plus this number: two connections for LISTEN
/// and new events, and four for other requests.
const CONNECTIONS_BESIDES_BACKFILL: usize = 6;

/// The settings in the section `subscribe`.
#[derive(Debug, Clone)]
pub struct SubscribeSettings {
    /// The time between keepalive comments, at least 100 ms.
    pub keepalive: Duration,
    /// The size of each source's *ring*, the cache of its newest events.
    pub ring_bytes: u64,
    /// How many database reads may run at once for listeners that are behind, 1 to 1,024.
    pub backfill_reads: usize,
    /// The maximum number of database connections of one process.
    pub max_connections: u32,
    /// Clients that read nothing for this long are disconnected.
    pub stall_timeout: Duration,
    /// The origins of web pages that may use the service (CORS).
    pub allow_origins: Vec<String>,
}

impl SubscribeSettings {
    /// Reads the section. Invalid values are reported through `table`, which collects the errors.
    pub fn read(table: ConfigTable<'_>) -> Self {
        let backfill_reads = table.count("backfill_reads", 1, 1024).unwrap_or(16) as usize;
        let settings = Self {
            keepalive: table.duration("keepalive").unwrap_or(DEFAULT_KEEPALIVE),
            ring_bytes: table.size("ring_bytes").unwrap_or(DEFAULT_RING_BYTES),
            backfill_reads,
            max_connections: table.max_connections(
                MIN_CONNECTIONS,
                backfill_reads + CONNECTIONS_BESIDES_BACKFILL,
            ),
            stall_timeout: table
                .duration("stall_timeout")
                .unwrap_or(DEFAULT_STALL_TIMEOUT),
            allow_origins: table.texts("allow_origins").unwrap_or_default(),
        };

        for (index, text) in settings.allow_origins.iter().enumerate() {
            if let Err(message) = check_origin(text) {
                table.reject(&format!("allow_origins[{index}]"), message);
            }
        }

        if settings.keepalive < MIN_KEEPALIVE {
            table.reject("keepalive", "must be at least 100ms");
        }
        if settings.stall_timeout <= settings.keepalive {
            table.reject(
                "stall_timeout",
                "must be longer than subscribe.keepalive, because idle clients receive nothing in \
                 between",
            );
        }

        table.finish();
        settings
    }
}

/// Checks that an origin is written exactly as browsers send it, because the service compares the
/// two texts.
fn check_origin(text: &str) -> Result<(), FieldError> {
    let is_pattern = text.contains('*');
    let url = match url::Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") && !is_pattern => url,
        _ => {
            return Err(FieldError::from(format!(
                "`{text}` is not an origin: use one such as https://app.example.com; patterns are \
                 not supported"
            )));
        }
    };

    let origin = url.origin().ascii_serialization();
    if origin != text {
        return Err(format!("`{text}` is not an origin: use `{origin}`").into());
    }
    Ok(())
}
