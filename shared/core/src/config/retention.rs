//! The settings that say how long data is kept.

use crate::FieldError;
use hooks_input::period;
use hooks_input::settings::{Expanded, Variable};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::time::Duration;

/// How long data is stored. Values are ordered by length, so `Forever` is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Retention {
    /// Data is deleted once it is this old.
    For(Duration),
    /// Data is never deleted.
    Forever,
}

impl Default for Retention {
    fn default() -> Self {
        Retention::For(Duration::from_hours(30 * 24))
    }
}

/// Formats as in hooks.yaml.
impl std::fmt::Display for Retention {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Retention::For(duration) => f.write_str(&period::write(*duration)),
            Retention::Forever => f.write_str("forever"),
        }
    }
}

impl Retention {
    /// The setting's key in hooks.yaml, and the name under which ingest records it in the database.
    pub const KEY: &str = "retention";

    /// The shortest retention of events and of the audit log.
    pub const SHORTEST: Duration = Duration::from_mins(1);

    /// The retention in seconds, as the database stores it. None means forever.
    pub fn seconds(self) -> Option<f64> {
        match self {
            Retention::For(duration) => Some(duration.as_secs_f64()),
            Retention::Forever => None,
        }
    }

    /// The reverse of [`Self::seconds`]. An invalid number means forever, so that it deletes
    /// nothing.
    pub fn from_seconds(seconds: Option<f64>) -> Self {
        // Settings have whole milliseconds, which a floating-point number only comes close to.
        match seconds.map(|seconds| (seconds * 1000.0).round()) {
            Some(millis) if millis >= 0.0 => Retention::For(Duration::from_millis(millis as u64)),
            Some(_) | None => Retention::Forever,
        }
    }

    /// Parses a retention of events: a [period] or `forever`.
    ///
    /// # Errors
    /// If the text is neither, or the period is ambiguous or less than a minute.
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        Self::parse_at_least(text, Self::SHORTEST)
    }

    fn parse_at_least(text: &str, shortest: Duration) -> Result<Self, FieldError> {
        if text.trim().eq_ignore_ascii_case("forever") {
            return Ok(Retention::Forever);
        }

        let duration = period::parse(text)?;
        if duration < shortest {
            let shortest = period::write(shortest);
            return Err(
                format!("`{text}` is too short: use at least {shortest}, or `forever`").into(),
            );
        }
        Ok(Retention::For(duration))
    }
}

/// What a configuration says about a retention. [`crate::sources::RecordedRetentions`] knows which
/// retention then applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RetentionSetting {
    /// Somebody has chosen this value.
    Written(Retention),
    /// The key is missing, or its environment variable is. This default never shortens a recorded
    /// retention.
    Default(Retention),
    /// The text, such as `6m`, can mean months or minutes. That is not an error, because services
    /// must start with it, but nothing is deleted by it.
    Ambiguous(String),
}

impl Default for RetentionSetting {
    fn default() -> Self {
        Self::Default(Retention::default())
    }
}

impl From<Retention> for RetentionSetting {
    fn from(retention: Retention) -> Self {
        Self::Written(retention)
    }
}

/// Reads a period of at least [`Retention::SHORTEST`].
impl<'de> Deserialize<'de> for RetentionSetting {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::read(Expanded::deserialize(from)?, Retention::SHORTEST).map_err(D::Error::custom)
    }
}

/// Writes a default into the schema.
impl Serialize for RetentionSetting {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&self.value())
    }
}

hooks_input::schema!(RetentionSetting, "period", |generator| {
    "title": "period or `forever`",
    "description": "How long data is kept: a whole number with a unit, such as `12h`, `30 days`, \
        `4w`, `6mo` or `1y`. A month has 30 days, and a year has 365. `m` is refused, because it \
        can mean months or minutes, so write `mo` or `min`.",
    "anyOf": [
        {
            "type": "string",
            "pattern": "^(0|([0-9]+ *(ms|s|(sec|second|min|minute|hr|hour|day|wk|week|mo|month|yr\
                |year)s?|h|d|w|y) *)+)$",
        },
        {"enum": ["forever", 0]},
        generator.subschema_for::<Variable>(),
    ],
});

impl RetentionSetting {
    /// Reads a period without a minimum, for `#[serde(deserialize_with = "…")]`.
    ///
    /// # Errors
    /// If the value is neither a period nor `forever`.
    pub fn of_any_length<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::read(Expanded::deserialize(from)?, Duration::ZERO).map_err(D::Error::custom)
    }

    fn read(value: Expanded, shortest: Duration) -> Result<Self, FieldError> {
        if period::is_ambiguous(&value.text) {
            return Ok(Self::Ambiguous(value.text));
        }

        let retention = Retention::parse_at_least(&value.text, shortest)?;
        if value.lacks_variable {
            Ok(Self::Default(retention))
        } else {
            Ok(Self::Written(retention))
        }
    }

    /// The retention by this setting alone, whatever the database has recorded.
    pub fn value(&self) -> Retention {
        match self {
            Self::Written(retention) | Self::Default(retention) => *retention,
            Self::Ambiguous(_) => Retention::Forever,
        }
    }

    /// The retention that this setting leaves in place of the `recorded` one.
    pub fn over(&self, recorded: Option<Retention>) -> Retention {
        match (self, recorded) {
            (Self::Default(default), Some(recorded)) => recorded.max(*default),
            _ => self.value(),
        }
    }

    /// The text of the setting, if it is ambiguous.
    pub fn ambiguous_text(&self) -> Option<&str> {
        match self {
            Self::Ambiguous(text) => Some(text),
            Self::Written(_) | Self::Default(_) => None,
        }
    }

    /// If the setting is ambiguous, the error with which commands refuse it. `path` is its key.
    pub fn ambiguity(&self, path: &str) -> Option<FieldError> {
        let text = self.ambiguous_text()?;
        Some(FieldError::new(path, period::describe_readings(text)))
    }
}
