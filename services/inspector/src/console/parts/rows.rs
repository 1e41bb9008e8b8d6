//! The rows of the list. Each has a fixed height and depends on no other, so inserting one is cheap.

use super::facts::Columns;
use super::outcome::short_response;
use super::source_tile::source_tile;
use crate::event_log::schemes::Schemes;
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::event_log::titles::{Title, Titles};
use crate::http::encode;
use crate::ui::icons::styled_icon;
use crate::ui::links::{event_name, event_path};
use crate::ui::words::{Tone, short_time, size};
use hooks_inspector_api::events::PushState;
use hooks_inspector_api::push::StateWord;
use maud::{Markup, html};
use time::{Duration, OffsetDateTime};

/// How long the relay may need to create the deliveries of a new event.
const FAN_OUT_TIME: Duration = Duration::seconds(10);

/// One row of any tab.
#[derive(Debug)]
pub struct Row<'a> {
    /// The id of the element, by which the browser updates its result.
    pub id: String,
    pub event: &'a ListPosition,
    /// The value of its checkbox and its name for screen readers, if it can be ticked.
    pub tick: Option<(String, String)>,
    pub href: String,
    /// Shown under the pointer.
    pub tooltip: String,
    pub is_open: bool,
    pub name: String,
    pub facts: &'a [String],
    /// The subscription, if the list has several.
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
    /// The words that everybody gets. Success has none.
    pub words: Option<Markup>,
    /// The CSS class of these words.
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

    /// The worst state of an event's deliveries, and why.
    fn of_event(event: &EventRow, push: &PushState) -> Self {
        let name = push.subscription_label().unwrap_or_default();
        let response = short_response(push.last_status, push.last_outcome, push.last_error_kind);

        if push.failed > 0 || (push.pending > 0 && response.is_some()) {
            let state = if push.failed > 0 {
                StateWord::GivenUp
            } else {
                StateWord::Retrying
            };
            let cause = response.unwrap_or_else(|| state.to_string());
            return Self::in_words(Tone::Bad, state.label(), format!("{name} · {cause}"));
        }
        if push.pending > 0 {
            let state = StateWord::Waiting;
            return Self::in_words(Tone::Busy, state.label(), format!("{name} · {state}"));
        }
        if push.is_cancelled() {
            return Self::in_words(Tone::Idle, "Not sent", format!("{name} · cancelled"));
        }

        let is_new = event.received_at > OffsetDateTime::now_utc() - FAN_OUT_TIME;
        match (push.delivered, push.replaced_by) {
            (2.., _) => {
                let state = format!("Delivered to {} subscriptions", push.delivered);
                Self::quiet(("check", "fine"), state)
            }
            (1, _) => Self::quiet(("check", "fine"), "Delivered"),
            (_, Some(sequence)) => {
                let words = format!("replaced by {}/{sequence}", event.source);
                Self::in_words(Tone::Idle, "Not sent", words)
            }
            _ if push.cancelled > 0 => {
                Self::in_words(Tone::Idle, "Not sent", "skipped by a script".to_owned())
            }
            _ if is_new => Self::quiet(("inbox", "quiet"), "Received"),
            // No subscription has it. A listener may have, but the relay does not record that.
            _ => Self::quiet(("inbox", "quiet"), "Stored for listeners"),
        }
    }
}

impl Row<'_> {
    pub fn render(&self, schemes: &Schemes) -> Markup {
        let result = &self.result;
        let (icon, icon_class) = result.icon;
        let Columns { about, amount } = Columns::of(self.facts);

        html! { li.row.troubled[result.words.is_some()] id=(self.id) {
            @if let Some((value, name)) = &self.tick {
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
                span class={ "result " (result.class) } {
                    @match &result.words {
                        Some(words) => { span.sr { (result.state) ": " } (words) },
                        None => (result.state),
                    }
                }
                (amount)
            }
        } }
    }
}

/// Renders the row of an event. `query` is the list's filter, which the link to the event keeps.
pub fn event_row(
    schemes: &Schemes,
    event: &EventRow,
    push: &PushState,
    titles: &Titles,
    query: &str,
    is_open: bool,
) -> Markup {
    render_event(schemes, event, push, titles, query, Some(is_open))
}

/// Renders the row of an event outside the workspace, where it can't be ticked or open.
pub fn plain_event_row(
    schemes: &Schemes,
    event: &EventRow,
    push: &PushState,
    titles: &Titles,
    query: &str,
) -> Markup {
    render_event(schemes, event, push, titles, query, None)
}

/// `is_open` is None outside the workspace.
fn render_event(
    schemes: &Schemes,
    event: &EventRow,
    push: &PushState,
    titles: &Titles,
    query: &str,
    is_open: Option<bool>,
) -> Markup {
    let EventRow {
        source, sequence, ..
    } = event;
    let label = format!("{source}/{sequence}");
    let title = titles.get(source, *sequence);
    let erased = ["erased".to_owned()];

    let row = Row {
        id: row_id(&event.position()),
        event: &event.position(),
        href: event_path(source, *sequence, query),
        tooltip: format!(
            "{label}, {}, {}",
            event.delivery_id(),
            size(event.body_bytes.unsigned_abs())
        ),
        tick: is_open.is_some().then(|| (label.clone(), label)),
        is_open: is_open == Some(true),
        name: match title {
            Some(title) => title.name.clone(),
            None => event_name(event.event_type.as_deref(), &event.method),
        },
        facts: if event.erased_at.is_some() {
            &erased
        } else {
            facts_of(title)
        },
        recipient: None,
        result: RowResult::of_event(event, push),
    };
    row.render(schemes)
}

/// The id of an event's row. The rows of its deliveries append the subscription's id.
pub fn row_id(event: &ListPosition) -> String {
    format!("event-{}-{}", encode(&event.source), event.sequence)
}

pub fn facts_of(title: Option<&Title>) -> &[String] {
    title.map_or(&[], |title| &title.facts)
}
