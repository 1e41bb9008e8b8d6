//! Reads what people and their programs write: files of settings, JSON bodies, secrets, times,
//! durations and sizes. An error names its place, and never quotes a value that may be secret.

pub mod body;
pub mod duration;
mod error;
pub mod json;
pub mod key_format;
pub mod limited;
pub mod media_type;
pub mod moment;
pub mod name;
pub mod period;
pub mod secret_file;
pub mod settings;
pub mod size;
mod unknown;
pub mod variables;
pub mod yaml;

pub use error::{FieldError, expected, type_name};
