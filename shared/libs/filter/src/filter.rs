//! A filter for events: parsing it, applying it, and explaining why it excludes an event.

use crate::body::UnreadableBody;
use crate::compile::{Subject, compile};
use crate::condition::{Condition, Truth};
use crate::document::{Document, Value};
use crate::error::FilterErrors;
use crate::json::{Json, Node};
use crate::shadow::shadowed_field;
use crate::short::{ShortForm, Translation};
use crate::types;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

/// A compiled set of conditions on an event. Two filters are equal if they have the same JSON,
/// ignoring white space.
#[derive(Debug, Clone, derive_more::Display)]
#[display("{text}")]
pub struct Filter {
    text: String,
    /// The text in the short form, such as `type=push`, if the filter was written that way. It is
    /// kept so that hints can suggest changes to it.
    short_form: Option<Box<str>>,
    subject: Subject,
    condition: Condition,
}

impl Filter {
    /// Parses a filter for events from JSON.
    ///
    /// # Errors
    /// Every invalid part, with its path. A filter has at most 8 KiB, 16 levels and 64 conditions.
    pub fn parse(json: &str) -> Result<Self, FilterErrors> {
        Self::compile(json, Subject::Event)
    }

    /// Parses a filter for events from JSON or from the short form, such as `type=push`.
    ///
    /// # Errors
    /// As [`Self::parse`]. For the short form, only the first syntax error.
    pub fn read(text: &str) -> Result<Self, FilterErrors> {
        Self::translate(text, Translation::Current)
    }

    /// The filter that a text meant before 2.2.0, if it now means another one or is invalid.
    pub fn earlier_meaning(text: &str) -> Option<Self> {
        let earlier = Self::translate(text, Translation::Before2_2).ok()?;
        let is_same = Self::read(text).is_ok_and(|current| current == earlier);
        (!is_same).then_some(earlier)
    }

    fn translate(text: &str, translation: Translation) -> Result<Self, FilterErrors> {
        if text.trim_start().starts_with('{') {
            return Self::parse(text);
        }

        let search = ShortForm::parse(text)
            .map_err(|error| FilterErrors::single("where", error.to_string()))?;
        let mut filter = Self::parse(&search.translate(translation)?)?;
        filter.short_form = Some(text.into());
        Ok(filter)
    }

    /// A filter that also matches all events on which this one can't decide, and some others without
    /// a readable body. None if that would exceed the limits.
    pub fn or_unreadable(&self) -> Option<Self> {
        let unreadable = if self.needs_body() {
            r#"{"body":{"$exist":false}}"#
        } else if self.needs_type() {
            r#"{"type":{"$exist":false},"body":{"$exist":false}}"#
        } else {
            return Some(self.clone());
        };
        Self::parse(&format!(r#"{{"$or":[{self},{unreadable}]}}"#)).ok()
    }

    /// Parses a filter for [`Document::json`]. It may use any names and need not be an object.
    ///
    /// # Errors
    /// As [`Self::parse`], except that every member name is allowed.
    pub fn for_json(json: &str) -> Result<Self, FilterErrors> {
        Self::compile(json, Subject::Any)
    }

    fn compile(text: &str, subject: Subject) -> Result<Self, FilterErrors> {
        let (json, condition) = compile(text, subject)?;
        Ok(Self {
            text: json.root().to_string(),
            short_form: None,
            subject,
            condition,
        })
    }

    /// Whether the document is known to meet all conditions.
    pub fn matches(&self, document: &Document) -> bool {
        self.decide(document).is_match()
    }

    /// Applies the filter. It does not guess if the result depends on an unreadable body.
    pub fn decide(&self, document: &Document) -> Decision {
        let is_match = document.any(self.needs_body(), |value| self.condition.matches(value));

        // The body has been parsed if a condition on it counted. A missing type needs a look at the
        // body too.
        if self.needs_type() {
            document.has_unknown_type();
        }
        let Some(reason) = document.unreadable() else {
            return if is_match {
                Decision::Match
            } else {
                Decision::Excluded
            };
        };

        let reaches = |truth| document.any(false, |event| self.condition.truth(event) >= truth);
        if reaches(Truth::Yes) {
            Decision::Match
        } else if reaches(Truth::Unknown) {
            Decision::Unreadable(reason)
        } else {
            Decision::Excluded
        }
    }

    /// Whether the filter looks at the body of an event.
    pub fn needs_body(&self) -> bool {
        self.condition.needs("body")
    }

    /// Whether the filter looks at the type of an event.
    pub fn needs_type(&self) -> bool {
        self.condition.needs("type")
    }

    /// Why [`Self::decide`] leaves the document out: the first condition that excludes it, or its
    /// unreadable body. None if the filter matches.
    pub fn explain(&self, document: &Document) -> Option<Exclusion> {
        let decision = self.decide(document);
        if decision.is_match() {
            return None;
        }

        let json = Json::parse(self.text.clone().into()).ok()?;
        if let Decision::Unreadable(reason) = decision {
            return Some(Exclusion {
                unreadable: Some(reason),
                ..Exclusion::new("", json.root())
            });
        }

        let mut exclusion = find_exclusion(json.root(), self.subject, document.root(), "");
        exclusion.shadowed_field = shadowed_field(&exclusion.path, document);
        Some(exclusion)
    }

    /// The event types that the filter asks for, but that are not among `types`. A type prefix is
    /// returned with a trailing `*`, as in `invoice.*`.
    pub fn types_outside(&self, types: &[String]) -> Vec<String> {
        let mut wanted = types::wanted(&self.condition);
        wanted.retain(|wanted| !types.iter().any(|known| wanted.matches(known)));
        wanted.iter().map(ToString::to_string).collect()
    }

    pub(crate) fn condition(&self) -> &Condition {
        &self.condition
    }

    /// The short form from which the filter was read, or else its JSON.
    pub fn as_written(&self) -> &str {
        self.short_form.as_deref().unwrap_or(&self.text)
    }

    /// The filter as compact JSON.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

/// What a filter makes of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// The event meets all conditions, whatever an unreadable body may hide.
    Match,
    /// The event fails a condition, whatever an unreadable body may hide.
    Excluded,
    /// The result depends on the body, which cannot be read.
    Unreadable(UnreadableBody),
}

impl Decision {
    /// Whether the event is known to meet all conditions.
    pub fn is_match(self) -> bool {
        self == Self::Match
    }

    /// What this and another decision make of an event that must meet both.
    pub fn and(self, other: impl FnOnce() -> Self) -> Self {
        if self == Self::Excluded {
            return self;
        }
        match other() {
            Self::Match => self,
            other => other,
        }
    }

    /// Whether the result depends on an unreadable body.
    pub fn is_unreadable(self) -> bool {
        matches!(self, Self::Unreadable(_))
    }
}

/// The condition of a filter that excludes a document, such as `body.amount: {"$gte":1000}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exclusion {
    /// The position in the filter, such as `body.amount` or `$and[1].type`. Empty for the filter as
    /// a whole.
    pub path: String,
    /// The condition as JSON.
    pub condition: String,
    /// Whether the document has nothing at `path`.
    pub is_missing: bool,
    /// Why the body cannot be read, if the event might match otherwise.
    pub unreadable: Option<UnreadableBody>,
    /// The body field that the user may have meant instead, such as `body.method` for `method`.
    pub shadowed_field: Option<String>,
}

impl Exclusion {
    fn new(path: &str, condition: Node<'_>) -> Self {
        Self {
            path: path.to_owned(),
            condition: condition.to_string(),
            is_missing: false,
            unreadable: None,
            shadowed_field: None,
        }
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reason) = self.unreadable {
            return write!(f, "the body cannot be read: {reason}");
        }

        write!(f, "{}: {}", self.path, self.condition)?;
        if let Some(field) = &self.shadowed_field {
            write!(f, " (for the field in the body, write {field})")?;
        } else if self.is_missing {
            write!(f, " (the field is missing)")?;
        }
        Ok(())
    }
}

/// Finds the innermost condition that excludes the value. It doesn't descend into arrays, because
/// several conditions may have to match the same element, so no single condition is to blame.
fn find_exclusion(filter: Node<'_>, subject: Subject, value: Value<'_>, path: &str) -> Exclusion {
    if !value.is_object() {
        return Exclusion::new(path, filter);
    }

    for (name, part) in filter.members() {
        let name = String::from_utf8_lossy(&name);
        let member_filter = format!("{{{}:{part}}}", serde_json::Value::from(&*name));
        if !excludes(&member_filter, subject, value) {
            continue;
        }

        let path = if path.is_empty() {
            name.to_string()
        } else {
            format!("{path}.{name}")
        };

        if name == "$and" {
            for (number, branch) in part.elements().enumerate() {
                if excludes(&branch.to_string(), subject, value) {
                    return find_exclusion(branch, subject, value, &format!("{path}[{number}]"));
                }
            }
        }

        if name.starts_with('$') {
            return Exclusion::new(&path, part);
        }

        return match value.member(&name) {
            Some(inner) => find_exclusion(part, subject.for_member(&name), inner, &path),
            None => Exclusion {
                is_missing: true,
                ..Exclusion::new(&path, part)
            },
        };
    }

    Exclusion::new(path, filter)
}

/// Whether a part of a filter, compiled by itself, excludes the value.
fn excludes(filter: &str, subject: Subject, value: Value<'_>) -> bool {
    !compile(filter, subject).is_ok_and(|(_, condition)| condition.truth(value) != Truth::No)
}

impl FromStr for Filter {
    type Err = FilterErrors;

    fn from_str(text: &str) -> Result<Self, FilterErrors> {
        Self::read(text)
    }
}

/// Reads a setting: an object, or a string with JSON or the short form.
impl TryFrom<&serde_json::Value> for Filter {
    type Error = FilterErrors;

    fn try_from(value: &serde_json::Value) -> Result<Self, FilterErrors> {
        match value {
            serde_json::Value::String(text) => Self::read(text),
            value => Self::parse(&value.to_string()),
        }
    }
}

impl PartialEq for Filter {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.subject == other.subject
    }
}

impl Eq for Filter {}

impl Hash for Filter {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}
