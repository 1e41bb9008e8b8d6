//! What a table of routes needs besides actix: each row keeps an [`Operation`] that describes its
//! route, a [`Document`] turns those into an OpenAPI document, and [`read_query`] reads the query
//! of a request.

mod document;
mod operation;
mod query;

pub use document::Document;
pub use operation::{Operation, RequestBody};
pub use query::read_query;
