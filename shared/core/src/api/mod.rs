//! Building blocks for the APIs and for settings: errors for invalid input, JSON bodies, enums that
//! are stored as text, checks for names, and pagination.

pub mod body;
mod error;
pub mod name;
mod page;
pub mod text;

pub use error::{FieldError, type_name};
pub use page::{MAX_PAGE_SIZE, Page, SearchHint, SearchPage};
