//! The result of one attempt, and its explanation.

use super::error_text;
use crate::client::receiver::{TargetError, TargetResponse};
use crate::output::printable;
use hooks_outgoing::probe;

/// The result of one attempt.
#[derive(Debug)]
pub enum AttemptResult {
    /// The target responded with this 2xx status.
    Delivered(u16),
    /// The target responded, but not with 2xx.
    Rejected(TargetResponse),
    NoResponse(TargetError),
    /// The `--transform` script has cancelled the event. Nothing was sent.
    Cancelled,
    /// That script has failed, or the event's path is unsafe. Nothing was sent.
    Unsendable(String),
}

impl AttemptResult {
    /// Whether a proxy may have caused this failure because the application behind it is down.
    /// Docker's proxy, for example, accepts and closes connections until the application listens.
    pub fn may_be_outage(&self) -> bool {
        match self {
            AttemptResult::Rejected(response) => probe::means_down(response.head.status),
            AttemptResult::NoResponse(TargetError::Closed(_)) => true,
            _ => false,
        }
    }

    /// Why the attempt failed, and what to do.
    pub fn explanation(&self) -> Option<String> {
        let reason = self.reason()?;
        Some(match self.advice() {
            Some(advice) => format!("{reason}; {advice}"),
            None => reason,
        })
    }

    /// Why the attempt failed.
    pub fn reason(&self) -> Option<String> {
        match self {
            AttemptResult::Delivered(_) | AttemptResult::Cancelled => None,
            AttemptResult::Unsendable(reason) => Some(reason.clone()),
            AttemptResult::Rejected(response) => Some(explain(response)),
            AttemptResult::NoResponse(error) => Some(error.to_string()),
        }
    }

    /// The [`Self::reason`], followed by what else the handler has said about its error.
    pub fn error_lines(&self) -> Vec<String> {
        match self {
            AttemptResult::Rejected(response) if !is_redirect(response) => {
                error_text::lines(&response.excerpt, response.is_cut_off, &response.secrets)
            }
            _ => self.reason().into_iter().collect(),
        }
    }

    /// Advice for the user, if retrying cannot fix the failure.
    pub fn advice(&self) -> Option<&'static str> {
        match self {
            // Redirects are not followed, because a sign-in page responds with 200, so every event
            // would count as delivered and be lost.
            AttemptResult::Rejected(response) if is_redirect_to_https(response) => Some(
                "forward does not follow redirects: if this is a sign-in page, exempt the \
                 webhook's path from signing in; if your receiver has no TLS, add --header \
                 'X-Forwarded-Proto: https'; if the handler has moved, change --to",
            ),
            AttemptResult::Rejected(response) if is_redirect(response) => Some(
                "forward does not follow redirects: if this is a sign-in page, exempt the \
                 webhook's path from signing in; if the handler has moved, change --to",
            ),
            AttemptResult::NoResponse(TargetError::Tls(_, error))
                if hooks_net::tls_error::is_certificate_rejected(error) =>
            {
                Some(
                    "to trust its certificate, give it with --cacert FILE, or --insecure for one \
                     on this machine or a private network",
                )
            }
            _ => None,
        }
    }
}

fn is_redirect(response: &TargetResponse) -> bool {
    (300..400).contains(&response.head.status)
}

fn is_redirect_to_https(response: &TargetResponse) -> bool {
    let location = response.head.header("location").unwrap_or_default();
    is_redirect(response) && location.starts_with("https://")
}

/// Describes a response by the target of its redirect, or else by the headline of its error.
fn explain(response: &TargetResponse) -> String {
    if is_redirect(response) {
        let location = response.head.header("location").unwrap_or("nowhere");
        return format!("redirects to {}", printable(location));
    }

    printable(&response.error().headline)
}
