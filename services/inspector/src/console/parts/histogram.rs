//! The histogram above a list of events. Clicking a bar lists the events of that bar's period.

use crate::events::EventFilter;
use crate::http::error::Error;
use crate::sources::api::sources::count_received;
use crate::sources::series::{EVENT_COUNT, TOTAL};
use crate::sources::store::samples;
use crate::sources::store::sources::SourceHead;
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::period;
use crate::ui::plot::Axis;
use crate::ui::wording::{grouped, to_the_second};
use hooks_core::Timestamp;
use hooks_inspector_api::overview::Period;
use hooks_postgres::Connection;
use maud::{Html, html};
use std::ops::Range;
use time::OffsetDateTime;

/// The height of the tallest bar, in pixels.
const HEIGHT: f64 = 40.0;
/// The minimum height of a bar's segment, so that one failure among thousands is visible.
const MIN_PART_HEIGHT: f64 = 2.0;
/// The margin on each side of a bar, as a fraction of its slot's width.
const MARGIN: f64 = 0.11;

/// The counts for one *slot*, which is one interval of the time axis.
#[derive(Debug)]
pub struct Bar {
    slot: Range<OffsetDateTime>,
    /// The number of events, or of successful attempts if the bars count attempts.
    pub count: i64,
    pub failed: i64,
    /// When the counted events arrived. If the bar counts attempts, their events may have arrived
    /// days before the slot (docs/design/search-and-reports.md#attempt-totals).
    pub events: Range<OffsetDateTime>,
}

impl Bar {
    /// Whether the filter's period overlaps the time in which the bar's events arrived.
    pub fn is_in_period(&self, filter: &EventFilter) -> bool {
        filter.from.is_none_or(|from| self.events.end > from)
            && filter.until.is_none_or(|until| self.events.start < until)
    }
}

/// The bars of the last hour, day or week.
#[derive(Debug)]
pub struct Bars {
    span: Period,
    pub axis: Axis,
    all: Vec<Bar>,
    /// Whether the bars count attempts instead of events.
    pub counts_attempts: bool,
    /// Whether the counts come from samples, which can put an event into a neighbouring bar.
    pub is_sampled: bool,
}

impl Bars {
    /// Empty bars for the `span` before `now`.
    pub fn new(span: Period, now: OffsetDateTime) -> Self {
        let axis = Axis::aligned(period::length(span), now);
        let bars = axis.periods().map(|slot| Bar {
            events: slot.clone(),
            slot,
            count: 0,
            failed: 0,
        });
        Self {
            span,
            axis,
            all: bars.collect(),
            counts_attempts: false,
            is_sampled: false,
        }
    }

    /// All bars, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Bar> {
        self.all.iter()
    }

    /// The bar whose slot holds this time.
    pub fn bar_at(&mut self, at: OffsetDateTime) -> Option<&mut Bar> {
        self.all.iter_mut().find(|bar| bar.slot.contains(&at))
    }

    /// Counts events at this time, unless it lies outside the axis.
    pub fn add(&mut self, at: OffsetDateTime, count: i64) {
        if let Some(bar) = self.bar_at(at) {
            bar.count += count.max(0);
        }
    }

    /// Fills the bars with the events that the sources received. Each source's event counter is
    /// sampled regularly, so a bar is the difference between two samples.
    pub async fn read_events(
        &mut self,
        db: &Connection,
        heads: &[SourceHead],
        is_whole_relay: bool,
    ) -> Result<(), Error> {
        self.is_sampled = true;
        let (series, counters): (_, Vec<(&str, i64)>) = if is_whole_relay {
            (
                TOTAL,
                vec![(EVENT_COUNT, heads.iter().map(|head| head.events).sum())],
            )
        } else {
            (
                EVENT_COUNT,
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

        let (received, _) = count_received(db, heads, from).await?;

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

            // A new relay can receive events before its first sample is taken, so add those too.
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
        Ok(())
    }

    /// What a legend calls the time that the bars cover.
    pub fn span_name(&self) -> &'static str {
        match self.span {
            Period::Hour => "Last hour",
            Period::Day => "Last 24 hours",
            Period::Week => "Last 7 days",
        }
    }

    /// Renders the bars as links to `list`, and highlights the period of `filter`.
    pub fn render(&self, legend: Html, list: &ListAddress, filter: &EventFilter) -> Html {
        let peak = self
            .iter()
            .map(|bar| bar.count + bar.failed)
            .max()
            .unwrap_or(0);
        let has_period = filter.from.is_some() || filter.until.is_some();

        html! { figure.histogram {
            figcaption.legend { (legend) }
            // The plot is hidden from keyboards and screen readers, whose users have the Period
            // menu instead.
            svg.plot height="58" aria-hidden="true" {
                @if has_period && !list.has(Param::Last) { (self.chosen_period(filter)) }
                line.grid x2="100%" y1=(HEIGHT) y2=(HEIGHT) {}
                @for bar in self.iter().filter(|bar| bar.count + bar.failed > 0) {
                    (self.bar(list, filter, bar, peak))
                }
                svg y="38" { (self.axis.ticks()) }
            }
        } }
    }

    /// Formats a fraction of the axis as a percentage for an SVG attribute.
    fn percent(share: f64) -> String {
        format!("{:.2}%", share * 100.0)
    }

    fn chosen_period(&self, filter: &EventFilter) -> Html {
        let left = filter.from.map_or(0.0, |from| self.axis.share(from));
        let right = filter.until.map_or(1.0, |until| self.axis.share(until));
        let width = Self::percent((right - left).max(0.0));

        html! { rect.chosen x=(Self::percent(left)) y="-3" width=(width) height=(HEIGHT + 3.0) {} }
    }

    fn bar(&self, list: &ListAddress, filter: &EventFilter, bar: &Bar, peak: i64) -> Html {
        let slot_width = 1.0 / f64::from(self.axis.slots);
        let left = self.axis.share(bar.slot.start);
        let x = Self::percent(left + slot_width * MARGIN);
        let width = Self::percent(slot_width * (1.0 - 2.0 * MARGIN));

        // A gap of one pixel separates the failed segment from the successful segment above it.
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
        let href = list
            .without(&Param::PERIOD)
            .with(Param::From, &from)
            .with(Param::Until, &until)
            .path();

        html! { a.outside[!bar.is_in_period(filter)] href=(href) tabindex="-1" {
            title {
                (to_the_second(bar.slot.start)) " UTC: " @if self.is_sampled { "about " } (grouped(bar.count))
                @if self.counts_attempts { " delivered, " (grouped(bar.failed)) " failed" }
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
