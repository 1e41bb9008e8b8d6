//! Combines the limits in a scheme's `timestamp` with those of the source.

use super::check::TimeRule;
use super::settings::{LimitSetting, TimestampSettings};
use super::timestamp::{TimeLimits, TimeLocation, TimeUnit, describe_duration};
use crate::config::report::ValidationReport;
use crate::config::scheme_tree::Table;
use crate::config::scheme_type::SchemeType;
use crate::config::settings::VerifierSettings;
use serde_json::{Map, Value};
use time::Duration;

/// The default limit on a request's age, as in the libraries of Stripe and Standard Webhooks.
const DEFAULT_MAX_AGE: Duration = Duration::seconds(300);

/// A `max_age` above this causes a warning, because requests can be replayed for that long.
const LONG_AGE: Duration = Duration::hours(24);
/// As [`LONG_AGE`], for a scheme that accepts late retries. Apple and Customer.io retry for a week,
/// and ingest detects duplicates for as long as it accepts retries
/// (docs/design/verification.md#late-retries).
const LONG_AGE_OF_LATE_RETRIES: Duration = Duration::days(8);

impl LimitSetting {
    /// The limit, or `default` if it is not set. `None` means no limit.
    fn or(self, default: Option<Duration>) -> Option<Duration> {
        match self {
            Self::Unset => default,
            Self::Unlimited => None,
            Self::Limited(limit) => Some(limit),
        }
    }

    /// As [`Self::or`], but a number never exceeds `default`.
    fn within(self, default: Option<Duration>) -> Option<Duration> {
        let limit = self.or(default)?;
        Some(default.map_or(limit, |default| default.min(limit)))
    }
}

/// Whether this table reads a signed time. Some types do so without a `timestamp` key.
pub(crate) fn reads_time(table: &Map<String, Value>) -> bool {
    if table.contains_key("timestamp") {
        return true;
    }
    let Some(scheme_type) = table.get("type").and_then(SchemeType::from_value) else {
        return false;
    };

    match scheme_type {
        SchemeType::AppStore | SchemeType::Contentful | SchemeType::PayPal | SchemeType::Sns => {
            true
        }
        SchemeType::Signature(_)
        | SchemeType::Jws
        | SchemeType::Token
        | SchemeType::Basic
        | SchemeType::Adyen
        | SchemeType::Braintree
        | SchemeType::Ip
        | SchemeType::Publish
        | SchemeType::Twilio => false,
    }
}

/// As [`compile`], for a table whose other keys are not needed.
pub(crate) fn read(
    table: &Table,
    settings: &VerifierSettings,
    report: &ValidationReport,
) -> TimeRule {
    compile(
        TimestampSettings::read(table, report).as_ref(),
        settings,
        report,
    )
}

/// Decides where a scheme's time is, and which limits apply to it.
///
/// The source's `skew_window` overrides the scheme's `max_age`, which overrides the top-level
/// `skew_window`.
pub(super) fn compile(
    timestamp: Option<&TimestampSettings>,
    settings: &VerifierSettings,
    report: &ValidationReport,
) -> TimeRule {
    let Some(timestamp) = timestamp else {
        return TimeRule {
            from: TimeLocation::Nowhere,
            unit: TimeUnit::Seconds,
            limits: TimeLimits {
                max_age: None,
                max_future: None,
            },
            sdk_max_age: None,
            stale_after: None,
            accepts_late_retries: false,
        };
    };

    let scheme_stale_after = timestamp.stale_after.within(timestamp.max_age.or(None));
    let sdk_max_age = timestamp.sdk_max_age.or(scheme_stale_after);

    let top_level_window = top_level_window(settings);
    let source_window = source_window(settings);
    if source_window.is_none() {
        warn_if_window_is_ignored(top_level_window, timestamp.max_age, report);
    }

    let default_max_age = top_level_window.unwrap_or(DEFAULT_MAX_AGE);
    let max_age = source_window.or(timestamp.max_age.or(Some(default_max_age)));
    let max_future = timestamp.max_future.or(max_age);

    let has_two_limits =
        source_window.is_none() && !matches!(timestamp.stale_after, LimitSetting::Unset);
    let long_age = if has_two_limits {
        LONG_AGE_OF_LATE_RETRIES
    } else {
        LONG_AGE
    };
    warn_about_replays(max_age, long_age, report);

    TimeRule {
        from: timestamp.from.clone(),
        unit: timestamp.unit,
        limits: TimeLimits {
            max_age,
            max_future,
        },
        sdk_max_age,
        stale_after: source_window.or(timestamp.stale_after.within(max_age)),
        accepts_late_retries: has_two_limits && max_age.is_some(),
    }
}

/// Tightens the time limits of a scheme with one-time tokens, so that a token expires before
/// retention deletes its event. Ingest recognizes a used token by its stored event, so after the
/// deletion it would accept the token again, with any body.
///
/// A limit that the operator has turned off stays off.
pub(super) fn fit_into_retention(
    limits: &mut TimeLimits,
    settings: &VerifierSettings,
    report: &ValidationReport,
) {
    let (Some(retention), Some(configured_age)) = (settings.retention, limits.max_age) else {
        return;
    };
    let retention = Duration::try_from(retention).unwrap_or(Duration::MAX);

    // Leave a margin, because a request can still wait for the database after its time was checked.
    // Even with the shortest retention, a quarter is more than the default `commit_deadline`.
    let margin = DEFAULT_MAX_AGE.min(retention / 4_i32);
    let max_validity = retention - margin;
    if limits.validity().is_some_and(|time| time <= max_validity) {
        return;
    }

    // Limit `max_future` too, because a token with a time in the future stays valid for longer.
    limits.max_future = limits.max_future.map(|limit| limit.min(margin));

    let max_age = max_validity - margin;
    if configured_age <= max_age {
        return;
    }

    limits.max_age = Some(max_age);
    let needed_hours = (configured_age + DEFAULT_MAX_AGE * 2_i32).whole_hours() + 1;
    report.warn(format!(
        "requests that were signed more than {} ago are rejected, because a used token is \
         forgotten with its event; a retention of at least {needed_hours}h accepts them, but makes \
         the tokens of deleted events valid again, so first get a new secret from the provider \
         and set it without an overlap",
        describe_duration(max_age)
    ));
}

/// For how long a token is accepted before or after its stated lifetime. This is the `skew_window`.
pub(super) fn leeway(settings: &VerifierSettings) -> Duration {
    source_window(settings)
        .or(top_level_window(settings))
        .unwrap_or(DEFAULT_MAX_AGE)
}

fn top_level_window(settings: &VerifierSettings) -> Option<Duration> {
    Duration::try_from(settings.default_skew?).ok()
}

fn source_window(settings: &VerifierSettings) -> Option<Duration> {
    let window = settings.skew_window.filter(|window| !window.is_zero())?;
    Duration::try_from(window).ok()
}

fn warn_if_window_is_ignored(
    top_level_window: Option<Duration>,
    scheme_max_age: LimitSetting,
    report: &ValidationReport,
) {
    if let Some(window) = top_level_window
        && let LimitSetting::Limited(max_age) = scheme_max_age
        && max_age != window
    {
        report.warn(format!(
            "the top-level skew_window ({} s) does not apply, because this scheme has its own \
             limit of {} s; set skew_window on the source to change it",
            window.whole_seconds(),
            max_age.whole_seconds()
        ));
    }
}

fn warn_about_replays(max_age: Option<Duration>, long_age: Duration, report: &ValidationReport) {
    match max_age {
        None => {
            report.warn("the age of a request is not limited, so it can be replayed at any time")
        }
        Some(age) if age > long_age => {
            report.warn(format!(
                "requests are accepted for {} hours",
                age.whole_hours()
            ));
        }
        Some(_) => {}
    }
}
