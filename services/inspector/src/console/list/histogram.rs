//! The histogram above the list. Clicking a bar limits the list to that bar's period.

use super::count::Count;
use super::page::ListPage;
use super::view::ListView;
use crate::console::parts::chart::{event_period, visible_attempts};
use crate::console::parts::histogram::{Bar, Bars};
use crate::events::EventPage;
use crate::http::error::Error;
use crate::push::store::totals::{self, TotalsScope};
use crate::ui::list_address::Tab;
use crate::ui::period;
use crate::ui::plot::Axis;
use crate::ui::wording::time_ago;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::quantity::noun;
use hooks_postgres::Connection;
use maud::{Html, html};
use time::OffsetDateTime;

/// What the bars count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BarUnit {
    Events,
    Matches,
    Attempts,
}

#[derive(Debug)]
pub(super) struct Histogram {
    unit: BarUnit,
    bars: Bars,
    /// The time at which a search stopped reading older events. None if it has read all events.
    searched_back_to: Option<OffsetDateTime>,
    /// Whether a search has found events that are older than the bars.
    has_older_matches: bool,
}

impl Histogram {
    /// Creates empty bars for the last hour, day or week. It picks the shortest span that reaches
    /// back to the start of the chosen period, or to `oldest` if no start is chosen.
    fn new(view: &ListView<'_>, unit: BarUnit, oldest: Option<OffsetDateTime>) -> Self {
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

        Self {
            unit,
            bars: Bars::new(span, now),
            searched_back_to: None,
            has_older_matches: false,
        }
    }

    /// Reads the bars. They count received events in the All tab, and attempts in the other tabs or
    /// when a subscription is chosen.
    pub async fn read(
        view: &ListView<'_>,
        db: &Connection,
        page: &ListPage,
    ) -> Result<Self, Error> {
        let oldest_shown = page.times.last().copied();
        if view.tab != Tab::All || view.selected_subscription.is_some() {
            return Self::new(view, BarUnit::Attempts, oldest_shown)
                .with_attempts(view, db)
                .await;
        }

        let mut histogram = Self::new(view, BarUnit::Events, oldest_shown);
        if !page.is_whole_list() || view.has_period() {
            let is_whole_relay = view.visible.names().is_none() && view.filter.source.is_none();
            let heads = view.listed_heads();
            histogram
                .bars
                .read_events(db, &heads, is_whole_relay)
                .await?;
            return Ok(histogram);
        }

        // The whole list fits on this page, so count its rows. The sampled counters can miss the
        // first events of a new source, and beside a short list the difference would be obvious.
        for at in &page.times {
            histogram.bars.add(*at, 1);
        }
        Ok(histogram)
    }

    pub fn of_matches(view: &ListView<'_>, matches: &EventPage) -> Self {
        let oldest = matches.rows.last().map(|(event, _)| event.received_at);
        let mut histogram = Self::new(view, BarUnit::Matches, oldest);
        histogram.searched_back_to = matches.next.as_ref().map(|end| end.at);
        histogram.has_older_matches = oldest.is_some_and(|at| at < histogram.bars.axis.from);

        for (event, _) in &matches.rows {
            histogram.bars.add(event.received_at, 1);
        }
        histogram
    }

    async fn with_attempts(mut self, view: &ListView<'_>, db: &Connection) -> Result<Self, Error> {
        let mut chosen_source = Vec::from_iter(view.filter.source.clone());
        chosen_source.retain(|source| view.visible.covers(source));
        let subject = match &view.selected_subscription {
            Some(subscription) => TotalsScope::Subscription {
                id: &subscription.id,
                source: &subscription.source,
            },
            None if view.filter.source.is_some() => TotalsScope::Sources(&chosen_source),
            None => visible_attempts(&view.visible),
        };

        self.bars.counts_attempts = true;
        let Axis { from, to, .. } = self.bars.axis;
        for total in totals::read(db, subject, from..to, self.bars.axis.slot_length()).await? {
            if let Some(bar) = self.bars.bar_at(total.starts_at) {
                bar.count = total.succeeded;
                bar.failed = total.failed + total.unsent;
                bar.events = event_period(&total);
            }
        }
        Ok(self)
    }

    /// The number of successful attempts for the chosen subscription, if the bars cover the chosen
    /// period, and it has no end.
    pub fn delivered_in_period(&self, view: &ListView<'_>) -> Option<Count> {
        let is_about_list = self.covers_period(view) && !self.has_other_events(view);
        (is_about_list && view.selected_subscription.is_some())
            .then(|| self.sum(view, |bar| bar.count))
    }

    /// Whether the bars say little about the listed events. Attempts are counted by when they were
    /// made, which for the events of a past period can be long after its end.
    fn has_other_events(&self, view: &ListView<'_>) -> bool {
        self.unit == BarUnit::Attempts && view.filter.until.is_some()
    }

    /// Whether the bars reach back to the start of the chosen period.
    fn covers_period(&self, view: &ListView<'_>) -> bool {
        view.filter
            .from
            .is_some_and(|from| from >= self.bars.axis.from)
    }

    fn chosen_bars<'a>(&'a self, view: &'a ListView<'_>) -> impl Iterator<Item = &'a Bar> {
        self.bars
            .iter()
            .filter(|bar| bar.is_in_period(&view.filter))
    }

    /// Reserves the space for a search's histogram until it is loaded.
    pub fn placeholder(counts_path: &str) -> Html {
        html! { div.histogram.deferred { a.link href=(counts_path) { "Count the matches" } } }
    }

    /// `all` is the count of the All tab, if it has one.
    pub fn render(&self, view: &ListView<'_>, all: Option<Count>) -> Html {
        self.bars
            .render(self.legend(view, all), &view.address, &view.filter)
    }

    /// Adds up the chosen bars. That is an estimate if they come from samples, or if they count
    /// attempts, whose totals can't be cut at the ends of a period.
    fn sum(&self, view: &ListView<'_>, value: impl Fn(&Bar) -> i64) -> Count {
        let is_cut = self.unit == BarUnit::Attempts && view.has_period();
        Count::exactly(self.chosen_bars(view).map(value).sum())
            .estimated_if(self.bars.is_sampled || is_cut)
            .or_more_if(self.searched_back_to.is_some())
    }

    /// The count of the whole list, if the legend is about that instead of the chart's own span.
    fn count_of_list(&self, view: &ListView<'_>, all: Option<Count>) -> Option<Count> {
        match self.unit {
            BarUnit::Matches => all,
            BarUnit::Events => all.filter(|_| view.has_period()),
            BarUnit::Attempts => None,
        }
    }

    fn count_text(&self, count: Count) -> Html {
        let singular = match self.unit {
            BarUnit::Events => "event",
            BarUnit::Matches => "matching event",
            BarUnit::Attempts => "delivery",
        };
        html! {
            b { (count.live()) } " " span data-noun=(singular) { (noun(count.number, singular)) }
        }
    }

    fn legend(&self, view: &ListView<'_>, all: Option<Count>) -> Html {
        let of_list = self.count_of_list(view, all);
        let count = of_list.unwrap_or_else(|| self.sum(view, |bar| bar.count));
        let failed = self.sum(view, |bar| bar.failed);
        let span = self.bars.span_name();

        // The list can begin before the bars do. The legend must then say so, or the bars would be
        // mistaken for the whole list.
        let is_partial = self.has_older_matches || view.has_period() && !self.covers_period(view);
        let is_about_list = of_list.is_some() || view.filter.until.is_some();
        let has_count =
            of_list.is_some() || !(is_partial && is_about_list || self.has_other_events(view));

        html! {
            @if self.has_other_events(view) {
                span.swatch { "deliveries" } " " span.swatch.failed { "failed attempts" } " "
            }
            @if has_count { span.swatch { (self.count_text(count)) } " " }
            @if has_count && failed.number > 0 {
                span.swatch.failed { b { (failed) } " " (noun(failed.number, "failed attempt")) } " "
            }
            @if is_partial { span.cut {
                @if is_about_list { "The chart shows only the " } @else { "in the " }
                (span.to_lowercase())
            } " " }
            @if let Some(at) = self.searched_back_to { span.end { "Searched back to " (time_ago(at)) } }
            @else if view.has_period() { a.link.end href=(view.path_with_period(&[])) { "Show all times" } }
            @else if self.unit == BarUnit::Matches { span.end { "All times" } }
            @else { span.end { (span) } }
        }
    }
}
