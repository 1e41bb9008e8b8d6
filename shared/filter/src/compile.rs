//! Reads a filter and reports everything that is wrong with it.

use crate::condition::{Condition, Literal, Member, Test};
use crate::error::{FilterError, FilterErrors};
use crate::json::{Json, Node};
use crate::scalar::Scalar;
use bytes::Bytes;
use std::cmp::Ordering;

/// The longest filter. With the next two limits, it bounds the work for each event (filters.md).
pub const MAX_BYTES: usize = 8 * 1024;
/// Levels of objects and lists.
const MAX_DEPTH: usize = 16;
/// Conditions in the whole filter.
const MAX_CONDITIONS: usize = 64;

/// The members of an event.
const MEMBERS: [&str; 6] = ["type", "body", "headers", "query", "path", "method"];
const OPERATORS: &str =
    "$eq, $neq, $gt, $gte, $lt, $lte, $in, $nin, $startsWith, $endsWith, $exist, $or, $and, $not";

/// What a part of the filter applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// An event, which has only the members in [`MEMBERS`].
    Event,
    /// Headers, whose names are in lower case.
    Headers,
    /// The type, which is a string.
    Type,
    Any,
}

impl Subject {
    pub fn for_member(self, name: &str) -> Self {
        match (self, name) {
            (Self::Event, "headers") => Self::Headers,
            (Self::Event, "type") => Self::Type,
            _ => Self::Any,
        }
    }
}

/// Returns the filter's JSON and its conditions.
pub fn compile(text: &str, subject: Subject) -> Result<(Json, Condition), FilterErrors> {
    if text.len() > MAX_BYTES {
        return Err(FilterErrors::single(
            "where",
            format!("has {} bytes, but the limit is {MAX_BYTES}", text.len()),
        ));
    }
    let json = Json::parse(Bytes::copy_from_slice(text.as_bytes()))
        .map_err(|error| FilterErrors::single("where", format!("is not valid JSON: {error}")))?;
    if json.depth > MAX_DEPTH {
        let depth = json.depth;
        return Err(FilterErrors::single(
            "where",
            format!("has {depth} nested levels, but the limit is {MAX_DEPTH}"),
        ));
    }
    let mut compiler = Compiler::default();
    let condition = compiler.condition(json.root(), "where", subject);
    if compiler.conditions > MAX_CONDITIONS {
        let problem = format!(
            "has {} conditions, but the limit is {MAX_CONDITIONS}",
            compiler.conditions
        );
        compiler.error("where", problem);
    }
    if compiler.errors.is_empty() {
        Ok((json, condition))
    } else {
        Err(FilterErrors(compiler.errors))
    }
}

#[derive(Debug, Default)]
struct Compiler {
    errors: Vec<FilterError>,
    /// Literals and operators, without `$or`, `$and` and `$not`. `{}` and `[]` count, because each can cost a pass over
    /// the body.
    conditions: usize,
}

impl Compiler {
    fn error(&mut self, path: &str, problem: impl Into<String>) {
        self.errors.push(FilterError {
            path: path.to_owned(),
            problem: problem.into(),
        });
    }

    /// Faulty parts become conditions, too. They are never evaluated.
    fn condition(&mut self, node: Node<'_>, path: &str, subject: Subject) -> Condition {
        if node.is_object() {
            return self.object(node, path, subject);
        }
        if subject == Subject::Event {
            self.error(path, "expected an object with conditions");
        }
        if subject == Subject::Type && node.is_array() {
            self.error(
                path,
                format!("an event has one type; for one of several, write {{\"$in\": {node}}}"),
            );
        }
        self.reject_patterns(node, path, subject);
        if node.is_array() {
            return Condition::Array(self.list(node, path, Subject::Any));
        }
        self.conditions += 1;
        Condition::Value(vec![Test::Equals(Literal::read(node))])
    }

    fn list(&mut self, node: Node<'_>, path: &str, subject: Subject) -> Vec<Condition> {
        self.conditions += usize::from(node.elements().next().is_none());
        let elements = node.elements().enumerate();
        elements
            .map(|(number, element)| self.condition(element, &format!("{path}[{number}]"), subject))
            .collect()
    }

    fn object(&mut self, node: Node<'_>, path: &str, subject: Subject) -> Condition {
        let (mut members, mut tests, mut others) = (Vec::<Member>::new(), Vec::new(), Vec::new());
        let mut names = Vec::new();
        for (name, value) in node.members() {
            let name = String::from_utf8_lossy(&name).into_owned();
            let path = format!("{path}.{name}");
            if names.contains(&name) {
                self.error(&path, "is given twice; join several conditions with $and");
            }
            if name.starts_with('$') {
                match self.operator(&name, value, &path, subject) {
                    Some(Part::Test(test)) => tests.push(test),
                    Some(Part::Condition(condition)) => others.push(condition),
                    None => {}
                }
            } else {
                members.push(self.member(&name, value, &path, subject));
            }
            names.push(name);
        }
        self.conditions += usize::from(names.is_empty());
        if !tests.is_empty() {
            others.push(Condition::Value(tests));
        }
        match others.len() {
            // Operators alone apply to an array as a whole. Next to members, they describe the same element.
            1 if members.is_empty() => others.remove(0),
            2.. if members.is_empty() => Condition::All(others),
            _ => Condition::Object(members, others),
        }
    }

    fn member(&mut self, name: &str, value: Node<'_>, path: &str, subject: Subject) -> Member {
        if subject == Subject::Event && !MEMBERS.contains(&name) {
            self.error(
                path,
                format!("unknown member; expected one of {}", MEMBERS.join(", ")),
            );
        }
        if subject == Subject::Type {
            self.error(
                path,
                format!("the type has no members; expected one of {OPERATORS}"),
            );
        }
        let condition = self.condition(value, path, subject.for_member(name));
        let name = if subject == Subject::Headers {
            name.to_ascii_lowercase()
        } else {
            name.to_owned()
        };
        Member { name, condition }
    }

    fn operator(
        &mut self,
        name: &str,
        operand: Node<'_>,
        path: &str,
        subject: Subject,
    ) -> Option<Part> {
        if !matches!(name, "$or" | "$and" | "$not") {
            if subject == Subject::Event {
                return self.expected(path, "a member of the event, $or, $and or $not");
            }
            self.conditions += 1;
        }
        if matches!(
            name,
            "$eq" | "$neq" | "$in" | "$nin" | "$startsWith" | "$endsWith"
        ) {
            self.reject_patterns(operand, path, subject);
        }
        let test = match name {
            "$not" => {
                let condition = self.condition(operand, path, subject);
                return Some(Part::Condition(Condition::Not(Box::new(condition))));
            }
            "$or" | "$and" if operand.is_array() => {
                let conditions = self.list(operand, path, subject);
                let join = if name == "$or" {
                    Condition::Any
                } else {
                    Condition::All
                };
                return Some(Part::Condition(join(conditions)));
            }
            "$or" | "$and" => return self.expected(path, "a list of conditions"),
            "$exist" => match operand.scalar() {
                Some(Scalar::Bool(exists)) => {
                    return Some(Part::Condition(Condition::Exists(exists)));
                }
                _ => return self.expected(path, "true or false"),
            },
            "$eq" | "$neq" => {
                self.reject_operators(operand, path);
                Test::Equals(Literal::read(operand))
            }
            "$gt" => self.order(Ordering::is_gt, operand, path)?,
            "$gte" => self.order(Ordering::is_ge, operand, path)?,
            "$lt" => self.order(Ordering::is_lt, operand, path)?,
            "$lte" => self.order(Ordering::is_le, operand, path)?,
            "$in" | "$nin" => self.one_of(operand, path)?,
            "$startsWith" => Test::StartsWith(self.texts(operand, path)?),
            "$endsWith" => Test::EndsWith(self.texts(operand, path)?),
            _ => {
                self.error(
                    path,
                    format!("unknown operator; expected one of {OPERATORS}"),
                );
                return None;
            }
        };
        Some(match name {
            "$nin" if matches!(test, Test::Contains(_)) => {
                let lacks = Condition::Not(Box::new(Condition::Value(vec![test])));
                Part::Condition(Condition::All(vec![
                    Condition::Value(vec![Test::StringOrArray]),
                    lacks,
                ]))
            }
            "$neq" | "$nin" => {
                Part::Condition(Condition::Not(Box::new(Condition::Value(vec![test]))))
            }
            _ => Part::Test(test),
        })
    }

    fn expected<T>(&mut self, path: &str, what: &str) -> Option<T> {
        self.error(path, format!("expected {what}"));
        None
    }

    fn order(
        &mut self,
        is_wanted: fn(Ordering) -> bool,
        operand: Node<'_>,
        path: &str,
    ) -> Option<Test> {
        match operand.scalar() {
            Some(scalar @ (Scalar::Number(_) | Scalar::String(_))) => {
                Some(Test::Order(is_wanted, scalar.into_owned()))
            }
            _ => self.expected(path, "a number or a string"),
        }
    }

    fn one_of(&mut self, operand: Node<'_>, path: &str) -> Option<Test> {
        if let Some(Scalar::String(part)) = operand.scalar() {
            return Some(Test::Contains(String::from_utf8_lossy(&part).into_owned()));
        }
        let list: Option<Vec<_>> = operand
            .elements()
            .map(|element| Some(element.scalar()?.into_owned()))
            .collect();
        match list {
            Some(mut list) if operand.is_array() => {
                list.sort();
                Some(Test::OneOf(list))
            }
            _ => self.expected(
                path,
                "a string, or a list of strings, numbers, true, false and null",
            ),
        }
    }

    fn texts(&mut self, operand: Node<'_>, path: &str) -> Option<Vec<String>> {
        let text = |node: Node<'_>| match node.scalar() {
            Some(Scalar::String(text)) => Some(String::from_utf8_lossy(&text).into_owned()),
            _ => None,
        };
        let texts = if operand.is_array() {
            operand.elements().map(text).collect()
        } else {
            text(operand).map(|only| vec![only])
        };
        texts.or_else(|| self.expected(path, "a string or a list of strings"))
    }

    /// Other tools take patterns for types. Compared as text, one would never match.
    fn reject_patterns(&mut self, operand: Node<'_>, path: &str, subject: Subject) {
        for value in operand.with_elements().filter(|_| subject == Subject::Type) {
            let Some(Scalar::String(text)) = value.scalar() else {
                continue;
            };
            let text = String::from_utf8_lossy(&text);
            let at_end = || text.strip_suffix(['%', '#', '>']).map(str::len);
            let Some(at) = text
                .find(['*', '|', ',', '[', '{', '^', '\\', '&'])
                .or_else(at_end)
            else {
                continue;
            };
            let advice = match &text[..at] {
                start if start.is_empty() || text.contains(['|', ',', '&']) => {
                    r#"type=a,b or {"$in": ["a", "b"]} for several, and type=a.* or {"$startsWith": "a."} for a prefix"#.to_owned()
                }
                start => format!(r#"type={start}* or {{"$startsWith": "{start}"}}"#),
            };
            self.error(
                path,
                format!("`{text}` would be compared as text, not as a pattern; write {advice}"),
            );
        }
    }

    /// An operator inside a value that is compared as a whole, such as `{$eq: {$ref: x}}`, would never match.
    fn reject_operators(&mut self, operand: Node<'_>, path: &str) {
        for (number, element) in operand.elements().enumerate() {
            self.reject_operators(element, &format!("{path}[{number}]"));
        }
        for (name, value) in operand.members() {
            let path = format!("{path}.{}", String::from_utf8_lossy(&name));
            if name.starts_with(b"$") {
                self.error(&path, "expected a value, not an operator");
            }
            self.reject_operators(value, &path);
        }
    }
}

enum Part {
    Test(Test),
    Condition(Condition),
}
