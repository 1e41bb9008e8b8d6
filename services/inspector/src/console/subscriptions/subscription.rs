//! One push subscription: its tabs and its overview.

use super::status::StatusPanel;
use super::{destination, retry_schedule};
use crate::console::deliveries::delivery;
use crate::console::parts::chart::AttemptChart;
use crate::console::parts::failures::FailureGroups;
use crate::console::parts::outcome;
use crate::event_log::titles::Titles;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::push::api::subscriptions::{find, listed_url, notes};
use crate::push::store::deliveries::DeliveryFilter;
use crate::push::{store, timeout};
use crate::sources::series::{self, Aggregate};
use crate::ui::fields::{button, copyable, filter_text};
use crate::ui::layout::{crumb, full_page, head, notice, sentence, tabs};
use crate::ui::links::SUBSCRIPTIONS;
use crate::ui::list_address::ListAddress;
use crate::ui::period;
use crate::ui::phrases::{counted, state_cause};
use crate::ui::plot::{self, Unit};
use crate::ui::words::{date_and_age, grouped, time_ago};
use hooks_actions::push::ordering;
use hooks_inspector_api::audit::by;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::push::{Delivery, MAX_COUNTED, Subscription, window};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{BlockedKey, SubscriptionState};
use maud::{Markup, html};

/// How many deliveries the page lists.
const RECENT_ROWS: i64 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tab {
    Overview,
    Settings,
}

/// Renders what all tabs share: the name, the buttons, the route and the tabs.
pub(super) fn header(context: &RequestContext, subscription: &Subscription, tab: Tab) -> Markup {
    let exists = subscription.state != SubscriptionState::Deleted;
    let overview = format!("/push/{}", subscription.id);
    let events = ListAddress::of_subscription(&subscription.id).path();
    let settings = format!("{overview}/settings");
    let mut links = vec![
        (overview.as_str(), "Overview", tab == Tab::Overview),
        (events.as_str(), "Events", false),
    ];
    if exists && context.caller.is_admin() {
        links.push((settings.as_str(), "Settings", tab == Tab::Settings));
    }

    let actions =
        html! { @if exists && context.caller.is_operator() { (actions(context, subscription)) } };
    html! {
        (crumb(SUBSCRIPTIONS))
        (head(&subscription.settings.name, actions))
        p.about { (subscription.source) " → " span { (listed_url(subscription)) } }
        (tabs("Subscription", links))
        (notice(context))
    }
}

/// The title of a subscription's pages.
pub(super) fn title(subscription: &Subscription) -> String {
    format!("{} · {}", subscription.settings.name, SUBSCRIPTIONS.0)
}

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let period = period::chosen(&context, Period::Day);
    let db = context.connection().await?;
    let id: &str = &subscription.id;

    let span = series::span(&db, "pending", &[id], period).await?;
    let pending = series::values(&db, "pending", id, span, Aggregate::Max).await?;
    let waiting = series::values(&db, "lag_seconds", id, span, Aggregate::Max).await?;

    let of_subscription = DeliveryFilter {
        subscription: Some((&subscription.id, &subscription.source)),
        limit: RECENT_ROWS,
        ..DeliveryFilter::default()
    };
    let newest = store::deliveries::page(&db, &of_subscription).await?.rows;
    let titles = delivery::titles(&context, &db, &newest).await?;
    let blocked = ordering::blocked_keys(&db, &context.state.schemes, &subscription).await?;
    drop(db);

    let status = StatusPanel::load(&context, &subscription).await?;
    let notes = notes(&context, &subscription);
    let list = ListAddress::of_subscription(id);
    let attempts = AttemptChart::of_subscription(
        &context,
        &subscription.id,
        &subscription.source,
        period,
        span.axis,
    )
    .await?;
    let failures = FailureGroups::read(&context, &subscription).await?;

    let content = html! {
        section id="status" data-fresh="5" {
            (status.tiles(&context, &attempts))
            @if let Some(failures) = &failures { (failures.section()) }
            (blocked_keys(&subscription, &blocked))
            (recent_deliveries(&newest, &titles))
        }

        div.head id="activity" {
            h2 { "Activity" } (period::links(&format!("/push/{id}"), "#activity", period))
        }
        div.plots {
            (attempts.attempts())
            (attempts.response_times())
            (plot::lines("Pending deliveries", &pending, ("", &[]), Unit::Number, span, &list))
            (plot::lines("Longest wait", &waiting, ("", &[]), Unit::Seconds, span, &list))
        }

        (facts(&context, &subscription, &notes))
    };

    let main = html! { main.page id="main" {
        (header(&context, &subscription, Tab::Overview)) (content)
    } };
    Ok(full_page(&context, &title(&subscription), main))
}

fn blocked_keys(subscription: &Subscription, keys: &[BlockedKey]) -> Markup {
    let source = &subscription.source;
    let settings = &subscription.settings;
    let explanation = if settings.latest_only.is_some() {
        "Requests for the keys of these events keep failing, although newer events have arrived."
    } else {
        "Later events with the same key wait for these deliveries, so fix the receiver and retry \
         them. If you cancel one instead, the receiver never gets that event."
    };
    let without_value = if settings.ordering_key.is_some() {
        "not shown"
    } else {
        "all events"
    };

    html! { @if !keys.is_empty() {
        h2 { "Blocked keys" }
        p { (explanation) }
        div.card.scroll { table.records {
            thead { tr {
                th { "Event" } th { "Key" } th { "Failing since" } th.num { "Waiting" }
            } }
            tbody { @for key in keys { tr {
                td.lead {
                    a href=(format!("/deliveries/{}", key.delivery_id)) {
                        (source) "/" (key.sequence)
                    }
                }
                td.wrap data-l="key" { @match &key.key {
                    Some(value) => code { (value) },
                    None => span.quiet { (without_value) },
                } }
                td { (time_ago(key.failing_since)) }
                td.num data-l="waiting" {
                    @if key.waiting > 0 { (grouped(key.waiting)) } @else { "only this event" }
                    @if key.waiting >= MAX_COUNTED { "+" }
                }
            } } }
        } }
    } }
}

fn recent_deliveries(rows: &[Delivery], titles: &Titles) -> Markup {
    html! { @if !rows.is_empty() {
        h2 { "Recent deliveries" }
        div.card.scroll { table.records {
            thead { tr { th { "Event" } th { "Result" } th.num { "Attempts" } th { "Received" } } }
            tbody { @for row in rows { tr {
                td.lead { (delivery::link(row, titles)) }
                td.wrap { (outcome::delivery_summary(row)) }
                td.num data-l="attempts" { (row.tries) }
                td { (time_ago(row.received_at)) }
            } } }
        } }
    } }
}

fn actions(context: &RequestContext, subscription: &Subscription) -> Markup {
    let action = |name: &str| format!("/push/{}/{name}", subscription.id);
    html! {
        (button(context, &action("test"), "Send test", ""))
        @if subscription.state == SubscriptionState::Active {
            (button(context, &action("pause"), "Pause", ""))
        }
        @else if subscription.paused_by_admin && !context.caller.is_admin() {
            small { "Only an administrator can resume it." }
        }
        @else { (button(context, &action("resume"), "Resume", "primary")) }
    }
}

fn facts(context: &RequestContext, subscription: &Subscription, notes: &[String]) -> Markup {
    let SubscriptionSettings {
        url,
        r#where,
        ordered,
        ordering_key,
        latest_only,
        preserve_path,
        retry,
        max_in_flight,
        // The page has it as its heading.
        name: _,
        // Only the form shows these.
        signing: _,
        resign: _,
        rate: _,
        on_failure: _,
        preserve_method: _,
        forward_credentials: _,
        keep_proxy_headers: _,
        record_response: _,
        success_statuses: _,
        // "Uses" lists only the names of these.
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
    let visible_url = listed_url(subscription);

    html! { div.card { dl.facts {
        dt { "Source" }
        dd {
            a href=(format!("/sources/{}", encode(&subscription.source))) { (subscription.source) }
        }
        dt { "URL" }
        // Copying is useless if a part of the URL is hidden.
        dd { @if visible_url == *url { (copyable("url", url)) } @else { code { (visible_url) } } }
        dt { "Filter" }
        dd { @match r#where {
            Some(filter) => code { (filter_text(filter)) },
            None => "All events"
        } }
        @if let Some(format) = subscription.alert_format() {
            dt { "Format" } dd { (format.title()) }
        }
        @if *preserve_path { dt { "Path and query" } dd { "Appended to the URL" } }
        @if !subscription.encrypted_names.is_empty() {
            dt { "Uses" } dd { (destination::titles(&subscription.encrypted_names)) }
        }
        @if subscription.state != SubscriptionState::Active {
            dt { "Status" }
            dd {
                (subscription.state)
                @let reason = subscription.state_reason.as_deref();
                (state_cause(subscription.state_by.as_deref(), reason)) ", "
                (time_ago(subscription.state_at))
            }
        }
        @if let Some(key) = ordering_key { dt { "Ordering key" } dd { code { (key) } } }
        @if let Some(period) = latest_only {
            dt { "Latest only" } dd { (period.describe(ordering_key.is_some())) }
        }
        @if !ordered {
            dt { "Concurrent requests" }
            dd {
                "Currently up to " (subscription.window)
                (window::because(subscription.window_reason))
                ". The limit in Settings is " (max_in_flight) "."
            }
        }
        dt { "Timeout" } dd { (timeout::current(&context.state, &subscription.settings)) }
        dt { "Retries" } dd { (retry_schedule::describe(context, retry.as_ref())) }
        @if let Some(at) = subscription.failing_since {
            dt { "Failing since" } dd { (date_and_age(at)) }
        }
        @if !notes.is_empty() {
            dt { "Verification" } dd { @for note in notes { div { (sentence(note)) } } }
        }
        dt { "Last event" }
        dd {
            (subscription.source) "/" (subscription.cursor)
            @if subscription.behind > 0 { ", " (counted(subscription.behind, "event")) " behind" }
        }
        dt { "Created" } dd {
            (date_and_age(subscription.created_at)) " " (by(&subscription.created_by))
        }
        dt { "Id" } dd { (copyable("subscription-id", &subscription.id)) }
    } } }
}
