//! The section `ingest` of hooks.yaml.

use hooks_core::FieldError;
use hooks_core::config::{MAX_CONNECTIONS, Sections};
use hooks_input::settings::{Count, MEBIBYTE, Size, Span, default, parsed};
use hooks_input::variables::Env;
use hooks_input::{duration, size};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use std::time::Duration;

/// The minimum number of connections: one each for a writer, NOTIFY, recovery and a shared pool.
const MIN_CONNECTIONS: u64 = 4;
/// The default number of connections besides those of the writers: two for NOTIFY and recovery, and
/// seven in pools.
const CONNECTIONS_BESIDES_WRITERS: u32 = 9;

/// How to raise [`IngestSettings::max_body_size`].
pub const MAX_BODY_SIZE_ADVICE: &str = "Provide more memory, and raise `HOOKS_MAX_BODY_SIZE` or \
    `ingest.byte_budget`, whichever is lower.";

/// # Ingest
///
/// Under `ingest`.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ingest", extend("x-level" = "advanced", "x-read-by" = ["ingest"]))]
pub struct IngestSettings {
    /// The connections that store events. With too few, a slow commit delays other sources. With
    /// too many, batches are smaller, so each event costs more.
    #[serde(with = "Count::<1, 64>", default = "default::number::<usize, 4>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub writers: usize,

    /// The [database connections](../operate/performance.md#connections) of one process. The
    /// default is `writers` + 9. With too few, rejected requests and duplicates are recorded late.
    #[serde(with = "Count::<MIN_CONNECTIONS, MAX_CONNECTIONS>", default)]
    #[schemars(extend("default" = 13, "x-level" = "unstable"))]
    pub max_connections: u32,

    /// The memory for all request bodies, at least `1MiB`. If it is too low, bursts get 503. If it
    /// is too high, a burst can exhaust the memory of the process, which needs about half as much
    /// again, and `256MiB` more.
    #[serde(with = "Size::<MEBIBYTE>", default = "default::mebibytes::<256>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub byte_budget: u64,

    /// How long a request waits for the database before it gets 503. At least `100ms`. If it is too
    /// short, a brief failover rejects events. If it is too long, providers time out first.
    #[serde(with = "Span::<100>", default = "default::seconds::<10>")]
    pub commit_deadline: Duration,

    /// How long ingest
    /// [holds a webhook in memory](../operate/outages.md#what-ingest-does-during-an-outage) after
    /// its 503, to store it when the database returns. At least `1s`. If it is too short, an outage
    /// loses the webhooks of providers that never retry.
    #[serde(default)]
    #[schemars(extend("x-otherwise" = "as long as memory allows"))]
    pub hold_for: HoldFor,
}

/// The setting `hold_for`.
#[derive(Debug, Clone, Copy, Default)]
pub enum HoldFor {
    /// As long as memory allows.
    #[default]
    Unlimited,
    /// At least 1 s.
    AtMost(Duration),
    /// No webhook is held.
    Off,
}

impl<'de> Deserialize<'de> for HoldFor {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, parse_hold_for)
    }
}

hooks_input::schema!(HoldFor, "hold_for", |generator| {
    "anyOf": [generator.subschema_for::<Span<0>>(), {"enum": ["off"]}],
});

impl IngestSettings {
    /// Reads the section, and reports its errors to `file`.
    pub fn read(file: &mut Sections<'_>) -> Self {
        let mut settings: Self = file.read("ingest");
        // Zero is out of range, so it means that the key is missing.
        if settings.max_connections == 0 {
            settings.max_connections = settings.writers as u32 + CONNECTIONS_BESIDES_WRITERS;
        }
        settings
    }

    /// The largest request body of any source, in bytes: `byte_budget`, or `HOOKS_MAX_BODY_SIZE` if
    /// that is lower.
    ///
    /// # Errors
    /// The variable is not a size of at least 1 MiB.
    pub fn max_body_size(&self, env: Env<'_>) -> Result<u64, FieldError> {
        let text = env("HOOKS_MAX_BODY_SIZE").unwrap_or_default();
        if text.is_empty() {
            return Ok(self.byte_budget);
        }

        match size::parse(&text) {
            Ok(size) if size >= MEBIBYTE => Ok(size.min(self.byte_budget)),
            _ => Err("set HOOKS_MAX_BODY_SIZE to a size of at least 1MiB, such as 25MiB".into()),
        }
    }
}

fn parse_hold_for(text: &str) -> Result<HoldFor, FieldError> {
    if text == "off" {
        return Ok(HoldFor::Off);
    }

    let duration = duration::parse(text)?;
    if duration < Duration::from_secs(1) {
        return Err(format!("`{text}` is too short: use at least 1s, or `off`").into());
    }
    Ok(HoldFor::AtMost(duration))
}
