//! Compiles a filter from JSON, and reports everything that is wrong with it.

use crate::condition::{Condition, Literal, Member, ValueTest};
use crate::error::{FilterError, FilterErrors};
use crate::json::{Json, Node};
use crate::scalar::Scalar;
use bytes::Bytes;
use std::cmp::Ordering;

/// The maximum size of a filter. Together with the next two limits, it bounds the work for each
/// event (see docs/guides/filter.md).
pub const MAX_BYTES: usize = 8 * 1024;
/// The maximum nesting depth of objects and lists in a filter.
const MAX_DEPTH: usize = 16;
/// The maximum number of conditions in a whole filter.
const MAX_CONDITIONS: usize = 64;

/// The top-level members of an event, as filters see it.
const MEMBERS: [&str; 6] = ["type", "body", "headers", "query", "path", "method"];
/// All operators, as error messages list them.
const OPERATORS: &str =
    "$eq, $neq, $gt, $gte, $lt, $lte, $in, $nin, $startsWith, $endsWith, $exist, $or, $and, $not";

/// What a part of the filter applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// An event, which has only the members in [`MEMBERS`].
    Event,
    /// Headers, whose names are in lower case.
    Headers,
    /// The event's type, which is a string.
    Type,
    /// Any other JSON value.
    Any,
}

impl Subject {
    /// What the conditions on one member of this subject apply to.
    pub fn for_member(self, name: &str) -> Self {
        match (self, name) {
            (Self::Event, "headers") => Self::Headers,
            (Self::Event, "type") => Self::Type,
            _ => Self::Any,
        }
    }
}

/// Compiles a filter. Returns its parsed JSON and its conditions.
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
    if compiler.condition_count > MAX_CONDITIONS {
        let problem = format!(
            "has {} conditions, but the limit is {MAX_CONDITIONS}",
            compiler.condition_count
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
    /// The number of conditions so far: literals, and operators other than `$or`, `$and` and
    /// `$not`. An empty `{}` or `[]` counts too, because each can cost a pass over the body.
    condition_count: usize,
}

impl Compiler {
    fn error(&mut self, path: &str, problem: impl Into<String>) {
        self.errors.push(FilterError {
            path: path.to_owned(),
            problem: problem.into(),
        });
    }

    /// Compiles any part of a filter. For an invalid part, it records an error and still returns a
    /// condition, so that compiling can go on and find further errors.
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

        self.condition_count += 1;
        Condition::Value(vec![ValueTest::Equals(Literal::read(node))])
    }

    fn list(&mut self, node: Node<'_>, path: &str, subject: Subject) -> Vec<Condition> {
        if node.elements().next().is_none() {
            self.condition_count += 1;
        }

        let elements = node.elements().enumerate();
        elements
            .map(|(number, element)| self.condition(element, &format!("{path}[{number}]"), subject))
            .collect()
    }

    fn object(&mut self, node: Node<'_>, path: &str, subject: Subject) -> Condition {
        let mut members = Vec::new();
        let mut tests = Vec::new();
        let mut others = Vec::new();
        let mut names = Vec::new();

        for (name, value) in node.members() {
            let name = String::from_utf8_lossy(&name).into_owned();
            let path = format!("{path}.{name}");
            if names.contains(&name) {
                self.error(&path, "is given twice; join several conditions with $and");
            }

            if name.starts_with('$') {
                match self.operator(&name, value, &path, subject) {
                    Some(CompiledOperator::Test(test)) => tests.push(test),
                    Some(CompiledOperator::Condition(condition)) => others.push(condition),
                    None => {}
                }
            } else {
                members.push(self.member(&name, value, &path, subject));
            }
            names.push(name);
        }

        if names.is_empty() {
            self.condition_count += 1;
        }
        if !tests.is_empty() {
            others.push(Condition::Value(tests));
        }

        match others.len() {
            // If the object has only operators, they apply to an array value as a whole. If it also
            // has members, the operators must hold for the same element as the members do.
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

    /// Compiles an operator such as `$or` or `$gt`. Records an error and returns None if it is
    /// invalid.
    fn operator(
        &mut self,
        name: &str,
        operand: Node<'_>,
        path: &str,
        subject: Subject,
    ) -> Option<CompiledOperator> {
        if !matches!(name, "$or" | "$and" | "$not") {
            if subject == Subject::Event {
                return self.report_expected(path, "a member of the event, $or, $and or $not");
            }
            self.condition_count += 1;
        }

        if matches!(
            name,
            "$eq" | "$neq" | "$in" | "$nin" | "$startsWith" | "$endsWith"
        ) {
            self.reject_patterns(operand, path, subject);
        }

        let condition = match name {
            "$not" => Condition::Not(Box::new(self.condition(operand, path, subject))),
            "$or" if operand.is_array() => Condition::Any(self.list(operand, path, subject)),
            "$and" if operand.is_array() => Condition::All(self.list(operand, path, subject)),
            "$or" | "$and" => return self.report_expected(path, "a list of conditions"),
            "$exist" => match operand.scalar() {
                Some(Scalar::Bool(exists)) => Condition::Exists(exists),
                _ => return self.report_expected(path, "true or false"),
            },
            "$neq" => negate(self.comparison("$eq", operand, path)?),
            "$nin" => negate(self.comparison("$in", operand, path)?),
            _ => {
                return self
                    .comparison(name, operand, path)
                    .map(CompiledOperator::Test);
            }
        };
        Some(CompiledOperator::Condition(condition))
    }

    /// Compiles an operator that tests a single value.
    fn comparison(&mut self, name: &str, operand: Node<'_>, path: &str) -> Option<ValueTest> {
        match name {
            "$eq" => {
                self.reject_operators(operand, path);
                Some(ValueTest::Equals(Literal::read(operand)))
            }
            "$gt" => self.order(Ordering::is_gt, operand, path),
            "$gte" => self.order(Ordering::is_ge, operand, path),
            "$lt" => self.order(Ordering::is_lt, operand, path),
            "$lte" => self.order(Ordering::is_le, operand, path),
            "$in" => self.one_of(operand, path),
            "$startsWith" => self.texts(operand, path).map(ValueTest::StartsWith),
            "$endsWith" => self.texts(operand, path).map(ValueTest::EndsWith),
            _ => {
                self.error(
                    path,
                    format!("unknown operator; expected one of {OPERATORS}"),
                );
                None
            }
        }
    }

    /// Records that `what` was expected at this path. Always returns None.
    fn report_expected<T>(&mut self, path: &str, what: &str) -> Option<T> {
        self.error(path, format!("expected {what}"));
        None
    }

    fn order(
        &mut self,
        accepts: fn(Ordering) -> bool,
        operand: Node<'_>,
        path: &str,
    ) -> Option<ValueTest> {
        match operand.scalar() {
            Some(scalar @ (Scalar::Number(_) | Scalar::String(_))) => {
                Some(ValueTest::Order(accepts, scalar.into_owned()))
            }
            _ => self.report_expected(path, "a number or a string"),
        }
    }

    /// Compiles `$in`, which takes a substring or a list of values.
    fn one_of(&mut self, operand: Node<'_>, path: &str) -> Option<ValueTest> {
        if let Some(Scalar::String(part)) = operand.scalar() {
            return Some(ValueTest::Contains(
                String::from_utf8_lossy(&part).into_owned(),
            ));
        }

        let list: Option<Vec<_>> = operand
            .elements()
            .map(|element| Some(element.scalar()?.into_owned()))
            .collect();
        match list {
            Some(mut list) if operand.is_array() => {
                list.sort();
                Some(ValueTest::OneOf(list))
            }
            _ => self.report_expected(
                path,
                "a string, or a list of strings, numbers, true, false and null",
            ),
        }
    }

    fn texts(&mut self, operand: Node<'_>, path: &str) -> Option<Vec<String>> {
        let texts = if operand.is_array() {
            operand.elements().map(string_value).collect()
        } else {
            string_value(operand).map(|text| vec![text])
        };
        texts.or_else(|| self.report_expected(path, "a string or a list of strings"))
    }

    /// Reports an event type that looks like a pattern, such as `invoice.*`.
    ///
    /// Other tools accept such patterns, but we would compare it as plain text, so it would never
    /// match.
    fn reject_patterns(&mut self, operand: Node<'_>, path: &str, subject: Subject) {
        if subject != Subject::Type {
            return;
        }

        for text in operand.with_elements().filter_map(string_value) {
            let Some(advice) = pattern_advice(&text) else {
                continue;
            };

            self.error(
                path,
                format!("`{text}` would be compared as text, not as a pattern; write {advice}"),
            );
        }
    }

    /// Reports operators inside a value that is compared as a whole, such as `{$eq: {$ref: x}}`.
    /// Such a filter would never match.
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

/// The condition that no value passes the test, for `$neq` and `$nin`.
fn negate(test: ValueTest) -> Condition {
    let is_substring_test = matches!(test, ValueTest::Contains(_));
    let negation = Condition::Not(Box::new(Condition::Value(vec![test])));
    if !is_substring_test {
        return negation;
    }

    // "Doesn't contain this substring" must match only strings and arrays, not numbers or objects.
    Condition::All(vec![
        Condition::Value(vec![ValueTest::StringOrArray]),
        negation,
    ])
}

fn string_value(node: Node<'_>) -> Option<String> {
    match node.scalar() {
        Some(Scalar::String(text)) => Some(String::from_utf8_lossy(&text).into_owned()),
        _ => None,
    }
}

/// Suggests what to write instead of another tool's pattern. None if the text is not such a
/// pattern.
fn pattern_advice(text: &str) -> Option<String> {
    let prefix = match text.split_once(['*', '|', ',', '[', '{', '^', '\\', '&']) {
        Some((prefix, _)) => prefix,
        None => text.strip_suffix(['%', '#', '>'])?,
    };

    if prefix.is_empty() || text.contains(['|', ',', '&']) {
        let for_several = r#"type=a,b or {"$in": ["a", "b"]}"#;
        let for_prefix = r#"type=a.* or {"$startsWith": "a."}"#;
        return Some(format!(
            "{for_several} for several, and {for_prefix} for a prefix"
        ));
    }
    Some(format!(
        r#"type={prefix}* or {{"$startsWith": "{prefix}"}}"#
    ))
}

/// What one operator of an object compiles to.
enum CompiledOperator {
    /// A test that one value must pass together with the object's other tests.
    Test(ValueTest),
    /// A condition that is evaluated by itself.
    Condition(Condition),
}
