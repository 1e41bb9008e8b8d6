//! Reads stored events, and finds the credentials in them.

pub mod schemes;
pub mod store;

pub use hooks_core::event::search::filter_input;
