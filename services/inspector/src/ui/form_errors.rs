//! The errors and the input of a form that was rejected.
//!
//! When a field is rendered, it takes its own errors, and shows what was entered into it. The
//! remaining errors are shown above the form, so that no error is lost.

use super::layout::{error_note, sentence};
use super::wording::prose;
use crate::http::error::Error;
use crate::http::form_seal::FormSeal;
use crate::http::{Pairs, RequestContext, Response};
use hooks_core::FieldError;
use maud::{Html, html};
use std::cell::RefCell;

/// A message that starts with one of these verbs forms a sentence with the field's label, as in
/// "Name is required."
const VERBS: [&str; 6] = ["must ", "is ", "cannot ", "contains ", "has ", "applies "];

/// Shows a form again with the error in its input. A server error gets the usual error page
/// instead.
pub fn form_again(error: Error, page: impl FnOnce(&Error) -> Response) -> Result<Response, Error> {
    if !error.is_client_error() {
        return Err(error);
    }
    Ok(page(&error).with_status(error.status()))
}

/// The errors of one form, and what was entered into it. The default has neither.
#[derive(Default, derive_more::Debug)]
pub struct FormErrors {
    /// The error as a whole, which is shown if no field takes a part of it.
    note: Option<Html>,
    /// The errors that no field has taken yet.
    remaining: RefCell<Vec<FieldError>>,
    /// The labels of the fields that have taken an error.
    labels: RefCell<Vec<String>>,
    /// The fields that were sent. They take the place of the values that a form starts with.
    #[debug(skip)]
    sent: Pairs,
    seal: FormSeal,
}

impl FormErrors {
    /// Splits the error of a request by field. If there is one, the fields show the request's form.
    pub fn new(context: &RequestContext, error: Option<&Error>) -> Self {
        let sent = error.and_then(|_| context.form().ok());
        Self {
            sent: sent.unwrap_or_default(),
            seal: context.form_seal(),
            ..Self::without_input(error)
        }
    }

    /// Like [`Self::new`], for a form whose input is not in the request's body.
    pub fn without_input(error: Option<&Error>) -> Self {
        Self {
            note: error.map(error_note),
            remaining: RefCell::new(error.map(Error::by_field).unwrap_or_default()),
            ..Self::default()
        }
    }

    /// Makes the fields show this input, even without an error, as after a preview or a question.
    pub fn keeping(self, sent: Pairs) -> Self {
        Self { sent, ..self }
    }

    /// The text that was sent for a field, even if it is empty.
    pub fn sent(&self, name: &str) -> Option<&str> {
        self.sent.raw(name)
    }

    /// The values that were sent for a group of checkboxes. None if the group was not sent.
    pub fn chosen<'a>(&'a self, name: &'a str) -> Option<Vec<&'a str>> {
        self.sent.raw(name)?;
        Some(self.sent.all(name).collect())
    }

    /// Whether a checkbox or a radio button was chosen. `at_first` applies if it was not sent.
    pub fn is_chosen(&self, name: &str, value: &str, at_first: bool) -> bool {
        self.chosen(name)
            .map_or(at_first, |chosen| chosen.contains(&value))
    }

    /// Renders a hidden field that keeps the `typed` text of a field which shows only `masked`.
    /// None if the text can't be kept.
    pub fn keep(&self, name: &str, masked: &str, typed: &str) -> Option<Html> {
        let (name, value) = self.seal.keep(name, masked, typed)?;
        Some(html! { input type="hidden" name=(name) value=(value); })
    }

    /// Replaces `in_api` with `in_form` at the start of each error's field path, for a form whose
    /// field names differ from the API's.
    pub fn rename(mut self, in_api: &str, in_form: &str) -> Self {
        for error in self.remaining.get_mut() {
            if let Some(rest) = error.field.strip_prefix(in_api) {
                error.field = format!("{in_form}{rest}");
            }
        }
        self
    }

    /// Whether an error remains for this field, or for a part of its value.
    pub fn has(&self, name: &str) -> bool {
        let remaining = self.remaining.borrow();
        remaining.iter().any(|error| within(error, name).is_some())
    }

    /// Whether any error remains that no field has taken.
    pub fn has_any(&self) -> bool {
        !self.remaining.borrow().is_empty()
    }

    /// Takes the errors of a field, and returns them as an element with the id [`error_id`].
    pub fn take(&self, name: &str, label: &str) -> Option<Html> {
        let mut messages = Vec::new();
        for error in self.remaining.take() {
            match within(&error, name) {
                Some(field_error) => messages.push(field_error.to_string()),
                None => self.remaining.borrow_mut().push(error),
            }
        }
        if messages.is_empty() {
            return None;
        }

        // A remark such as "(optional)" does not belong in a sentence.
        let label = label.split(" (").next().unwrap_or(label);
        self.labels.borrow_mut().push(label.to_owned());

        Some(html! { p.field-error id=(error_id(name)) role="alert" {
            @for (index, message) in messages.iter().enumerate() {
                @if index > 0 { br; }
                (with_label(label, message))
            }
        } })
    }

    /// Puts the errors that no field has taken above the form, and lists the invalid fields.
    pub fn render_above(&self, form: Html) -> Html {
        let Some(note) = &self.note else {
            return form;
        };

        let labels = self.labels.take();
        if labels.is_empty() {
            return html! { (note) (form) };
        }

        html! {
            @for error in self.remaining.take() {
                p.note.bad role="alert" { (sentence(&error.to_string())) }
            }
            @if labels.len() > 1 { p.note.bad { "Check these fields: " (labels.join(", ")) "." } }
            (form)
        }
    }
}

/// The id of the element that shows the errors of a field.
pub fn error_id(name: &str) -> String {
    format!("error-{name}")
}

/// The error with a path relative to the field `name`. None if it belongs to another field.
fn within(error: &FieldError, name: &str) -> Option<FieldError> {
    let rest = error.field.strip_prefix(name)?;
    if rest.is_empty() || rest.starts_with('[') {
        return Some(FieldError::new("", &error.message));
    }

    let member = rest.strip_prefix('.')?;
    Some(FieldError::new(member, &error.message))
}

/// The message as a sentence that starts with the label.
fn with_label(label: &str, message: &str) -> Html {
    let continues_label = VERBS.iter().any(|verb| message.starts_with(verb));
    html! {
        (label)
        @if continues_label { " " } @else { ": " }
        (prose(message))
        @if !message.ends_with(['.', '?']) { "." }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::fields::Field;

    #[test]
    fn error_without_a_field_stands_above_the_form() {
        let error = Error::Invalid(vec![
            FieldError::new("rate", "must be a number"),
            FieldError::new("rate_limit", "is unknown"),
        ]);
        let errors = FormErrors::without_input(Some(&error));

        let field = Field::new("rate", "Rate (per second)").input(&errors);
        let html = field.clone().into_string();
        assert!(html.contains("Rate must be a number."));
        assert!(!html.contains("is unknown"));

        let page = errors.render_above(field).into_string();
        assert_eq!(page.matches("must be a number").count(), 1);
        assert!(page.contains("is unknown"), "{page}");
    }
}
