//! The bars above the list. A click on one chooses its period.

use super::page::ListPage;
use super::view::View;
use crate::console::parts::chart::{event_period, visible_attempts};
use crate::events::EventPage;
use crate::http::error::Error;
use crate::push::store::totals::{self, Subject};
use crate::sources::api::sources::count_received;
use crate::sources::series::TOTAL;
use crate::sources::store::samples;
use crate::ui::list_address::{Param, Tab};
use crate::ui::period;
use crate::ui::plot::Axis;
use crate::ui::words::{grouped, time_ago, to_the_second};
use hooks_core::Timestamp;
use hooks_core::db::Connection;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::quantity::noun;
use maud::{Markup, html};
use std::ops::Range;
use time::OffsetDateTime;

/// The height of the tallest bar, in pixels.
const HEIGHT: f64 = 40.0;
/// The least height of a bar's part, so that one failure among thousands is visible.
const MIN_PART_HEIGHT: f64 = 2.0;
/// The share of its slot that stays free on each side of a bar.
const MARGIN: f64 = 0.11;

/// What the bars count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Counted {
    Events,
    Matches,
    Attempts,
}

#[derive(Debug)]
struct Bar {
    slot: Range<OffsetDateTime>,
    /// Events, or successful attempts.
    count: i64,
    failed: i64,
    /// When its events arrived. For attempts, that can be days before the slot (ADR 41).
    events: Range<OffsetDateTime>,
}

#[derive(Debug)]
pub(super) struct Histogram {
    counted: Counted,
    span: Period,
    axis: Axis,
    bars: Vec<Bar>,
    /// How far back a search got, unless it has read everything.
    searched_back_to: Option<OffsetDateTime>,
}

impl Histogram {
    /// Empty bars for the shortest of an hour, a day and a week that holds the chosen period, or
    /// else the time `oldest`.
    fn new(view: &View<'_>, counted: Counted, oldest: Option<OffsetDateTime>) -> Self {
        let now = OffsetDateTime::now_utc();
        let start = view
            .filter
            .from
            .or(oldest)
            .or(view.filter.until)
            .unwrap_or(now);
        let axis_of = |span| Axis::aligned(period::length(span), now);
        let span = [Period::Hour, Period::Day]
            .into_iter()
            .find(|span| axis_of(*span).from <= start)
            .unwrap_or(Period::Week);

        let axis = axis_of(span);
        let bars = axis.periods().map(|slot| Bar {
            events: slot.clone(),
            slot,
            count: 0,
            failed: 0,
        });
        Self {
            counted,
            span,
            axis,
            bars: bars.collect(),
            searched_back_to: None,
        }
    }

    /// Reads the received events for the tab All. Other tabs and a subscription show attempts.
    pub async fn read(view: &View<'_>, db: &Connection, page: &ListPage) -> Result<Self, Error> {
        let oldest_shown = page.times.last().copied();
        if view.tab != Tab::All || view.chosen.is_some() {
            return Self::new(view, Counted::Attempts, oldest_shown)
                .with_attempts(view, db)
                .await;
        }

        let mut histogram = Self::new(view, Counted::Events, oldest_shown);
        if !page.is_whole_list() || view.has_period() {
            return histogram.with_events(view, db).await;
        }

        // The samples can miss the first events of a new source, which a short list makes obvious.
        for at in &page.times {
            histogram.add(*at, 1);
        }
        Ok(histogram)
    }

    pub fn of_matches(view: &View<'_>, matches: &EventPage) -> Self {
        let oldest = matches.rows.last().map(|(event, _)| event.received_at);
        let mut histogram = Self::new(view, Counted::Matches, oldest);
        histogram.searched_back_to = matches.next.as_ref().map(|end| end.at);

        for (event, _) in &matches.rows {
            histogram.add(event.received_at, 1);
        }
        histogram
    }

    fn bar_at(&mut self, at: OffsetDateTime) -> Option<&mut Bar> {
        self.bars.iter_mut().find(|bar| bar.slot.contains(&at))
    }

    fn add(&mut self, at: OffsetDateTime, count: i64) {
        if let Some(bar) = self.bar_at(at) {
            bar.count += count.max(0);
        }
    }

    /// Fills the bars with the growth of the sources' counters.
    async fn with_events(mut self, view: &View<'_>, db: &Connection) -> Result<Self, Error> {
        let heads = view.listed_heads();
        let is_whole_relay = view.visible.names().is_none() && view.filter.source.is_none();
        let (series, counters): (_, Vec<(&str, i64)>) = if is_whole_relay {
            (
                TOTAL,
                vec![("sequence", heads.iter().map(|head| head.events).sum())],
            )
        } else {
            (
                "sequence",
                heads
                    .iter()
                    .map(|head| (head.source.as_str(), head.events))
                    .collect(),
            )
        };

        let subjects: Vec<&str> = counters.iter().map(|(subject, _)| *subject).collect();
        let Axis { from, to, .. } = self.axis;
        let samples =
            samples::steps(db, series, &subjects, from..=to, self.axis.slot_length()).await?;

        let (received, _) = count_received(db, &heads, from).await?;

        for (subject, current) in counters {
            let own: Vec<_> = samples
                .iter()
                .filter(|sample| sample.subject == subject)
                .collect();
            // A sample at the end of a slot counts the events of that slot.
            for pair in own.windows(2) {
                self.add(
                    pair[1].at - time::Duration::SECOND,
                    (pair[1].value - pair[0].value) as i64,
                );
            }
            let now = OffsetDateTime::now_utc();
            if let Some(newest) = own.last() {
                self.add(now, current - newest.value as i64);
            }

            // A new relay has received events before its first sample.
            let total: i64 = if is_whole_relay {
                received.values().sum()
            } else {
                received.get(subject).copied().unwrap_or(0)
            };
            match own.first() {
                Some(first) => {
                    let sampled = current - first.value as i64;
                    self.add(first.at - time::Duration::SECOND, total - sampled);
                }
                None => self.add(now, total),
            }
        }
        Ok(self)
    }

    async fn with_attempts(mut self, view: &View<'_>, db: &Connection) -> Result<Self, Error> {
        let mut chosen_source = Vec::from_iter(view.filter.source.clone());
        chosen_source.retain(|source| view.visible.covers(source));
        let subject = match &view.chosen {
            Some(subscription) => Subject::Subscription {
                id: &subscription.id,
                source: &subscription.source,
            },
            None if view.filter.source.is_some() => Subject::Sources(&chosen_source),
            None => visible_attempts(&view.visible),
        };

        let Axis { from, to, .. } = self.axis;
        for total in totals::read(db, subject, from..to, self.axis.slot_length()).await? {
            if let Some(bar) = self.bar_at(total.starts_at) {
                bar.count = total.succeeded;
                bar.failed = total.failed + total.unsent;
                bar.events = event_period(&total);
            }
        }
        Ok(self)
    }

    /// The successful attempts of the chosen subscription, if the bars cover the chosen period.
    pub fn delivered_in_period(&self, view: &View<'_>) -> Option<i64> {
        if !self.covers_period(view) || view.chosen.is_none() {
            return None;
        }
        Some(self.chosen_bars(view).map(|bar| bar.count).sum())
    }

    /// Whether the bars reach back to the start of the chosen period.
    fn covers_period(&self, view: &View<'_>) -> bool {
        view.filter.from.is_some_and(|from| from >= self.axis.from)
    }

    fn chosen_bars<'a>(&'a self, view: &'a View<'_>) -> impl Iterator<Item = &'a Bar> {
        self.bars.iter().filter(|bar| is_in_period(view, bar))
    }

    /// Holds the room for the bars of a search until they are loaded.
    pub fn placeholder(counts_path: &str) -> Markup {
        html! { div.histogram.deferred { a.link href=(counts_path) { "Count the matches" } } }
    }

    pub fn render(&self, view: &View<'_>) -> Markup {
        let peak = self
            .bars
            .iter()
            .map(|bar| bar.count + bar.failed)
            .max()
            .unwrap_or(0);

        html! { figure.histogram {
            figcaption.legend { (self.legend(view)) }
            // The menu of periods does the same for those who use the keyboard.
            svg.plot height="58" aria-hidden="true" {
                @if view.has_period() && !view.address.has(Param::Last) { (self.chosen_period(view)) }
                line.grid x2="100%" y1=(HEIGHT) y2=(HEIGHT) {}
                @for bar in self.bars.iter().filter(|bar| bar.count + bar.failed > 0) {
                    (self.bar(view, bar, peak))
                }
                svg y="38" { (self.axis.ticks()) }
            }
        } }
    }

    fn count_text(&self, count: i64) -> Markup {
        let singular = match self.counted {
            Counted::Events => "event",
            Counted::Matches => "matching event",
            Counted::Attempts => "delivery",
        };
        html! { b { (grouped(count)) } " " (noun(count, singular)) }
    }

    fn legend(&self, view: &View<'_>) -> Markup {
        let count = self.chosen_bars(view).map(|bar| bar.count).sum();
        let failed = self.chosen_bars(view).map(|bar| bar.failed).sum();
        let span = match self.span {
            Period::Hour => "Last hour",
            Period::Day => "Last 24 hours",
            Period::Week => "Last 7 days",
        };

        // A list can reach further back than the bars, whose count must not pass for that of the list.
        let is_partial = view.has_period() && !self.covers_period(view);
        let has_end = view.filter.until.is_some();

        html! {
            @if is_partial && has_end {
                span.cut { "The chart shows only the " (span.to_lowercase()) }
            } @else {
                span.swatch { (self.count_text(count)) }
                @if failed > 0 {
                    " " span.swatch.failed { b { (grouped(failed)) } " " (noun(failed, "failed attempt")) }
                }
                @if is_partial { " " span.cut { "in the " (span.to_lowercase()) } }
            }
            " "
            @if let Some(at) = self.searched_back_to { span.end { "Searched back to " (time_ago(at)) } }
            @else if view.has_period() { a.link.end href=(view.path_with_period(&[])) { "Show all times" } }
            @else { span.end { (span) } }
        }
    }

    /// A position on the axis, for an attribute.
    fn percent(share: f64) -> String {
        format!("{:.2}%", share * 100.0)
    }

    fn chosen_period(&self, view: &View<'_>) -> Markup {
        let left = view.filter.from.map_or(0.0, |from| self.axis.share(from));
        let right = view
            .filter
            .until
            .map_or(1.0, |until| self.axis.share(until));
        let width = Self::percent((right - left).max(0.0));

        html! { rect.chosen x=(Self::percent(left)) y="-3" width=(width) height=(HEIGHT + 3.0) {} }
    }

    fn bar(&self, view: &View<'_>, bar: &Bar, peak: i64) -> Markup {
        let slot_width = 1.0 / f64::from(self.axis.slots);
        let left = self.axis.share(bar.slot.start);
        let x = Self::percent(left + slot_width * MARGIN);
        let width = Self::percent(slot_width * (1.0 - 2.0 * MARGIN));

        // A pixel stays free between the two parts.
        let height_of = |count: i64| {
            (count as f64 / peak as f64 * HEIGHT)
                .max(MIN_PART_HEIGHT)
                .round()
        };
        let failed_height = height_of(bar.failed);
        let height = height_of(bar.count);
        let bottom = if bar.failed > 0 {
            HEIGHT - failed_height - 1.0
        } else {
            HEIGHT
        };

        let from = Timestamp(bar.events.start).to_string();
        let until = Timestamp(bar.events.end).to_string();
        let href = view.path_with_period(&[(Param::From, &from), (Param::Until, &until)]);

        html! { a.outside[!is_in_period(view, bar)] href=(href) tabindex="-1" {
            title {
                (to_the_second(bar.slot.start)) " UTC: " (grouped(bar.count))
                @if self.counted == Counted::Attempts { " delivered, " (grouped(bar.failed)) " failed" }
            }
            rect.hit x=(Self::percent(left)) width=(Self::percent(slot_width)) height=(HEIGHT) {}
            @if bar.count > 0 {
                rect.ok x=(x) y=(bottom - height) width=(width) height=(height) rx="1.5" {}
            }
            @if bar.failed > 0 {
                rect.failed x=(x) y=(HEIGHT - failed_height) width=(width) height=(failed_height) rx="1" {}
            }
        } }
    }
}

/// Whether the chosen period has some of a bar's events.
fn is_in_period(view: &View<'_>, bar: &Bar) -> bool {
    view.filter.from.is_none_or(|from| bar.events.end > from)
        && view
            .filter
            .until
            .is_none_or(|until| bar.events.start < until)
}
