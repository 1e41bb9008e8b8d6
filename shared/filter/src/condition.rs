//! A compiled filter and its evaluation. The filter's depth is limited, and so is the recursion here.

use crate::document::Root;
use crate::json::Node;
use crate::scalar::{Literal, Scalar};
use std::cmp::Ordering;

#[derive(Debug, Clone)]
pub enum Condition {
    /// One value passes all these tests: the value itself or, if it is an array, an element.
    Value(Vec<Test>),
    /// An object with these members that also meets the other conditions, or an array with such an element.
    Object(Vec<Member>, Vec<Condition>),
    /// An array. Each condition is met by one of its elements.
    Array(Vec<Condition>),
    Exists(bool),
    Not(Box<Condition>),
    All(Vec<Condition>),
    Any(Vec<Condition>),
}

#[derive(Debug, Clone)]
pub struct Member {
    pub name: String,
    pub condition: Condition,
}

/// Tests a single value.
#[derive(Debug, Clone)]
pub enum Test {
    Equals(Literal),
    Order(fn(Ordering) -> bool, Scalar<'static>),
    /// Sorted.
    OneOf(Vec<Scalar<'static>>),
    Contains(String),
    /// What `$nin` with a string applies to.
    StringOrArray,
    StartsWith(Vec<String>),
    EndsWith(Vec<String>),
}

/// What a condition applies to.
#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    /// An event as a whole: an object whose body is parsed only if a condition needs it.
    Event(&'a Root),
    Json(Node<'a>),
}

impl<'a> Value<'a> {
    pub fn member(self, name: &str) -> Option<Value<'a>> {
        match self {
            Value::Event(event) => event.member(name),
            Value::Json(node) => node.member(name),
        }
        .map(Value::Json)
    }

    /// The value and, if it is an array, its elements.
    pub fn with_elements(self) -> impl Iterator<Item = Value<'a>> {
        let (event, json) = match self {
            Value::Event(_) => (Some(self), None),
            Value::Json(node) => (None, Some(node.with_elements().map(Value::Json))),
        };
        event.into_iter().chain(json.into_iter().flatten())
    }

    pub fn is_object(self) -> bool {
        match self {
            Value::Event(_) => true,
            Value::Json(node) => node.is_object(),
        }
    }
}

impl Condition {
    pub fn matches(&self, value: Value<'_>) -> bool {
        match self {
            Self::Value(tests) => value.with_elements().any(|one| tests.iter().all(|test| test.passes(one))),
            Self::Object(members, others) => value.with_elements().any(|one| {
                one.is_object()
                    && members.iter().all(|member| member.matches(one))
                    && others.iter().all(|condition| condition.matches(one))
            }),
            Self::Array(conditions) => match value {
                Value::Json(array) if array.is_array() => conditions
                    .iter()
                    .all(|condition| array.elements().any(|element| condition.matches(Value::Json(element)))),
                _ => false,
            },
            Self::Exists(exists) => *exists,
            Self::Not(condition) => !condition.matches(value),
            Self::All(conditions) => conditions.iter().all(|condition| condition.matches(value)),
            Self::Any(conditions) => conditions.iter().any(|condition| condition.matches(value)),
        }
    }

    /// A missing member matches only `$exist: false`, so `{a: {$not: 1}}` requires an `a`.
    fn matches_missing(&self) -> bool {
        match self {
            Self::Exists(exists) => !exists,
            Self::All(conditions) => !conditions.is_empty() && conditions.iter().all(Self::matches_missing),
            Self::Any(conditions) => conditions.iter().any(Self::matches_missing),
            _ => false,
        }
    }
}

impl Member {
    fn matches(&self, object: Value<'_>) -> bool {
        match object.member(&self.name) {
            Some(value) => self.condition.matches(value),
            None => self.condition.matches_missing(),
        }
    }
}

impl Test {
    fn passes(&self, value: Value<'_>) -> bool {
        let Value::Json(node) = value else { return false };
        if let Self::Equals(literal) = self {
            return literal.equals(node);
        }
        match (self, node.scalar()) {
            (Self::Order(is_wanted, operand), Some(scalar)) => scalar.order(operand).is_some_and(is_wanted),
            (Self::StringOrArray, scalar) => node.is_array() || matches!(scalar, Some(Scalar::String(_))),
            (Self::OneOf(list), Some(scalar)) => list.binary_search(&scalar).is_ok(),
            (Self::Contains(part), Some(Scalar::String(text))) => contains(&text, part.as_bytes()),
            (Self::StartsWith(list), Some(Scalar::String(text))) => {
                list.iter().any(|start| text.starts_with(start.as_bytes()))
            }
            (Self::EndsWith(list), Some(Scalar::String(text))) => {
                list.iter().any(|end| text.ends_with(end.as_bytes()))
            }
            _ => false,
        }
    }
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    memchr::memmem::find(text, part).is_some()
}
