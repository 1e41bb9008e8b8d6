//! Retry schedules.

use hooks_core::FieldError;
use hooks_input::type_name;
use serde_json::Value;
use std::time::Duration;

/// The default waits: 5 s, 30 s, 2 min, 10 min, 30 min, 2 h, 6 h, 12 h and 24 h.
const DEFAULT_WAIT_SECONDS: [u64; 9] = [5, 30, 120, 600, 1800, 7200, 21_600, 43_200, 86_400];

/// When to retry a failed delivery: the waits after the first, second, … failed attempt. There is
/// one more attempt than there are waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetrySchedule(Vec<Duration>);

impl Default for RetrySchedule {
    /// Returns a schedule of ten attempts over about two days.
    fn default() -> Self {
        Self(DEFAULT_WAIT_SECONDS.map(Duration::from_secs).to_vec())
    }
}

impl RetrySchedule {
    /// The maximum number of attempts in a schedule. It limits how many rows a delivery adds to
    /// `attempts` in one pass through the schedule.
    pub const MAX_ATTEMPTS: usize = 100;

    /// Returns the wait after this number of attempts, or None if there are no attempts left.
    pub fn wait_after(&self, attempts: u32) -> Option<Duration> {
        let index = attempts.checked_sub(1)?;
        self.0.get(index as usize).copied()
    }

    /// Returns how many attempts the schedule allows.
    pub fn max_attempts(&self) -> u32 {
        self.0.len() as u32 + 1
    }

    /// Returns all waits in order, without jitter.
    pub fn waits(&self) -> &[Duration] {
        &self.0
    }

    /// Reads `{schedule: [5s, …]}`. An empty list allows one attempt.
    ///
    /// # Errors
    /// If there is another key, a wait is not a duration, or the waits allow more than
    /// [`Self::MAX_ATTEMPTS`].
    pub fn from_value(value: &Value) -> Result<Self, FieldError> {
        let Value::Object(map) = value else {
            return Err(format!("must be a mapping, not {}", type_name(value)).into());
        };
        if let Some(unknown_key) = map.keys().find(|key| *key != "schedule") {
            let message =
                "unknown key; list the waits between attempts, such as `schedule: [5s, 1m, 1h]`";
            return Err(FieldError::new(unknown_key, message));
        }

        Self::from_list(map.get("schedule").unwrap_or(&Value::Null))
    }

    /// Converts the text of the console's form or of `--retry`, such as `5s, 1m` or `none`, to the
    /// setting's JSON value. Use [`Self::from_value`] to validate the result.
    pub fn setting(text: &str) -> Value {
        let waits: Vec<&str> = if text.trim() == "none" {
            Vec::new()
        } else {
            text.split(',').map(str::trim).collect()
        };
        serde_json::json!({ "schedule": waits })
    }

    fn from_list(list: &Value) -> Result<Self, FieldError> {
        let Value::Array(items) = list else {
            return Err(FieldError::new(
                "schedule",
                format!("must be a list of durations, not {}", type_name(list)),
            ));
        };
        if items.len() >= Self::MAX_ATTEMPTS {
            return Err(FieldError::new(
                "schedule",
                "must not have more than 99 waits",
            ));
        }

        let waits = items.iter().enumerate().map(|(index, item)| {
            parse_wait(item).map_err(|error| FieldError::new(format!("schedule[{index}]"), error))
        });
        waits.collect::<Result<_, _>>().map(Self)
    }
}

fn parse_wait(value: &Value) -> Result<Duration, FieldError> {
    match value {
        Value::String(text) => hooks_input::duration::parse(text),
        _ => Err(format!("must be a duration such as 5s, not {}", type_name(value)).into()),
    }
}
