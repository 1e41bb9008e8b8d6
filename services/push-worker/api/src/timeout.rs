//! The setting `timeout`: how long a subscription waits for a response.

use crate::SigningScheme;
use crate::config::TimeLimits;
use hooks_core::FieldError;
use hooks_core::config::Source;
use hooks_input::duration::{self, ExactDuration};
use hooks_verify::signature_lifetime;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

/// The timeouts that the database column's check constraint allows.
const TIMEOUTS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(1);
/// Names no limit, because that depends on the lease: see [`TimeLimits::timeout_error`].
const EXPECTED: &str = "must be a duration with a unit, such as 10s or 1500ms";

/// The part of the lease that stays free for claiming a delivery and preparing its request.
const PREPARATION: Duration = Duration::from_secs(5);

/// A signature is short-lived if the provider's SDK accepts it for at most this long, as the SDK of
/// the payment provider Paddle does.
const SHORT_LIFETIME: Duration = Duration::from_secs(5);
/// The timeout for short-lived signatures. Of their five seconds, one is lost because timestamps
/// are rounded down, and one is kept as a margin for clock skew.
const SHORT_TIMEOUT: Timeout = Timeout(Duration::from_secs(3));

/// The time limit of each attempt of a subscription.
///
/// It is written like `45s`, which PostgreSQL also reads as an interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{}", ExactDuration::from(self.0))]
#[serde(try_from = "Value", into = "String")]
pub struct Timeout(pub Duration);

impl FromStr for Timeout {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        duration::parse(text).map(Self).map_err(|_| EXPECTED.into())
    }
}

/// Accepts any JSON value, so that a bare `30` also gets the error that says what to write.
impl TryFrom<Value> for Timeout {
    type Error = FieldError;

    fn try_from(value: Value) -> Result<Self, FieldError> {
        value.as_str().unwrap_or_default().parse()
    }
}

impl From<Timeout> for String {
    fn from(setting: Timeout) -> Self {
        setting.to_string()
    }
}

impl TimeLimits {
    /// The longest timeout that fits into the lease. It is at least `attempt_timeout`, because a
    /// worker refuses to start unless that fits.
    pub fn longest_timeout(&self) -> Duration {
        let room = self.lease.saturating_sub(self.margin + PREPARATION);
        room.max(self.attempt_timeout)
    }

    /// The timeout that applies to a subscription with this setting. If `push.lease` was reduced so
    /// far that the setting no longer fits, the timeout is shortened, because otherwise no request
    /// could start.
    pub fn timeout(&self, setting: Option<Timeout>) -> Duration {
        match setting {
            Some(timeout) => timeout.0.min(self.longest_timeout()),
            None => self.attempt_timeout,
        }
    }

    /// The shortest lease into which a timeout fits.
    pub fn lease_for(&self, timeout: Timeout) -> ExactDuration {
        ExactDuration::from(timeout.0 + self.margin + PREPARATION)
    }

    /// Rejects a timeout that is out of range, or does not fit into the lease.
    pub fn timeout_error(&self, timeout: Timeout) -> Option<FieldError> {
        if !TIMEOUTS.contains(&timeout.0) {
            let longest = Timeout(self.longest_timeout().min(*TIMEOUTS.end()));
            let message = format!("must be a duration with a unit, from 1s to {longest}");
            return Some(FieldError::new("timeout", message));
        }
        if timeout.0 <= self.longest_timeout() {
            return None;
        }

        let message = format!(
            "must be at most {}, so that no other worker takes over an open request; for \
             {timeout}, raise push.lease to {} in hooks.yaml",
            Timeout(self.longest_timeout()),
            self.lease_for(timeout)
        );
        Some(FieldError::new("timeout", message))
    }

    /// Returns a warning if the timeout is longer than `push.drain`, because a stopping worker
    /// would then cut off slow requests.
    pub fn drain_warning(&self, timeout: Timeout) -> Option<String> {
        if timeout.0 <= self.drain {
            return None;
        }

        Some(format!(
            "a restart of a push-worker cuts requests off after {}, and they are then repeated; to \
             let them finish, raise push.drain to {timeout}, and your platform's grace period with it",
            ExactDuration::from(self.drain)
        ))
    }
}

/// A signature that can expire while its request waits in the receiver's queue.
///
/// The sample handler in Paddle's README responds with 200 to an expired signature, and drops the
/// event. Paddle has stopped waiting by then, so it retries and nothing is lost. The relay must
/// time out just as early, or it would take that 200 for a success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShortLivedSignature {
    lifetime: Duration,
}

impl ShortLivedSignature {
    /// Returns None unless the provider's SDK accepts a signature for only a few seconds.
    pub fn with_lifetime(lifetime: Duration) -> Option<Self> {
        (lifetime <= SHORT_LIFETIME).then_some(Self { lifetime })
    }

    /// Finds the short-lived signature that a subscription with these settings renews or creates.
    pub fn find(
        source: Option<&Source>,
        signing: &SigningScheme,
        renew_signatures: bool,
    ) -> Option<Self> {
        let lifetime = match (signing.preset(), source) {
            (Some(preset), _) => signature_lifetime(&preset.into())?,
            (None, Some(source)) if renew_signatures && source.renew_signatures => {
                signature_lifetime(&source.verifier)?
            }
            (None, _) => return None,
        };
        Self::with_lifetime(lifetime)
    }

    /// The timeout that a subscription with this signature needs. None if `attempt_timeout` is
    /// already short enough.
    pub fn needed_timeout(self, limits: &TimeLimits) -> Option<Timeout> {
        (limits.attempt_timeout > SHORT_TIMEOUT.0).then_some(SHORT_TIMEOUT)
    }

    /// Says why the timeout should be short, and when it is safe to raise it. The text has no final
    /// full stop.
    pub fn explanation(self) -> String {
        format!(
            "The provider's SDK rejects a signature after {} seconds, and some handlers then respond \
             with 200 and drop the event, so a `--timeout` above {SHORT_TIMEOUT} is safe only if your \
             handler responds to an invalid signature with an error",
            self.lifetime.as_secs()
        )
    }
}

/// Returns advice for a user whose requests time out.
pub fn advice(timeout: Duration, signature: Option<ShortLivedSignature>) -> String {
    let raising = match signature {
        Some(signature) => signature.explanation(),
        None => "If a single one needs longer, raise `--timeout`".to_owned(),
    };

    format!(
        "hooks waits {} for a response, and a handler that finishes later gets the event again. If \
         requests wait for one another, limit them with `--max-in-flight`. {raising}.",
        Timeout(timeout)
    )
}
