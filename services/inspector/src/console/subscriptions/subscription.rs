//! The page of one subscription.

use super::status::StatusPanel;
use super::{balance, facts};
use crate::console::parts::chart::AttemptChart;
use crate::console::parts::failures::{CardLocation, CauseCard, MAX_EXPANDED_GROUPS};
use crate::console::parts::newest::NewestEvents;
use crate::console::parts::outcome;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::subscriptions::{find, listed_url};
use crate::sources::series::{self, Aggregate};
use crate::ui::fields::{button, copy_icon};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::{crumb, full_page, notice};
use crate::ui::links::SUBSCRIPTIONS;
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::period;
use crate::ui::plot::{self, SampledSpan, Unit};
use crate::ui::wording::pending_count;
use crate::ui::wording::{duration, grouped, time_ago};
use hooks_core::Timestamp;
use hooks_inspector_api::overview::{Period, Point};
use hooks_inspector_api::push::{MAX_COUNTED, Subscription};
use hooks_inspector_domain::push::ordering;
use hooks_push_api::{BlockedKey, SubscriptionState};
use maud::{Html, html};
use time::OffsetDateTime;

/// How many of the newest events are listed, to fill the space beside "How it delivers".
const NEWEST_ROWS: usize = 11;
/// Each cause of failures that is shown above the newest events takes the place of this many
/// events.
const ROWS_PER_CAUSE: usize = 4;
/// The maximum number of blocked ordering keys that are shown at first. The others are collapsed.
const MAX_EXPANDED_KEYS: usize = 5;
const REFRESH_SECONDS: u8 = 5;

/// The title of a subscription's pages.
pub(super) fn title(subscription: &Subscription) -> String {
    format!("{} · {}", subscription.settings.name, SUBSCRIPTIONS.0)
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let period = period::chosen(&context, Period::Day);
    let db = context.connection().await?;
    let id: &str = &subscription.id;

    let span = series::span(&db, "pending", &[id], period).await?;
    let sizes = series::values(&db, "pending", id, span, Aggregate::Max).await?;
    let ages = series::values(&db, "lag_seconds", id, span, Aggregate::Max).await?;

    let blocked = ordering::blocked_keys(&db, &context.state.schemes, &subscription).await?;
    drop(db);

    let source = &subscription.source;
    let status = StatusPanel::load(&context, &subscription).await?;
    let groups = &status.groups;
    let attempts =
        AttemptChart::of_subscription(&context, &subscription.id, source, period, span.axis)
            .await?;
    let mut newest = None;
    if groups.count() < MAX_EXPANDED_GROUPS && blocked.is_empty() {
        let rows = NEWEST_ROWS - ROWS_PER_CAUSE * groups.count();
        newest = Some(NewestEvents::read(&context, source, Some(&subscription.id), rows).await?);
    }

    let list = ListAddress::of_subscription(id);
    let failure_list = list.with_tab(Tab::Failures);
    let causes = CauseCard {
        context: &context,
        subscription: &subscription,
        failures: groups,
        list: &failure_list,
        location: CardLocation::Page,
    };

    let main = html! { main.page id="main" {
        (crumb(SUBSCRIPTIONS))
        (header(&context, &subscription, &status))
        (notice(&context))
        section id="status" data-fresh=(REFRESH_SECONDS) {
            (status.problem_list(&context)) (status.numbers(&attempts))
        }

        div.split {
            section id="recent" data-fresh=(REFRESH_SECONDS) {
                (status.failure_heading(&context))
                (causes)
                @if groups.has_response() {
                    (outcome::offer_to_record_responses(&context, &subscription))
                }
                (blocked_keys(&subscription, &blocked))
                @if let Some(newest) = &newest { (newest.render(&context, Html::default())) }
            }
            aside id="facts" data-fresh=(REFRESH_SECONDS) aria-label="How it delivers" {
                div.head { h2 { "How it delivers" } }
                (facts::card(&context, &subscription, &status.activity))
            }
        }

        div.head id="activity" {
            h2 { "Activity" }
            div.buttons { (period::links(&format!("/subscriptions/{id}"), "#activity", period)) }
        }
        (balance::placeholder(&subscription, period))
        section.charts.card id="plots" data-fresh=(REFRESH_SECONDS) aria-label="Activity" {
            (attempts.attempts(&failure_list.path()))
            (attempts.response_times(&list.path()))
            (backlog_plots(&subscription, &sizes, &ages, span))
        }
    } };
    Ok(full_page(&context, &title(&subscription), main))
}

/// Renders the name, the source, the URL and the buttons.
fn header(context: &RequestContext, subscription: &Subscription, status: &StatusPanel) -> Html {
    let exists = subscription.state != SubscriptionState::Deleted;
    let url = listed_url(subscription);
    // Copying is useless if a part of the URL is hidden.
    let is_whole_url = context.caller.is_admin() && url == subscription.settings.url;

    html! { div.head {
        div.block {
            span.tile.send.large { (icon("send")) }
            div {
                h1 { (subscription.settings.name) }
                ul.facts id="header-facts" data-fresh=(REFRESH_SECONDS) {
                    li {
                        span.cut.from { (facts::source_link(subscription)) }
                        (styled_icon("arrow", "small"))
                        span.cut id="url" title=(url) { (url) }
                        @if is_whole_url { (copy_icon("url", "Copy the URL")) }
                    }
                    (status.progress())
                }
            }
        }
        div.buttons {
            a.button href=(ListAddress::of_subscription(&subscription.id).path()) { "Events" }
            @if exists && context.caller.is_operator() { (actions(context, subscription)) }
            @if exists && context.caller.is_admin() {
                a.button href={ "/subscriptions/" (subscription.id) "/settings" } { "Settings" }
            }
        }
    } }
}

fn actions(context: &RequestContext, subscription: &Subscription) -> Html {
    let action = |name: &str| format!("/subscriptions/{}/{name}", subscription.id);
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

fn blocked_keys(subscription: &Subscription, keys: &[BlockedKey]) -> Html {
    let (open, folded) = keys.split_at(keys.len().min(MAX_EXPANDED_KEYS));

    html! { @if !keys.is_empty() {
        div.head { h2 { "Blocked keys" } }
        (key_table(subscription, open))
        @if !folded.is_empty() { details.more id="more-keys" {
            summary { (folded.len()) " more" }
            (key_table(subscription, folded))
        } }
    } }
}

fn key_table(subscription: &Subscription, keys: &[BlockedKey]) -> Html {
    let source = &subscription.source;
    let without_value = if subscription.settings.ordering_key.is_some() {
        "not shown"
    } else {
        "all events"
    };

    html! {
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
    }
}

/// Appends the current value to a series, so that the plot ends at the number in its headline. The
/// samples alone lag by up to a minute.
fn with_current(samples: &[Point], value: f64) -> Vec<Point> {
    let mut points = samples.to_vec();
    points.push(Point {
        at: Timestamp(OffsetDateTime::now_utc()),
        value,
    });
    points
}

/// Plots the size of the backlog and the age of its oldest event, each below its current value.
fn backlog_plots(
    subscription: &Subscription,
    sizes: &[Point],
    ages: &[Point],
    span: SampledSpan,
) -> Html {
    let lag = &subscription.lag;
    let list = ListAddress::of_subscription(&subscription.id);
    let path = list.with_tab(Tab::Undelivered).path();
    let chart = |name: &str, points: &[Point], unit: Unit, current: String| {
        plot::lines(name, points, ("", &[]), unit, span, &list).with_headline(name, &path, current)
    };

    let sizes = with_current(sizes, lag.events as f64);
    let ages = with_current(ages, lag.oldest_seconds.unwrap_or_default());

    let size = chart("Backlog", &sizes, Unit::Number, pending_count(lag));
    let (oldest, legend) = match lag.oldest_seconds {
        Some(seconds) => (duration(seconds), "now"),
        None => ("–".to_owned(), ""),
    };
    let age = chart("Oldest in the backlog", &ages, Unit::Seconds, oldest);

    html! { (size.with_legend("waiting or retrying")) (age.with_legend(legend)) }
}
