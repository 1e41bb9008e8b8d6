//! The section `subscribe` of hooks.yaml.

use hooks_core::FieldError;
use hooks_core::config::{MAX_CONNECTIONS, Sections};
use hooks_input::settings::{Count, Size, Span, default};
use schemars::JsonSchema;
use serde::Deserialize;
use std::time::Duration;

/// The minimum number of database connections: one each for LISTEN, new events and the pool.
const MIN_CONNECTIONS: u64 = 3;
/// By default, `max_connections` is `backfill_reads` plus this number: two connections for LISTEN
/// and new events, and four for other requests.
const CONNECTIONS_BESIDES_BACKFILL: u32 = 6;

/// # Subscribe
///
/// Under `subscribe`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "subscribe", extend("x-read-by" = ["subscribe"]))]
pub struct SubscribeSettings {
    /// The origins of web pages that may read [streams](stream.md) (CORS), such as
    /// `https://app.example.com`. No patterns.
    #[serde(default)]
    pub allow_origins: Vec<String>,

    /// The time between keepalive comments on a stream, at least `100ms`. If it is too long,
    /// proxies close idle streams.
    #[serde(with = "Span::<100>", default = "default::seconds::<15>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub keepalive: Duration,

    /// Disconnects a client that reads nothing for this long. It must be longer than `keepalive`.
    #[serde(with = "Span::<0>", default = "default::seconds::<60>")]
    #[schemars(extend("x-level" = "advanced"))]
    pub stall_timeout: Duration,

    /// The memory for the newest events of each source with listeners. If it is too small, slower
    /// listeners read from the database.
    #[serde(with = "Size::<0>", default = "default::mebibytes::<16>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub ring_bytes: u64,

    /// The concurrent database reads for listeners that are behind. With too few, they catch up
    /// slowly after a restart. With too many, they compete with ingest.
    #[serde(with = "Count::<1, 1024>", default = "default::number::<usize, 16>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub backfill_reads: usize,

    /// The [database connections](../operate/performance.md#connections) of one process. The
    /// default is `backfill_reads` + 6. With too few, listeners wait to catch up.
    #[serde(with = "Count::<MIN_CONNECTIONS, MAX_CONNECTIONS>", default)]
    #[schemars(extend("default" = 22, "x-level" = "unstable"))]
    pub max_connections: u32,
}

impl SubscribeSettings {
    /// Reads the section, and reports its errors to `file`.
    pub fn read(file: &mut Sections<'_>) -> Self {
        let mut settings: Self = file.read("subscribe");
        // Zero is out of range, so it means that the key is missing.
        if settings.max_connections == 0 {
            settings.max_connections =
                settings.backfill_reads as u32 + CONNECTIONS_BESIDES_BACKFILL;
        }

        file.report("subscribe", settings.check().err());
        settings
    }

    fn check(&self) -> Result<(), FieldError> {
        for (index, text) in self.allow_origins.iter().enumerate() {
            check_origin(text).map_err(|error| error.within(&format!("allow_origins[{index}]")))?;
        }

        if self.stall_timeout <= self.keepalive {
            let message = "must be longer than subscribe.keepalive, because idle clients receive \
                nothing in between";
            return Err(FieldError::new("stall_timeout", message));
        }
        Ok(())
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
