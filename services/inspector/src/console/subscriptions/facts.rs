//! "How it delivers": the facts on the page of a subscription.

use super::{destination, retry_schedule};
use crate::http::{RequestContext, encode};
use crate::push::api::subscriptions::notes;
use crate::push::store::status::Activity;
use crate::push::timeout;
use crate::ui::fields::{copy_icon, filter_text};
use crate::ui::layout::sentence;
use crate::ui::wording::{counted, state_cause};
use crate::ui::wording::{date_time, duration, sentence_case, time_ago};
use hooks_inspector_api::audit::by;
use hooks_inspector_api::push::{Subscription, window};
use hooks_push_api::SubscriptionState;
use hooks_push_api::settings::SubscriptionSettings;
use maud::{Html, html};

pub(super) fn source_link(subscription: &Subscription) -> Html {
    html! { a href={ "/sources/" (encode(&subscription.source)) } { (subscription.source) } }
}

pub(super) fn card(
    context: &RequestContext,
    subscription: &Subscription,
    activity: &Activity,
) -> Html {
    let SubscriptionSettings {
        r#where,
        ordered,
        ordering_key,
        debounce,
        preserve_path,
        retry,
        max_in_flight,
        // The page has these two settings in its header.
        name: _,
        url: _,
        // Only the form shows these.
        signing: _,
        renew_signatures: _,
        rate: _,
        on_failure: _,
        preserve_method: _,
        forward_credentials: _,
        keep_proxy_headers: _,
        recorded_response_bytes: _,
        success_statuses: _,
        // The row "Uses" lists only the names of these settings.
        headers: _,
        basic_auth: _,
        oauth2: _,
        tls: _,
        transform: _,
        // The page shows `alert_format`, which is the format that applies.
        format: _,
        // The page shows the timeout that applies.
        timeout: _,
    } = &subscription.settings;
    let notes = notes(context, subscription);

    html! { dl.facts.card {
        @if subscription.state != SubscriptionState::Active {
            dt { "Status" }
            dd {
                (sentence_case(subscription.state.as_str()))
                @let reason = subscription.state_reason.as_deref();
                (state_cause(subscription.state_by.as_deref(), reason)) ", "
                (time_ago(subscription.state_at))
            }
        }
        @if let Some(at) = subscription.failing_since { dt { "Failing" } dd { "Began " (time_ago(at)) } }
        dt { "Events" }
        dd {
            @match r#where {
                Some(filter) => {
                    "Those of " (source_link(subscription)) " with " code { (filter_text(filter)) }
                },
                None => { "All of " (source_link(subscription)) },
            }
            (position(subscription))
        }
        dt { "Order" }
        dd {
            @if let Some(key) = ordering_key { "In order for each" small { code { (key) } } }
            @else if subscription.settings.keeps_order() { "In order" }
            @else { "Not guaranteed" }
        }
        @if let Some(period) = debounce {
            dt { "Debounce" } dd { (period.describe(ordering_key.is_some())) }
        }
        dt { "Requests" }
        dd {
            @if *ordered { "1 at a time" } @else {
                @if subscription.window > 1 { "Up to " }
                (window::describe(subscription.window.into(), subscription.window_reason))
                small { "This adapts, up to a limit of " (max_in_flight) "." }
            }
        }
        dt { "Response" } dd { (response_time(activity)) }
        dt { "Timeout" } dd { (timeout::current(&context.state, &subscription.settings)) }
        dt { "Retries" } dd { (retry_schedule::describe(context, retry.as_ref())) }
        @if let Some(format) = subscription.alert_format() {
            dt { "Format" } dd { (format.title()) }
        }
        @if *preserve_path { dt { "Path and query" } dd { "Appended to the URL" } }
        @if !subscription.encrypted_names.is_empty() {
            dt { "Uses" } dd { (destination::titles(&subscription.encrypted_names)) }
        }
        @if !notes.is_empty() {
            dt { "Verification" } dd { @for note in &notes { div { (sentence(note)) } } }
        }
        dt { "Created" }
        dd { (date_time(subscription.created_at)) ", " (by(&subscription.created_by)) }
        dt { "Id" }
        dd { span.copy {
            code.cut id="subscription-id" { (subscription.id) }
            (copy_icon("subscription-id", "Copy the id"))
        } }
    } }
}

/// Says how far the subscription has read its source.
fn position(subscription: &Subscription) -> Html {
    html! { small {
        @if subscription.cursor == 0 { "It has read no event yet" }
        @else { "It has reached " (subscription.source) "/" (subscription.cursor) }
        @if subscription.behind > 0 { ", and is " (counted(subscription.behind, "event")) " behind" }
        "."
    } }
}

fn response_time(activity: &Activity) -> Html {
    // Durations are stored in whole milliseconds, so 0 means less than one.
    let words = |millis: f64| duration((millis / 1000.0).max(f64::MIN_POSITIVE));

    html! {
        @if let Some(median) = activity.median_ms { "Usually " (words(median)) } @else { "–" }
        @if let Some(p95) = activity.p95_ms { small { "95% within " (words(p95)) } }
    }
}
