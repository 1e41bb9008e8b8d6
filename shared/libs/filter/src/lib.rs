#![doc = include_str!("../README.md")]

mod ambiguity;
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
mod number;
mod required;
mod scalar;
mod search;
mod setting;
mod shadow;
mod short;
mod types;

pub use ambiguity::Ambiguity;
pub use body::{BodyContent, BodyFormat, UnreadableBody};
pub use document::{Document, EventParts, NotJson, WalkLimits, split_types};
pub use error::{FilterError, FilterErrors};
pub use field::Field;
pub use filter::{Decision, Exclusion, Filter};
pub use hints::{Hint, RecentEvents, SampleEvent};
pub use index::DocumentIndex;
pub use json::{Json, MAX_PATH_BYTES, Node};
pub use required::{RequiredContent, RequiredField, Requirement};
pub use search::{
    EventSearch, Folding, SearchableEvent, fold_case, is_in_word, is_mark, unspaced_script,
};
pub use setting::{check_setting, setting};
pub use short::{FieldTest, Operator, ShortForm, SyntaxError, Term, TermValue, write_value};

#[cfg(test)]
mod tests;
