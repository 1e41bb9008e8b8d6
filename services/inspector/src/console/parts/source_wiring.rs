//! A *wiring* is a diagram of one source, with a line (a *wire*) to each of its subscriptions and
//! listeners (its *targets*). Wirings make up the overview, the lists of sources and of
//! subscriptions, and a source's page.

use super::chart::AttemptChart;
use super::problem_view;
use super::source_tile::{provider_name, source_tile};
use super::status_list::StatusRow;
use crate::http::error::Error;
use crate::http::{RequestContext, encode};
use crate::problems::Problems;
use crate::push::api::subscriptions::url_for_caller;
use crate::sources::api::sources::{count_received, visible_listeners};
use crate::sources::store::sources::select_heads;
use crate::sources::{forwarders, series};
use crate::ui::fields::filter_text;
use crate::ui::icons::styled_icon;
use crate::ui::links::{new_subscription_path, with_query};
use crate::ui::period;
use crate::ui::plot::{SampledSpan, spark_line};
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, duration, grouped, time_ago, to_the_second, without_scheme};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::overview::{Period, Point};
use hooks_inspector_api::problems::Problem;
use hooks_inspector_api::sources::{Listener, Source, SourceStatus};
use maud::{Html, html};
use std::collections::HashMap;
use std::ops::Range;

/// How many rows a page of a list has.
pub const PAGE_ROWS: i64 = 50;
/// Keeps the offset of a page from overflowing.
const MAX_PAGE: i64 = 1_000_000;
/// How many points a source's sparkline has.
const SPARK_POINTS: i64 = 30;
/// The height of a target's row in pixels, as in `overview.css`. A wire ends at the row's middle.
const ROW_HEIGHT: usize = 44;
/// With more targets than this, the source is drawn beside the first target instead of being
/// centred, because the centre may be off screen.
const MAX_CENTRED_TARGETS: usize = 9;

/// The names of the columns beside the wires, if the targets are subscriptions.
pub const SUBSCRIPTION_COLUMNS: [&str; 4] = ["Subscription", "Delivered", "Response", "Status"];

/// Moves the sources that have a problem, or whose subscriptions have one, to the front. The others
/// keep their order.
pub fn sort_by_urgency(sources: &mut [&Source], problems: &Problems) {
    let mut ranks: HashMap<&str, usize> = HashMap::new();
    for (rank, problem) in problems.all.iter().enumerate() {
        if let Some(source) = &problem.subject.source {
            ranks.entry(source).or_insert(rank);
        }
    }

    sources.sort_by_key(|source| {
        ranks
            .get(source.name.as_str())
            .copied()
            .unwrap_or(usize::MAX)
    });
}

/// How much a wiring says about its targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WiringDetail {
    /// A few targets, on a page that lists their problems itself.
    Summary,
    /// A page of targets, each with its problem as a tooltip.
    Full,
}

/// A source with its traffic in a period, and the targets that have been read.
pub struct Wiring<'a> {
    pub source: &'a Source,
    detail: WiringDetail,
    period: Period,
    span: SampledSpan,
    rate: Vec<Point>,
    received: i64,
    subscriptions: Vec<(StatusRow, AttemptChart)>,
    listeners: Vec<Listener>,
}

/// One row on the right of a wiring, usually a subscription or a listener.
pub struct WiringTarget {
    /// The CSS class of the wire that leads to it.
    pub wire: &'static str,
    pub row: Html,
}

impl<'a> Wiring<'a> {
    /// Reads a wiring for each source, still without targets, on a database connection of its own.
    pub async fn read_all(
        context: &RequestContext,
        sources: &[&'a Source],
        period: Period,
        detail: WiringDetail,
    ) -> Result<Vec<Self>, Error> {
        let names: Vec<&str> = sources.iter().map(|source| source.name.as_str()).collect();
        let length = period::length(period);

        let db = context.connection().await?;
        let sampled = series::span(&db, series::EVENT_COUNT, &names, period).await?;
        let span = SampledSpan::fitted(length, Some(sampled.from), SPARK_POINTS);

        let only = if names.len() == 1 {
            Some(names[0])
        } else {
            None
        };
        let mut heads = select_heads(&db, only).await?;
        heads.retain(|head| names.contains(&head.source.as_str()));
        let (received, _) = count_received(&db, &heads, span.to - length).await?;

        let mut wirings = Vec::new();
        for &source in sources {
            let rate = series::rate(&db, series::EVENT_COUNT, &[&source.name], span).await?;
            wirings.push(Self {
                source,
                detail,
                period,
                span,
                rate,
                received: received.get(&source.name).copied().unwrap_or(0),
                subscriptions: Vec::new(),
                listeners: Vec::new(),
            });
        }
        Ok(wirings)
    }

    /// Reads the most urgent subscriptions, and the listeners with the caller's own first.
    pub async fn read_targets(
        &mut self,
        context: &RequestContext,
        problems: &Problems,
    ) -> Result<(), Error> {
        let source = self.source;
        let name = Some(source.name.as_str());
        let (max_subscriptions, max_listeners) = match self.detail {
            WiringDetail::Summary => (4, 3),
            WiringDetail::Full => (PAGE_ROWS, PAGE_ROWS as usize),
        };

        if source.subscriptions > 0 {
            for row in StatusRow::read_page(context, problems, name, 0..max_subscriptions).await? {
                self.add_subscription(context, row).await?;
            }
        }

        if source.listeners > 0 {
            self.listeners = visible_listeners(context, name).await?;
            self.listeners.sort_by_key(|listener| {
                let is_own = forwarders::is_own_forwarder(context, listener);
                (!is_own, listener.forward_target.is_none())
            });
            self.listeners.truncate(max_listeners);
        }
        Ok(())
    }

    /// Adds a subscription of the source, and reads its attempts.
    pub async fn add_subscription(
        &mut self,
        context: &RequestContext,
        row: StatusRow,
    ) -> Result<(), Error> {
        let id = &row.subscription.id;
        let name = &self.source.name;
        let chart =
            AttemptChart::of_subscription(context, id, name, self.period, self.span.axis).await?;

        self.subscriptions.push((row, chart));
        Ok(())
    }

    /// The subscriptions that have been read.
    pub fn subscriptions(&self, context: &RequestContext) -> Vec<WiringTarget> {
        self.subscriptions
            .iter()
            .map(|(row, chart)| subscription(context, row, chart, self.detail))
            .collect()
    }

    /// The subscriptions and listeners that have been read, and how many others there are.
    pub fn targets(&self, context: &RequestContext) -> Vec<WiringTarget> {
        let source = self.source;
        let name = encode(&source.name);

        let mut targets = self.subscriptions(context);
        let unlisted = source.subscriptions - self.subscriptions.len() as i64;
        if unlisted > 0 {
            let text = counted(unlisted, "more subscription");
            targets.push(WiringTarget {
                wire: "none",
                row: html! { a.target href={ "/subscriptions?source=" (name) } { span.link { (text) } } },
            });
        }

        targets.extend(self.listeners.iter().map(|one| listener(context, one)));
        let unlisted = source.listeners - self.listeners.len() as i64;
        if unlisted > 0 {
            let text = counted(unlisted, "more listener");
            targets.push(WiringTarget {
                wire: "local",
                row: html! { div.target { span.quiet { (text) } } },
            });
        }

        if targets.is_empty() {
            targets.push(WiringTarget {
                wire: "none",
                row: html! { div.target { (no_subscription(context, source)) } },
            });
        }
        targets
    }

    /// Renders the source with a wire to each target. A `problem` of the source replaces the line
    /// below its name.
    pub fn render(
        &self,
        context: &RequestContext,
        problem: Option<&Problem>,
        targets: &[WiringTarget],
    ) -> Html {
        let name = &self.source.name;

        html! { div.wiring.long[targets.len() > MAX_CENTRED_TARGETS] {
            a.source href={ "/sources/" (encode(name)) } {
                (source_tile(&context.state.schemes, name))
                span {
                    b.cut { (name) } " "
                    span.hint.cut { @match problem {
                        Some(problem) => span class=(problem_view::tone(problem).class()) { (problem.label) },
                        None => (sender_and_age(self.source)),
                    } }
                }
                (spark_line(&self.rate, self.span))
                " " span.num { (grouped(self.received)) span.sr { " received" } }
            }
            (wires(targets))
            ul { @for target in targets { li { (target.row) } } }
        } }
    }
}

/// Renders the card around the wirings in `content`, with the headings of the targets' columns.
pub fn card([target, first_number, second_number, status]: [&str; 4], content: Html) -> Html {
    html! { section.wirings.card aria-label="Sources and their subscriptions" {
        div.wiring.wiring-head aria-hidden="true" {
            p.line { span { "Source" } span.end { "Events" } }
            p.target {
                span { (target) } span {} span.right { (first_number) } span.right { (second_number) }
                span.health { (status) }
            }
        }
        (content)
    } }
}

/// The page of a list that the address asks for, counted from 1.
#[derive(Debug, Clone, Copy)]
pub struct PageNumber(i64);

impl PageNumber {
    pub fn of(context: &RequestContext) -> Result<Self, Error> {
        Ok(Self(
            context.query.number("page", 1, MAX_PAGE)?.unwrap_or(1),
        ))
    }

    pub fn is_first(self) -> bool {
        self.0 == 1
    }

    /// The positions of this page's rows in the whole list.
    pub fn positions(self) -> Range<i64> {
        (self.0 - 1) * PAGE_ROWS..self.0 * PAGE_ROWS
    }

    /// Says how long the list is, and links to the neighbouring pages.
    pub fn summary(self, context: &RequestContext, total: i64, noun: &str) -> Html {
        let Range { start, end } = self.positions();
        let query = context.query.only(&["source", "span"]);
        let link = |page: i64| {
            with_query(
                &context.incoming.path,
                query.with("page", Some(&page.to_string())),
            )
        };

        html! {
            @if total > PAGE_ROWS { (grouped(start + 1)) " to " (grouped(end.min(total))) " of " }
            (counted(total, noun))
            @if total > 1 { ", the most urgent first" }
            @if !self.is_first() { " " a.link href=(link(self.0 - 1)) rel="prev" { "Previous" } }
            @if end < total { " " a.link href=(link(self.0 + 1)) rel="next" { "Next" } }
        }
    }
}

/// The status in the last cell of a target's row.
pub struct StatusCell<'a> {
    pub tone: Tone,
    pub icon: &'static str,
    pub text: &'a str,
    /// The most urgent problem of the source or subscription.
    pub problem: Option<&'a Problem>,
}

impl StatusCell<'_> {
    /// The cell's CSS class. Only a problem is coloured, because being busy needs no attention.
    fn colour(&self) -> &'static str {
        if self.problem.is_some() {
            self.tone.class()
        } else {
            ""
        }
    }

    /// Renders the cell. If `subject`, the name of the source or subscription, is given, the cell
    /// also gets the problem's kind as an attribute and its message as a tooltip.
    pub fn render(&self, subject: Option<&str>) -> Html {
        let icon_colour = if self.tone == Tone::Good { "good" } else { "" };
        let (kind, tooltip) = match (subject, self.problem) {
            (None, _) => (None, None),
            (Some(_), None) => (Some("none"), None),
            (Some(_), Some(problem)) => (
                Some(problem.kind.as_str()),
                Some(problem.message.replace('`', "")),
            ),
        };

        html! {
            " "
            span class={ "health " (self.colour()) } data-badge=[kind] data-subject=[subject] title=[tooltip] {
                (styled_icon(self.icon, icon_colour)) span.cut { (self.text) }
            }
        }
    }
}

/// Says who sends the events of a source, and when the last event arrived.
fn sender_and_age(source: &Source) -> Html {
    let sender = match source.verifier.as_deref() {
        Some("publish") => Some("Your application"),
        Some(_) => Some(provider_name(source).unwrap_or("Custom")),
        None if source.name == SYSTEM_SOURCE => Some("hooks"),
        None => None,
    };

    html! {
        @if let Some(sender) = sender { (sender) " · " }
        @match source.last_received_at {
            Some(at) => (time_ago(at)),
            None => "No events yet",
        }
    }
}

fn subscription(
    context: &RequestContext,
    row: &StatusRow,
    chart: &AttemptChart,
    detail: WiringDetail,
) -> WiringTarget {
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

    let (tone, text) = row.health();
    let health = StatusCell {
        tone,
        icon: tone.icon(),
        text: &text,
        problem: row.problem.as_ref(),
    };
    let subject = (detail == WiringDetail::Full).then_some(settings.name.as_str());
    let total = chart.total();

    WiringTarget {
        wire: health.colour(),
        row: html! { a.target href=(format!("/subscriptions/{}", row.subscription.id)) {
            span { b.cut { (settings.name) } " " span.hint.cut { (details.join(" · ")) } }
            (chart.spark())
            " " span.num { (grouped(total.succeeded)) span.sr { " delivered" } }
            " " span.num.quiet { (total.mean_seconds().map_or("–".to_owned(), duration)) }
            (health.render(subject))
        } },
    }
}

fn listener(context: &RequestContext, listener: &Listener) -> WiringTarget {
    let token = listener.token_name.as_deref().unwrap_or("Deleted token");
    let owner = listener.owner_email.as_deref();
    let (icon, name, details) = match &listener.forward_target {
        Some(url) => (
            "laptop",
            forwarders::name(
                forwarders::is_own_forwarder(context, listener),
                owner,
                token,
            ),
            format!("hooksctl forward · {}", without_scheme(url)),
        ),
        None => (
            "terminal",
            token.to_owned(),
            format!("Reading the stream · {}", owner.unwrap_or("no owner")),
        ),
    };

    let (tone, text) = if listener.behind > 0 {
        (Tone::Busy, counted(listener.behind, "event") + " behind")
    } else {
        (Tone::Good, "Connected".to_owned())
    };
    let health = StatusCell {
        tone,
        icon,
        text: &text,
        problem: None,
    };
    let tooltip = format!(
        "Last event: {}/{}. Last contact: {} UTC. Token: {token}.",
        listener.source,
        listener.cursor,
        to_the_second(listener.seen_at.0)
    );

    WiringTarget {
        wire: "local",
        row: html! { div.target title=(tooltip) {
            span {
                b.cut { (name) } " "
                span.hint.cut { (details) " · connected " (time_ago(listener.since.0)) }
            }
            (health.render(None))
        } },
    }
}

/// The cell that takes the place of the targets if a source has none.
pub fn no_subscription(context: &RequestContext, source: &Source) -> Html {
    html! { span.quiet {
        "No subscription"
        @if context.caller.is_admin() && source.status != SourceStatus::Deleted {
            " · "
            a.link href=(new_subscription_path(&source.name)) {
                "Add one" span.sr { " for " (source.name) }
            }
        }
    } }
}

/// Draws a wire from the source to each target. The first target is the most urgent, so its wire is
/// drawn on top.
fn wires(targets: &[WiringTarget]) -> Html {
    let height = ROW_HEIGHT * targets.len();
    let is_long = targets.len() > MAX_CENTRED_TARGETS;
    let start = if is_long { ROW_HEIGHT / 2 } else { height / 2 };

    html! { svg.wires width="128" height=(height) aria-hidden="true" {
        @for (index, target) in targets.iter().enumerate().rev() {
            @let end = ROW_HEIGHT * index + ROW_HEIGHT / 2;
            g class=(target.wire) {
                @if is_long && index > 0 {
                    path d=(format!("M20 {start}H54q12 0 12 12V{}q0 12 12 12H110", end - 12)) {}
                } @else {
                    path d=(format!("M20 {start}C68 {start} 62 {end} 110 {end}")) {}
                }
                circle cx="113" cy=(end) r="3" {}
            }
        }
        circle cx="17" cy=(start) r="3" {}
    } }
}
