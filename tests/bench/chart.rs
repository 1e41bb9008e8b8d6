//! Draws a report as an SVG with one group of bars per unit. It works on light and dark pages.

use crate::report::{Report, Row, distinct, median, short};

const LINE: usize = 20;
/// Where bars begin, and the length of the longest.
const LABEL_WIDTH: usize = 300;
const MAX_BAR_WIDTH: f64 = 380.0;
const STYLE: &str = "text{font:13px system-ui,sans-serif;fill:#24292f}.u{font-weight:600}.n{text-anchor:end}\
    .b0{fill:#2f6fde}.b1{fill:#c77700}.b2{fill:#7d8590}.b3{fill:#8250df}.b4{fill:#1a9850}\
    @media(prefers-color-scheme:dark){text{fill:#e6edf3}.b0{fill:#6aa1ff}.b1{fill:#f0a840}}";

pub fn draw(report: &Report) -> String {
    let units = distinct(report.rows.iter().map(|row| &*row.unit));
    let sides = distinct(
        report
            .rows
            .iter()
            .flat_map(|row| &row.sides)
            .map(|series| &*series.side),
    );
    let (mut drawn, mut y) = (String::new(), LINE);
    let text = |class: &str, x: usize, y: usize, text: &str| {
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        format!("<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{text}</text>\n")
    };
    let bar = |side: &str, y: usize, width: usize| {
        let class = sides
            .iter()
            .position(|known| *known == side)
            .unwrap_or_default()
            .min(4);
        format!(
            "<rect class=\"b{class}\" x=\"{LABEL_WIDTH}\" y=\"{}\" width=\"{width}\" height=\"13\"/>\n",
            y - 11
        )
    };
    for side in sides.iter().filter(|_| sides.len() > 1) {
        drawn += &(bar(side, y, 13) + &text("", LABEL_WIDTH + 20, y, side));
        y += LINE;
    }
    for unit in units {
        let rows: Vec<&Row> = report.rows.iter().filter(|row| row.unit == unit).collect();
        let values = rows
            .iter()
            .flat_map(|row| &row.sides)
            .map(|series| median(&series.rounds));
        let max = values.fold(f64::MIN_POSITIVE, f64::max);
        y += LINE / 2;
        drawn += &text("u", LABEL_WIDTH, y, unit);
        y += LINE;
        for row in rows {
            drawn += &text("n", LABEL_WIDTH - 8, y, &row.name);
            for series in &row.sides {
                let value = median(&series.rounds);
                let width = (value / max * MAX_BAR_WIDTH).max(1.0) as usize;
                drawn += &(bar(&series.side, y, width)
                    + &text("", LABEL_WIDTH + width + 6, y, &short(value)));
                y += LINE;
            }
        }
    }
    let width = LABEL_WIDTH + MAX_BAR_WIDTH as usize + 80;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{y}\"><style>{STYLE}</style>\n{drawn}</svg>\n"
    )
}
