//! Puts a delivery into words: its name, its state and the result of an attempt.

use super::fields::{optional, time};
use super::{
    Hint, Mark, Paint, counted, grouped, hooksctl, is_unicode, printable, quoted, shortened,
    with_commands,
};
use crate::platform::shell;
use hooks_core::config::dev::COMPOSE_HOST;
use hooks_inspector_api::Role;
use hooks_inspector_api::events::DeliverySummary;
use hooks_inspector_api::push::{
    Attempt, Delivery, LastOutcome, MAX_COUNTED, StateWord, Subscription, SubscriptionTest,
    redirect_error,
};
use hooks_outgoing::handler_error::{headline, is_error};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{BlockedKey, ErrorKind, Lag, SubscriptionState};
use reqwest::StatusCode;
use std::fmt;

/// The backlog, for a table: `1,204`, `1 before filtering` or `up to 49,000`.
pub fn backlog_count(lag: &Lag) -> String {
    let number = grouped(lag.events);
    match lag.note() {
        Some(note) => format!("{number} {note}"),
        None => format!("{}{number}", lag.qualifier()),
    }
}

/// Describes a blocked ordering key:
/// `demo/2 blocks 3 events with the key “cus_1”, failing since …`.
pub fn describe_blocked_key(subscription: &Subscription, key: &BlockedKey) -> String {
    if subscription.settings.debounce.is_some() {
        return describe_failing_key(subscription, key);
    }

    let more = if key.waiting >= MAX_COUNTED {
        "at least "
    } else {
        ""
    };
    let events = counted(key.waiting, "event");
    let source = printable(&subscription.source);
    let since = time(key.failing_since);
    let which_key = match &key.key {
        Some(value) => format!("the key “{}”", printable(value)),
        None => "the same key".to_owned(),
    };

    format!(
        "{source}/{} blocks {more}{events} with {which_key}, failing since {since}",
        key.sequence
    )
}

/// Describes a blocked ordering key of a subscription with `debounce`. The wording differs, because
/// the key's delivery may have replaced a failing one, so it may have no attempts and block
/// nothing.
fn describe_failing_key(subscription: &Subscription, key: &BlockedKey) -> String {
    let event = format!("{}/{}", printable(&subscription.source), key.sequence);
    let since = time(key.failing_since);
    let requests = match (&key.key, &subscription.settings.ordering_key) {
        (Some(value), _) => format!("Requests for its key “{}”", printable(value)),
        (None, Some(_)) => "Requests for its key".to_owned(),
        (None, None) => "Requests".to_owned(),
    };

    format!("{event} is in the backlog. {requests} have been failing since {since}")
}

/// The filter as it was written: in the short form or as JSON.
pub fn filter_text(settings: &SubscriptionSettings) -> Option<String> {
    let filter = settings.r#where.as_ref()?;
    match filter.as_str() {
        Some(short_form) => Some(short_form.to_owned()),
        None => Some(filter.to_string()),
    }
}

/// Returns the command that resumes a subscription.
///
/// If a failure has disabled an ordered subscription, the command first retries the failed
/// deliveries, which later events would otherwise overtake.
pub fn resume(subscription: &Subscription) -> Hint {
    let Subscription {
        settings,
        state,
        failed,
        ..
    } = subscription;

    let name = quoted(&printable(&settings.name));
    let mut command = hooksctl!("subscriptions resume {name}");
    if settings.keeps_order() && *state == SubscriptionState::Disabled && *failed > 0 {
        let retry = hooksctl!("deliveries retry -s {name} --state given-up");
        command = Hint::verbatim(shell::and_then(&retry.to_string(), &command.to_string()));
    }

    if subscription.paused_by_admin {
        command.needs(Role::Admin)
    } else {
        command.needs(Role::Operator)
    }
}

/// Says that a subscription is paused or disabled, and how to resume it.
pub fn resume_advice(subscription: &Subscription) -> String {
    let name = printable(&subscription.settings.name);
    let message = format!("{name} is {}, so it sends nothing.", subscription.state);
    with_commands(&message, &[("resume it", &resume(subscription))])
}

/// The command that applies a subscription's filter to the last events.
pub fn try_filter(subscription: &Subscription) -> Hint {
    let filter = printable(&filter_text(&subscription.settings).unwrap_or_default());
    hooksctl!(
        "filters try {} --where {}",
        printable(&subscription.source),
        quoted(&filter)
    )
}

/// Advice for a refused connection from Compose. Most development servers listen only on localhost,
/// where a container on Linux cannot reach them.
const LISTEN_FOR_CONTAINERS: &str =
    " On Linux, the receiver must listen on 0.0.0.0, not only on localhost.";

/// The event: `demo/2`.
pub fn event_name(delivery: &Delivery) -> String {
    format!("{}/{}", printable(&delivery.source), delivery.sequence)
}

/// The event and the subscription: `demo/2 → shop`.
pub fn delivery_name(delivery: &Delivery) -> String {
    format!(
        "{} → {}",
        event_name(delivery),
        printable(&delivery.subscription_name)
    )
}

/// Whether a subscription in this state sends nothing.
pub fn is_stopped(state: SubscriptionState) -> bool {
    match state {
        SubscriptionState::Active => false,
        SubscriptionState::Paused | SubscriptionState::Disabled | SubscriptionState::Deleted => {
            true
        }
    }
}

/// The state with its symbol: `✓ Delivered`.
pub fn state(paint: Paint, delivery: &Delivery) -> String {
    let label = printable(&delivery.state_label());
    let mark = match delivery.state_word() {
        StateWord::Delivered => Mark::Good,
        StateWord::GivenUp => Mark::Bad,
        StateWord::Retrying if !is_stopped(delivery.subscription_state) => Mark::Retry,
        _ => return label,
    };
    format!("{} {label}", mark.painted(paint, is_unicode()))
}

/// The state of all deliveries of an event: `✕ Given up: shop`.
pub fn event_state(paint: Paint, source: &str, summary: &DeliverySummary) -> String {
    let name = optional(summary.subscription_label().as_deref());
    let status = summary
        .last_status
        .map(|status| format!(" {status}"))
        .unwrap_or_default();

    let marked = |mark: Mark, text: &str| format!("{} {text}", mark.painted(paint, is_unicode()));
    let named = |state: StateWord| format!("{}: {name}", state.label());
    if summary.failed > 0 {
        marked(Mark::Bad, &format!("{}{status}", named(StateWord::GivenUp)))
    } else if summary.retrying > 0 {
        marked(
            Mark::Retry,
            &format!("{}{status}", named(StateWord::Retrying)),
        )
    } else if summary.pending > 0 {
        named(StateWord::Waiting)
    } else if summary.unreadable > 0 {
        marked(Mark::Warning, &format!("Unreadable: {name}"))
    } else if summary.is_cancelled() {
        named(StateWord::Cancelled)
    } else if summary.delivered > 0 {
        marked(Mark::Good, "Delivered")
    } else if let Some(sequence) = summary.replaced_by {
        format!("Replaced by {}/{sequence}", printable(source))
    } else if summary.cancelled > 0 {
        "Skipped by a script".to_owned()
    } else {
        "Stored".to_owned()
    }
}

/// Shortens a delivery's error for a row of a list. `deliveries show` prints the whole error.
pub fn brief(problem: &str, kind: Option<ErrorKind>) -> String {
    const MAX_CHARACTERS: usize = 60;
    if kind == Some(ErrorKind::Tls) {
        "TLS error".to_owned()
    } else {
        shortened(problem, MAX_CHARACTERS)
    }
}

/// The one-line summary of an attempt's error response, if that was recorded. The caller must still
/// make the text safe for a terminal.
pub fn error_headline(attempt: &Attempt) -> Option<String> {
    if !attempt.status.is_some_and(is_error) {
        return None;
    }

    let headline = headline(&attempt.response.as_ref()?.0);
    if headline.is_empty() {
        return None;
    }
    Some(headline)
}

/// Why the last attempt failed. `None` if there was none, or if it succeeded.
pub fn last_problem(delivery: &Delivery) -> Option<String> {
    let outcome = delivery.last_outcome?;
    if outcome == LastOutcome::Succeeded {
        return None;
    }

    let result = RequestResult {
        outcome: Some(outcome),
        status: delivery.last_status,
        error_kind: delivery.last_error_kind,
        error: delivery.last_error.as_deref(),
    };
    Some(result.to_string())
}

/// How a request to a receiver ended. It displays as `503 Service Unavailable` or
/// `connection refused`.
#[derive(Debug, Clone, Copy, Default)]
pub struct RequestResult<'a> {
    outcome: Option<LastOutcome>,
    status: Option<i32>,
    error_kind: Option<ErrorKind>,
    error: Option<&'a str>,
}

impl<'a> From<&'a Attempt> for RequestResult<'a> {
    fn from(attempt: &'a Attempt) -> Self {
        Self {
            outcome: Some(attempt.outcome.into()),
            status: attempt.status,
            error_kind: attempt.error_kind,
            error: attempt.error.as_deref(),
        }
    }
}

impl<'a> From<&'a SubscriptionTest> for RequestResult<'a> {
    fn from(test: &'a SubscriptionTest) -> Self {
        Self {
            outcome: test.outcome.map(Into::into),
            status: test.status,
            error_kind: test.error_kind,
            error: test.error.as_deref(),
        }
    }
}

impl RequestResult<'_> {
    /// Returns the status, unless a redirect's error says more.
    fn plain_status(&self) -> Option<i32> {
        match redirect_error(self.status, self.error) {
            Some(_) => None,
            None => self.status,
        }
    }

    /// The result as a sentence that names the receiver at `url`. Empty after a success.
    pub fn sentence(&self, url: &str) -> String {
        if matches!(self.outcome, None | Some(LastOutcome::Succeeded)) {
            return String::new();
        }

        if let Some(host) = authority(url) {
            if self.plain_status().is_some() {
                return format!("{host} responded with {self}.");
            }
            if self.error_kind == Some(ErrorKind::ConnectionRefused) {
                let is_from_container = host.split(':').next() == Some(COMPOSE_HOST);
                let hint = if is_from_container {
                    LISTEN_FOR_CONTAINERS
                } else {
                    ""
                };
                return format!("Connection refused by {host}.{hint}");
            }
        }

        let mut text = format!("{self}.");
        if let Some(first_letter) = text.get_mut(..1) {
            first_letter.make_ascii_uppercase();
        }
        text
    }
}

impl fmt::Display for RequestResult<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(status) = self.plain_status() {
            let code = u16::try_from(status)
                .ok()
                .and_then(|status| StatusCode::from_u16(status).ok());
            return match code.and_then(|code| code.canonical_reason()) {
                Some(reason) => write!(f, "{status} {reason}"),
                None => write!(f, "{status}"),
            };
        }

        if self.error_kind == Some(ErrorKind::ConnectionRefused) {
            // The error's own message would only add the address and the system's error number.
            return f.write_str("connection refused");
        }
        if let Some(error) = self.error {
            return f.write_str(&printable(error));
        }

        let outcome = self.outcome.map_or("", LastOutcome::as_str);
        f.write_str(&outcome.replace('_', " "))
    }
}

/// Host and port of a URL.
fn authority(url: &str) -> Option<String> {
    let url = hooks_net::untrusted_url::parse(url).ok()?;
    let host = url.host_str()?;
    match url.port() {
        Some(port) => Some(format!("{host}:{port}")),
        None => Some(host.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const URL: &str = "http://shop.example:3000/hook";

    fn result(outcome: LastOutcome, status: Option<i32>, error: Option<&str>) -> RequestResult<'_> {
        RequestResult {
            outcome: Some(outcome),
            status,
            error,
            ..RequestResult::default()
        }
    }

    #[test]
    fn status_replaces_the_message() {
        let failed = result(
            LastOutcome::HttpError,
            Some(503),
            Some("the receiver responded with status 503"),
        );

        assert_eq!(failed.to_string(), "503 Service Unavailable");
        assert_eq!(
            failed.sentence(URL),
            "shop.example:3000 responded with 503 Service Unavailable."
        );
        assert_eq!(
            result(LastOutcome::HttpError, Some(599), None).to_string(),
            "599"
        );
        assert_eq!(
            result(LastOutcome::Succeeded, Some(200), None).sentence(URL),
            ""
        );
    }

    #[test]
    fn refused_connection_is_recognised_by_its_kind() {
        let unknown = result(LastOutcome::NetworkError, None, Some("connection refused"));
        assert_eq!(unknown.sentence(URL), "Connection refused.");

        let refused = RequestResult {
            error_kind: Some(ErrorKind::ConnectionRefused),
            error: Some("x"),
            ..unknown
        };
        assert_eq!(refused.to_string(), "connection refused");
        assert_eq!(
            refused.sentence(URL),
            "Connection refused by shop.example:3000."
        );
        assert!(
            refused
                .sentence("http://host.docker.internal:3000")
                .contains("must listen on 0.0.0.0")
        );
    }

    #[test]
    fn backlog_says_why_it_may_be_smaller() {
        for (events, is_upper_bound, in_table, in_sentence) in [
            (3, false, "3", "3 in the backlog"),
            (
                1,
                true,
                "1 before filtering",
                "1 in the backlog before filtering",
            ),
            (10_001, true, "up to 10,001", "up to 10,001 in the backlog"),
        ] {
            let lag = Lag {
                events,
                is_upper_bound,
                ..Lag::default()
            };

            assert_eq!(backlog_count(&lag), in_table);
            assert_eq!(StateWord::Backlog.with_count(&lag), in_sentence);
        }
    }

    #[test]
    fn other_errors_show_their_message_or_their_outcome() {
        assert_eq!(
            result(LastOutcome::Timeout, None, Some("no response within 10s")).to_string(),
            "no response within 10s"
        );
        assert_eq!(
            result(LastOutcome::NetworkError, None, None).to_string(),
            "network error"
        );
    }
}
