//! The choice between an hour, a day and a week on pages with plots.

use crate::http::RequestContext;
use hooks_inspector_api::overview::Period;
use maud::{Html, html};
use time::Duration;

pub fn length(period: Period) -> Duration {
    match period {
        Period::Hour => Duration::HOUR,
        Period::Day => Duration::DAY,
        Period::Week => Duration::WEEK,
    }
}

/// The period that the address names, or the page's default.
pub fn chosen(context: &RequestContext, default: Period) -> Period {
    context
        .query
        .get("span")
        .and_then(|name| name.parse().ok())
        .unwrap_or(default)
}

/// Links to the page at `path` for each period. `rest` is appended to each URL, and can be a
/// `#fragment` or further parameters that start with `&`.
pub fn links(path: &str, rest: &str, current: Period) -> Html {
    let names = [
        (Period::Hour, "1 hour"),
        (Period::Day, "24 hours"),
        (Period::Week, "7 days"),
    ];

    html! { nav.segments aria-label="Period" { @for (period, name) in names {
        a href=(format!("{path}?span={period}{rest}"))
            aria-current=[(period == current).then_some("true")]
        {
            (name)
        }
    } } }
}
