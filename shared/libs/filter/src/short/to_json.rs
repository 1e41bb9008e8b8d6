//! Translates the short form into a filter in JSON.

use super::{FieldTest, Operator, ShortForm, Term, TermValue};
use crate::compile::MAX_BYTES;
use crate::error::FilterErrors;
use crate::number::Number;
use serde_json::value::RawValue;
use std::fmt;

/// The rules by which the short form becomes JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Translation {
    /// `a!=x` matches exactly where `a=x` doesn't, and `!a.b?` where `a.b?` doesn't.
    Current,
    /// `a!=x` needs a field `a`, and `!a.b?` an object `a`.
    RequiringFields,
    /// What a filter that was stored before 2.2.0 means. It requires fields too, only `=` and `!=`
    /// take lists, and only a valid JSON number is a number.
    Before2_2,
}

impl ShortForm {
    /// The same conditions in JSON. Conditions on members of one object are merged into one JSON
    /// object, so that if the event has a list there, a single element must meet them all.
    ///
    /// # Errors
    /// When there is no term, a term has no operator or an ambiguous number, the terms require two
    /// different types, or the result is too long for a filter.
    pub fn to_json(&self) -> Result<String, FilterErrors> {
        self.translate(Translation::Current)
    }

    pub(crate) fn translate(&self, translation: Translation) -> Result<String, FilterErrors> {
        if self.0.is_empty() {
            return Err(FilterErrors::single(
                "where",
                "is empty; expected a condition such as type=push",
            ));
        }

        let mut types: Vec<&Term> = self.0.iter().filter(|term| requires_type(term)).collect();
        types.dedup();
        if types.len() > 1 {
            return Err(FilterErrors::single(
                "where",
                "an event has one type; for one of several, write type=a,b",
            ));
        }

        let mut filter = FilterTree::Branch(Vec::new());
        // Conditions whose path in the tree is already taken. They go into `$and`.
        let mut collisions = Vec::new();
        for term in &self.0 {
            match term {
                Term::Word(word) => {
                    let problem =
                        format!("`{word}` has no operator; write conditions such as type=push");
                    return Err(FilterErrors::single("where", problem));
                }
                Term::Field { name, path, test } => {
                    let test = match translation {
                        Translation::Before2_2 => test.clone(),
                        _ => test.with_lists_and_numbers(name, path)?,
                    };

                    let (path, operand) = match test.opposite(path) {
                        Some(opposite) if translation == Translation::Current => {
                            let (path, operand) = opposite.locate(path);
                            (vec!["$not"], FilterTree::new(&path, &operand).to_string())
                        }
                        _ => test.locate(path),
                    };
                    if !filter.insert(&path, &operand) {
                        collisions.push(FilterTree::new(&path, &operand).to_string());
                    }
                }
            }
        }

        if !collisions.is_empty() {
            filter.insert(&["$and"], &format!("[{}]", collisions.join(",")));
        }

        let json = filter.to_string();
        if json.len() > MAX_BYTES {
            let problem = format!(
                "is too long: written as JSON, it has {} bytes, but the limit is {MAX_BYTES}",
                json.len()
            );
            return Err(FilterErrors::single("where", problem));
        }
        Ok(json)
    }
}

/// Whether the term is `type=` with a single value.
fn requires_type(term: &Term) -> bool {
    let Term::Field { path, test, .. } = term else {
        return false;
    };
    path == &["type"] && matches!(test, FieldTest::Compare(Operator::Equal, _))
}

/// The kind of value that a field can have. Fields outside the body are always text.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldType {
    Text,
    AnyJson,
}

impl FieldType {
    fn at(path: &[String]) -> Self {
        if path[0] == "body" {
            Self::AnyJson
        } else {
            Self::Text
        }
    }
}

/// A test in the syntax of JSON filters, such as `"$gt": 5`.
struct JsonTest {
    /// An operator such as `$gt`. None if the field must equal the operand.
    operator: Option<&'static str>,
    /// The operand as JSON.
    operand: String,
}

impl JsonTest {
    fn new(operator: &'static str, operand: String) -> Self {
        Self {
            operator: Some(operator),
            operand,
        }
    }

    /// The test as a condition of its own, such as `{"$gt": 5}`.
    fn to_condition(&self) -> String {
        FilterTree::new(self.operator.as_slice(), &self.operand).to_string()
    }
}

impl FieldTest {
    /// The test with the list after `^=`, `$=` or `*=` split, and a bound such as `.5` written as in
    /// JSON. Fails for curly quotes, and for a bound that only looks like a number.
    fn with_lists_and_numbers(&self, name: &str, path: &[String]) -> Result<Self, FilterErrors> {
        let Self::Compare(operator, value) = self else {
            return Ok(self.clone());
        };
        let unquoted = |text: &str| TermValue {
            text: text.to_owned(),
            quoted: false,
        };

        if !value.quoted && value.text.starts_with(['“', '„', '‘']) {
            let problem =
                format!("the value of `{name}` has curly quotes; write straight ones: \"");
            return Err(FilterErrors::single("where", problem));
        }
        if operator.orders() && !value.quoted {
            if value.text.contains(',') {
                let problem = format!(
                    "the comma in the bound of `{name}` is ambiguous; write a number like 1000 or \
                     1.5, or use double quotes to compare text"
                );
                return Err(FilterErrors::single("where", problem));
            }
            if is_decorated_number(&value.text) {
                let problem = format!(
                    "the bound of `{name}` would be compared as text; write only a number like 1000, \
                     or use double quotes to compare text"
                );
                return Err(FilterErrors::single("where", problem));
            }
            if let Some(number) = json_number(&value.text) {
                return Ok(Self::Compare(*operator, unquoted(&number)));
            }
        }

        // As after `=`, quotes don't keep a list of types from being split.
        let may_be_list = operator.finds_part() && (!value.quoted || path == ["type"]);
        let parts = value.text.split(',').map(str::trim);
        let parts = parts.filter(|part| may_be_list && !part.is_empty());
        let tests: Vec<_> = parts.map(|part| (*operator, unquoted(part))).collect();
        if tests.is_empty() || !value.text.contains(',') {
            return Ok(self.clone());
        }
        Ok(Self::OneOf {
            is_negated: false,
            tests,
        })
    }

    /// The test that this one negates. None if it is no negation, or is `!body?` or the like, which
    /// lacks no field to go through, and is the way to ask for unreadable bodies.
    pub(crate) fn opposite(&self, path: &[String]) -> Option<Self> {
        match self {
            Self::Exists(false) if path.len() > 1 => Some(Self::Exists(true)),
            Self::Compare(Operator::NotEqual, value) => {
                Some(Self::Compare(Operator::Equal, value.clone()))
            }
            Self::OneOf {
                is_negated: true,
                tests,
            } => Some(Self::OneOf {
                is_negated: false,
                tests: tests.clone(),
            }),
            _ => None,
        }
    }

    /// The test on this field as a path in the filter, and the JSON that stands there.
    fn locate<'p>(&self, field: &'p [String]) -> (Vec<&'p str>, String) {
        let JsonTest { operator, operand } = self.to_json(FieldType::at(field));
        let path = field.iter().map(String::as_str).chain(operator);
        (path.collect(), operand)
    }

    fn to_json(&self, field_type: FieldType) -> JsonTest {
        match self {
            Self::Exists(exists) => JsonTest::new("$exist", exists.to_string()),
            Self::Compare(operator, value) => comparison(*operator, value, field_type),
            Self::OneOf { is_negated, tests } => {
                let test = one_of(tests, field_type);
                if *is_negated {
                    JsonTest::new("$not", test.to_condition())
                } else {
                    test
                }
            }
        }
    }
}

/// Translates a list of alternatives. Its exact values become one `$in`, which counts as a single
/// condition however long it is.
fn one_of(tests: &[(Operator, TermValue)], field_type: FieldType) -> JsonTest {
    if let [(operator, value)] = tests {
        return comparison(*operator, value, field_type);
    }

    let mut values = Vec::new();
    let mut others = Vec::new();
    for (operator, value) in tests {
        if *operator == Operator::Equal {
            values.extend(non_string_literal(value, field_type).map(str::to_owned));
            values.push(serde_json::Value::from(value.text.as_str()).to_string());
        } else {
            others.push(comparison(*operator, value, field_type).to_condition());
        }
    }

    let exact = JsonTest::new("$in", format!("[{}]", values.join(",")));
    if others.is_empty() {
        return exact;
    }
    if !values.is_empty() {
        others.insert(0, exact.to_condition());
    }
    JsonTest::new("$or", format!("[{}]", others.join(",")))
}

/// Translates one comparison. An unquoted `1` equals both the number and the string.
fn comparison(operator: Operator, value: &TermValue, field_type: FieldType) -> JsonTest {
    let text = serde_json::Value::from(value.text.as_str()).to_string();
    let literal = non_string_literal(value, field_type);
    // Outside the body, a number is the bound for a text that holds one.
    let number = non_string_literal(value, FieldType::AnyJson)
        .filter(|json| json.starts_with(|c: char| c == '-' || c.is_ascii_digit()));
    let bound = number.unwrap_or(&text);

    match (operator, literal) {
        (Operator::Equal, Some(literal)) => JsonTest::new("$in", format!("[{literal},{text}]")),
        (Operator::NotEqual, Some(literal)) => JsonTest::new("$nin", format!("[{literal},{text}]")),
        (Operator::Equal, None) => JsonTest {
            operator: None,
            operand: text,
        },
        (Operator::NotEqual, None) => JsonTest::new("$neq", text),
        (Operator::Greater, _) => JsonTest::new("$gt", bound.to_owned()),
        (Operator::GreaterOrEqual, _) => JsonTest::new("$gte", bound.to_owned()),
        (Operator::Less, _) => JsonTest::new("$lt", bound.to_owned()),
        (Operator::LessOrEqual, _) => JsonTest::new("$lte", bound.to_owned()),
        (Operator::StartsWith, _) => JsonTest::new("$startsWith", text),
        (Operator::EndsWith, _) => JsonTest::new("$endsWith", text),
        (Operator::Contains, _) => JsonTest::new("$in", text),
    }
}

/// A decimal number in the syntax of JSON, such as `0.5` for `.5`. None for any other text.
fn json_number(text: &str) -> Option<String> {
    let number = Number::parse(text.as_bytes())?;
    if serde_json::from_str::<&RawValue>(text).is_ok() {
        return Some(text.to_owned());
    }

    match text.parse::<f64>() {
        Ok(float) if text.len() <= f64::DIGITS as usize && float.is_normal() => {
            Some(float.to_string())
        }
        _ => Some(number.to_string()),
    }
}

/// Whether the text is a number with a currency, a unit or separators, such as `$5`, `1k` or `1_000`.
fn is_decorated_number(text: &str) -> bool {
    let plain = text.replace(['$', '€', '£', '¥', '%', '_', '\''], "");
    let plain = plain.trim_end_matches(['k', 'K', 'm', 'M']);
    plain != text && Number::parse(plain.as_bytes()).is_some()
}

/// The value as a JSON number, `true`, `false` or `null`, if it can mean one in this field.
fn non_string_literal(value: &TermValue, field_type: FieldType) -> Option<&str> {
    if value.quoted || field_type == FieldType::Text {
        return None;
    }

    let json = serde_json::from_str::<&RawValue>(&value.text).ok()?.get();
    if json.starts_with(['{', '[', '"']) {
        return None;
    }
    Some(json)
}

/// A filter under construction.
enum FilterTree {
    /// An operand, as JSON.
    Leaf(String),
    /// An object, with its members in the order in which they were added.
    Branch(Vec<(String, FilterTree)>),
}

impl FilterTree {
    fn new(path: &[&str], leaf: &str) -> Self {
        match path {
            [] => Self::Leaf(leaf.to_owned()),
            [name, rest @ ..] => Self::Branch(vec![((*name).to_owned(), Self::new(rest, leaf))]),
        }
    }

    /// Adds a condition. Returns false if there is already another one at this path.
    fn insert(&mut self, path: &[&str], leaf: &str) -> bool {
        let Self::Branch(members) = self else {
            return false;
        };
        let [name, rest @ ..] = path else {
            return false;
        };

        match members.iter_mut().find(|(member, _)| member == name) {
            Some((_, tree)) => tree.insert(rest, leaf),
            None => {
                members.push(((*name).to_owned(), Self::new(rest, leaf)));
                true
            }
        }
    }
}

impl fmt::Display for FilterTree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members = match self {
            Self::Leaf(json) => return f.write_str(json),
            Self::Branch(members) => members,
        };

        f.write_str("{")?;
        for (number, (name, tree)) in members.iter().enumerate() {
            let comma = if number > 0 { "," } else { "" };
            write!(
                f,
                "{comma}{}:{tree}",
                serde_json::Value::from(name.as_str())
            )?;
        }
        f.write_str("}")
    }
}
