//! The SQL of events, with typed functions around it.

pub mod index;
