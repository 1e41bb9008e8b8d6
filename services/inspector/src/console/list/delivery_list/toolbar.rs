//! The line above the rows, with their number and the buttons that retry or cancel them.

use super::permissions::{FailureActions, can_act_on_all};
use crate::console::list::causes::Causes;
use crate::console::list::count::{Count, NewestUndelivered};
use crate::console::list::event_list::select_all;
use crate::console::list::view::ListView;
use crate::ui::confirm;
use crate::ui::icons::icon;
use maud::{Html, html};

/// What the toolbar shows while no row is ticked.
pub struct Toolbar {
    /// The number of rows in words, such as "3 retrying, 2 given up".
    caption: Html,
    /// The buttons that act on all rows.
    buttons: Html,
}

impl Toolbar {
    pub fn of_failures(view: &ListView<'_>, newest: &NewestUndelivered, causes: &Causes) -> Self {
        let entries = causes.narrow(&newest.failed);
        let count = newest.count_failed(&entries);
        let retrying = entries
            .items
            .iter()
            .filter(|entry| entry.is_retrying)
            .count() as i64;
        let given_up = count.number - retrying;
        let subtotal = |number| Count { number, ..count };

        let caption = html! { b {
            @if view.has_search() || count.number == 0 { "Failures" } @else {
                @if retrying > 0 { (subtotal(retrying)) " retrying" }
                @if retrying > 0 && given_up > 0 { ", " }
                @if given_up > 0 { (subtotal(given_up)) " given up" }
            }
        } };

        let actions = FailureActions::new(view, causes, &entries, count);
        let shows_count = actions.retries_every_row && entries.items.len() > 1;
        let retry_all = html! { (icon("retry")) "Retry all" @if shows_count { " " (count) } };
        let buttons = html! {
            @if actions.can_cancel_all {
                (confirm::link(&view.address.at("/deliveries/cancel"), "Cancel all", "button"))
            }
            @if actions.can_retry_all {
                (confirm::link(&view.address.at("/deliveries/retry"), retry_all, "button"))
            }
        };

        Self { caption, buttons }
    }

    pub fn of_waiting(view: &ListView<'_>, newest: &NewestUndelivered) -> Self {
        let count = Count::of(&newest.untried);
        let is_lagging = view.scope(&view.filter).lagging().next().is_some();

        let caption = html! {
            @if view.has_search() || count.is_zero() { b { "Waiting" } } @else {
                b { (count) " waiting" }
                @if is_lagging { span.wide { " · and more that are not queued yet" } }
            }
        };
        let buttons = html! { @if can_act_on_all(view, count) {
            (confirm::link(&view.address.at("/deliveries/cancel"), "Cancel queued", "button"))
        } };

        Self { caption, buttons }
    }

    /// Renders the toolbar for both cases, with and without ticked rows. CSS shows one of them.
    pub fn render(&self, view: &ListView<'_>, has_selectable: bool) -> Html {
        html! { div.rows-head.bulk {
            @if has_selectable { (select_all("")) }
            span.cut.unless-ticked id="total" { (self.caption) }
            span.line.end.unless-ticked {
                (self.buttons)
                @if has_selectable && view.has_search() {
                    span.hint { "Tick rows to retry or cancel them" }
                }
            }

            @if has_selectable {
                b.if-ticked data-ticked-count {}
                span.line.end.if-ticked {
                    button formaction="/deliveries/cancel" data-dialog { "Cancel selected…" }
                    button id="retry-selected" data-dialog { (icon("retry")) "Retry selected…" }
                }
            }
        } }
    }
}
