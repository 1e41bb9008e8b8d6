//! The reports in which `hooksctl forward` tells subscribe how its *target*, the URL to which it
//! forwards events, has responded (docs/design/codebase.md#forward-results).

use hooks_core::{FieldError, text_enum};
use serde::{Deserialize, Serialize};
use url::Url;

/// The request header with which a forwarder opens its stream. Its value is the target's
/// [`origin`].
pub const TARGET_HEADER: &str = "x-hooks-forward";
/// The response header that tells a forwarder what to report. Its value is a [`WantedReports`].
pub const WANTED_HEADER: &str = "x-hooks-reports";

/// The maximum size of a report as JSON.
pub const MAX_REPORT_BYTES: usize = 64 << 10;
/// The maximum number of results in a report.
pub const MAX_RESULTS: usize = 100;
/// The maximum size of a response's text, which is the same as for `push.record_error_responses`.
pub const MAX_RESPONSE_BYTES: usize = 1024;
/// Enough for a scheme, a port and the longest host name, which has 253 characters.
const MAX_ORIGIN_BYTES: usize = 300;

text_enum! {
    /// What subscribe wants a forwarder to report.
    WantedReports {
        /// The status or the error of each request.
        Results = "results",
        /// Also the text of error responses.
        Responses = "responses",
    }
}

text_enum! {
    /// Why the target gave no response. A forwarder reports only this code, because the text of an
    /// error could quote the URL.
    ForwardError {
        /// The target has refused the connection.
        NotListening = "not_listening",
        /// The host is unknown, or there is no route to it.
        Unreachable = "unreachable",
        /// The TLS connection has failed.
        Tls = "tls",
        /// The target has closed the connection without a response.
        Closed = "closed",
        /// The target has not responded in time.
        Timeout = "timeout",
        /// The response is not HTTP/1.1.
        NotHttp = "not_http",
        /// The forwarder's transformation script has cancelled the event.
        Cancelled = "cancelled",
        /// The transformation script has failed, or the event's path is unsafe.
        NotSent = "not_sent",
    }
}

/// The body of `POST /subscribe/{source}/results`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ForwardReport {
    /// The target's [`origin`].
    pub target: String,
    /// The results of the forwarded events, at most [`MAX_RESULTS`].
    pub results: Vec<ForwardResult>,
}

/// The result of forwarding one event to the target.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ForwardResult {
    /// Number of the event within its source.
    pub sequence: i64,
    /// Whether the event was sent as a replay.
    pub is_replay: bool,
    /// Whether the forwarder gave the request a new signature.
    pub is_signed: bool,
    /// The time from connecting to the end of the response.
    pub duration_ms: i32,
    /// The HTTP status of the response. None if there is an `error` instead.
    pub status: Option<i32>,
    /// Why there is no response.
    pub error: Option<ForwardError>,
    /// The beginning of an error response, with secrets masked.
    pub response: Option<String>,
}

impl ForwardReport {
    /// Checks that the target is an origin, and that the results are valid and within the limits.
    ///
    /// # Errors
    /// Names the first member that is invalid, without its value.
    pub fn check(&self) -> Result<(), FieldError> {
        check_origin(&self.target).map_err(|error| error.within("target"))?;
        if self.results.len() > MAX_RESULTS {
            return Err(FieldError::new(
                "results",
                format!("must be at most {MAX_RESULTS}"),
            ));
        }
        self.results.iter().try_for_each(ForwardResult::check)
    }
}

impl ForwardResult {
    /// Whether the target has responded, but not with 2xx.
    pub fn is_error_response(&self) -> bool {
        self.status
            .is_some_and(|status| !(200..300).contains(&status))
    }

    fn check(&self) -> Result<(), FieldError> {
        let is_status = |status: i32| (100..1000).contains(&status);
        let has_one_outcome = match (self.status, self.error) {
            (Some(status), None) => is_status(status),
            (status, error) => status.is_none() && error.is_some(),
        };
        if !has_one_outcome {
            return Err(FieldError::new(
                "status",
                "must be from 100 to 999, or missing if `error` is set",
            ));
        }

        if self.duration_ms < 0 {
            return Err(FieldError::new("duration_ms", "must not be negative"));
        }
        if self
            .response
            .as_ref()
            .is_some_and(|text| text.len() > MAX_RESPONSE_BYTES)
        {
            return Err(FieldError::new(
                "response",
                format!("must be at most {MAX_RESPONSE_BYTES} bytes"),
            ));
        }
        Ok(())
    }
}

/// The scheme, host and port of a URL, such as `http://localhost:3000`.
pub fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// Checks that a text is an [`origin`], and so has no user, path or query.
///
/// # Errors
/// If it is anything else. The error doesn't quote it.
pub fn check_origin(text: &str) -> Result<(), FieldError> {
    let is_origin = |url: Url| matches!(url.scheme(), "http" | "https") && origin(&url) == text;
    if text.len() <= MAX_ORIGIN_BYTES && Url::parse(text).is_ok_and(is_origin) {
        return Ok(());
    }
    Err(
        "must be only a scheme, a host and a port, such as http://localhost:3000"
            .to_owned()
            .into(),
    )
}
