//! Draws the samples as an SVG with one panel per measure. It works on light and dark pages.

use super::plan::Plan;
use super::samples::{Measure, Point, Samples};
use crate::report::short;

/// The position and size of a panel's drawing area, in pixels.
const LEFT: f64 = 60.0;
const WIDTH: f64 = 660.0;
const HEIGHT: f64 = 130.0;
/// The room above the first panel for the names of the steps, and that between panels.
const HEADER: f64 = 120.0;
const GAP: f64 = 55.0;
const LEGEND_WIDTH: f64 = 170.0;
const COLOURS: [&str; 10] = [
    "#3b7dea", "#d98500", "#2da44e", "#a371f7", "#e5534b", "#1b9aaa", "#db61a2", "#8b949e",
    "#a0783c", "#9aa800",
];
const STYLE: &str = "text{font:12px system-ui,sans-serif;fill:#24292f}.t{font-weight:600}.e{text-anchor:end}\
    .m{text-anchor:middle}polyline{fill:none;stroke-width:1.3}path{stroke:#8886;stroke-dasharray:2 3}\
    rect{fill:#8881}@media(prefers-color-scheme:dark){text{fill:#e6edf3}}";

pub fn draw(plan: &Plan, samples: &Samples) -> String {
    let mut drawn = String::new();
    for (at, step) in plan.steps() {
        let (x, y) = (x_of(plan, at.as_secs_f64()) + 4.0, HEADER - 24.0);
        drawn += &format!(
            "<text transform=\"translate({x:.0} {y}) rotate(-90)\">{}</text>\n",
            step.label()
        );
    }
    let all: Vec<_> = samples
        .0
        .iter()
        .map(|(key, points)| (key.0, &*key.1, &points[..]))
        .collect();
    let mut top = HEADER;
    for series in all.chunk_by(|one, next| one.0 == next.0) {
        drawn += &format!(
            "<g transform=\"translate(0 {top})\">\n{}</g>\n",
            panel(plan, series)
        );
        top += HEIGHT + GAP;
    }
    let size = format!("width=\"{}\" height=\"{top}\"", LEFT + WIDTH + LEGEND_WIDTH);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" {size}><style>{STYLE}</style>\n{drawn}</svg>\n"
    )
}

/// The series of one measure. Peaks of the first half are cut off, because they would flatten the second.
fn panel(plan: &Plan, series: &[(Measure, &str, &[Point])]) -> String {
    let max_from = |start: f64| {
        let points = series
            .iter()
            .flat_map(|one| one.2)
            .filter(|(seconds, _)| *seconds >= start);
        points
            .map(|(_, value)| *value)
            .reduce(f64::max)
            .unwrap_or(f64::MAX)
    };
    let max = max_from(0.0)
        .min(2.0 * max_from(plan.duration.as_secs_f64() / 2.0))
        .max(1.0);
    let mut drawn = axes(plan, series[0].0, max);
    for (index, (_, subject, points)) in series.iter().enumerate() {
        let colour = COLOURS[index % COLOURS.len()];
        let place = |(seconds, value): &Point| {
            format!(
                "{:.0},{:.0} ",
                x_of(plan, *seconds),
                HEIGHT * (1.0 - value.min(max) / max)
            )
        };
        let points: String = points.iter().map(place).collect();
        let (x, y) = (LEFT + WIDTH + 10.0, 10 + 13 * index);
        drawn += &format!("<polyline stroke=\"{colour}\" points=\"{points}\"/>\n");
        drawn += &format!(
            "<text x=\"{x}\" y=\"{y}\"><tspan fill=\"{colour}\">■</tspan> {subject}</text>\n"
        );
    }
    drawn
}

fn axes(plan: &Plan, measure: Measure, max: f64) -> String {
    let text = |class: &str, x: f64, y: f64, text: &str| {
        format!("<text class=\"{class}\" x=\"{x:.0}\" y=\"{y:.0}\">{text}</text>\n")
    };
    let mut drawn = format!("<rect x=\"{LEFT}\" width=\"{WIDTH}\" height=\"{HEIGHT}\"/>\n");
    drawn += &text("t", LEFT, -7.0, measure.title());
    for share in [0.0, 0.5, 1.0] {
        drawn += &text(
            "e",
            LEFT - 6.0,
            HEIGHT * (1.0 - share) + 4.0,
            &short(max * share),
        );
    }
    for share in [0.25, 0.5, 0.75, 1.0] {
        let minutes = plan.duration.as_secs_f64() / 60.0 * share;
        drawn += &text(
            "m",
            LEFT + WIDTH * share,
            HEIGHT + 15.0,
            &format!("{minutes} min"),
        );
    }
    for (at, _) in plan.steps() {
        drawn += &format!(
            "<path d=\"M{:.0} 0v{HEIGHT}\"/>\n",
            x_of(plan, at.as_secs_f64())
        );
    }
    drawn
}

fn x_of(plan: &Plan, seconds: f64) -> f64 {
    LEFT + WIDTH * (seconds / plan.duration.as_secs_f64()).min(1.0)
}
