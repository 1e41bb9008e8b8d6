//! The JSON API of sources and listeners.

pub mod managed;
pub mod recovery;
pub mod rejected;
pub mod sources;
