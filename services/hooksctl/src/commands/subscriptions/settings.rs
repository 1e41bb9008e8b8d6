//! The command-line options for a subscription's settings, which `add` and `update` share.

use super::destination::DestinationOptions;
use crate::error::CommandError;
use hooks_core::FieldError;
use hooks_filter::{Filter, FilterErrors};
use hooks_inspector_api::push::SettingsChange;
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::{Debounce, OnFailure, RetrySchedule, SigningScheme, Timeout};
use serde_json::Value;

/// How a subscription is served.
#[derive(Debug, Default, clap::Args)]
pub struct SubscriptionOptions {
    /// Only matching events: 'type=push amount>=1000'
    ///
    /// In the short form or as JSON. A changed filter also applies to the events that are waiting or
    /// retrying. `hooksctl filters try` shows which of the last events match.
    #[arg(long, value_parser = filter, value_name = "FILTER")]
    r#where: Option<Value>,
    #[command(flatten)]
    destination: DestinationOptions,
    /// Chat service that gets the alerts of hooks.system [default: auto]
    ///
    /// slack, discord, teams or google_chat. Use slack for Mattermost and Rocket.Chat. `auto`
    /// detects the service from the URL, and `json` sends the event unchanged.
    #[arg(long, value_name = "FORMAT", hide_short_help = true)]
    format: Option<AlertFormat>,
    /// Signature: hooks, standard_webhooks, stripe, …
    ///
    /// Any preset that can sign.
    #[arg(long, value_name = "SCHEME")]
    signing: Option<String>,
    /// Renew the provider's signature of late events [default: true]
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true,
        hide_short_help = true
    )]
    renew_signatures: Option<bool>,
    /// Most concurrent requests [default: 256]
    ///
    /// The relay starts with 10, and sends more only if the receiver keeps up.
    #[arg(long, value_name = "N", hide_short_help = true)]
    max_in_flight: Option<i32>,
    /// Rate limit, in requests per second
    #[arg(long, value_name = "N")]
    rate: Option<f32>,
    /// How long to wait for a response [default: 30s]
    ///
    /// A handler that takes longer gets the event again. For more than 45s, raise push.lease. A
    /// new subscription whose signature is as short-lived as Paddle's starts with 3s.
    #[arg(long, value_name = "DURATION", hide_short_help = true)]
    timeout: Option<Timeout>,
    /// Send one event at a time, in order
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true
    )]
    ordered: Option<bool>,
    /// Keep events with the same FIELD in order
    ///
    /// Such as data.object.customer or headers.x-tenant. Events with different values are sent in
    /// parallel. Repeat it for up to four fields: the first that has a value decides. An event
    /// without a value is not ordered.
    #[arg(long, value_name = "FIELD")]
    ordering_key: Option<Vec<String>>,
    /// Wait, then send only the newest event: 30s
    ///
    /// A delivery waits this long, from 1s to 1h, and a newer event with the same --ordering-key
    /// replaces it. Without that option, all events have one key. Replaced events are not sent.
    #[arg(long, value_name = "DURATION")]
    debounce: Option<Debounce>,
    /// With --ordered, --ordering-key or --debounce: continue or stop after a failure
    ///
    /// Once a delivery is given up, `continue` sends the next event, and `stop` disables the
    /// subscription until you resume it.
    #[arg(long, value_name = "WHAT", hide_short_help = true)]
    on_failure: Option<OnFailure>,
    /// Use the event's method instead of POST
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true,
        hide_short_help = true
    )]
    preserve_method: Option<bool>,
    /// Append the event's path and query to the URL
    ///
    /// A request to /ingest/shop/eu?x=1 goes to URL/eu?x=1.
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true,
        hide_short_help = true
    )]
    preserve_path: Option<bool>,
    /// Send the provider's credentials, too
    ///
    /// For a receiver that checks a token, such as X-Gitlab-Token. It can then forge this source's
    /// events.
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true,
        hide_short_help = true
    )]
    forward_credentials: Option<bool>,
    /// Also send X-Forwarded-For and other headers of your proxies
    #[arg(
        long,
        num_args = 0..=1,
        default_missing_value = "true",
        value_name = "BOOL",
        hide_possible_values = true,
        hide_short_help = true
    )]
    keep_proxy_headers: Option<bool>,
    /// Bytes to store of each response, up to 1024
    #[arg(long, value_name = "N", hide_short_help = true)]
    recorded_response_bytes: Option<i32>,
    /// Statuses that count as success besides 2xx, such as 302,409
    ///
    /// Google Apps Script responds with 302 after it has done the work. So does an application
    /// that redirects to its sign-in page, whose events would then be lost, because they are not
    /// retried. Redirects are never followed.
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LIST",
        hide_short_help = true
    )]
    success_statuses: Option<Vec<u16>>,
    /// Waits between attempts: 5s,1m or none
    #[arg(long, value_parser = retry, value_name = "LIST")]
    retry: Option<Value>,
}

/// Parses `--where`. A filter in the short form (`type=push`) is not converted to JSON, because the
/// short form is easier to read in lists.
fn filter(text: &str) -> Result<Value, FilterErrors> {
    Filter::read(text)?;
    Ok(hooks_filter::setting(text))
}

/// Parses `--retry`.
fn retry(text: &str) -> Result<Value, FieldError> {
    if text.starts_with('[') {
        return Err(
            "write the waits without brackets, such as 5s,1m, or `none` for no retries".into(),
        );
    }

    let schedule = RetrySchedule::setting(text);
    RetrySchedule::from_value(&schedule)?;
    Ok(schedule)
}

impl SubscriptionOptions {
    /// Turns the given options into a change, reading any files and variables that they name.
    pub fn read(self) -> Result<SettingsChange, CommandError> {
        let SettingsChange {
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
            ..
        } = self.destination.read()?;

        // There is no `..`, so that the compiler asks for an option for every new setting.
        Ok(SettingsChange {
            // `add` and `update` have their own arguments for these two.
            name: None,
            url: None,
            r#where: self.r#where.map(Some),
            signing: self.signing.map(SigningScheme::from),
            renew_signatures: self.renew_signatures,
            max_in_flight: self.max_in_flight,
            rate: self.rate.map(Some),
            timeout: self.timeout.map(Some),
            ordered: self.ordered,
            ordering_key: self.ordering_key.map(|fields| Some(fields.into())),
            debounce: self.debounce.map(Some),
            on_failure: self.on_failure,
            preserve_method: self.preserve_method,
            preserve_path: self.preserve_path,
            forward_credentials: self.forward_credentials,
            keep_proxy_headers: self.keep_proxy_headers,
            recorded_response_bytes: self.recorded_response_bytes,
            success_statuses: self.success_statuses,
            retry: self.retry.map(Some),
            headers,
            basic_auth,
            oauth2,
            tls,
            transform,
            format: self.format,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_is_checked_and_sent_as_written() {
        assert_eq!(filter(" amount>=1000 "), Ok("amount>=1000".into()));
        assert_eq!(
            filter(r#" {"type":"push"}"#),
            Ok(serde_json::json!({"type": "push"}))
        );

        assert!(
            filter(r#"{"type":{"$gt":true}}"#)
                .is_err_and(|errors| errors.0[0].path == "where.type.$gt")
        );
        assert!(filter("amount>=").is_err());
    }

    #[test]
    fn retry_accepts_a_list_and_reports_errors() {
        assert_eq!(
            retry("5s, 1m"),
            Ok(serde_json::json!({"schedule": ["5s", "1m"]}))
        );
        assert_eq!(retry("none"), Ok(serde_json::json!({"schedule": []})));

        assert!(retry(r#"["5s"]"#).is_err_and(|error| error.message.contains("5s,1m")));
        assert!(retry("soon").is_err_and(|error| error.field == "schedule[0]"));
    }
}
