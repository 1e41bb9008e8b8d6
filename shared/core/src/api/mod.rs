//! The conventions of the APIs: enums that are stored as text, and pagination.

mod page;
pub mod text;
mod unjudged;

pub use page::{MAX_PAGE_SIZE, Page, SearchHint, SearchPage};
pub use unjudged::Unjudged;
