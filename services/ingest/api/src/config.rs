//! The section `ingest` of hooks.yaml. `shared/docs/reference/configuration.md` describes its keys
//! for users.

use hooks_core::FieldError;
use hooks_core::config::ConfigTable;
use hooks_input::duration;
use hooks_input::size;
use hooks_input::variables::Env;
use std::time::Duration;

// The defaults and limits that the configuration reference documents.
const DEFAULT_BYTE_BUDGET: u64 = 256 << 20;
const MIN_BYTE_BUDGET: u64 = 1 << 20;
const DEFAULT_COMMIT_DEADLINE: Duration = Duration::from_secs(10);
const MIN_COMMIT_DEADLINE: Duration = Duration::from_millis(100);
const MIN_HOLD_FOR: Duration = Duration::from_secs(1);

/// The minimum number of connections: one each for a writer, NOTIFY, recovery and a shared pool.
const MIN_CONNECTIONS: u64 = 4;
/// The default number of connections besides those of the writers: two for NOTIFY and recovery, and
/// seven in pools.
const CONNECTIONS_BESIDES_WRITERS: usize = 9;

/// How to raise [`IngestSettings::max_body_size`].
pub const MAX_BODY_SIZE_ADVICE: &str = "Provide more memory, and raise `HOOKS_MAX_BODY_SIZE` or \
    `ingest.byte_budget`, whichever is lower.";

/// The settings in the section `ingest`.
#[derive(Debug, Clone, Copy)]
pub struct IngestSettings {
    /// The number of writers, each of which stores events on its own database connection. 1 to 64.
    pub writers: usize,
    /// The maximum number of database connections that one process opens.
    pub max_connections: u32,
    /// The memory for all request bodies together, in bytes. At least 1 MiB.
    pub byte_budget: u64,
    /// How long a request waits for the database before it gets 503, at least 100 ms.
    pub commit_deadline: Duration,
    /// How long ingest keeps a webhook in memory after its 503, and still tries to store it.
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

impl IngestSettings {
    /// Reads the section. The table collects the errors.
    pub fn read(table: ConfigTable<'_>) -> Self {
        let writers = table.count("writers", 1, 64).unwrap_or(4) as usize;
        let settings = Self {
            writers,
            max_connections: table
                .max_connections(MIN_CONNECTIONS, writers + CONNECTIONS_BESIDES_WRITERS),
            byte_budget: table.size("byte_budget").unwrap_or(DEFAULT_BYTE_BUDGET),
            commit_deadline: table
                .duration("commit_deadline")
                .unwrap_or(DEFAULT_COMMIT_DEADLINE),
            hold_for: table.parsed("hold_for", parse_hold_for).unwrap_or_default(),
        };

        if settings.byte_budget < MIN_BYTE_BUDGET {
            table.reject("byte_budget", "must be at least 1MiB");
        }
        if settings.commit_deadline < MIN_COMMIT_DEADLINE {
            table.reject(
                "commit_deadline",
                "must be at least 100ms, so that commits have time to finish",
            );
        }

        table.finish();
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
            Ok(size) if size >= MIN_BYTE_BUDGET => Ok(size.min(self.byte_budget)),
            _ => Err("set HOOKS_MAX_BODY_SIZE to a size of at least 1MiB, such as 25MiB".into()),
        }
    }
}

fn parse_hold_for(text: &str) -> Result<HoldFor, FieldError> {
    if text == "off" {
        return Ok(HoldFor::Off);
    }

    let duration = duration::parse(text)?;
    if duration < MIN_HOLD_FOR {
        return Err(format!("`{text}` is too short: use at least 1s, or `off`").into());
    }
    Ok(HoldFor::AtMost(duration))
}
