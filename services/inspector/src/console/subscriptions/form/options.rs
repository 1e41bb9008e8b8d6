//! The fields of the form that most subscriptions leave alone.

use super::input::{FormInput, RETRY};
use crate::console::subscriptions::{alerts, destination, retry_schedule};
use crate::http::RequestContext;
use crate::push::credential;
use crate::push::timeout;
use crate::ui::fields::{Field, MAX_NAME_LENGTH};
use crate::ui::form_errors::FormErrors;
use crate::ui::wording::grouped;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::sources::UnsentEvents;
use hooks_push_api::Timeout;
use hooks_push_api::settings::SubscriptionSettings;
use maud::{Html, html};

/// The number of bytes that "Record responses" stores of each response, unless another number is
/// set already.
const DEFAULT_RECORDED_BYTES: i32 = 1_024;
/// The maximum length of a filter in the form.
const MAX_FILTER_LENGTH: usize = 8192;

/// The signing schemes that the form offers, each with its label.
const SIGNING: [(&str, &str); 2] = [
    ("hooks", "hooks (header X-Hooks-Signature)"),
    (
        "standard_webhooks",
        "Standard Webhooks (header webhook-signature)",
    ),
];

/// The title of each collapsible section (a *fold*), and the settings in it.
const SPEED: (&str, &[&str]) = (
    "Speed and order",
    &["max_in_flight", "rate", "timeout", "ordered", "debounce"],
);
const FAILURES: (&str, &[&str]) = (
    "Retries and failures",
    &[
        "retry",
        "on_failure",
        "success_statuses",
        "recorded_response_bytes",
    ],
);
const REQUESTS: (&str, &[&str]) = (
    "Signature and request",
    &[
        "signing",
        "renew_signatures",
        "forward_credentials",
        "keep_proxy_headers",
        "preserve_method",
        "preserve_path",
    ],
);

pub struct AdvancedOptions<'a> {
    context: &'a RequestContext,
    entered: &'a FormInput<'a>,
    settings: SubscriptionSettings,
    /// The stored events to offer, if the subscription is its source's first.
    unsent: Option<UnsentEvents>,
    errors: &'a FormErrors,
}

impl<'a> AdvancedOptions<'a> {
    pub fn new(
        context: &'a RequestContext,
        entered: &'a FormInput<'a>,
        unsent: Option<UnsentEvents>,
        errors: &'a FormErrors,
    ) -> Self {
        let settings = entered.settings();

        // Adding a setting makes this pattern fail to compile, as a reminder to give it a field.
        let SubscriptionSettings {
            name: _,
            url: _,
            r#where: _,
            format: _,
            signing: _,
            renew_signatures: _,
            max_in_flight: _,
            rate: _,
            timeout: _,
            ordered: _,
            ordering_key: _,
            debounce: _,
            on_failure: _,
            preserve_method: _,
            forward_credentials: _,
            keep_proxy_headers: _,
            recorded_response_bytes: _,
            success_statuses: _,
            preserve_path: _,
            retry: _,
            // The module `destination` has the fields for these.
            headers: _,
            basic_auth: _,
            oauth2: _,
            tls: _,
            transform: _,
        } = settings;

        Self {
            context,
            entered,
            settings,
            unsent,
            errors,
        }
    }

    /// Renders all options. `with_conditions` is false if the form already shows the filter's
    /// conditions further up.
    pub fn render(&self, with_conditions: bool) -> Html {
        let entered = self.entered;
        let sections = destination::DestinationForm {
            stored: destination::fields_from_settings(&entered.before),
            entered: entered.sent,
            errors: self.errors,
        };

        html! { div.more-options {
            (self.name_field())
            @if with_conditions { (self.conditions_field()) }
            (self.ordering_key_field())
            @if entered.subscription.is_none() {
                div id="start-option" data-of-source {
                    @if self.unsent.is_none() { (self.start_field()) }
                }
            }
            div.sections {
                (self.fold(SPEED, Self::speed_fields))
                (self.fold(FAILURES, Self::failure_fields))
                (self.fold(REQUESTS, Self::request_fields))
                (sections.credentials())
                (sections.transformation())
            }
        } }
    }

    /// Renders a fold. It is open if it has errors, or changes that are not saved.
    fn fold(&self, (title, names): (&str, &[&str]), fields: fn(&Self) -> Html) -> Html {
        let changes = self.entered.plain_changes();
        let is_open = names
            .iter()
            .any(|name| self.errors.has(name) || changes.contains_key(*name));

        html! { details open[is_open] { summary { (title) } div.stack { (fields(self)) } } }
    }

    /// Renders the checkbox of a setting that is true or false.
    fn switch(&self, name: &str, label: &str, hint: &str, value: bool) -> Html {
        Field::new(name, label)
            .hint(hint)
            .checkbox(value, self.errors)
    }

    fn name_field(&self) -> Html {
        let field = Field::new("name", "Name")
            .value(&self.settings.name)
            .max_length(MAX_NAME_LENGTH);

        match self.entered.subscription {
            Some(_) => field.required().input(self.errors),
            None => field
                .placeholder("Named after the source and the host")
                .input(self.errors),
        }
    }

    pub fn conditions_field(&self) -> Html {
        Field::new("where", "Only if")
            .hint(
                "Conditions on the event, such as `data.amount>=1000`, or a whole filter in JSON.",
            )
            .value(&self.entered.filter().conditions)
            .max_length(MAX_FILTER_LENGTH)
            .input(self.errors)
    }

    fn ordering_key_field(&self) -> Html {
        let (_, text) = self.entered.ordering();
        let mut hint = "Events with the same value of this field are sent one at a time, in order. \
                        You can copy a field’s path from any payload, and give up to four, separated \
                        by commas."
            .to_owned();
        if let Some(preset) = self.entered.preset_key {
            let fields = preset.fields.join(", ");
            hint += &format!(" They replace the key of the switch above, `{fields}`.");
        }

        html! { div id="ordering-key" data-of-source {
            (Field::new("ordering_key", "Ordering key").hint(&hint).value(&text).input(self.errors))
        } }
    }

    /// The choice of the first event. For a source's first subscription, it moves here from "More
    /// options", because nothing else would ever send the stored events.
    pub fn stored_events_offer(&self) -> Html {
        html! { div id="start-offer" data-of-source {
            @if self.unsent.is_some() { (self.start_field()) }
        } }
    }

    fn start_field(&self) -> Html {
        let after = self.unsent.map_or(0, |unsent| unsent.after).to_string();
        let mut starts = vec![("latest", "New events only")];
        if after != "0" {
            starts.push((&after, "Events that no subscription has received"));
        }
        starts.push(("0", "All stored events"));

        let offer = self.unsent.map(|unsent| {
            let stored = unsent.describe(self.entered.source);
            format!("{stored} With “New events only”, this one doesn’t get them either.")
        });
        Field::new("start", "Start with")
            .hint(offer.as_deref().unwrap_or_default())
            .value(self.entered.sent.get("start").unwrap_or_default())
            .select(&starts, self.errors)
    }

    /// The format of alerts, which only the relay's own source has.
    pub fn format_field(&self) -> Html {
        html! { div id="alert-format" data-of-source {
            @if self.entered.source == SYSTEM_SOURCE {
                (alerts::format_field(self.settings.format.as_str(), self.errors))
            }
        } }
    }

    fn speed_fields(&self) -> Html {
        let entered = self.entered;
        let settings = &self.settings;
        let rate = settings.rate.map(|rate| rate.to_string());
        let period = settings.debounce.map(String::from);

        let state = &self.context.state;
        let own_timeout = settings.timeout.map(String::from);
        let mut default_timeout = Timeout(state.config.time_limits.attempt_timeout);
        let keeps_no_timeout = entered
            .subscription
            .is_some_and(|stored| stored.settings.timeout.is_none());
        if !keeps_no_timeout && let Some(short) = timeout::default(state, entered.source, settings)
        {
            default_timeout = short;
        }

        html! {
            (Field::new("max_in_flight", "Concurrent requests")
                .hint("The most that your receiver gets at the same time, 1 to 1,000. The relay \
                       starts with 10, and sends more only if your receiver keeps up.")
                .value(&settings.max_in_flight.to_string())
                .input_mode("numeric")
                .short()
                .required()
                .input(self.errors))
            (Field::new("rate", "Rate limit (per second)")
                .value(&rate.unwrap_or_default())
                .placeholder("No limit")
                .input_mode("decimal")
                .short()
                .input(self.errors))
            (Field::new("timeout", "Timeout")
                .hint("How long to wait for a response. A handler that takes longer gets the event \
                       again. With Paddle’s signature, more than 3s can lose events, unless your \
                       handler responds to an invalid signature with an error.")
                .value(&own_timeout.unwrap_or_default())
                .placeholder(&default_timeout.to_string())
                .short()
                .input(self.errors))
            (self.switch(
                "ordered",
                "In order for all events",
                "Sends one event at a time, so a failing delivery holds back all later ones. You \
                 can’t combine it with an ordering key.",
                settings.ordered,
            ))
            (Field::new("debounce", "Debounce")
                .hint("Waits this long, 1s to 1h, then sends only the newest event, or the newest \
                       of each key. The others are not sent. Leave empty to send every event.")
                .value(&period.unwrap_or_default())
                .placeholder("e.g. 30s")
                .short()
                .input(self.errors))
        }
    }

    fn failure_fields(&self) -> Html {
        let settings = &self.settings;
        let schedule = retry_schedule::write(settings.retry.as_ref());
        let statuses: Vec<String> = settings
            .success_statuses
            .iter()
            .map(u16::to_string)
            .collect();
        let reactions = [
            ("continue", "Continue with the next event"),
            ("stop", "Disable the subscription"),
        ];

        html! {
            (retry_field(self.context, &schedule, self.errors))
            (Field::new("on_failure", "After the last attempt")
                .hint("Only if events are sent in order, or with “Debounce”.")
                .value(settings.on_failure.as_str())
                .select(&reactions, self.errors))
            (Field::new("success_statuses", "Other successful statuses")
                .hint("Besides 2xx, such as 302 for Google Apps Script. Separate them with commas. \
                       These responses are not retried, so never list a redirect to a sign-in page.")
                .value(&statuses.join(", "))
                .short()
                .input(self.errors))
            div id="recorded-responses" { (self.recorded_responses_field()) }
        }
    }

    /// Renders a checkbox whose value is a number of bytes, or 0 if it is not checked.
    fn recorded_responses_field(&self) -> Html {
        let is_on = self.settings.recorded_response_bytes > 0;
        let bytes = if is_on {
            self.settings.recorded_response_bytes
        } else {
            DEFAULT_RECORDED_BYTES
        };

        let mut hint = format!(
            "Stores the first {} bytes of each response and shows them with the attempt. Responses \
             can contain personal data.",
            grouped(bytes.into())
        );
        if self.context.state.config.push.record_error_responses {
            hint += " Error responses are stored even without this, because hooks.yaml sets \
                     push.record_error_responses.";
        }

        html! {
            input type="hidden" name="recorded_response_bytes" value="0";
            (Field::new("recorded_response_bytes", "Record responses")
                .hint(&hint)
                .value(&bytes.to_string())
                .checkbox(is_on, self.errors))
        }
    }

    fn request_fields(&self) -> Html {
        let settings = &self.settings;

        html! {
            (self.signing_field())
            (self.switch(
                "renew_signatures",
                "Renew the provider's signature",
                "Signs late events again as the provider does, where that is possible. Otherwise \
                 the provider's SDK rejects them as too old.",
                settings.renew_signatures,
            ))
            div id="forward-credentials" data-of-source {
                (self.switch(
                    "forward_credentials",
                    "Forward credentials",
                    &self.credentials_hint(),
                    settings.forward_credentials,
                ))
            }
            (self.switch(
                "keep_proxy_headers",
                "Keep proxy headers",
                "Also sends X-Forwarded-For and the other headers that your proxies have added.",
                settings.keep_proxy_headers,
            ))
            (self.switch(
                "preserve_method",
                "Keep the HTTP method",
                "Otherwise every request is a POST.",
                settings.preserve_method,
            ))
            (self.switch(
                "preserve_path",
                "Keep path and query",
                "Sends a webhook for /ingest/shop/eu?x=1 to your URL followed by /eu?x=1.",
                settings.preserve_path,
            ))
        }
    }

    fn signing_field(&self) -> Html {
        let mut schemes = SIGNING.to_vec();
        let mut chosen = self.settings.signing.as_str();
        if self.entered.subscription.is_none() {
            schemes.insert(0, ("", "Default of the source"));
            chosen = self.entered.sent.get("signing").unwrap_or_default();
        }

        // Offer a provider's signing scheme only if the subscription already uses it.
        if !schemes.iter().any(|(scheme, _)| *scheme == chosen) {
            schemes.push((chosen, chosen));
        }
        Field::new("signing", "Signature")
            .hint("How your handler checks that a request comes from this relay.")
            .value(chosen)
            .select(&schemes, self.errors)
    }

    /// Says what `forward_credentials` sends for this source.
    fn credentials_hint(&self) -> String {
        let source = self.entered.source;
        let mut hint = "Also sends the provider's `Authorization` and `Cookie` headers.".to_owned();
        let Some(credential) = credential::of_source(self.context, source) else {
            return hint;
        };

        hint += &format!(" For {source}, it sends {credential}, which is otherwise removed.");
        if credential.headers.is_empty() {
            hint += " That also needs “Keep path and query”.";
        }
        if credential.expires {
            hint += " That token expires, so late deliveries fail a check of it.";
        }
        format!("{hint} {}.", credential.risk())
    }
}

fn retry_field(context: &RequestContext, text: &str, errors: &FormErrors) -> Html {
    let default = retry_schedule::of_relay(context);
    let hint = format!(
        "The waits between attempts, such as “5s, 1m, 2h”, or “none”. Leave empty for the default: \
         {default}."
    );

    Field::new(RETRY, "Retry schedule")
        .hint(&hint)
        .value(text)
        .placeholder("Leave empty for the default")
        .input(errors)
}
