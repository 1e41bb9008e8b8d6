//! The rows of the list. Each row has a fixed height and depends on no other row, so the browser
//! can insert new rows cheaply.

use super::facts::FactColumns;
use super::outcome::short_response;
use super::own_forward_results::OwnForwardResults;
use super::source_tile::source_tile;
use crate::event_log::schemes::Schemes;
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::event_log::titles::{Title, Titles};
use crate::http::encode;
use crate::sources::forwarders::short_outcome;
use crate::sources::store::forward_results::{OwnResult, is_success};
use crate::ui::icons::styled_icon;
use crate::ui::links::{event_name, event_path};
use crate::ui::wording::{Tone, short_time, size, took};
use hooks_inspector_api::events::DeliverySummary;
use hooks_inspector_api::push::StateWord;
use hooks_subscribe_api::forward::ForwardError;
use maud::{Html, html};
use time::{Duration, OffsetDateTime};

/// How long the relay may need to create the deliveries of a new event.
const FAN_OUT_TIME: Duration = Duration::seconds(10);

/// One row of any tab.
#[derive(Debug)]
pub struct Row<'a> {
    /// The element's id, by which the browser finds the row to update its result.
    pub id: String,
    pub event: &'a ListPosition,
    /// The checkbox's value and its label for screen readers. None if the row can't be ticked.
    pub checkbox: Option<(String, String)>,
    pub href: String,
    pub tooltip: String,
    pub is_open: bool,
    pub name: String,
    pub facts: &'a [String],
    /// Whether the event is erased, so that the browser must drop the facts that it still shows.
    pub is_erased: bool,
    /// The name of the delivery's subscription, if the list shows several subscriptions.
    pub recipient: Option<&'a str>,
    pub result: RowResult,
}

/// What became of an event, or of one of its deliveries.
#[derive(Debug)]
pub struct RowResult {
    /// The name and the CSS class of the icon.
    pub icon: (&'static str, &'static str),
    /// The state in words, for screen readers. Others see the icon.
    pub state: String,
    /// The visible text beside the icon. None for a successful delivery.
    pub words: Option<Html>,
    /// The CSS class of `words`.
    pub class: &'static str,
}

impl RowResult {
    fn quiet(icon: (&'static str, &'static str), state: impl Into<String>) -> Self {
        Self {
            icon,
            state: state.into(),
            words: None,
            class: "sr",
        }
    }

    fn in_words(tone: Tone, state: &str, words: String) -> Self {
        Self {
            icon: (tone.icon(), tone.class()),
            state: state.to_owned(),
            words: Some(html! { (words) }),
            class: tone.class(),
        }
    }

    /// The result of an event without deliveries. `forward-results.js` finds such rows by their
    /// class.
    fn stored(state: &str) -> Self {
        Self {
            class: "sr stored",
            ..Self::quiet(("inbox", "quiet"), state)
        }
    }

    /// The result that the caller's own forwarder has reported.
    fn of_forwarder(result: &OwnResult) -> Self {
        let local = |icon: (&'static str, &'static str), words: &str| Self {
            icon,
            state: "Your laptop".to_owned(),
            words: Some(html! { (words) }),
            class: "local",
        };

        // Reports can be lost or expire, so a missing result doesn't mean "not sent".
        let Some(duration_ms) = result.duration_ms else {
            return local(("inbox", "quiet"), "No result");
        };

        let error = result.error.as_deref();
        let mut words = short_outcome(result.status, error);
        if result.status.is_some() {
            words = format!("{words} · {}", took(duration_ms));
        }

        if is_success(result.status) {
            return local(("check", "fine"), &words);
        }
        if error == Some(ForwardError::Cancelled.as_str()) {
            return local((Tone::Idle.icon(), Tone::Idle.class()), &words);
        }
        Self {
            class: "local bad",
            ..Self::in_words(Tone::Bad, "Failed on your laptop", words)
        }
    }

    /// The worst state among an event's deliveries, with its cause.
    fn of_event(event: &EventRow, deliveries: &DeliverySummary) -> Self {
        let name = deliveries.subscription_label().unwrap_or_default();
        let response = short_response(
            deliveries.last_status,
            deliveries.last_outcome,
            deliveries.last_error_kind,
        );

        if deliveries.failed > 0 || deliveries.retrying > 0 {
            let state = if deliveries.failed > 0 {
                StateWord::GivenUp
            } else {
                StateWord::Retrying
            };
            let cause = response.unwrap_or_else(|| state.to_string());
            return Self::in_words(Tone::Bad, state.label(), format!("{name} · {cause}"));
        }
        if deliveries.pending > 0 {
            let state = StateWord::Waiting;
            return Self::in_words(Tone::Busy, state.label(), format!("{name} · {state}"));
        }
        if deliveries.unreadable > 0 {
            return Self::in_words(Tone::Warning, "Not sent", format!("{name} · unreadable"));
        }
        if deliveries.is_cancelled() {
            return Self::in_words(Tone::Idle, "Not sent", format!("{name} · cancelled"));
        }

        let is_new = event.received_at > OffsetDateTime::now_utc() - FAN_OUT_TIME;
        match (deliveries.delivered, deliveries.replaced_by) {
            (2.., _) => {
                let state = format!("Delivered to {} subscriptions", deliveries.delivered);
                Self::quiet(("check", "fine"), state)
            }
            (1, _) => Self::quiet(("check", "fine"), "Delivered"),
            (_, Some(sequence)) => {
                let words = format!("replaced by {}/{sequence}", event.source);
                Self::in_words(Tone::Idle, "Not sent", words)
            }
            _ if deliveries.cancelled > 0 => {
                Self::in_words(Tone::Idle, "Not sent", "skipped by a script".to_owned())
            }
            _ if is_new => Self::stored("Received"),
            // No subscription got the event. Whether a listener did is not recorded.
            _ => Self::stored("Stored"),
        }
    }

    fn text(&self) -> Html {
        html! { span class={ "result " (self.class) } {
            @match &self.words {
                Some(words) => { span.sr { (self.state) ": " } (words) },
                None => (self.state),
            }
        } }
    }
}

impl Row<'_> {
    pub fn render(&self, schemes: &Schemes) -> Html {
        let result = &self.result;
        let (icon, icon_class) = result.icon;
        let FactColumns { about, amount } = FactColumns::of(self.facts);

        html! { li.row.troubled[result.words.is_some()] id=(self.id) data-erased[self.is_erased] {
            @if let Some((value, name)) = &self.checkbox {
                input type="checkbox" name="id" value=(value) aria-label={ "Select " (name) };
            }
            a href=(self.href) title=(self.tooltip) aria-current=[self.is_open.then_some("true")] {
                (styled_icon(icon, icon_class))
                (short_time(self.event.at)) " "
                span.what {
                    (source_tile(schemes, &self.event.source))
                    span.name.cut { (self.event.source) span { "/" (self.event.sequence) } } " "
                    span.type { (self.name) } " "
                    span.about.cut { (about) }
                }
                @if let Some(name) = self.recipient { " " span.recipient.cut { (name) } }
                " "
                (result.text())
                (amount)
            }
        } }
    }
}

/// What the rows of a list of events have in common.
pub struct EventRows<'a> {
    pub schemes: &'a Schemes,
    pub titles: &'a Titles,
    pub own_results: &'a OwnForwardResults,
    /// The list's filter, which the link to each event keeps.
    pub query: &'a str,
    pub has_checkboxes: bool,
    /// The event that is open beside the list.
    pub open: Option<&'a ListPosition>,
}

impl EventRows<'_> {
    /// Renders the row of one event.
    pub fn render(&self, event: &EventRow, deliveries: &DeliverySummary) -> Html {
        let EventRow {
            source, sequence, ..
        } = event;
        let position = event.position();
        let label = format!("{source}/{sequence}");
        let title = self.titles.get(source, *sequence);
        let erased = ["erased".to_owned()];

        let row = Row {
            id: row_id(&position),
            event: &position,
            href: event_path(source, *sequence, self.query),
            tooltip: format!(
                "{label}, {}, {}",
                event.provider_or_event_id(),
                size(event.body_bytes.unsigned_abs())
            ),
            checkbox: self.has_checkboxes.then(|| (label.clone(), label)),
            is_open: self.open == Some(&position),
            name: match title {
                Some(title) => title.name.clone(),
                None => event_name(event.event_type.as_deref(), &event.method),
            },
            facts: if event.erased_at.is_some() {
                &erased
            } else {
                facts_of(title)
            },
            is_erased: event.erased_at.is_some(),
            recipient: None,
            result: match self.own_results.result_of(event) {
                Some(result) => RowResult::of_forwarder(result),
                None => RowResult::of_event(event, deliveries),
            },
        };
        row.render(self.schemes)
    }
}

/// Renders only the parts of a row that the browser needs to update its forward result.
pub fn forward_result_update(own: &OwnResult) -> Html {
    let result = RowResult::of_forwarder(own);
    let (icon, icon_class) = result.icon;

    html! { li.row.troubled[result.words.is_some()] id=(id_of(&own.source, own.sequence)) {
        a { (styled_icon(icon, icon_class)) (result.text()) }
    } }
}

/// The id of an event's row. The rows of its deliveries append the subscription's id.
pub fn row_id(event: &ListPosition) -> String {
    id_of(&event.source, event.sequence)
}

fn id_of(source: &str, sequence: i64) -> String {
    format!("event-{}-{sequence}", encode(source))
}

pub fn facts_of(title: Option<&Title>) -> &[String] {
    title.map_or(&[], |title| &title.facts)
}
