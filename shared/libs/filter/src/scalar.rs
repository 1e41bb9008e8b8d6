//! The JSON values that filters compare.

use crate::number::Number;
use std::borrow::Cow;
use std::cmp::Ordering;

/// A JSON value that is neither an array nor an object.
///
/// A string is stored as bytes. The order of UTF-8 bytes is the order of code points.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scalar<'a> {
    Null,
    Bool(bool),
    Number(Number<'a>),
    String(Cow<'a, [u8]>),
}

impl Scalar<'_> {
    /// Compares this value with a bound. Against a number, a string counts as the decimal number that
    /// it holds, as in Shopify's `"1500.00"`. None if they can't be compared.
    pub fn order(&self, bound: &Scalar<'_>) -> Option<Ordering> {
        match (self, bound) {
            (Scalar::String(this), Scalar::Number(other)) => Some(Number::parse(this)?.cmp(other)),
            (Scalar::Number(this), Scalar::Number(other)) => Some(this.cmp(other)),
            (Scalar::String(this), Scalar::String(other)) => Some(this.cmp(other)),
            _ => None,
        }
    }

    pub fn into_owned(self) -> Scalar<'static> {
        match self {
            Scalar::Null => Scalar::Null,
            Scalar::Bool(value) => Scalar::Bool(value),
            Scalar::Number(number) => Scalar::Number(number.into_owned()),
            Scalar::String(text) => Scalar::String(Cow::Owned(text.into_owned())),
        }
    }
}
