//! The section `push` of `hooks.yaml`, and the rules between its keys.

use crate::RetrySchedule;
use hooks_core::FieldError;
use hooks_core::config::{MAX_CONNECTIONS, Retention, RetentionSetting, Sections, dev};
use hooks_http1::Proxy;
use hooks_http1::destination::Policy;
use hooks_http1::proxied::ProxiedHosts;
use hooks_input::duration::ExactDuration;
use hooks_input::settings::{Count, DAY, Reader, SECOND, Span, Written, default};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};
use std::time::Duration;

/// A worker has four dedicated database sessions, and needs at least one more for its pool.
const MIN_CONNECTIONS: u64 = 5;

/// The keys that the inspector needs to check a subscription and to explain a delivery.
const INSPECTOR_KEYS: [&str; 9] = [
    "allow_destinations",
    "retry",
    "record_error_responses",
    "proxy",
    "no_proxy",
    "attempt_timeout",
    "lease",
    "margin",
    "drain",
];

/// # Push
///
/// Under `push`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "push", extend("x-read-by" = ["push-worker"]))]
pub struct PushSettings {
    /// The subscriptions that `hooksctl subscriptions apply` creates.
    // Their variables stay unreplaced: see `declared`.
    #[serde(deserialize_with = "as_written", default)]
    #[schemars(extend("x-read-by" = ["hooksctl"]))]
    pub subscriptions: Option<Value>,

    /// The destinations that are allowed besides public addresses: `loopback`, `private`, or ranges
    /// such as `10.20.0.0/16`. One entry may have several, with commas between them.
    #[serde(default)]
    #[schemars(extend("x-read-by" = ["push-worker", "inspector"]))]
    allow_destinations: Vec<String>,

    /// The retries of subscriptions without their own schedule. A short one fails deliveries during
    /// a receiver's outage.
    #[serde(rename = "retry")]
    #[schemars(with = "Option<RetrySchedule>", extend("default" = default_retry()))]
    #[schemars(extend("x-read-by" = ["push-worker", "inspector"]))]
    written_retry: Option<Value>,

    /// Disables a subscription that has failed for this long without a success. Allow for an outage
    /// over a weekend.
    #[serde(with = "Span::<0>", default = "default::days::<5>")]
    pub disable_after: Duration,

    /// The retention of finished deliveries and their attempts. You cannot retry deleted ones.
    #[serde(deserialize_with = "RetentionSetting::of_any_length")]
    #[serde(default = "default_history")]
    pub history: RetentionSetting,

    /// Stores up to 1,024 bytes of each error response, for all subscriptions without their own
    /// `recorded_response_bytes`, and for `hooksctl forward`. Responses can contain personal data.
    #[serde(default)]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["push-worker", "inspector", "subscribe"]))]
    pub record_error_responses: bool,

    /// The age at which expired events are deleted even though a subscription has not received
    /// them, or has given them up. `backlog.expired` then reports them.
    #[serde(deserialize_with = "RetentionSetting::of_any_length")]
    #[serde(default = "default_backlog_limit")]
    pub backlog_limit: RetentionSetting,

    /// The time between [maintenance runs](../operate/retention.md#maintenance), from
    /// `1s` to `1d`. Events can outlive their retention by this long. Each run queries every
    /// source, so keep it at `1m` or more. Maintenance is late after three times this long without
    /// a complete run, and at least `10m`.
    // Maintenance creates partitions a week ahead, so even with the longest interval, several runs
    // can fail before a partition is missing.
    #[serde(with = "Span::<SECOND, DAY>", default = "default::hours::<1>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub maintenance_every: Duration,

    /// The URL of an HTTP or HTTPS proxy for requests to receivers. The proxy must block internal
    /// addresses itself. Proxy variables in the environment are ignored.
    #[schemars(extend("x-read-by" = ["push-worker", "inspector"]))]
    pub proxy: Option<String>,

    /// Names (with their subdomains), addresses and ranges that bypass `proxy`. Loopback always
    /// does.
    #[serde(default)]
    #[schemars(extend("x-read-by" = ["push-worker", "inspector"]))]
    no_proxy: Vec<String>,

    /// The time limit of a whole attempt, for subscriptions without their own `timeout`. If it is
    /// too short, slow receivers get events twice. If it is too long, a hanging receiver holds its
    /// slots.
    #[serde(with = "Span::<0>", default = "default::seconds::<30>")]
    #[schemars(extend("x-level" = "advanced", "x-read-by" = ["push-worker", "inspector"]))]
    pub attempt_timeout: Duration,

    /// The time limit for connecting, including TLS and the proxy. At most `attempt_timeout`.
    #[serde(with = "Span::<0>", default = "default::seconds::<10>")]
    #[schemars(extend("x-level" = "advanced"))]
    pub connect_timeout: Duration,

    /// How long a worker owns a delivery. It must exceed `attempt_timeout` + `margin`. If it is too
    /// short, attempts end late and events arrive twice. The deliveries of a dead worker wait this
    /// long.
    #[serde(with = "Span::<0>", default = "default::seconds::<60>")]
    #[schemars(extend("x-level" = "advanced", "x-read-by" = ["push-worker", "inspector"]))]
    pub lease: Duration,

    /// The part of the lease that is reserved for recording a result. Raise it for a slow database.
    #[serde(with = "Span::<0>", default = "default::seconds::<10>")]
    #[schemars(extend("x-level" = "advanced", "x-read-by" = ["push-worker", "inspector"]))]
    pub margin: Duration,

    /// How long open requests may take after SIGTERM, at most `lease`. Keep it below your
    /// supervisor's grace period, or results are lost and events arrive twice.
    #[serde(with = "Span::<0>", default = "default::seconds::<30>")]
    #[schemars(extend("x-level" = "advanced", "x-read-by" = ["push-worker", "inspector"]))]
    pub drain: Duration,

    /// The deliveries that one worker holds at the same time. Each needs a socket. With too few,
    /// slow receivers limit the rate. Large bodies also wait for memory, which has its own limit.
    #[serde(
        with = "Count::<1, 100_000>",
        default = "default::number::<usize, 1024>"
    )]
    #[schemars(extend("x-level" = "unstable", "x-reload" = false))]
    pub concurrency: usize,

    /// Gives up a delivery whose leases keep expiring without a result, in case it crashes workers.
    /// The first two leases don't count, because another delivery may be to blame, so the default
    /// gives up after twelve in a row. With too few, unrelated crashes fail good deliveries.
    // This keeps the invariant "lost claims are bounded".
    #[serde(with = "Count::<1, 1000>", default = "default::number::<u32, 10>")]
    #[schemars(extend("x-level" = "unstable"))]
    pub max_lost_claims: u32,

    /// The [database connections](../operate/performance.md#connections) of one process. With too
    /// few, attempts wait for large bodies.
    #[serde(with = "Count::<MIN_CONNECTIONS, MAX_CONNECTIONS>")]
    #[serde(default = "default::number::<u32, 8>")]
    #[schemars(extend("x-level" = "unstable", "x-reload" = false))]
    pub max_connections: u32,

    /// The waits between attempts.
    #[serde(skip)]
    pub retry: RetrySchedule,
    /// The destinations that `allow_destinations`, `proxy` and `no_proxy` allow.
    #[serde(skip)]
    pub policy: Policy,
    /// The hosts that are reached through `proxy`, which are those that `no_proxy` doesn't name.
    #[serde(skip)]
    pub proxied: ProxiedHosts,
}

impl PushSettings {
    /// Reads the section, and reports its errors to `file`.
    pub fn read(file: &mut Sections<'_>) -> Self {
        let mut settings: Self = file.read("push");
        if let Some(subscriptions) = &settings.subscriptions {
            file.report_unquoted_secrets("push.subscriptions", subscriptions);
        }

        file.report("push", settings.fill_in().err());
        file.report("push", settings.check_times().err());
        settings
    }

    /// Reads the keys that the inspector needs. The others have their defaults, whatever the file
    /// says.
    pub fn read_for_inspector(file: &mut Sections<'_>) -> Self {
        let mut settings: Self = file.read_only("push", &INSPECTOR_KEYS);
        file.report("push", settings.fill_in().err());
        settings
    }

    /// The lease, and the times that must fit into it.
    pub fn time_limits(&self) -> TimeLimits {
        TimeLimits {
            lease: self.lease,
            attempt_timeout: self.attempt_timeout,
            margin: self.margin,
            drain: self.drain,
        }
    }

    /// Sets `retry`, `proxied` and `policy`.
    fn fill_in(&mut self) -> Result<(), FieldError> {
        if let Some(retry) = self.written_retry.take() {
            self.retry =
                RetrySchedule::from_value(&retry).map_err(|error| error.within("retry"))?;
        }

        if let Some(url) = &self.proxy
            && let Err(error) = Proxy::parse(url, ProxiedHosts::default())
        {
            let message = format!("{error}; use one such as http://proxy.example.com:3128");
            return Err(FieldError::new("proxy", message));
        }
        self.proxied = ProxiedHosts::parse(self.proxy.is_some(), &self.no_proxy)
            .map_err(|error| FieldError::new(format!("no_proxy[{}]", error.index), error))?;

        for (index, entry) in self.allow_destinations.iter().enumerate() {
            Policy::parse(entry)
                .map_err(|error| FieldError::new(format!("allow_destinations[{index}]"), error))?;
        }
        self.policy = Policy::parse(&self.allow_destinations.join(","))
            .unwrap_or_default()
            .with_proxy(self.proxied.clone())
            .in_container(dev::in_compose().then_some(dev::COMPOSE_HOST));
        Ok(())
    }

    /// Checks the invariant "send only under a valid claim": the lease must be longer than an
    /// attempt and its recording, and `drain` must not be longer than the lease.
    fn check_times(&self) -> Result<(), FieldError> {
        let TimeLimits {
            lease,
            attempt_timeout,
            margin,
            drain,
        } = self.time_limits();

        if attempt_timeout.is_zero() || self.connect_timeout.is_zero() {
            let message = "must be longer than zero, and so must push.connect_timeout";
            return Err(FieldError::new("attempt_timeout", message));
        }
        if lease <= attempt_timeout + margin {
            let message = format!(
                "must be longer than push.attempt_timeout ({attempt_timeout:?}) plus push.margin \
                 ({margin:?}), but is {lease:?}: another worker would take over deliveries while \
                 their requests are still open"
            );
            return Err(FieldError::new("lease", message));
        }
        if drain > lease {
            let message = format!(
                "must not be longer than push.lease ({lease:?}), but is {drain:?}: claims would \
                 expire while the worker is still finishing its requests"
            );
            return Err(FieldError::new("drain", message));
        }
        if self.connect_timeout > attempt_timeout {
            let message = "must not be longer than push.attempt_timeout, which includes the time \
                for connecting";
            return Err(FieldError::new("connect_timeout", message));
        }
        Ok(())
    }
}

fn as_written<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Value>, D::Error> {
    Written::<Value>::deserialize(from).map(|written| Some(written.value))
}

fn default_retry() -> Value {
    let schedule = RetrySchedule::default();
    let write = |wait: &Duration| ExactDuration::from(*wait).to_string();
    json!({"schedule": schedule.waits().iter().map(write).collect::<Vec<_>>()})
}

fn default_history() -> RetentionSetting {
    RetentionSetting::Default(Retention::For(default::days::<30>()))
}

fn default_backlog_limit() -> RetentionSetting {
    RetentionSetting::Default(Retention::Forever)
}

/// The default of `inspector.audit_retention`. It is in this crate because the push-worker needs it
/// too: its maintenance deletes the old rows of the audit log.
pub fn default_audit_retention() -> RetentionSetting {
    RetentionSetting::Default(Retention::For(default::days::<400>()))
}

hooks_input::schema!(RetrySchedule, "schedule", |generator| {
    "title": "schedule",
    "description": "The waits between attempts, such as `{schedule: [5s, 1m, 1h]}`. At most 99; an \
        empty list allows one attempt.",
    "type": "object",
    "required": ["schedule"],
    "additionalProperties": false,
    "properties": {
        "schedule": {
            "type": "array",
            "maxItems": RetrySchedule::MAX_ATTEMPTS - 1,
            "items": {"type": "string", "allOf": [generator.subschema_for::<Span<0>>()]},
        },
    },
});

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

impl Default for TimeLimits {
    fn default() -> Self {
        let (defaults, _) = Reader::STRICT.read_all::<PushSettings>(&json!({}));
        defaults.time_limits()
    }
}
