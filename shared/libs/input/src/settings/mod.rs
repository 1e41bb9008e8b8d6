//! Reads settings into types that derive `Deserialize`, with errors that a user can act on.
//!
//! A setting is declared once, as a field. Its attributes give the format, the range and the
//! default, and `JsonSchema` turns them and the comment into the reference.
//!
//! ```
//! use hooks_input::settings::{Count, Reader, SECOND, Span, default};
//! use std::time::Duration;
//!
//! #[derive(Debug, serde::Deserialize, schemars::JsonSchema)]
//! #[serde(deny_unknown_fields)]
//! struct Pool {
//!     /// The number of connections.
//!     #[serde(with = "Count::<1, 64>", default = "default::number::<usize, 4>")]
//!     size: usize,
//!     /// How long a query may take.
//!     #[serde(with = "Span::<SECOND>", default = "default::seconds::<10>")]
//!     timeout: Duration,
//! }
//!
//! let written = serde_json::json!({"timeout": "5ms"});
//! let error = Reader::STRICT.read::<Pool>("pool", &written).unwrap_err();
//! assert_eq!(error.to_string(), "pool.timeout: must be at least 1s");
//! ```
//!
//! Avoid serde's `flatten`, `untagged` and `tag`. They copy a value before they know its type, so
//! errors lose their key, and a lenient reader cannot convert anything.

pub mod default;
mod error;
mod formats;
mod reader;
#[cfg(test)]
mod tests;
mod written;

pub use error::unknown_key;
pub use formats::{
    Count, DAY, HOUR, HttpUrl, Id, MEBIBYTE, MINUTE, SECOND, SecretText, Size, Span, Variable,
    parsed,
};
pub use reader::Reader;
pub use written::{Expanded, Written};
