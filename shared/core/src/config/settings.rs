//! The sections of `hooks.yaml` for ingest, subscribe and the inspector. `reference/keys.yaml` has their defaults,
//! and says what happens if a value is too low or too high.

use super::table::Table;
use super::values::absolute_url;
use super::{OidcSettings, Retention, Service};
use hooks_api::FieldError;
use std::time::Duration;

/// Reads `max_connections`: how many connections to its database one process opens at most.
pub(super) fn max_connections(table: &Table<'_>, least: u64, default: usize) -> u32 {
    table
        .count("max_connections", least, 10_000)
        .unwrap_or(default as u64) as u32
}

/// `ingest:`
#[derive(Debug, Clone, Copy)]
pub struct IngestSettings {
    /// The connections that store events, 1 to 64.
    pub lanes: usize,
    /// The connections that one process opens at most.
    pub max_connections: u32,
    /// The bytes of request bodies in memory, at least 1 MiB.
    pub byte_budget: u64,
    /// How long a request waits for the database before it gets 503, at least 100 ms.
    pub commit_deadline: Duration,
    /// How long a webhook is held after its 503, at least 1 s. None if holding is off.
    pub hold_for: Option<Duration>,
}

impl IngestSettings {
    pub(super) fn read(table: Table<'_>) -> Self {
        let lanes = table.count("lanes", 1, 64).unwrap_or(4) as usize;
        let settings = Self {
            lanes,
            max_connections: max_connections(&table, 4, lanes + 9),
            byte_budget: table.size("byte_budget").unwrap_or(256 << 20),
            commit_deadline: table
                .duration("commit_deadline")
                .unwrap_or(Duration::from_secs(10)),
            hold_for: table
                .parsed("hold_for", hold_for)
                .unwrap_or(Some(Duration::from_secs(3600))),
        };
        if settings.byte_budget < 1 << 20 {
            table.reject(
                "byte_budget",
                "must be at least 1MiB, the default size limit of one event",
            );
        }
        if settings.commit_deadline < Duration::from_millis(100) {
            table.reject(
                "commit_deadline",
                "must be at least 100ms, so that commits have time to finish",
            );
        }
        table.finish();
        settings
    }
}

fn hold_for(text: &str) -> Result<Option<Duration>, FieldError> {
    if text == "off" {
        return Ok(None);
    }
    match super::parse_duration(text)? {
        time if time < Duration::from_secs(1) => {
            Err(format!("`{text}` is too short: use at least 1s, or `off`").into())
        }
        time => Ok(Some(time)),
    }
}

/// `subscribe:`
#[derive(Debug, Clone)]
pub struct SubscribeSettings {
    /// The time between comments on an idle stream, at least 100 ms.
    pub keepalive: Duration,
    /// The bytes of the cache with the newest events of a source.
    pub ring_bytes: u64,
    /// The concurrent reads for listeners that are behind, 1 to 1,024.
    pub catch_up_reads: usize,
    /// The connections that one process opens at most.
    pub max_connections: u32,
    /// Clients that read nothing for this long are disconnected.
    pub stall_timeout: Duration,
    /// The origins of web pages that may use the service (CORS).
    pub allow_origins: Vec<String>,
}

impl SubscribeSettings {
    pub(super) fn read(table: Table<'_>) -> Self {
        let catch_up_reads = table.count("catch_up_reads", 1, 1024).unwrap_or(16) as usize;
        let settings = Self {
            keepalive: table
                .duration("keepalive")
                .unwrap_or(Duration::from_secs(15)),
            ring_bytes: table.size("ring_bytes").unwrap_or(16 << 20),
            catch_up_reads,
            max_connections: max_connections(&table, 3, catch_up_reads + 6),
            stall_timeout: table
                .duration("stall_timeout")
                .unwrap_or(Duration::from_secs(60)),
            allow_origins: table.texts("allow_origins").unwrap_or_default(),
        };
        for (index, text) in settings.allow_origins.iter().enumerate() {
            if let Err(message) = check_origin(text) {
                table.reject(&format!("allow_origins[{index}]"), message);
            }
        }
        if settings.keepalive < Duration::from_millis(100) {
            table.reject("keepalive", "must be at least 100ms");
        }
        if settings.stall_timeout <= settings.keepalive {
            table.reject(
                "stall_timeout",
                "must be longer than subscribe.keepalive, because idle clients receive nothing in between",
            );
        }
        table.finish();
        settings
    }
}

/// Checks that an origin is written exactly as browsers send it, because the service compares the two texts.
fn check_origin(text: &str) -> Result<(), FieldError> {
    let url = url::Url::parse(text)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"));
    match url
        .filter(|_| !text.contains('*'))
        .map(|url| url.origin().ascii_serialization())
    {
        Some(origin) if origin == text => Ok(()),
        Some(origin) => Err(format!("`{text}` is not an origin: use `{origin}`").into()),
        None => Err(FieldError::from(format!(
            "`{text}` is not an origin: use one such as https://app.example.com; patterns are not supported"
        ))),
    }
}

/// `inspector:`
#[derive(Debug, Clone)]
pub struct InspectorSettings {
    /// The host names under which the pages are available, in addition to loopback.
    pub hosts: Vec<String>,
    /// The address of subscribe that `hooksctl login` saves.
    pub subscribe_url: Option<String>,
    /// How long a browser stays signed in, at least a minute.
    pub session_ttl: Duration,
    /// Whether cookies are `Secure`. None is `auto`, the default: they are if the page was requested over HTTPS. With
    /// `true` and plain HTTP, nobody can sign in.
    pub secure_cookies: Option<bool>,
    /// How long the audit log is kept.
    pub audit_retention: Retention,
    /// The connections that one process opens at most.
    pub max_connections: u32,
    /// Single sign-on, if it is configured.
    pub oidc: Option<OidcSettings>,
}

impl InspectorSettings {
    /// Whether single sign-on is the only way to sign in.
    pub fn requires_oidc(&self) -> bool {
        self.oidc.as_ref().is_some_and(|oidc| oidc.required)
    }

    pub(super) fn read(table: Table<'_>, service: Service) -> Self {
        let settings = Self {
            oidc: table
                .raw("oidc")
                .map(|_| OidcSettings::read(table.table("oidc"), service)),
            max_connections: max_connections(&table, 3, 10),
            hosts: table.texts("hosts").unwrap_or_default(),
            subscribe_url: table.parsed("subscribe_url", absolute_url),
            session_ttl: table
                .duration("session_ttl")
                .unwrap_or(Duration::from_secs(30 * 86_400)),
            secure_cookies: table
                .parsed("secure_cookies", |text| match text {
                    "auto" => Ok(None),
                    "true" => Ok(Some(true)),
                    "false" => Ok(Some(false)),
                    _ => Err(format!("must be auto, true or false, not `{text}`").into()),
                })
                .flatten(),
            audit_retention: table
                .parsed("audit_retention", Retention::parse)
                .unwrap_or(Retention::For(Duration::from_secs(400 * 86_400))),
        };
        if settings.session_ttl < Duration::from_secs(60) {
            table.reject("session_ttl", "must be at least 1m");
        }
        table.finish();
        settings
    }
}
