//! The form that creates or edits a subscription, with its preview beside it.

mod command;
mod edit;
mod filter_choice;
mod input;
mod options;
mod preview;
mod types;

pub use edit::SettingsForm;
pub use input::FormInput;
pub use preview::FormPreview;

use super::{destination, script_preview};
use crate::console::parts::source_tile::source_tile;
use crate::http::RequestContext;
use crate::push::api::subscriptions::listed_url;
use crate::push::ordering::overtaking_warning;
use crate::ui::fields::{Field, MAX_URL_LENGTH};
use crate::ui::form_errors::FormErrors;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::{csrf, sentence};
use crate::ui::task::preview_button;
use hooks_inspector_api::push::{Subscription, WaitingCount};
use hooks_push_api::SubscriptionState;
use input::PRESET_KEY;
use maud::{Html, html};
use options::AdvancedOptions;
use serde_json::{Map, Value};

/// The name of the checkbox that confirms a change despite its [`overtaking_warning`].
pub const ALLOW_OVERTAKING: &str = "allow_overtaking";
/// The name of the checkbox that confirms a filter which drops waiting events.
const DROP_WAITING: &str = "drop_waiting";

/// The settings that a new subscription shows outside "More options".
const MAIN_SETTINGS: [&str; 4] = ["url", "where", "ordering_key", "format"];

pub struct SubscriptionForm<'a> {
    pub context: &'a RequestContext,
    pub entered: &'a FormInput<'a>,
    pub preview: &'a FormPreview,
    pub errors: &'a FormErrors,
}

impl SubscriptionForm<'_> {
    /// Renders the left column, with `top` before the first field. It never repeats a secret that
    /// was typed.
    pub fn fields(&self, top: Html) -> Html {
        let Self {
            context,
            entered,
            errors,
            ..
        } = *self;
        let options = AdvancedOptions::new(context, entered, self.preview.unsent, errors);
        let filter = entered.filter();
        // If the filter has conditions, show them outside the collapsed "More options".
        let shows_conditions = !filter.conditions.is_empty();

        let action = match entered.subscription {
            Some(subscription) => format!("/subscriptions/{}/change", subscription.id),
            None => "/subscriptions".to_owned(),
        };
        // With `autocomplete` on, the browser's Back button would restore checkboxes by position,
        // and could tick the wrong event types if the list has changed.
        let form = html! { form.subscription autocomplete="off" method="post" action=(action) {
            (csrf(&context.caller))
            (top)
            @if let Some(subscription) = entered.subscription { (self.overtaking(subscription)) }
            (self.ends())
            (options.format_field())
            (types::field(&filter, self.preview.dry_run.as_ref(), errors))
            @if shows_conditions { (options.conditions_field()) }

            div.options.card {
                (options.stored_events_offer())
                (self.order_switch())
                @match entered.subscription {
                    Some(_) => (options.render(!shows_conditions)),
                    None => details.fold open[self.has_options()] {
                        summary {
                            b { "More options" } " "
                            span.quiet.cut { "Name, conditions, past events, authentication, transformation" }
                            (styled_icon("right", "small turn end"))
                        }
                        (options.render(!shows_conditions))
                    },
                }
            }
            (self.buttons())
        } };

        errors.render_above(form)
    }

    /// Renders the right column: the preview, and the `hooksctl` command that makes these
    /// `changes`.
    pub fn effect(&self, changes: Option<Map<String, Value>>) -> Html {
        html! { div.stays id="preview" {
            (self.preview.render(self.context, self.entered))
            @if let Some(changes) = changes { (command::show(self.entered, changes)) }
        } }
    }

    /// Warns if the change would let new events overtake the backlog, and asks for confirmation.
    fn overtaking(&self, subscription: &Subscription) -> Html {
        let warning = overtaking_warning(subscription, &self.entered.settings());

        html! { @if let Some(warning) = warning { div {
            p.note.wait role="alert" { strong { "Not saved yet. " } (sentence(&warning)) }
            (Field::new(ALLOW_OVERTAKING, "Let events overtake")
                .hint("To make this change anyway, select this and save.")
                .checkbox(self.entered.sent.flag(ALLOW_OVERTAKING), self.errors))
        } } }
    }

    /// Says how many waiting events the new filter drops, if any, and asks for confirmation.
    pub fn narrowing(&self, dropped: WaitingCount) -> Html {
        html! { @if !dropped.is_none() { div id="narrowing" {
            p.note.wait role="alert" {
                strong { "Not saved yet. " } "The new filter drops " (dropped) " from the backlog."
            }
            (Field::new(DROP_WAITING, "Drop them")
                .hint("To never send them, select this and save. To send them, let the backlog \
                       empty before you change the filter.")
                .value(&filter_identity(self.entered))
                .checkbox(false, self.errors))
        } } }
    }

    /// The fields for the two ends of the subscription, which are its source and its URL.
    fn ends(&self) -> Html {
        let entered = self.entered;
        let typed_url = destination::without_user(entered.sent.get("url").unwrap_or_default());
        let url_field = |label| {
            Field::new("url", label)
                .input_mode("url")
                .value(&typed_url)
                .masking(destination::mask_user)
                .max_length(MAX_URL_LENGTH)
        };

        // The stored URL is not filled in, because its query may contain a credential.
        if let Some(subscription) = entered.subscription {
            return url_field("New URL")
                .hint(&format!("Events now go to `{}`.", listed_url(subscription)))
                .placeholder("Leave empty to keep the current one")
                .input(self.errors);
        }

        let state = &self.context.state;
        let sources = state.source_names();
        let names: Vec<(&str, &str)> = sources.iter().map(|name| (&**name, &**name)).collect();

        html! { div.ends {
            div.from {
                (Field::new("source", "From").value(entered.source).select(&names, self.errors))
                span id="source-tile" data-of-source { (source_tile(&state.schemes, entered.source)) }
            }
            (icon("arrow"))
            (url_field("To this URL")
                .placeholder("https://example.com/webhooks")
                .required()
                .input(self.errors))
        } }
    }

    /// The switch for the ordering key that the provider's preset suggests. Empty if it suggests
    /// none.
    fn order_switch(&self) -> Html {
        let (is_on, _) = self.entered.ordering();

        html! { div id="order-switch" data-of-source { @if let Some(key) = self.entered.preset_key {
            label.option {
                span {
                    b { "In order for each " (key.subject) } " "
                    span.quiet {
                        "The next event of the same " (key.subject)
                        " waits until the one before is delivered."
                    }
                }
                input type="checkbox" role="switch" name=(PRESET_KEY) value="true" checked[is_on];
            }
        } } }
    }

    /// Whether "More options" has input or errors, and so should be open. Call this after rendering
    /// the main fields, because they remove their own errors from `self.errors`.
    fn has_options(&self) -> bool {
        let entered = self.entered;
        let (_, typed_key) = entered.ordering();
        let has_change = match entered.changes() {
            Ok(changes) => changes
                .keys()
                .any(|name| !MAIN_SETTINGS.contains(&name.as_str())),
            Err(_) => false,
        };

        has_change
            || self.errors.has_any()
            || !typed_key.is_empty()
            || entered
                .sent
                .get("start")
                .is_some_and(|start| start != "latest")
    }

    fn buttons(&self) -> Html {
        let Some(subscription) = self.entered.subscription else {
            return html! {
                div.buttons {
                    button.primary.large { "Create subscription" }
                    (preview_button("/subscriptions/new"))
                    (script_preview::button(None))
                    a.button.plain.large href="/subscriptions" { "Back" }
                }
                div id="script-preview" aria-live="polite" {}
            };
        };

        // A subscription that is not active has Resume as its main button.
        let is_active = subscription.state == SubscriptionState::Active;
        html! {
            div.buttons.sticky {
                button.large.primary[is_active] { "Save" }
                (preview_button(&format!("/subscriptions/{}/try", subscription.id)))
                (script_preview::button(Some(subscription)))
            }
            div id="script-preview" aria-live="polite" {}
        }
    }
}

/// Whether the user has agreed to drop the waiting events that the entered filter excludes.
pub fn agrees_to_drop(entered: &FormInput<'_>) -> bool {
    entered.sent.get(DROP_WAITING) == Some(filter_identity(entered).as_str())
}

/// The value of the checkbox [`DROP_WAITING`], so that it doesn't count for another filter.
fn filter_identity(entered: &FormInput<'_>) -> String {
    entered.settings().r#where.unwrap_or_default().to_string()
}
