//! The section `push` of `hooks.yaml`, and the rules between its keys.

use super::Retention;
use super::table::{Fault, Table, kind};
use super::values;
use crate::Invalid;
use serde_json::Value;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);

/// When to retry a failed delivery: the waits after the first, second, … failed attempt. There is one more attempt than
/// there are waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetrySchedule(Vec<Duration>);

impl Default for RetrySchedule {
    /// 5 s, 30 s, 2 min, 10 min, 30 min, 2 h, 6 h, 12 h, 24 h: ten attempts over about two days.
    fn default() -> Self {
        Self([5, 30, 120, 600, 1800, 7200, 21_600, 43_200, 86_400].map(Duration::from_secs).to_vec())
    }
}

impl RetrySchedule {
    pub const MOST_ATTEMPTS: usize = 100;

    /// The wait after this number of attempts, or None if there are no attempts left.
    pub fn wait_after(&self, attempts: u32) -> Option<Duration> {
        attempts.checked_sub(1).and_then(|index| self.0.get(index as usize)).copied()
    }

    pub fn max_attempts(&self) -> u32 {
        self.0.len() as u32 + 1
    }

    pub fn waits(&self) -> &[Duration] {
        &self.0
    }

    /// Reads `{schedule: [5s, …]}` or `{max_attempts, initial, factor, cap}`. The key of an error can be empty.
    pub fn from_value(value: &Value) -> Result<Self, Fault> {
        let Value::Object(map) = value else {
            return Err(Fault::new("", format!("must be a mapping, not {}", kind(value))));
        };
        if let Some(list) = map.get("schedule") {
            if let Some(other) = map.keys().find(|key| *key != "schedule") {
                return Err(Fault::new(other, "cannot be combined with `schedule`: remove one of them"));
            }
            return Self::from_list(list);
        }
        let known = ["max_attempts", "initial", "factor", "cap"];
        if let Some(other) = map.keys().find(|key| !known.contains(&key.as_str())) {
            let message = format!("unknown key; valid keys here: schedule, {}", known.join(", "));
            return Err(Fault::new(other, message));
        }
        let span = |key: &str, default: Duration| {
            map.get(key).map_or(Ok(default), wait).map_err(|error| Fault::new(key, error))
        };
        let attempts = match map.get("max_attempts") {
            None => 10,
            Some(number) => number
                .as_u64()
                .filter(|n| (1..=Self::MOST_ATTEMPTS as u64).contains(n))
                .ok_or_else(|| Fault::new("max_attempts", "must be a whole number from 1 to 100"))?,
        };
        let factor = match map.get("factor") {
            None => 2.0,
            Some(number) => number
                .as_f64()
                .filter(|f| (1.0..=100.0).contains(f))
                .ok_or_else(|| Fault::new("factor", "must be a number from 1 to 100"))?,
        };
        let initial = span("initial", Duration::from_secs(5))?;
        let cap = span("cap", 24 * HOUR)?;
        if cap < initial {
            return Err(Fault::new("cap", "must not be shorter than `initial`"));
        }
        let mut wait = initial.as_secs_f64();
        let mut waits = Vec::new();
        for _ in 1..attempts {
            waits.push(Duration::from_secs_f64(wait.min(cap.as_secs_f64())));
            wait = (wait * factor).min(cap.as_secs_f64());
        }
        Ok(Self(waits))
    }

    fn from_list(list: &Value) -> Result<Self, Fault> {
        let Value::Array(items) = list else {
            return Err(Fault::new("schedule", format!("must be a list of durations, not {}", kind(list))));
        };
        if items.len() >= Self::MOST_ATTEMPTS {
            return Err(Fault::new("schedule", "must not have more than 99 waits"));
        }
        let waits = items
            .iter()
            .enumerate()
            .map(|(index, item)| wait(item).map_err(|error| Fault::new(format!("schedule[{index}]"), error)));
        waits.collect::<Result<_, _>>().map(Self)
    }
}

fn wait(value: &Value) -> Result<Duration, Invalid> {
    match value {
        Value::String(text) => values::duration(text),
        other => Err(format!("must be a duration such as 5s, not {}", kind(other)).into()),
    }
}

/// The section `push`. `services/push-worker/README.md` describes the settings.
#[derive(Debug, Clone)]
pub struct PushSettings {
    pub lease: Duration,
    /// The limit for the whole attempt, from connecting to the end of the body.
    pub attempt_timeout: Duration,
    pub connect_timeout: Duration,
    /// The time reserved for recording a result before the lease ends.
    pub margin: Duration,
    pub drain: Duration,
    pub concurrency: usize,
    pub max_connections: u32,
    pub retry: RetrySchedule,
    /// The retention of finished deliveries and their attempts.
    pub history: Duration,
    /// How long events are stored beyond their retention if a subscription has not received them.
    pub backlog_limit: Duration,
    pub max_lost_claims: u32,
    pub disable_after: Duration,
    /// Address ranges, `loopback` or `private`.
    pub allow_destinations: Vec<String>,
    pub proxy: Option<String>,
    /// Names with their subdomains, addresses and address ranges that are reached without the proxy.
    pub no_proxy: Vec<String>,
    /// The subscriptions that `hooksctl push apply` creates.
    pub subscriptions: Option<Value>,
}

impl PushSettings {
    pub(super) fn read(table: Table<'_>, retention: &Retention) -> Self {
        let or = |key, default: u64| table.duration(key).unwrap_or(Duration::from_secs(default));
        let week = 7 * 24 * HOUR;
        let kept = match retention {
            Retention::For(kept) => week.max(*kept * 2),
            Retention::Forever => week,
        };
        let retry = match table.value("retry") {
            None => RetrySchedule::default(),
            Some(value) => RetrySchedule::from_value(&value).unwrap_or_else(|Fault { key, message }| {
                table.fault(format!("retry.{key}").trim_end_matches('.'), message);
                RetrySchedule::default()
            }),
        };
        let settings = Self {
            lease: or("lease", 60),
            attempt_timeout: or("attempt_timeout", 30),
            connect_timeout: or("connect_timeout", 10),
            margin: or("margin", 10),
            drain: or("drain", 30),
            concurrency: table.count("concurrency", 1, 100_000).unwrap_or(1024) as usize,
            max_connections: super::settings::max_connections(&table, 5, 8),
            retry,
            history: or("history", 30 * 86_400),
            backlog_limit: table.duration("backlog_limit").unwrap_or(kept),
            max_lost_claims: table.count("max_lost_claims", 1, 1000).unwrap_or(10) as u32,
            disable_after: or("disable_after", 5 * 86_400),
            allow_destinations: table.texts("allow_destinations").unwrap_or_default(),
            proxy: table.text("proxy"),
            no_proxy: table.texts("no_proxy").unwrap_or_default(),
            subscriptions: table.value("subscriptions"),
        };
        settings.check(&table);
        table.finish();
        settings
    }

    /// Checks law L8: the lease must be longer than an attempt and its recording, and a drain must end before the
    /// lease.
    fn check(&self, table: &Table<'_>) {
        if self.attempt_timeout.is_zero() || self.connect_timeout.is_zero() {
            table.fault("attempt_timeout", "must be longer than zero, and so must push.connect_timeout");
        }
        if self.lease <= self.attempt_timeout + self.margin {
            table.fault(
                "lease",
                format!(
                    "must be longer than push.attempt_timeout ({:?}) plus push.margin ({:?}), but is {:?}: another \
                     worker would take over deliveries while their requests are still open",
                    self.attempt_timeout, self.margin, self.lease
                ),
            );
        }
        if self.drain > self.lease {
            table.fault(
                "drain",
                format!(
                    "must not be longer than push.lease ({:?}), but is {:?}: claims would expire while the worker is \
                     still finishing its requests",
                    self.lease, self.drain
                ),
            );
        }
        if self.connect_timeout > self.attempt_timeout {
            table.fault(
                "connect_timeout",
                "must not be longer than push.attempt_timeout, which includes the time for connecting",
            );
        }
        for (index, text) in self.allow_destinations.iter().enumerate() {
            let known =
                matches!(text.as_str(), "loopback" | "private") || text.parse::<ipnet::IpNet>().is_ok();
            if !known {
                table.fault(
                    &format!("allow_destinations[{index}]"),
                    format!("`{text}` is not valid: use `loopback`, `private` or a range such as 10.0.0.0/8"),
                );
            }
        }
    }
}
