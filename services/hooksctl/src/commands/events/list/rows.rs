//! The rows of the list, and the two tables that show them.

use crate::output::delivery::event_state;
use crate::output::fields::{optional, time};
use crate::output::{Colour, Column, Paint, printable, size};
use hooks_inspector_api::events;
use hooks_subscribe_api::EventSummary;

/// A row of the list.
#[derive(serde::Serialize)]
pub struct ListedEvent {
    pub source: String,
    #[serde(flatten)]
    pub event: EventSummary,
}

/// Whether more matching events follow the listed ones. The order of the variants matters, because
/// a list of several sources takes the maximum of their remainders.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remainder {
    Nothing,
    /// The limit has cut off the list.
    More,
}

/// The columns for events from the inspector, as in the console's list. Events from subscribe use
/// [`COLUMNS`], because only the inspector knows summaries and deliveries.
pub const INSPECTOR_COLUMNS: [Column; 4] = [
    Column::left("Event").never_cut_below(12),
    Column::left("Summary").at_most(64),
    Column::left("Result").at_most(48),
    Column::left("Received").never_cut_below(16),
];

pub fn inspector_cells(event: &events::EventSummary) -> Vec<String> {
    let paint = Paint::stdout();
    vec![
        paint.paint(
            Colour::Faint,
            &format!("{}/{}", printable(&event.source), event.sequence),
        ),
        paint.paint(Colour::Strong, &optional(event.summary.as_deref())),
        event_state(paint, &event.source, &event.delivery_summary),
        paint.paint(Colour::Faint, &time(event.received_at)),
    ]
}

pub const COLUMNS: [Column; 5] = [
    Column::left("Event"),
    Column::left("Type"),
    Column::right("Size"),
    Column::left("Received"),
    Column::left("Provider's id"),
];

pub fn cells(ListedEvent { source, event }: &ListedEvent) -> Vec<String> {
    let paint = Paint::stdout();
    vec![
        paint.paint(Colour::Faint, &format!("{source}/{}", event.sequence)),
        paint.paint(
            Colour::Strong,
            &printable(event.event_type.as_deref().unwrap_or("(no type)")),
        ),
        size(event.body_bytes.unsigned_abs()),
        paint.paint(Colour::Faint, &time(event.received_at)),
        paint.paint(Colour::Faint, &printable(&event.provider_id)),
    ]
}
