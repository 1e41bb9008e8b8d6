//! Confirmations, which the console uses wherever it asks before it acts.
//!
//! A [`link`] leads to a page with one [`Confirmation`]. If JavaScript is on, `confirm.js` shows
//! that page's form in a dialog instead. Opening the page changes nothing, and the form is an
//! ordinary POST.

use super::layout::{csrf, full_page};
use super::wording::to_the_second;
use crate::http::{RequestContext, Response};
use hooks_core::Timestamp;
use maud::{Html, ToHtml, html};
use time::{Duration, OffsetDateTime};

/// A form that asks before an action. It explains the consequence, lists details of what is
/// affected, and has a button that names the action, such as "Delete stripe".
#[derive(Debug, Default)]
pub struct Confirmation {
    /// The heading, such as "Delete the source stripe?".
    pub question: String,
    /// One or two sentences that say what will happen.
    pub consequence: Html,
    /// Why the last submission was rejected, if it was.
    pub error: Html,
    /// Details of what the action affects, each as a label and a value.
    pub facts: Vec<(&'static str, Html)>,
    /// The form's visible and hidden fields, with their hints.
    pub fields: Html,
    /// Where the form is sent.
    pub action: String,
    /// Where "Back" leads on the page. In a dialog, "Back" closes the dialog instead.
    pub back: String,
    /// The text of the button, such as "Delete stripe". None if there is nothing to confirm.
    pub button: Option<String>,
    /// A button for a secondary action. It comes after the main button in the markup, because Enter
    /// presses the first button.
    pub second_button: Html,
    /// Whether the action loses data. If so, the button is red, and "Back" has the initial focus.
    pub loses_data: bool,
}

impl Confirmation {
    pub fn respond(&self, context: &RequestContext) -> Response {
        let main = html! { main.page.narrow id="main" { div.card { (self.form(context)) } } };
        full_page(context, &self.question, main)
    }

    fn form(&self, context: &RequestContext) -> Html {
        let button_class = if self.loses_data { "danger" } else { "primary" };

        html! { form.confirm method="post" action=(self.action) {
            header { h1 id="question" { (self.question) } p { (self.consequence) } }
            (self.error)
            @if !self.facts.is_empty() {
                dl.facts { @for (name, value) in &self.facts { dt { (name) } dd { (value) } } }
            }
            (csrf(&context.caller))
            (self.fields)
            div.buttons {
                a.button.large href=(self.back) data-close autofocus[self.loses_data] { "Back" }
                @if let Some(text) = &self.button { button.large.(button_class) { (text) } }
                (self.second_button)
            }
        } }
    }
}

/// A link to a page with a [`Confirmation`]. `text` gets the "…" that announces a question, and
/// `class` is, for example, `button danger`.
pub fn link(path: &str, text: impl ToHtml, class: &str) -> Html {
    html! { a class=(class) href=(path) data-dialog { (text) "…" } }
}

/// Says how long a secret stays valid if it is rotated now: for a day, or until the overlap of an
/// earlier rotation ends, if that is later.
pub fn overlap_label(earlier_overlap_end: Option<Timestamp>) -> String {
    match earlier_overlap_end {
        Some(end) if end.0 > OffsetDateTime::now_utc() + Duration::DAY => {
            format!("Stays valid until {} UTC", to_the_second(end))
        }
        _ => "Stays valid for 24 hours".to_owned(),
    }
}
