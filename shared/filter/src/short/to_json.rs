//! Translates the short form into a filter in JSON.

use super::{Operator, Search, Term, Test, Value};
use crate::error::FilterErrors;
use serde_json::value::RawValue;
use std::fmt;

impl Search {
    /// The same conditions in JSON. Conditions on members of one object are joined, so that they apply to the same
    /// element if the event has a list.
    ///
    /// # Errors
    /// When there is no term, a term has no operator, or the terms require two different types.
    pub fn to_json(&self) -> Result<String, FilterErrors> {
        let mut filter = Tree::Branch(Vec::new());
        let mut others = Vec::new();
        let is_type = |term: &&Term| matches!(term, Term::Field { path, test: Test::Compare(Operator::Equal, _), .. } if path == &["type"]);
        let mut types: Vec<&Term> = self.0.iter().filter(is_type).collect();
        types.dedup();
        if types.len() > 1 {
            return Err(FilterErrors::single(
                "where",
                "an event has one type; for one of several, write type=a,b",
            ));
        }
        for term in &self.0 {
            let Term::Field { path, test, .. } = term else {
                let Term::Word(word) = term else { continue };
                let problem =
                    format!("`{word}` has no operator; write conditions such as type=push");
                return Err(FilterErrors::single("where", problem));
            };
            let (operator, operand) = test.to_json(path[0] == "body");
            let path: Vec<&str> = path.iter().map(String::as_str).chain(operator).collect();
            if !filter.insert(&path, &operand) {
                others.push(Tree::new(&path, &operand).to_string());
            }
        }
        if !others.is_empty() {
            filter.insert(&["$and"], &format!("[{}]", others.join(",")));
        }
        match self.0.is_empty() {
            true => Err(FilterErrors::single(
                "where",
                "is empty; expected a condition such as type=push",
            )),
            false => Ok(filter.to_string()),
        }
    }
}

impl Test {
    /// The operator, unless it is a literal, and the operand.
    fn to_json(&self, may_be_number: bool) -> (Option<&'static str>, String) {
        let (operator, value) = match self {
            Self::Exists(exists) => return (Some("$exist"), exists.to_string()),
            Self::Compare(operator, value) => (operator, value),
            Self::OneOf { is_negated, tests } => {
                let alternative = |(operator, value): &(Operator, Value)| {
                    let (operator, operand) =
                        Self::Compare(*operator, value.clone()).to_json(may_be_number);
                    Tree::new(operator.as_slice(), &operand).to_string()
                };
                let all = format!(
                    "[{}]",
                    tests.iter().map(alternative).collect::<Vec<_>>().join(",")
                );
                return match tests.as_slice() {
                    _ if *is_negated => (Some("$not"), format!("{{\"$or\":{all}}}")),
                    [(operator, value)] => {
                        Self::Compare(*operator, value.clone()).to_json(may_be_number)
                    }
                    _ => (Some("$or"), all),
                };
            }
        };
        let text = serde_json::Value::from(value.text.as_str()).to_string();
        // The unquoted value as JSON, if it can be something other than a string.
        let other = serde_json::from_str::<&RawValue>(&value.text)
            .ok()
            .map(RawValue::get);
        let other = other
            .filter(|json| may_be_number && !value.quoted && !json.starts_with(['{', '[', '"']));
        let number =
            || other.filter(|json| json.starts_with(|c: char| c == '-' || c.is_ascii_digit()));
        let ordered = || number().map_or(text.clone(), str::to_owned);
        match (operator, other) {
            (Operator::Equal, Some(other)) => (Some("$in"), format!("[{other},{text}]")),
            (Operator::NotEqual, Some(other)) => (Some("$nin"), format!("[{other},{text}]")),
            (Operator::Equal, None) => (None, text),
            (Operator::NotEqual, None) => (Some("$neq"), text),
            (Operator::Greater, _) => (Some("$gt"), ordered()),
            (Operator::GreaterOrEqual, _) => (Some("$gte"), ordered()),
            (Operator::Less, _) => (Some("$lt"), ordered()),
            (Operator::LessOrEqual, _) => (Some("$lte"), ordered()),
            (Operator::StartsWith, _) => (Some("$startsWith"), text),
            (Operator::EndsWith, _) => (Some("$endsWith"), text),
            (Operator::Contains, _) => (Some("$in"), text),
        }
    }
}

/// A filter under construction.
enum Tree {
    /// JSON.
    Leaf(String),
    Branch(Vec<(String, Tree)>),
}

impl Tree {
    fn new(path: &[&str], leaf: &str) -> Self {
        match path {
            [] => Self::Leaf(leaf.to_owned()),
            [name, rest @ ..] => Self::Branch(vec![((*name).to_owned(), Self::new(rest, leaf))]),
        }
    }

    /// False if there is another condition in this place.
    fn insert(&mut self, path: &[&str], leaf: &str) -> bool {
        let (Self::Branch(members), [name, rest @ ..]) = (self, path) else {
            return false;
        };
        match members.iter_mut().find(|(given, _)| given == name) {
            Some((_, tree)) => tree.insert(rest, leaf),
            None => {
                members.push(((*name).to_owned(), Self::new(rest, leaf)));
                true
            }
        }
    }
}

impl fmt::Display for Tree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Branch(members) = self else {
            let Self::Leaf(json) = self else {
                return Ok(());
            };
            return f.write_str(json);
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
