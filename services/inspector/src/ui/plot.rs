//! Plots as SVG. The picture stretches to the available width, which would distort text, so the
//! labels of the axes are outside it. Lines keep their thickness.
//!
//! The time axis is divided into equal *slots*. Each slot is a link on top of the picture, which
//! shows the slot's values on hover and opens the list for that time.

use super::list_address::ListAddress;
use super::wording::{duration, grouped};
use hooks_core::Timestamp;
use hooks_inspector_api::overview::Point;
use maud::{Html, Output, ToHtml, html};
use std::fmt::Write as _;
use std::ops::Range;
use time::macros::format_description;
use time::{Duration, OffsetDateTime, Time, UtcOffset};

/// The size of the picture, in the units of its `viewBox`.
const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 120.0;
/// The maximum number of values in a line, which is about one for every three pixels.
pub const MAX_POINTS: i64 = 180;
/// The minimum time that a line covers.
const MIN_SPAN: Duration = Duration::minutes(6);
/// A line breaks where two values are more than this many steps apart.
const MAX_GAP_STEPS: f64 = 2.5;
/// The share of its slot that a bar fills.
const BAR_WIDTH: f64 = 0.7;
/// The share of its slot that stays free on each side of a bar.
const BAR_MARGIN: f64 = 0.15;
/// The minimum height of a bar's part, so that one failure among thousands is visible.
const MIN_PART_HEIGHT: f64 = 3.0;
/// The same minimum for sparklines, which are shrunk to the height of a line of text.
const MIN_SPARK_PART_HEIGHT: f64 = 10.0;

/// The unit of the vertical axis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Number,
    PerMinute,
    Seconds,
}

impl Unit {
    fn show(self, value: f64) -> String {
        match self {
            Unit::Seconds => duration(value),
            _ if value < 10.0 && value.fract() > 0.05 => format!("{value:.1}"),
            _ => grouped(value.round() as i64),
        }
    }

    /// Describes the highest value of a line.
    fn peak(self, value: f64) -> String {
        match self {
            Unit::PerMinute => format!("max {} per minute", self.show(value)),
            Unit::Number | Unit::Seconds => format!("max {}", self.show(value)),
        }
    }

    /// The top of the vertical axis: the lowest round number that is not below `value`.
    fn top(self, value: f64) -> f64 {
        if self == Unit::Seconds && value > 10.0 {
            return round_seconds_up(value);
        }
        if value <= 0.0 {
            return 1.0;
        }

        let power = 10f64.powf(value.log10().floor());
        let steps = [1.0, 2.0, 4.0, 6.0, 10.0];
        // The factor allows for rounding errors, so that a round value is its own top.
        let round_number = steps
            .into_iter()
            .map(|step| step * power)
            .find(|top| *top >= value * 0.9999);

        let min = if self == Unit::Seconds { 0.0 } else { 2.0 };
        round_number.unwrap_or(10.0 * power).max(min)
    }
}

/// The lowest round duration that is not below a number of seconds.
fn round_seconds_up(seconds: f64) -> f64 {
    const DAY: f64 = 86_400.0;
    const ROUND_SECONDS: [f64; 12] = [
        20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_200.0, 3_600.0, 7_200.0, 21_600.0, 43_200.0, DAY,
    ];

    let whole_days = (seconds / DAY).ceil() * DAY;
    ROUND_SECONDS
        .into_iter()
        .find(|top| *top >= seconds)
        .unwrap_or(whole_days)
}

/// The part of a chosen period that has samples.
#[derive(Debug, Clone, Copy)]
pub struct SampledSpan {
    pub from: OffsetDateTime,
    pub to: OffsetDateTime,
    /// The time between two values of a line, in whole minutes.
    pub step: Duration,
    /// The whole chosen period. All plots of a page share it.
    pub axis: Axis,
}

impl SampledSpan {
    /// The span that ends now and lasts `chosen`, in at most `points` steps. If the `first` sample
    /// is more recent, the span begins there, so that a new installation has values within minutes.
    pub fn fitted(chosen: Duration, first: Option<OffsetDateTime>, points: i64) -> Self {
        let to = OffsetDateTime::now_utc();
        let length = (to - first.unwrap_or(to)).max(MIN_SPAN).min(chosen);
        let step = Duration::minutes((length.whole_minutes() + points - 1) / points);

        Self {
            from: to - length,
            to,
            step,
            axis: Axis::aligned(chosen, to),
        }
    }
}

/// The number of slots that a period is divided into.
fn slot_count(period: Duration) -> i32 {
    match period.whole_days() {
        0 => 30,
        1 => 24,
        _ => 28,
    }
}

/// The time axis of a plot.
#[derive(Debug, Clone, Copy)]
pub struct Axis {
    pub from: OffsetDateTime,
    pub to: OffsetDateTime,
    pub slots: i32,
}

impl Axis {
    /// The `period` before `now`, in slots of two minutes, an hour or six hours. The slots begin at
    /// round times, so that they line up with the stored totals of attempts.
    ///
    /// The newest slot is still in progress, so one extra slot is needed to cover the whole period.
    pub fn aligned(period: Duration, now: OffsetDateTime) -> Self {
        let slots = slot_count(period);
        let length = period / slots;
        let now = now.unix_timestamp();
        let newest =
            OffsetDateTime::UNIX_EPOCH + Duration::seconds(now - now % length.whole_seconds());

        Self {
            from: newest - period,
            to: newest + length,
            slots: slots + 1,
        }
    }

    pub fn slot_length(self) -> Duration {
        (self.to - self.from) / self.slots
    }

    /// The period of each slot.
    pub fn periods(self) -> impl Iterator<Item = Range<OffsetDateTime>> {
        let length = self.slot_length();
        (0..self.slots).map(move |n| self.from + length * n..self.from + length * (n + 1))
    }

    /// The horizontal position of a time in the picture.
    fn x(self, at: OffsetDateTime) -> f64 {
        self.share(at) * WIDTH
    }

    /// How far a time is along the axis, from 0 to 1.
    pub fn share(self, at: OffsetDateTime) -> f64 {
        let length = (self.to - self.from).as_seconds_f64().max(1e-3);
        ((at - self.from).as_seconds_f64() / length).clamp(0.0, 1.0)
    }

    /// Renders a time of this axis. The page's JavaScript shows it in the reader's time zone.
    fn time(self, at: OffsetDateTime) -> Html {
        let needs_date = self.to - self.from > Duration::hours(25);
        let kind = if needs_date { "day" } else { "clock" };
        let format = if needs_date {
            format_description!("[month]-[day] [hour]:[minute]")
        } else {
            format_description!("[hour]:[minute]")
        };

        let text = at
            .to_offset(UtcOffset::UTC)
            .format(format)
            .unwrap_or_default();
        html! { time datetime=(Timestamp(at)) data-local=(kind) { (text) } }
    }

    /// The time between two ticks.
    fn tick_distance(self) -> Duration {
        match (self.to - self.from).whole_days() {
            0 => Duration::minutes(15),
            1 => Duration::hours(6),
            _ => Duration::DAY,
        }
    }

    /// The times of this axis that are round in UTC.
    fn tick_times(self) -> impl Iterator<Item = OffsetDateTime> {
        let distance = self.tick_distance();
        let midnight = self.from.replace_time(Time::MIDNIGHT);

        (0_i32..)
            .map(move |n| midnight + distance * n)
            .skip_while(move |at| *at <= self.from)
            .take_while(move |at| *at < self.to)
    }

    /// Renders the ticks with their labels. The page's JavaScript moves them to the times that are
    /// round in the reader's time zone.
    pub fn ticks(self) -> Html {
        let distance = self.tick_distance();
        let format = if distance == Duration::DAY {
            format_description!("[month]-[day]")
        } else {
            format_description!("[hour]:[minute]")
        };

        html! {
            svg data-from=(Timestamp(self.from)) data-to=(Timestamp(self.to))
                data-tick-minutes=(distance.whole_minutes())
            {
                @for at in self.tick_times() {
                    svg x=(format!("{:.1}%", self.share(at) * 100.0)) {
                        path.axis d="M0 0v4" {}
                        text y="17" { (at.format(format).unwrap_or_default()) }
                    }
                }
            }
        }
    }

    /// Renders a slot, which shows its values on hover and focus.
    fn slot(self, period: &Range<OffsetDateTime>, link: &str, values: &str) -> Html {
        html! { a href=(link) { span {
            (self.time(period.start)) " – " (self.time(period.end)) " " b { (values) }
        } } }
    }
}

/// A line over time. A click opens the events of that time.
pub fn line(name: &str, points: &[Point], unit: Unit, span: SampledSpan) -> Plot {
    lines(name, points, ("", &[]), unit, span, &ListAddress::default())
}

/// A line over time, plus a second line in red that is left out if all its values are zero. A click
/// opens `list`.
pub fn lines(
    name: &str,
    points: &[Point],
    (second_name, second_points): (&str, &[Point]),
    unit: Unit,
    span: SampledSpan,
    list: &ListAddress,
) -> Plot {
    let axis = span.axis;
    let visible_period = span.from.max(axis.from)..axis.to;
    let first = within(points, &visible_period);
    let second = within(second_points, &visible_period);

    let peak = highest(&first).max(highest(&second));
    if first.len() < 2 && peak == 0.0 {
        return empty_plot(
            name,
            "No data yet. The first values appear within two minutes.",
        );
    }

    let top = unit.top(peak);
    let paths = trace(&first, top, axis, span.step);
    let mut description = unit.peak(highest(&first));
    let mut shapes = html! { path.area d=(paths.area) {} path.curve d=(paths.line) {} };
    // Samples lag behind the count in the plot's headline, so "max 0" could contradict it.
    let mut legend = html! { @if peak > 0.0 { (description) } };

    let has_second = highest(&second) > 0.0;
    if has_second {
        let second_peak = format!("{second_name}: max {}", unit.show(highest(&second)));
        legend = html! { (legend) " · " span.second { (second_peak) } };
        description = format!("{description}, {second_peak}");
        let line = trace(&second, top, axis, span.step).line;
        shapes = html! { (shapes) path.curve.second d=(line) {} };
    }

    let mut slots = Vec::new();
    for period in axis.periods() {
        let mut values = Vec::new();
        values.extend(value_range(&within(&first, &period), unit));
        if has_second && let Some(range) = value_range(&within(&second, &period), unit) {
            values.push(format!("{second_name}: {range}"));
        }

        if values.is_empty() {
            slots.push(empty_slot());
        } else {
            let link = list.path_during(&period);
            slots.push(axis.slot(&period, &link, &values.join(", ")));
        }
    }

    frame(Figure {
        name,
        description,
        legend,
        unit,
        top,
        axis,
        shapes,
        slots,
    })
}

fn within(points: &[Point], period: &Range<OffsetDateTime>) -> Vec<Point> {
    points
        .iter()
        .filter(|point| period.contains(&point.at.0))
        .cloned()
        .collect()
}

fn highest(points: &[Point]) -> f64 {
    points.iter().map(|point| point.value).fold(0.0, f64::max)
}

/// Describes the values of these points, such as `3 to 7`. Returns `None` without points.
fn value_range(points: &[Point], unit: Unit) -> Option<String> {
    let lowest = unit.show(points.iter().map(|point| point.value).reduce(f64::min)?);
    let highest = unit.show(highest(points));

    if lowest == highest {
        Some(highest)
    } else {
        Some(format!("{lowest} to {highest}"))
    }
}

/// The placeholder for a slot that has nothing to show.
fn empty_slot() -> Html {
    html! { i {} }
}

/// A number of attempts, by result.
#[derive(Debug, Clone, Copy, Default)]
pub struct Attempts {
    pub succeeded: i64,
    pub failed: i64,
    /// Failures before a request was sent. They have no duration.
    pub unsent: i64,
    /// The sum of the durations.
    pub seconds: f64,
}

impl Attempts {
    /// The CSS classes of a bar's parts, from the bottom up.
    const CLASSES: [&str; 3] = ["failed", "unsent", "succeeded"];

    /// The parts in the order of [`Self::CLASSES`].
    fn parts(self) -> [i64; 3] {
        [self.failed, self.unsent, self.succeeded]
    }

    pub fn total<'a>(bars: impl IntoIterator<Item = &'a Bar>) -> Self {
        let mut total = Self::default();
        for bar in bars {
            total.succeeded += bar.attempts.succeeded;
            total.failed += bar.attempts.failed;
            total.unsent += bar.attempts.unsent;
            total.seconds += bar.attempts.seconds;
        }
        total
    }

    pub fn count(self) -> i64 {
        self.parts().iter().sum()
    }

    pub fn mean_seconds(self) -> Option<f64> {
        let sent = self.succeeded + self.failed;
        if sent == 0 {
            return None;
        }
        Some(self.seconds / sent as f64)
    }

    /// The CSS class and the text of each entry in a legend.
    fn labels(self) -> Vec<(&'static str, String)> {
        let mut labels = vec![
            (
                "succeeded",
                format!("{} succeeded", grouped(self.succeeded)),
            ),
            ("failed", format!("{} failed", grouped(self.failed))),
        ];
        if self.unsent > 0 {
            labels.push(("unsent", format!("{} not sent", grouped(self.unsent))));
        }
        labels
    }

    fn describe(self) -> String {
        let texts: Vec<_> = self.labels().into_iter().map(|(_, text)| text).collect();
        texts.join(", ")
    }
}

/// The attempts of a slot. An idle slot has no bar.
#[derive(Debug)]
pub struct Bar {
    pub starts_at: OffsetDateTime,
    pub attempts: Attempts,
    /// The address that a click opens.
    pub link: String,
}

/// Renders all slots of an axis. Those without a bar or a description stay empty.
fn bar_slots(bars: &[Bar], axis: Axis, describe: fn(Attempts) -> Option<String>) -> Vec<Html> {
    let mut slots = Vec::new();
    for period in axis.periods() {
        let bar = bars.iter().find(|bar| bar.starts_at == period.start);
        if let Some(bar) = bar
            && let Some(values) = describe(bar.attempts)
        {
            slots.push(axis.slot(&period, &bar.link, &values));
        } else {
            slots.push(empty_slot());
        }
    }
    slots
}

/// Plots attempts as stacked bars.
pub fn attempts(bars: &[Bar], axis: Axis) -> Plot {
    let name = "Attempts";
    let Some(peak) = bars.iter().map(|bar| bar.attempts.count()).max() else {
        return empty_plot(name, "No attempts were counted in this period.");
    };

    let total = Attempts::total(bars);
    let legend = html! {
        @for (class, text) in total.labels() { span class=(format!("part {class}")) { (text) } " " }
    };

    let top = Unit::Number.top(peak as f64);
    frame(Figure {
        name,
        description: total.describe(),
        legend,
        unit: Unit::Number,
        top,
        axis,
        shapes: draw_bars(bars, axis, top, MIN_PART_HEIGHT),
        slots: bar_slots(bars, axis, |attempts| Some(attempts.describe())),
    })
}

/// Plots the mean duration of each bar's attempts as a line.
pub fn response_times(bars: &[Bar], axis: Axis) -> Plot {
    let name = "Mean response time";
    let Some(mean) = Attempts::total(bars).mean_seconds() else {
        return empty_plot(name, "No requests were counted in this period.");
    };

    let mut points = Vec::new();
    for bar in bars {
        if let Some(value) = bar.attempts.mean_seconds() {
            let at = Timestamp(bar.starts_at + axis.slot_length() / 2_i32);
            points.push(Point { at, value });
        }
    }

    let top = Unit::Seconds.top(highest(&points));
    let paths = trace(&points, top, axis, axis.slot_length());
    let description = format!("{} overall", duration(mean));
    frame(Figure {
        name,
        legend: html! { (description) },
        description,
        unit: Unit::Seconds,
        top,
        axis,
        shapes: html! { path.area d=(paths.area) {} path.curve d=(paths.line) {} },
        slots: bar_slots(bars, axis, |attempts| attempts.mean_seconds().map(duration)),
    })
}

/// Draws stacked bars, as one path for each result.
fn draw_bars(bars: &[Bar], axis: Axis, top: f64, min_height: f64) -> Html {
    let slot_width = WIDTH / f64::from(axis.slots);
    let width = slot_width * BAR_WIDTH;

    let mut paths: [String; 3] = Default::default();
    for bar in bars {
        let x = axis.x(bar.starts_at) + slot_width * BAR_MARGIN;
        let mut y = HEIGHT;

        for (count, path) in bar.attempts.parts().into_iter().zip(&mut paths) {
            if count > 0 {
                let height = (count as f64 / top * HEIGHT).max(min_height);
                y -= height;
                let _ = write!(path, "M{x:.1} {y:.1}h{width:.1}v{height:.1}H{x:.1}Z");
            }
        }
    }

    html! {
        @for (class, data) in Attempts::CLASSES.iter().zip(&paths) {
            @if !data.is_empty() { path class=(class) d=(data) {} }
        }
    }
}

/// The SVG path data of a line, and of the area below it.
#[derive(Default)]
struct LinePaths {
    line: String,
    area: String,
}

/// Draws a line and its area. Both are interrupted where samples are missing.
fn trace(points: &[Point], top: f64, axis: Axis, step: Duration) -> LinePaths {
    let x = |point: &Point| axis.x(point.at.0);
    let y = |point: &Point| HEIGHT - point.value / top * HEIGHT;

    let mut paths = LinePaths::default();
    for piece in points.chunk_by(|a, b| b.at.0 - a.at.0 <= step * MAX_GAP_STEPS) {
        let positions: Vec<String> = piece
            .iter()
            .map(|point| format!("{:.1} {:.1}", x(point), y(point)))
            .collect();
        let segments = positions.join("L");

        let _ = write!(paths.line, "M{segments}");
        if piece.len() == 1 {
            // A path without a length is invisible.
            paths.line.push_str("h0.1");
        }

        let left = x(&piece[0]);
        let right = x(&piece[piece.len() - 1]);
        let _ = write!(
            paths.area,
            "M{left:.1} {HEIGHT}L{segments}L{right:.1} {HEIGHT}Z"
        );
    }
    paths
}

/// The parts of a plot.
struct Figure<'a> {
    name: &'a str,
    /// Describes the plot for screen readers.
    description: String,
    /// The visible counterpart of `description`.
    legend: Html,
    unit: Unit,
    /// The value at the top of the vertical axis.
    top: f64,
    axis: Axis,
    /// The lines or bars.
    shapes: Html,
    slots: Vec<Html>,
}

/// A picture with its caption.
#[derive(Debug)]
pub struct Plot {
    title: Html,
    /// The number that sums up the plot, which is shown in large type.
    headline: Option<String>,
    legend: Html,
    picture: Html,
}

impl Plot {
    /// Replaces the title by a link to `path`, and puts a large number below it.
    pub fn with_headline(self, title: &str, path: &str, number: String) -> Self {
        Self {
            title: html! { a href=(path) { (title) } },
            headline: Some(number),
            ..self
        }
    }

    pub fn with_legend(self, legend: &str) -> Self {
        Self {
            legend: html! { (legend) },
            ..self
        }
    }
}

impl ToHtml for Plot {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! { figure.chart {
            figcaption {
                strong { (self.title) } " "
                p { @if let Some(number) = &self.headline { b { (number) } " " } (self.legend) }
            }
            (self.picture)
        } });
    }
}

/// Adds the grid and the labels to the shapes of a plot.
fn frame(figure: Figure<'_>) -> Plot {
    let Figure {
        name,
        description,
        legend,
        unit,
        top,
        axis,
        shapes,
        slots,
    } = figure;
    let grid = format!(
        "<path class=\"grid\" d=\"M0 0H{WIDTH}M0 {}H{WIDTH}\"/>\
         <path class=\"axis\" d=\"M0 {HEIGHT}H{WIDTH}\"/>",
        HEIGHT / 2.0
    );

    let picture = html! {
        div.y aria-hidden="true" { (unit.show(top)) }
        svg viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) preserveAspectRatio="none" role="img"
            aria-label=(format!("{name}: {description}"))
        {
            (Html::from_already_escaped(grid)) (shapes)
        }
        div.slots { @for slot in slots { (slot) } }
        div.x aria-hidden="true" { (axis.ticks()) }
    };
    Plot {
        title: html! { (name) },
        headline: None,
        legend,
        picture,
    }
}

fn empty_plot(name: &str, message: &str) -> Plot {
    Plot {
        title: html! { (name) },
        headline: None,
        legend: html! {},
        picture: html! { p.nothing { (message) } },
    }
}

/// A line without labels, small enough for a row of a list.
pub fn spark_line(points: &[Point], span: SampledSpan) -> Html {
    if points.is_empty() {
        return empty_spark();
    }

    let top = highest(points).max(f64::MIN_POSITIVE);
    let paths = trace(points, top, span.axis, span.step);
    spark(html! { path.area d=(paths.area) {} path.curve d=(paths.line) {} })
}

/// Attempts as bars without labels, small enough for a row of a list. Each bar stands for two slots.
pub fn spark_bars(bars: &[Bar], axis: Axis) -> Html {
    if Attempts::total(bars).count() == 0 {
        return empty_spark();
    }

    let pair_length = axis.slot_length() * 2_i32;
    let pair_axis = Axis {
        from: axis.from,
        to: axis.from + pair_length * ((axis.slots + 1) / 2),
        slots: (axis.slots + 1) / 2,
    };

    let mut pairs = Vec::new();
    for period in pair_axis.periods() {
        let inside = bars.iter().filter(|bar| period.contains(&bar.starts_at));
        pairs.push(Bar {
            starts_at: period.start,
            attempts: Attempts::total(inside),
            link: String::new(),
        });
    }

    let peak = pairs.iter().map(|bar| bar.attempts.count()).max();
    let top = peak.unwrap_or(0).max(1) as f64;
    spark(draw_bars(&pairs, pair_axis, top, MIN_SPARK_PART_HEIGHT))
}

fn empty_spark() -> Html {
    html! { i.spark {} }
}

fn spark(shapes: Html) -> Html {
    html! {
        svg.spark viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) preserveAspectRatio="none"
            aria-hidden="true"
        {
            path.grid d=(format!("M0 {HEIGHT}H{WIDTH}")) {} (shapes)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_axis_ends_at_a_round_value_above_all() {
        let numbers = [0.0, 1.0, 3.0, 7.0, 100.0, 101.0].map(|n| Unit::Number.top(n));
        assert_eq!(numbers, [1.0, 2.0, 4.0, 10.0, 100.0, 200.0]);
        let seconds = [0.027, 9.0, 45.0, 4_000.0, 100_000.0].map(|n| Unit::Seconds.top(n));
        assert_eq!(seconds, [0.04, 10.0, 60.0, 7_200.0, 172_800.0]);
    }

    #[test]
    fn ticks_are_at_round_times() {
        // 1970-01-11, 16:41 UTC.
        let now = OffsetDateTime::UNIX_EPOCH + Duration::days(10) + Duration::minutes(1_001);
        let ticks = |period| Axis::aligned(period, now).ticks().into_string();
        let labels = |period| {
            let svg = ticks(period);
            let parts = svg.split("<text y=\"17\">").skip(1);
            parts.map(|part| &part[..5]).collect::<Vec<_>>().join(" ")
        };

        assert_eq!(labels(Duration::HOUR), "15:45 16:00 16:15 16:30");
        assert_eq!(labels(Duration::DAY), "18:00 00:00 06:00 12:00");
        assert_eq!(
            labels(Duration::WEEK),
            "01-05 01-06 01-07 01-08 01-09 01-10 01-11"
        );
        // 18:00 is two of 25 hours after the beginning.
        assert!(ticks(Duration::DAY).contains("<svg x=\"8.0%\">"));
    }

    #[test]
    fn a_line_breaks_where_no_samples_were_taken() {
        let to = OffsetDateTime::UNIX_EPOCH + Duration::days(1);
        let span = SampledSpan {
            from: to - Duration::HOUR,
            to: to - Duration::SECOND,
            step: Duration::MINUTE,
            axis: Axis {
                from: to - Duration::HOUR,
                to,
                slots: 30,
            },
        };
        let points = [(0, 1.0), (1, 2.0), (30, 0.0), (59, 1.5)].map(|(minute, value)| Point {
            at: Timestamp(span.from + Duration::minutes(minute)),
            value,
        });

        let svg = line("Rate", &points, Unit::Number, span)
            .to_html()
            .into_string();

        let path = svg
            .split("class=\"curve\" d=\"")
            .nth(1)
            .and_then(|rest| rest.split('"').next());
        assert_eq!(
            path,
            Some("M0.0 60.0L10.0 0.0M300.0 120.0h0.1M590.0 30.0h0.1"),
            "{svg}"
        );
        assert!(
            svg.contains("aria-label=\"Rate: max 2\"") && svg.contains("23:15"),
            "{svg}"
        );
    }

    #[test]
    fn first_sample_of_a_new_installation_is_not_drawn_as_an_empty_line() {
        let span = SampledSpan::fitted(Duration::HOUR, None, MAX_POINTS);
        let zero = [Point {
            at: Timestamp(span.to),
            value: 0.0,
        }];

        for first in [&zero[..], &[]] {
            let svg = lines(
                "Rate",
                first,
                ("rejected", &zero),
                Unit::Number,
                span,
                &ListAddress::default(),
            )
            .to_html()
            .into_string();
            assert!(svg.contains("No data yet."), "{svg}");
        }
    }

    /// Plots a rate of 4 beside a rate of rejected requests.
    fn plot_with_rejected(value: f64) -> String {
        let span = SampledSpan::fitted(Duration::HOUR, None, MAX_POINTS);
        let at = Timestamp(span.to);
        let first = [Point { at, value: 4.0 }];
        let second = [Point { at, value }];

        lines(
            "Rate",
            &first,
            ("rejected", &second),
            Unit::Number,
            span,
            &ListAddress::default(),
        )
        .to_html()
        .into_string()
    }

    #[test]
    fn second_line_appears_only_if_it_is_not_zero() {
        let svg = plot_with_rejected(2.0);
        assert!(svg.contains("Rate: max 4, rejected: max 2"), "{svg}");

        let svg = plot_with_rejected(0.0);
        assert!(!svg.contains("rejected"), "{svg}");
    }
}
