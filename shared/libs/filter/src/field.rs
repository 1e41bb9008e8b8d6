//! Reads one field of an event.

use crate::document::{Document, Value};
use crate::json::Node;
use crate::scalar::Scalar;
use crate::short::{FieldTest, ShortForm, Term};
use std::borrow::Cow;

/// A field of an event, named as in the short form of filters, such as `data.object.id` or
/// `headers.x-tenant`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field(Vec<String>);

impl Field {
    /// Parses the name of one field. Returns None for any other text.
    pub fn parse(text: &str) -> Option<Self> {
        // Reuse the parser of the short form: `name?` is the simplest condition that names a field.
        let ShortForm(terms) = ShortForm::parse(&format!("{text}?")).ok()?;

        match terms.as_slice() {
            [
                Term::Field {
                    name,
                    path,
                    test: FieldTest::Exists(true),
                },
            ] if name == text => Some(Self(path.clone())),
            _ => None,
        }
    }

    /// The shortest name for the body field at this path, such as `data."first name"` for
    /// `["data", "first name"]`. None if the short form cannot name the field.
    pub fn name_in_body(members: &[&str]) -> Option<String> {
        let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
        let mut whole_name = "body".to_owned();
        for member in members {
            let quote = if member.chars().all(is_plain) {
                ""
            } else {
                "\""
            };
            whole_name += &format!(".{quote}{member}{quote}");
        }

        // Without `body.`, some names mean something else, such as `type`.
        let short_name = whole_name.strip_prefix("body.").unwrap_or(&whole_name);
        let means_it = |name: &&str| {
            let field = Self::parse(name);
            field.is_some_and(|Self(path)| path[0] == "body" && path[1..] == *members)
        };
        let name = [short_name, &whole_name].into_iter().find(means_it)?;
        (!name.contains(char::is_control)).then(|| name.to_owned())
    }

    /// The members that lead to the value, such as `["body", "data", "id"]`.
    pub fn path(&self) -> &[String] {
        &self.0
    }

    /// The field's values that are strings or numbers. Numbers keep their original digits.
    ///
    /// If the path leads through a list, returns the values of all its elements.
    pub fn values<'a>(
        &self,
        document: &'a Document,
    ) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        self.nodes(document)
            .filter(|node| matches!(node.scalar(), Some(Scalar::String(_) | Scalar::Number(_))))
            .filter_map(Node::text)
    }

    /// The same as [`Self::values`], and also `true` and `false`.
    pub fn values_with_booleans<'a>(
        &self,
        document: &'a Document,
    ) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        self.nodes(document)
            .filter(|node| !matches!(node.scalar(), None | Some(Scalar::Null)))
            .filter_map(Node::text)
    }

    fn nodes<'a>(&self, document: &'a Document) -> impl Iterator<Item = Node<'a>> + use<'a> {
        let mut values = vec![document.root()];
        for name in &self.0 {
            values = values
                .into_iter()
                .flat_map(Value::with_elements)
                .filter_map(|value| value.member(name))
                .collect();
        }

        values
            .into_iter()
            .flat_map(Value::with_elements)
            .filter_map(|value| match value {
                Value::Json(node) => Some(node),
                Value::Event(_) => None,
            })
    }
}
