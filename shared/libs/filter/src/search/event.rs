//! The values of an event that a search may look at.

use super::folding::Folding;
use super::words::Words;
use crate::document::Document;
use crate::json::Json;
use hooks_decode::escapes::Escapes;
use std::cell::Cell;

/// An event as a search sees it.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct SearchableEvent<'a> {
    /// The event's ids, such as its own and the provider's.
    pub ids: &'a [&'a str],
    /// The event's content. The caller must have masked the credentials in headers and query.
    #[debug(skip)]
    pub document: &'a Document,
    /// Says whether the body field with this name holds a credential. Such a field and its contents
    /// are skipped. The empty name stands for the whole body.
    #[debug(skip)]
    pub is_credential: &'a dyn Fn(&str) -> bool,
    /// Whether the body has a credential that the reader may not see. It is then searched only
    /// field by field.
    pub has_credential_in_body: bool,
}

impl SearchableEvent<'_> {
    /// Visits the values that a bare value can match as a whole.
    pub fn each_whole_value(&self, visit: &mut dyn FnMut(&str)) {
        let visit = &mut |value: &str| {
            visit(value);
            true
        };
        self.each_value_outside_body(visit);
        self.each_body_value(visit);
    }

    /// Visits the folded words of all texts that a bare value can match. A word may be repeated.
    pub fn each_word(&self, visit: &mut dyn FnMut(&str)) {
        let visit = &mut |text: &str| {
            let folded = Folding::Strict.fold(text);
            Words::of(&folded).for_each(|word| visit(&folded[word]));
            true
        };
        self.each_value_outside_body(visit);
        self.each_body_text(visit);
    }

    /// Visits the ids, the types, and the values of headers and query parameters, until `visit`
    /// returns false.
    pub(super) fn each_value_outside_body(&self, visit: &mut dyn FnMut(&str) -> bool) {
        if self.ids.iter().all(|id| visit(id)) {
            self.document.each_value_outside_body(visit);
        }
    }

    /// Visits the scalars of the body, until `visit` returns false.
    pub(super) fn each_body_value(&self, visit: &mut dyn FnMut(&str) -> bool) {
        if !(self.is_credential)("")
            && let Some(body) = self.document.body()
        {
            body.each_scalar(self.is_credential, visit);
        }
    }

    /// Visits the texts of the body in which words count, until `visit` returns false: its scalars,
    /// and those of JSON inside its strings. A body without fields, such as XML, is one text.
    pub(super) fn each_body_text(&self, visit: &mut dyn FnMut(&str) -> bool) {
        if (self.is_credential)("") {
            return;
        }

        if self.document.body().is_some() {
            self.each_body_value(&mut |value| match inner_json(value) {
                Some(json) => self.each_inner_text(value, &json, visit),
                None => visit(value),
            });
        } else if !self.has_credential_in_body {
            self.each_text_of_unreadable_body(visit);
        }
    }

    fn each_text_of_unreadable_body(&self, visit: &mut dyn FnMut(&str) -> bool) {
        if let Some(values) = self.document.readable_form_values() {
            values.iter().all(|value| visit(value));
        } else if let Some(body) = self.document.body_text()
            && let Ok(text) = std::str::from_utf8(&body)
        {
            visit(decode_markup(&body).as_deref().unwrap_or(text));
        }
    }

    /// Visits the scalars of the JSON in a string, and then the string itself, unless that would
    /// show a credential. Returns false if `visit` has.
    fn each_inner_text(
        &self,
        text: &str,
        json: &Json,
        visit: &mut dyn FnMut(&str) -> bool,
    ) -> bool {
        let has_credential = Cell::new(false);
        let is_credential = |name: &str| {
            let is_credential = (self.is_credential)(name);
            has_credential.update(|has| has || is_credential);
            is_credential
        };
        json.root().each_scalar(&is_credential, visit) && (has_credential.get() || visit(text))
    }
}

/// The text of a body in XML or HTML, with its entities decoded. `None` for another body, or if it
/// has no entities.
pub(super) fn decode_markup(body: &[u8]) -> Option<String> {
    if !body.trim_ascii_start().starts_with(b"<") {
        return None;
    }
    Escapes::Html.decode(std::str::from_utf8(body).ok()?)
}

/// The JSON that a string holds.
fn inner_json(value: &str) -> Option<Json> {
    if !value.starts_with(['{', '[']) {
        return None;
    }
    Json::parse(value.to_owned().into()).ok()
}
