//! Where the events of each source go, and the state of each route.

use super::chart::AttemptChart;
use super::problem_view;
use super::source_tile::source_tile;
use super::status_list::{StatusList, StatusRow};
use crate::http::error::Error;
use crate::http::{RequestContext, encode};
use crate::problems::Problems;
use crate::push::api::subscriptions::url_for_caller;
use crate::sources::api::sources::visible_listeners;
use crate::sources::{laptops, series};
use crate::ui::fields::filter_text;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::links::new_subscription_path;
use crate::ui::period;
use crate::ui::phrases::counted;
use crate::ui::plot::{Span, spark_line};
use crate::ui::words::{Tone, duration, grouped, time_ago, without_scheme};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::overview::{Period, Point};
use hooks_inspector_api::sources::{Listener, Source, SourceStatus};
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::HashMap;

/// How many sources the page shows.
const MAX_SOURCES: usize = 8;
/// How many subscriptions it shows of each source.
const MAX_SUBSCRIPTIONS: i64 = 4;
/// How many `forward`s it names of each source.
const MAX_FORWARDS: usize = 3;
/// How many values the small plot of a source has.
const SPARK_POINTS: i64 = 30;
/// The height of a destination's row in pixels, as in `overview.css`. The wires end at their middle.
const ROW_HEIGHT: usize = 44;

fn is_listed(source: &Source) -> bool {
    let is_user_source = source.name != SYSTEM_SOURCE && source.status != SourceStatus::Deleted;
    is_user_source || source.push_subscriptions > 0
}

/// The sources to show: first those with a problem on their route, then those with the
/// newest events.
fn choose<'a>(sources: &'a [Source], problems: &Problems) -> Vec<&'a Source> {
    let mut ranks: HashMap<&str, usize> = HashMap::new();
    for (rank, problem) in problems.all.iter().enumerate() {
        if let Some(source) = &problem.subject.source {
            ranks.entry(source).or_insert(rank);
        }
    }

    let mut chosen: Vec<&Source> = sources.iter().filter(|source| is_listed(source)).collect();
    chosen.sort_by_key(|source| {
        let rank = ranks.get(source.name.as_str()).copied();
        (rank.unwrap_or(usize::MAX), Reverse(source.last_received_at))
    });
    chosen
}

/// The first few sources, each with its subscriptions and listeners.
pub struct Routes<'a> {
    routes: Vec<Route<'a>>,
    /// How many sources there are, including those that are not shown.
    source_count: usize,
    spark_span: Span,
}

struct Route<'a> {
    source: &'a Source,
    rate: Vec<Point>,
    subscriptions: Vec<(StatusRow, AttemptChart)>,
    forwards: Vec<Listener>,
}

impl<'a> Routes<'a> {
    /// Takes its own connections.
    pub async fn read(
        context: &RequestContext,
        sources: &'a [Source],
        problems: &Problems,
        period: Period,
        span: Span,
    ) -> Result<Self, Error> {
        let all = choose(sources, problems);
        let spark_span = Span::fitted(period::length(period), Some(span.from), SPARK_POINTS);

        let mut routes = Vec::new();
        for &source in all.iter().take(MAX_SOURCES) {
            let db = context.connection().await?;
            let rate = series::rate(&db, "sequence", &[&source.name], spark_span).await?;
            drop(db);

            routes.push(Route {
                source,
                rate,
                subscriptions: read_subscriptions(context, source, problems, period, span).await?,
                forwards: read_forwards(context, source).await?,
            });
        }
        Ok(Self {
            routes,
            source_count: all.len(),
            spark_span,
        })
    }

    /// `received` has the number of events of each source in the period.
    pub fn render(
        &self,
        context: &RequestContext,
        problems: &Problems,
        received: &HashMap<String, i64>,
    ) -> Markup {
        html! {
            div.head {
                h2 { "Routes" }
                @if context.caller.is_admin() { div.buttons {
                    a.button.plain href="/sources?new" { (icon("plus")) span.sr { "New " } "Source" }
                    a.button.plain href="/push/new" { (icon("plus")) span.sr { "New " } "Subscription" }
                } }
            }
            section.routes.card aria-label="Routes" {
                (column_names())
                @for route in &self.routes { div.route {
                    @let spark = spark_line(&route.rate, self.spark_span);
                    @let count = received.get(&route.source.name).copied().unwrap_or(0);
                    @let targets = targets(context, route);
                    (origin(context, route.source, problems, spark, count))
                    (wires(&targets))
                    ul { @for target in &targets { li { (target.row) } } }
                } }
                @if self.source_count > self.routes.len() { p.foot {
                    "Showing " (self.routes.len()) " of " (grouped(self.source_count as i64)) " sources. "
                    a.link.end href="/sources" { "All sources" }
                } }
            }
        }
    }
}

/// The first few subscriptions of a source, with their attempts.
async fn read_subscriptions(
    context: &RequestContext,
    source: &Source,
    problems: &Problems,
    period: Period,
    span: Span,
) -> Result<Vec<(StatusRow, AttemptChart)>, Error> {
    if source.push_subscriptions == 0 {
        return Ok(Vec::new());
    }

    let name = &source.name;
    let list = StatusList::load(context, problems, Some(name), 0..MAX_SUBSCRIPTIONS).await?;

    let mut subscriptions = Vec::new();
    for row in list.rows {
        let id = &row.subscription.id;
        let chart = AttemptChart::of_subscription(context, id, name, period, span.axis).await?;
        subscriptions.push((row, chart));
    }
    Ok(subscriptions)
}

/// The first few `forward`s of a source, the caller's own first.
async fn read_forwards(context: &RequestContext, source: &Source) -> Result<Vec<Listener>, Error> {
    if source.listeners == 0 {
        return Ok(Vec::new());
    }

    let mut forwards = visible_listeners(context, Some(&source.name)).await?;
    forwards.retain(|listener| listener.forward_target.is_some());
    forwards.sort_by_key(|listener| !laptops::is_own_forward(context, listener));
    forwards.truncate(MAX_FORWARDS);
    Ok(forwards)
}

fn column_names() -> Markup {
    html! { div.route.route-head aria-hidden="true" {
        p.line { span { "Source" } span.end { "Events" } }
        p.target {
            span { "Subscription" } span {} span.right { "Delivered" } span.right { "Response" }
            span.health { "Status" }
        }
    } }
}

fn origin(
    context: &RequestContext,
    source: &Source,
    problems: &Problems,
    spark: Markup,
    received: i64,
) -> Markup {
    let problem = problems.of_source(&source.name).next();

    html! { a.source href={ "/sources/" (encode(&source.name)) } {
        (source_tile(&context.state.schemes, &source.name))
        span {
            b.cut { (source.name) } " "
            span.hint.cut { @match (problem, source.last_received_at) {
                (Some(problem), _) => span class=(problem_view::tone(problem).class()) { (problem.label) },
                (None, Some(at)) => { "Last event " (time_ago(at)) },
                (None, None) => "No events yet",
            } }
        }
        (spark)
        " " span.num { (grouped(received)) span.sr { " received" } }
    } }
}

/// Where the events of a source go.
struct Target {
    /// The CSS class of the wire that leads to it.
    wire: &'static str,
    row: Markup,
}

fn targets(context: &RequestContext, route: &Route<'_>) -> Vec<Target> {
    let source = route.source;
    let name = &source.name;

    let mut targets = Vec::new();
    for (row, chart) in &route.subscriptions {
        targets.push(subscription(context, row, chart));
    }

    let unlisted = source.push_subscriptions - targets.len() as i64;
    if unlisted > 0 {
        let path = format!("/push?source={}", encode(name));
        let text = counted(unlisted, "more subscription");
        targets.push(Target {
            wire: "none",
            row: html! { a.target href=(path) { span.link { (text) } } },
        });
    }
    if source.listeners > 0 {
        targets.extend(listeners(context, source, &route.forwards));
    }
    if targets.is_empty() {
        targets.push(nowhere(context, source));
    }
    targets
}

fn subscription(context: &RequestContext, row: &StatusRow, chart: &AttemptChart) -> Target {
    let settings = &row.subscription.settings;
    let url = url_for_caller(context, settings, &row.subscription.source);
    let mut details = vec![without_scheme(&url).to_owned()];
    if let Some(filter) = &settings.r#where {
        let text = filter_text(filter);
        details.push(match text.strip_prefix("type=") {
            Some(types) if !types.contains(' ') => types.replace(',', ", "),
            _ => text,
        });
    }
    if settings.keeps_order() {
        details.push("in order".to_owned());
    }

    // A subscription that is merely sending needs nobody, so it gets no colour.
    let (tone, health) = row.health();
    let colour = if row.has_problem() { tone.class() } else { "" };
    let icon_colour = if tone == Tone::Good { "good" } else { "" };
    let total = chart.total();

    Target {
        wire: colour,
        row: html! { a.target href=(row.path()) {
            span { b.cut { (settings.name) } " " span.hint.cut { (details.join(" · ")) } }
            (chart.spark())
            " " span.num { (grouped(total.succeeded)) span.sr { " delivered" } }
            " " span.num.quiet { (total.mean_seconds().map_or("–".to_owned(), duration)) }
            " " span class={ "health " (colour) } {
                (styled_icon(tone.icon(), icon_colour)) span.cut { (health) }
            }
        } },
    }
}

/// A route for each of these `forward`s, and one for all other listeners.
fn listeners(context: &RequestContext, source: &Source, forwards: &[Listener]) -> Vec<Target> {
    let mut targets = Vec::new();
    for listener in forwards {
        let is_own = laptops::is_own_forward(context, listener);
        let token_name = listener.token_name.as_deref().unwrap_or_default();
        let name = laptops::name(is_own, listener.owner_email.as_deref(), token_name);
        let place = without_scheme(listener.forward_target.as_deref().unwrap_or_default());
        targets.push(connected(&name, &format!("hooksctl forward · {place}")));
    }

    let others = source.listeners - forwards.len() as i64;
    if others > 0 {
        let noun = if forwards.is_empty() {
            "listener"
        } else {
            "more listener"
        };
        targets.push(connected(&counted(others, noun), "Reading the stream"));
    }
    targets
}

fn connected(name: &str, details: &str) -> Target {
    Target {
        wire: "local",
        row: html! { a.target href="/sources#listeners" {
            span { b.cut { (name) } " " span.hint.cut { (details) } }
            " " span.health { (styled_icon("laptop", "good")) "Connected" }
        } },
    }
}

fn nowhere(context: &RequestContext, source: &Source) -> Target {
    let row = html! { div.target { span.quiet {
        "No subscription"
        @if context.caller.is_admin() {
            " · "
            a.link href=(new_subscription_path(&source.name)) {
                "Add one" span.sr { " for " (source.name) }
            }
        }
    } } };
    Target { wire: "none", row }
}

/// Draws a wire from the source to each target. The first is the most urgent, so it lies on top.
fn wires(targets: &[Target]) -> Markup {
    let height = ROW_HEIGHT * targets.len();
    let start = height / 2;

    html! { svg.wires width="128" height=(height) aria-hidden="true" {
        @for (index, target) in targets.iter().enumerate().rev() {
            @let end = ROW_HEIGHT * index + ROW_HEIGHT / 2;
            g class=(target.wire) {
                path d=(format!("M20 {start}C68 {start} 62 {end} 110 {end}")) {}
                circle cx="113" cy=(end) r="3" {}
            }
        }
        circle cx="17" cy=(start) r="3" {}
    } }
}
