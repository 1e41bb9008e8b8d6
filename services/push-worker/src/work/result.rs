//! The result of trying to send a request, whether for a delivery, a test request or a probe.

use hooks_push_api::{ErrorKind, Outcome, SignatureRenewal};
use std::time::Duration;

/// The maximum length of a stored error text.
const MAX_ERROR_CHARS: usize = 500;

/// How an attempt ended, or why no request could be sent.
#[derive(Debug, Clone)]
pub struct AttemptResult {
    pub outcome: Outcome,
    /// Whether the relay tried to reach the receiver. If not, the result is an unsent failure and
    /// does not count as an attempt (invariant "failures are isolated").
    pub sent: bool,
    /// What happened to the provider's signature, if it was too old.
    pub signature: Option<SignatureRenewal>,

    pub status: Option<u16>,
    pub retry_after: Option<Duration>,
    /// The beginning of the response's body, or an extract of a long error.
    pub response: Vec<u8>,
    /// A hash that is equal for responses with the same error, so that the console can group them
    /// (docs/design/search-and-reports.md#handler-errors). Only recorded error responses have one.
    pub error_key: Option<i64>,
    /// The time from sending the request to its response.
    pub response_time: Duration,
    /// Whether a successful response has an action for the provider, which never gets it.
    pub has_lost_action: bool,

    /// The error text that every user may see. Logs and alerts use it too.
    pub error: Option<String>,
    /// The error text with details that only administrators may see. It is stored only for test
    /// requests.
    pub admin_error: Option<String>,
    pub error_kind: Option<ErrorKind>,
    /// Whether the error comes from the subscription's script. Such an error can quote the event,
    /// so it must stay out of logs and alerts.
    pub is_script_error: bool,
}

impl AttemptResult {
    /// Creates the result of a sent request, without details.
    pub fn new(outcome: Outcome) -> Self {
        Self {
            outcome,
            sent: true,
            signature: None,
            status: None,
            retry_after: None,
            response: Vec::new(),
            error_key: None,
            response_time: Duration::ZERO,
            has_lost_action: false,
            error: None,
            admin_error: None,
            error_kind: None,
            is_script_error: false,
        }
    }

    /// Creates the result of an attempt that got no response.
    pub fn without_response(outcome: Outcome, error: impl AsRef<str>) -> Self {
        Self {
            error: Some(storable(error.as_ref())),
            ..Self::new(outcome)
        }
    }

    /// Creates the result of a failed name resolution or connection.
    pub fn network_error(error_kind: Option<ErrorKind>, error: impl AsRef<str>) -> Self {
        Self {
            error_kind,
            ..Self::without_response(Outcome::NetworkError, error)
        }
    }

    /// Creates a result for which the relay did not try to reach the receiver.
    pub fn unsent(outcome: Outcome, error: impl AsRef<str>) -> Self {
        Self {
            sent: false,
            ..Self::without_response(outcome, error)
        }
    }

    /// Creates the result of a request that cannot be built.
    pub fn unsendable(error: impl AsRef<str>) -> Self {
        Self::unsent(Outcome::Unsendable, error)
    }

    /// Whether the receiver has accepted the request.
    pub fn is_success(&self) -> bool {
        self.outcome == Outcome::Succeeded
    }

    /// Whether the receiver is unreachable, or a gateway in front of it says so.
    pub fn is_receiver_down(&self) -> bool {
        match self.outcome {
            Outcome::Timeout | Outcome::NetworkError => true,
            Outcome::HttpError => self.status.is_some_and(hooks_outgoing::probe::means_down),
            _ => false,
        }
    }

    /// Returns the response body to store, or None if it is empty.
    pub fn stored_response(&self) -> Option<&[u8]> {
        if self.response.is_empty() {
            return None;
        }
        Some(&self.response)
    }
}

/// Shortens an error text, and replaces its control characters because PostgreSQL cannot store
/// U+0000.
pub fn storable(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(MAX_ERROR_CHARS)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_error_text_is_short_and_without_control_characters() {
        let long = "é\0\n".repeat(1000);

        let stored = storable(&long);

        assert_eq!(stored.chars().count(), 500);
        assert!(!stored.contains(['\0', '\n']));
    }
}
