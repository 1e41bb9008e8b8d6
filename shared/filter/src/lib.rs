#![doc = include_str!("../README.md")]

mod body;
mod compile;
mod condition;
mod document;
mod error;
mod field;
mod filter;
mod hints;
mod index;
mod json;
mod negation;
mod number;
mod scalar;
mod search;
mod setting;
mod shadow;
mod short;
mod types;

pub use body::{BodyContent, BodyFormat, Unreadable};
pub use document::{Document, EventParts, NotJson, WalkLimits, split_types};
pub use error::{FilterError, FilterErrors};
pub use field::Field;
pub use filter::{Exclusion, Filter};
pub use hints::{Hint, RecentEvents, Sample};
pub use index::Index;
pub use json::{Json, MAX_PATH_BYTES, Node};
pub use search::{EventSearch, SearchableEvent, fold_case};
pub use setting::{check, setting};
pub use short::{Operator, Search, SyntaxError, Term, Test, Value, write_value};

#[cfg(test)]
mod tests;
