//! The columns that a report takes from the bodies of events.

use crate::event_log::schemes::Schemes;
use crate::event_log::store::events::SearchHit;
use crate::http::error::Error;
use hooks_core::event::decode_headers;
use hooks_filter::{Document, Field};
use hooks_inspector_api::report::MAX_FIELDS;
use hooks_inspector_api::shell::printable;
use hooks_verify::CredentialFields;
use hooks_verify::mask::MASK;
use std::collections::BTreeMap;

/// The longest value. It keeps a page small, and is far below what a cell of a spreadsheet takes.
const MAX_VALUE_CHARS: usize = 1_000;

/// Fields of the body, each with the name by which it was requested.
#[derive(Debug, Clone, Default)]
pub struct BodyFields(Vec<(String, Field)>);

impl BodyFields {
    pub fn parse(names: &[String]) -> Result<Self, Error> {
        let invalid = |message: String| Error::invalid_field("fields", message);
        if names.len() > MAX_FIELDS {
            return Err(invalid(format!("at most {MAX_FIELDS}")));
        }

        let fields = names.iter().map(|name| {
            let shown = printable(&format!("{name:.100}"));
            match Field::parse(name) {
                Some(field) if field.path()[0] == "body" => Ok((name.clone(), field)),
                Some(_) => Err(invalid(format!(
                    "`{shown}` is not in the body; for a field with that name, write `body.{shown}`"
                ))),
                None => Err(invalid(format!(
                    "`{shown}` is not the name of a field, such as `data.object.customer`"
                ))),
            }
        });
        Ok(Self(fields.collect::<Result<_, _>>()?))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The fields that an event has.
    pub fn read(&self, schemes: &Schemes, hit: &SearchHit) -> BTreeMap<String, String> {
        let headers = decode_headers(&hit.headers);
        let document = Document::event(&hit.filter_input(&headers));
        let credentials = schemes.locations(&hit.row.source).credential_fields();

        let values = self.0.iter().filter_map(|(name, field)| {
            let text = joined_values(field, &document)?;
            if is_credential(field, &text, &credentials) {
                return Some((name.clone(), MASK.to_owned()));
            }
            Some((name.clone(), shortened(text)))
        });
        values.collect()
    }
}

/// The field's values as one text, which ends soon after the limit. None if it has none.
fn joined_values(field: &Field, document: &Document) -> Option<String> {
    let mut values = field.values_with_booleans(document);
    let mut text = values.next()?.into_owned();
    for value in values {
        if text.len() > char::MAX_LEN_UTF8 * MAX_VALUE_CHARS {
            break;
        }
        text += ", ";
        text += &value;
    }
    Some(text)
}

/// Whether the field is a credential, or is a string with JSON that may have one.
fn is_credential(field: &Field, text: &str, credentials: &CredentialFields) -> bool {
    let names = field.path()[1..].iter().map(String::as_str);
    let is_json = text.trim_start().starts_with(['{', '[']);
    let inner_names = text.split('"').filter(|_| is_json);

    // The empty name stands for the whole body.
    credentials.contains("")
        || names
            .chain(inner_names)
            .any(|name| credentials.forbids_quoting(name))
}

fn shortened(text: String) -> String {
    match text.char_indices().nth(MAX_VALUE_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
