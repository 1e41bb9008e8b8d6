//! The section `push` of `hooks.yaml`, and the rules between its keys.

use crate::RetrySchedule;
use hooks_core::config::dev;
use hooks_core::config::{ConfigTable, Retention, RetentionSetting};
use hooks_http1::Proxy;
use hooks_http1::destination::Policy;
use hooks_http1::proxied::ProxiedHosts;
use serde_json::Value;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(86_400);

/// A worker has four dedicated database sessions, and needs at least one more for its pool.
const MIN_CONNECTIONS: u64 = 5;
/// The default leaves four sessions for the pool.
const DEFAULT_CONNECTIONS: usize = 8;

/// The section `push`. `shared/docs/reference/configuration.md` describes its keys for users.
#[derive(Debug, Clone)]
pub struct PushSettings {
    /// The lease, and the times that must fit into it.
    pub limits: TimeLimits,
    /// The limit for connecting, with TLS and the proxy.
    pub connect_timeout: Duration,
    /// How many deliveries one worker may have claimed at the same time.
    pub concurrency: usize,
    /// The maximum number of database connections that one process opens.
    pub max_connections: u32,
    /// The settings that the inspector reads too.
    pub delivery: DeliverySettings,
    /// The retention of finished deliveries and their attempts.
    pub history: RetentionSetting,
    /// How long events are kept for a subscription that has not received them yet. By default,
    /// there is no limit.
    pub backlog_limit: RetentionSetting,
    /// The time between maintenance runs.
    pub maintenance_every: Duration,
    /// After this many lost claims in a row, a delivery fails (invariant
    /// "lost claims are bounded").
    pub max_lost_claims: u32,
    /// A subscription without a success for this long is disabled.
    pub disable_after: Duration,
    /// The subscriptions that `hooksctl subscriptions apply` creates, with their variables
    /// unreplaced. See [`super::declared`].
    pub subscriptions: Option<Value>,
}

impl PushSettings {
    /// Reads the section, and reports errors to `table`.
    pub fn read(table: ConfigTable<'_>) -> Self {
        let duration_or = |key, default| table.duration(key).unwrap_or(default);
        let retention_or = |key, default| {
            RetentionSetting::read(&table, key, Duration::ZERO)
                .unwrap_or(RetentionSetting::Default(default))
        };
        table.reject_unquoted_secrets("subscriptions");

        let settings = Self {
            limits: TimeLimits::read(&table),
            connect_timeout: duration_or("connect_timeout", 10 * SECOND),
            concurrency: table.count("concurrency", 1, 100_000).unwrap_or(1024) as usize,
            max_connections: table.max_connections(MIN_CONNECTIONS, DEFAULT_CONNECTIONS),
            delivery: DeliverySettings::read(&table),
            history: retention_or("history", Retention::For(30 * DAY)),
            backlog_limit: retention_or("backlog_limit", Retention::Forever),
            maintenance_every: duration_or("maintenance_every", HOUR),
            max_lost_claims: table.count("max_lost_claims", 1, 1000).unwrap_or(10) as u32,
            disable_after: duration_or("disable_after", 5 * DAY),
            subscriptions: table.raw("subscriptions").cloned(),
        };

        // Maintenance creates partitions a week ahead, so even with the longest interval, several
        // runs can fail before a partition is missing.
        if !(SECOND..=DAY).contains(&settings.maintenance_every) {
            table.reject("maintenance_every", "must be from 1s to 1d");
        }
        settings.check(&table);

        table.finish();
        settings
    }

    /// Checks the invariant "send only under a valid claim": the lease must be longer than an
    /// attempt and its recording, and `drain` must not be longer than the lease.
    fn check(&self, table: &ConfigTable<'_>) {
        let limits = &self.limits;
        if limits.attempt_timeout.is_zero() || self.connect_timeout.is_zero() {
            table.reject(
                "attempt_timeout",
                "must be longer than zero, and so must push.connect_timeout",
            );
        }

        if limits.lease <= limits.attempt_timeout + limits.margin {
            table.reject(
                "lease",
                format!(
                    "must be longer than push.attempt_timeout ({:?}) plus push.margin ({:?}), but \
                     is {:?}: another worker would take over deliveries while their requests are \
                     still open",
                    limits.attempt_timeout, limits.margin, limits.lease
                ),
            );
        }

        if limits.drain > limits.lease {
            table.reject(
                "drain",
                format!(
                    "must not be longer than push.lease ({:?}), but is {:?}: claims would expire \
                     while the worker is still finishing its requests",
                    limits.lease, limits.drain
                ),
            );
        }

        if self.connect_timeout > limits.attempt_timeout {
            table.reject(
                "connect_timeout",
                "must not be longer than push.attempt_timeout, which includes the time for \
                 connecting",
            );
        }
    }
}

/// The keys of `push` that limit a subscription's `timeout`.
#[derive(Debug, Clone, Copy)]
pub struct TimeLimits {
    /// How long a worker owns a claim.
    pub lease: Duration,
    /// The limit for a whole attempt, from resolving the name to the end of the body, if the
    /// subscription has no `timeout`.
    pub attempt_timeout: Duration,
    /// The time reserved for recording a result before the lease ends.
    pub margin: Duration,
    /// How long open requests may take after SIGTERM.
    pub drain: Duration,
}

impl TimeLimits {
    /// Reads the time limits from the section `push`.
    pub fn read(table: &ConfigTable<'_>) -> Self {
        let defaults = Self::default();
        let duration = |key, default| table.duration(key).unwrap_or(default);
        Self {
            lease: duration("lease", defaults.lease),
            attempt_timeout: duration("attempt_timeout", defaults.attempt_timeout),
            margin: duration("margin", defaults.margin),
            drain: duration("drain", defaults.drain),
        }
    }
}

impl Default for TimeLimits {
    fn default() -> Self {
        Self {
            lease: 60 * SECOND,
            attempt_timeout: 30 * SECOND,
            margin: 10 * SECOND,
            drain: 30 * SECOND,
        }
    }
}

/// The keys of `push` that the inspector needs to check a destination and to explain a delivery.
#[derive(Debug, Clone)]
pub struct DeliverySettings {
    /// The waits between attempts.
    pub retry: RetrySchedule,
    /// Whether to store the beginning of error responses for all subscriptions.
    pub record_error_responses: bool,
    /// The destinations that `allow_destinations`, `proxy` and `no_proxy` allow.
    pub policy: Policy,
    /// The URL of the proxy for requests to receivers.
    pub proxy: Option<String>,
    /// The hosts that are reached through `proxy`, which are those that `no_proxy` doesn't name.
    pub proxied: ProxiedHosts,
}

impl DeliverySettings {
    /// Reads these settings from the section `push`, and ignores its other keys.
    pub fn read(table: &ConfigTable<'_>) -> Self {
        let retry = match table.value("retry") {
            None => RetrySchedule::default(),
            Some(value) => RetrySchedule::from_value(&value).unwrap_or_else(|error| {
                let error = error.within("retry");
                table.reject(&error.field, error.message);
                RetrySchedule::default()
            }),
        };

        let allowed = read_allowed_destinations(table);
        let record_error_responses = table.flag("record_error_responses").unwrap_or(false);
        let (proxy, proxied) = read_proxy(table);
        let container_host = if dev::in_compose() {
            Some(dev::COMPOSE_HOST)
        } else {
            None
        };

        Self {
            retry,
            record_error_responses,
            policy: allowed
                .with_proxy(proxied.clone())
                .in_container(container_host),
            proxy,
            proxied,
        }
    }
}

/// Reads `allow_destinations`, and rejects each invalid entry under its own key.
fn read_allowed_destinations(table: &ConfigTable<'_>) -> Policy {
    let entries = table.texts("allow_destinations").unwrap_or_default();
    for (index, entry) in entries.iter().enumerate() {
        if let Err(error) = Policy::parse(entry) {
            table.reject(&format!("allow_destinations[{index}]"), error.to_string());
        }
    }
    Policy::parse(&entries.join(",")).unwrap_or_default()
}

/// Reads `proxy` and `no_proxy`, and rejects the values with which a worker would not start.
fn read_proxy(table: &ConfigTable<'_>) -> (Option<String>, ProxiedHosts) {
    let proxy = table.text("proxy");
    let no_proxy = table.texts("no_proxy").unwrap_or_default();

    if let Some(url) = &proxy
        && let Err(error) = Proxy::parse(url, ProxiedHosts::default())
    {
        let message = format!("{error}; use one such as http://proxy.example.com:3128");
        table.reject("proxy", message);
    }

    let proxied = ProxiedHosts::parse(proxy.is_some(), &no_proxy).unwrap_or_else(|error| {
        table.reject(&format!("no_proxy[{}]", error.index), error.to_string());
        ProxiedHosts::default()
    });
    (proxy, proxied)
}
