//! Stored events as every feature reads them: rows, positions in the log, and the masking of
//! credentials.

pub mod encoded;
pub mod hint_samples;
pub mod position;
pub mod titles;

pub use hooks_inspector_domain::event_log::{filter_input, schemes, store};
