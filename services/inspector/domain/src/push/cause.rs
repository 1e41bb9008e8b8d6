//! Groups failures by their cause, which the SQL view `deliveries_with_cause` determines.

use hooks_core::FieldError;
use hooks_core::event::delivery::FailureReason;
use hooks_inspector_api::push::LastOutcome;
use hooks_outgoing::probe;
use hooks_push_api::ErrorKind;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;
use tokio_postgres::types::{FromSql, Type};

/// Why a delivery has failed or waits for a retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The receiver responded with this HTTP status.
    Status(i32),
    /// The connection failed in a known way.
    Network(ErrorKind),
    /// Any other failure without a response, including an unsent failure.
    Outcome(LastOutcome),
    /// The delivery was given up for a reason other than a failed request, such as an expired
    /// event.
    Ended(FailureReason),
}

impl Cause {
    /// Whether a retry can succeed. It cannot if the event is gone.
    pub fn can_retry(self) -> bool {
        self != Self::Ended(FailureReason::Expired)
    }

    /// Whether the receiver can't be reached, or a gateway in front of it says so.
    pub fn means_down(self) -> bool {
        match self {
            Self::Status(status) => u16::try_from(status).is_ok_and(probe::means_down),
            Self::Network(kind) => !kind.follows_request(),
            Self::Outcome(outcome) => {
                matches!(outcome, LastOutcome::Timeout | LastOutcome::NetworkError)
            }
            Self::Ended(_) => false,
        }
    }

    /// The cause as pages show it, such as `503`, `timeout` or `connection refused`.
    pub fn label(self) -> String {
        match self {
            Self::Network(ErrorKind::Dns) => "unknown host".to_owned(),
            Self::Network(ErrorKind::Tls) => "TLS error".to_owned(),
            Self::Ended(FailureReason::LostClaims) => "worker crashes".to_owned(),
            _ => self.to_string().replace('_', " "),
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "{status}"),
            Self::Network(kind) => write!(f, "{kind}"),
            Self::Outcome(outcome) => write!(f, "{outcome}"),
            Self::Ended(reason) => write!(f, "{reason}"),
        }
    }
}

impl FromStr for Cause {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        text.parse()
            .map(Self::Status)
            .or_else(|_| text.parse().map(Self::Network))
            .or_else(|_| text.parse().map(Self::Outcome))
            .or_else(|_| text.parse().map(Self::Ended))
            .map_err(|_| {
                "must be a status such as 503, or an error such as timeout"
                    .to_owned()
                    .into()
            })
    }
}

impl Serialize for Cause {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Cause {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

impl<'a> FromSql<'a> for Cause {
    fn from_sql(
        kind: &Type,
        raw: &'a [u8],
    ) -> Result<Self, Box<dyn std::error::Error + Sync + Send>> {
        Ok(<&str>::from_sql(kind, raw)?.parse::<Self>()?)
    }

    fn accepts(kind: &Type) -> bool {
        <&str as FromSql>::accepts(kind)
    }
}

/// The maximum number of different errors with one HTTP status that get a group of their own.
pub const MAX_ERROR_GROUPS: usize = 5;

/// Selects among the responses with one HTTP status by their *error key* (`attempts.error_key`).
/// Responses with similar error messages have the same key
/// (docs/design/search-and-reports.md#handler-errors).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ErrorKeys {
    /// Every response.
    All,
    /// The responses with this key.
    Only(i64),
    /// The responses with any other key, or with none.
    Except(Vec<i64>),
}

/// The failures with one cause. If the cause is an HTTP status, error keys can narrow the group.
///
/// As text, a group is `500`, `500.KEY` or `500.not.KEY.KEY`, where a key has 16 hexadecimal
/// digits. The API presents this text as an opaque error id, so that we can change how keys are
/// made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureGroup {
    /// What all of the failures have in common.
    pub cause: Cause,
    /// Which of the cause's errors belong to the group.
    pub keys: ErrorKeys,
}

impl FailureGroup {
    /// The cause as SQL statements and the audit log spell it. Error keys are left out, because an
    /// erasure could not remove them from the audit log.
    pub fn cause_text(&self) -> String {
        self.cause.to_string()
    }

    /// The parameter `$error_key` of the statements that select the group.
    pub fn error_key(&self) -> Option<i64> {
        match self.keys {
            ErrorKeys::Only(key) => Some(key),
            ErrorKeys::All | ErrorKeys::Except(_) => None,
        }
    }

    /// The parameter `$excluded_keys` of the statements that select the group.
    pub fn excluded_keys(&self) -> Option<&[i64]> {
        match &self.keys {
            ErrorKeys::Except(keys) => Some(keys.as_slice()),
            ErrorKeys::All | ErrorKeys::Only(_) => None,
        }
    }

    /// Whether a failure belongs to the group. The statements of a bulk retry use the same rule.
    pub fn contains(&self, cause: Option<Cause>, error_key: Option<i64>) -> bool {
        if cause != Some(self.cause) {
            return false;
        }

        match &self.keys {
            ErrorKeys::All => true,
            ErrorKeys::Only(key) => error_key == Some(*key),
            ErrorKeys::Except(keys) => error_key.is_none_or(|key| !keys.contains(&key)),
        }
    }
}

impl From<Cause> for FailureGroup {
    fn from(cause: Cause) -> Self {
        Self {
            cause,
            keys: ErrorKeys::All,
        }
    }
}

impl fmt::Display for FailureGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.cause)?;

        match &self.keys {
            ErrorKeys::All => Ok(()),
            ErrorKeys::Only(key) => write!(f, ".{key:016x}"),
            ErrorKeys::Except(keys) => {
                f.write_str(".not")?;
                keys.iter().try_for_each(|key| write!(f, ".{key:016x}"))
            }
        }
    }
}

impl FromStr for FailureGroup {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        let Some((cause, keys)) = text.split_once('.') else {
            return text.parse::<Cause>().map(Self::from);
        };

        let cause: Cause = cause.parse()?;
        let (Cause::Status(_), Some(keys)) = (cause, parse_keys(keys)) else {
            let message = "must name a group of errors from the list of failures";
            return Err(message.to_owned().into());
        };
        Ok(Self { cause, keys })
    }
}

fn parse_keys(text: &str) -> Option<ErrorKeys> {
    let Some(excluded) = text.strip_prefix("not.") else {
        return parse_key(text).map(ErrorKeys::Only);
    };

    let keys: Vec<i64> = excluded.split('.').map(parse_key).collect::<Option<_>>()?;
    if keys.len() > MAX_ERROR_GROUPS {
        return None;
    }
    Some(ErrorKeys::Except(keys))
}

fn parse_key(text: &str) -> Option<i64> {
    if text.len() != 16 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    u64::from_str_radix(text, 16).ok().map(u64::cast_signed)
}
