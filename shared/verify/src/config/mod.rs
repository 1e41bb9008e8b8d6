//! Reads a source's settings and turns them into the tables from which schemes are compiled.

pub(crate) mod fields;
pub(crate) mod plan;
pub(crate) mod responses;
pub(crate) mod scheme_type;
pub(crate) mod settings;
