//! What an event must have to match a filter. With that, an index or a quick look at the body can
//! rule events out.

use crate::condition::{Condition, Literal, Member, ValueTest};
use crate::filter::Filter;
use crate::scalar::Scalar;

/// A field that an event must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequiredField {
    /// The names that lead to the field, such as `body`, `data` and `id`. The elements of a list
    /// have the path of the list.
    pub path: Vec<String>,
    /// What the field must hold.
    pub content: RequiredContent,
}

/// What a [`RequiredField`] must hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequiredContent {
    /// Any value.
    Anything,
    /// A string that contains this text.
    Part(String),
    /// This string, or `true`, `false` or `null`.
    Text(String),
    /// A number that equals this one, in any spelling.
    Number(String),
}

/// A list of fields, of which an event must have at least one.
pub type Requirement = Vec<RequiredField>;

impl Filter {
    /// Requirements that every matching event meets. An event that meets them need not match.
    pub fn requirements(&self) -> Vec<Requirement> {
        requirements(self.condition(), &[])
    }
}

fn requirements(condition: &Condition, path: &[String]) -> Vec<Requirement> {
    let of_all = |parts: &[Condition]| -> Vec<Requirement> {
        let of_part = |part| requirements(part, path);
        parts.iter().flat_map(of_part).collect()
    };

    match condition {
        Condition::Value(tests) => {
            let field = |content| RequiredField {
                path: path.to_vec(),
                content,
            };
            let alternatives = tests.iter().filter_map(contents);
            alternatives
                .map(|contents| contents.into_iter().map(field).collect())
                .collect()
        }
        Condition::Object(members, others) => {
            let of_members = members.iter().flat_map(|member| of_member(member, path));
            of_members.chain(of_all(others)).collect()
        }
        Condition::Array(parts) | Condition::All(parts) => of_all(parts),
        Condition::Any(parts) => {
            let first = |part| requirements(part, path).into_iter().next();
            let of_each: Option<Vec<Requirement>> = parts.iter().map(first).collect();
            of_each.map(|each| each.concat()).into_iter().collect()
        }
        Condition::Exists(_) | Condition::Not(_) => Vec::new(),
    }
}

fn of_member(member: &Member, parent: &[String]) -> Vec<Requirement> {
    if member.condition.matches_missing() {
        return Vec::new();
    }

    let path = [parent, std::slice::from_ref(&member.name)].concat();
    let inner = requirements(&member.condition, &path);
    if !inner.is_empty() {
        return inner;
    }

    let content = RequiredContent::Anything;
    vec![vec![RequiredField { path, content }]]
}

/// The contents, one of which a value must have to pass the test. None if they can't be listed.
fn contents(test: &ValueTest) -> Option<Vec<RequiredContent>> {
    Some(match test {
        ValueTest::Equals(Literal::Scalar(value)) => vec![exactly(value)],
        ValueTest::OneOf(values) => values.iter().map(exactly).collect(),
        ValueTest::Contains(part) => vec![RequiredContent::Part(part.clone())],
        ValueTest::StartsWith(parts) | ValueTest::EndsWith(parts) => {
            parts.iter().cloned().map(RequiredContent::Part).collect()
        }
        ValueTest::Equals(_) | ValueTest::Order(..) | ValueTest::StringOrArray => return None,
    })
}

fn exactly(value: &Scalar<'_>) -> RequiredContent {
    match value {
        Scalar::Null => RequiredContent::Text("null".to_owned()),
        Scalar::Bool(value) => RequiredContent::Text(value.to_string()),
        Scalar::Number(number) => RequiredContent::Number(number.to_string()),
        Scalar::String(text) => RequiredContent::Text(String::from_utf8_lossy(text).into_owned()),
    }
}
