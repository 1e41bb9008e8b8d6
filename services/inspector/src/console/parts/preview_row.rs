//! A compact row for an event, used in the previews beside a form or a list of setup steps.

use super::facts::FactColumns;
use super::source_tile::source_tile;
use crate::event_log::schemes::Schemes;
use crate::event_log::titles::PreviewRow;
use crate::ui::links::event_path;
use crate::ui::wording::short_time;
use maud::{Html, html};

/// Renders the row. It opens its event in another tab, so that the form keeps its input.
pub fn preview_row(schemes: &Schemes, row: &PreviewRow) -> Html {
    let event = &row.event;
    let FactColumns { about, amount } = FactColumns::of(&row.title.facts);

    html! { li.row { a href=(event_path(&event.source, event.sequence, "")) target="_blank" {
        (short_time(event.at)) " "
        span.what {
            (source_tile(schemes, &event.source))
            span.type { (row.title.name) } " "
            span.about.cut { (about) }
        }
        (amount)
    } } }
}
