//! A compiled filter and its evaluation. Evaluation is recursive, which is safe because a filter's
//! depth is limited.

use crate::document::Value;
use crate::json::Node;
use crate::scalar::Scalar;
use std::cmp::Ordering;

/// A compiled filter, or a part of one.
#[derive(Debug, Clone)]
pub enum Condition {
    /// The value, or one element if the value is an array, passes all these tests.
    Value(Vec<ValueTest>),
    /// The value is an object whose members match, and that also meets the other conditions. An
    /// array matches if it contains such an object.
    Object(Vec<Member>, Vec<Condition>),
    /// The value is an array, and each condition is met by at least one of its elements.
    Array(Vec<Condition>),
    Exists(bool),
    Not(Box<Condition>),
    All(Vec<Condition>),
    Any(Vec<Condition>),
}

/// A condition on one member of an object.
#[derive(Debug, Clone)]
pub struct Member {
    pub name: String,
    pub condition: Condition,
}

/// A comparison that is applied to a single value.
#[derive(Debug, Clone)]
pub enum ValueTest {
    Equals(Literal),
    /// Compares the value with the operand, and passes the result to the function, such as
    /// `Ordering::is_gt` for `$gt`.
    Order(fn(Ordering) -> bool, Scalar<'static>),
    /// The value is in this list, which is sorted for binary search.
    OneOf(Vec<Scalar<'static>>),
    Contains(String),
    /// The value is a string or an array. `$nin` with a substring adds this test, so that it
    /// doesn't match other values, such as numbers.
    StringOrArray,
    StartsWith(Vec<String>),
    EndsWith(Vec<String>),
}

/// Whether a condition holds for an event whose body may be unreadable. The variants are ordered so
/// that "and" is the minimum, and "or" is the maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Truth {
    No,
    Unknown,
    Yes,
}

impl From<bool> for Truth {
    fn from(holds: bool) -> Self {
        if holds { Self::Yes } else { Self::No }
    }
}

impl Condition {
    pub fn matches(&self, value: Value<'_>) -> bool {
        match self {
            Self::Value(tests) => value
                .with_elements()
                .any(|element| tests.iter().all(|test| test.passes(element))),
            Self::Object(members, others) => value.with_elements().any(|element| {
                element.is_object()
                    && members.iter().all(|member| member.matches(element))
                    && others.iter().all(|condition| condition.matches(element))
            }),
            Self::Array(conditions) => match value {
                Value::Json(array) if array.is_array() => conditions.iter().all(|condition| {
                    array
                        .elements()
                        .any(|element| condition.matches(Value::Json(element)))
                }),
                _ => false,
            },
            Self::Exists(exists) => *exists,
            Self::Not(condition) => !condition.matches(value),
            Self::All(conditions) => conditions.iter().all(|condition| condition.matches(value)),
            Self::Any(conditions) => conditions.iter().any(|condition| condition.matches(value)),
        }
    }

    /// Like [`Self::matches`], but what an unreadable body hides is unknown instead of missing.
    pub fn truth(&self, value: Value<'_>) -> Truth {
        let truth = |condition: &Self| condition.truth(value);

        match (self, value) {
            (Self::Object(members, others), Value::Event(_)) => {
                let of_members = members.iter().map(|member| member.truth(value));
                let parts = of_members.chain(others.iter().map(truth));
                parts.min().unwrap_or(Truth::Yes)
            }
            (Self::Not(condition), _) => match condition.truth(value) {
                Truth::No => Truth::Yes,
                Truth::Unknown => Truth::Unknown,
                Truth::Yes => Truth::No,
            },
            (Self::All(parts), _) => parts.iter().map(truth).min().unwrap_or(Truth::Yes),
            (Self::Any(parts), _) => parts.iter().map(truth).max().unwrap_or(Truth::No),
            _ => self.matches(value).into(),
        }
    }

    /// Whether this condition on an event looks at the member with this name, such as `body`.
    pub fn needs(&self, name: &str) -> bool {
        match self {
            Self::Object(members, others) => {
                members.iter().any(|member| member.name == name)
                    || others.iter().any(|other| other.needs(name))
            }
            Self::Not(condition) => condition.needs(name),
            Self::All(conditions) | Self::Any(conditions) => {
                conditions.iter().any(|condition| condition.needs(name))
            }
            Self::Value(_) | Self::Array(_) | Self::Exists(_) => false,
        }
    }

    /// Whether a missing member meets this condition.
    ///
    /// Only `$exist: false` allows that, so `{a: {$not: 1}}` requires an `a`.
    pub fn matches_missing(&self) -> bool {
        match self {
            Self::Exists(exists) => !exists,
            Self::All(conditions) => {
                !conditions.is_empty() && conditions.iter().all(Self::matches_missing)
            }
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

    fn truth(&self, event: Value<'_>) -> Truth {
        // `$exist: false` is how a filter asks for the events whose body it can't read.
        if event.is_unknown(&self.name) && !self.condition.matches_missing() {
            return Truth::Unknown;
        }
        self.matches(event).into()
    }
}

impl ValueTest {
    fn passes(&self, value: Value<'_>) -> bool {
        let Value::Json(node) = value else {
            return false;
        };

        match self {
            Self::Equals(literal) => literal.equals(node),
            Self::StringOrArray if node.is_array() => true,
            _ => node.scalar().is_some_and(|scalar| self.accepts(&scalar)),
        }
    }

    /// Whether only a scalar can pass this test.
    pub fn needs_scalar(&self) -> bool {
        !matches!(
            self,
            Self::StringOrArray | Self::Equals(Literal::Array(_) | Literal::Object(_))
        )
    }

    pub fn accepts(&self, scalar: &Scalar<'_>) -> bool {
        match (self, scalar) {
            (Self::Equals(Literal::Scalar(operand)), _) => scalar == operand,
            (Self::Order(accepts, bound), _) => scalar.order(bound).is_some_and(accepts),
            (Self::OneOf(list), _) => list.binary_search(scalar).is_ok(),
            (Self::StringOrArray, Scalar::String(_)) => true,
            (Self::Contains(part), Scalar::String(text)) => contains(text, part.as_bytes()),
            (Self::StartsWith(list), Scalar::String(text)) => {
                list.iter().any(|start| text.starts_with(start.as_bytes()))
            }
            (Self::EndsWith(list), Scalar::String(text)) => {
                list.iter().any(|end| text.ends_with(end.as_bytes()))
            }
            _ => false,
        }
    }
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    memchr::memmem::find(text, part).is_some()
}

/// A value in a filter that a document's value must equal as a whole.
#[derive(Debug, Clone)]
pub enum Literal {
    Scalar(Scalar<'static>),
    Array(Vec<Literal>),
    Object(Vec<(String, Literal)>),
}

impl Literal {
    /// Copies a value of a filter. The filter's limit of 16 levels bounds the recursion.
    pub fn read(node: Node<'_>) -> Self {
        match node.scalar() {
            Some(scalar) => Self::Scalar(scalar.into_owned()),
            None if node.is_array() => Self::Array(node.elements().map(Self::read).collect()),
            None => {
                let members = node.members().map(|(name, value)| {
                    let name = String::from_utf8_lossy(&name).into_owned();
                    (name, Self::read(value))
                });
                Self::Object(members.collect())
            }
        }
    }

    /// Whether the node is the same JSON as this literal. The order of members does not matter. An
    /// object with a duplicate name never equals a literal.
    pub fn equals(&self, node: Node<'_>) -> bool {
        match self {
            Self::Scalar(scalar) => node.scalar().is_some_and(|value| value == *scalar),
            Self::Array(literals) => node.is_array() && has_same_elements(node, literals),
            Self::Object(members) => node.is_object() && has_same_members(node, members),
        }
    }
}

fn has_same_elements(array: Node<'_>, literals: &[Literal]) -> bool {
    let mut elements = array.elements();
    let starts_with_literals = literals.iter().all(|literal| {
        elements
            .next()
            .is_some_and(|element| literal.equals(element))
    });

    starts_with_literals && elements.next().is_none()
}

fn has_same_members(object: Node<'_>, members: &[(String, Literal)]) -> bool {
    // Stop counting early, because the object may be huge.
    let member_count = object.members().take(members.len() + 1).count();
    if member_count != members.len() {
        return false;
    }

    members.iter().all(|(name, literal)| {
        object
            .member(name)
            .is_some_and(|member| literal.equals(member))
    })
}
