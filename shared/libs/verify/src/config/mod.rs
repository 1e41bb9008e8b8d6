//! Reads a source's settings, and resolves its `verifier` into *tables*. A table is the mapping of
//! keys that describes one scheme, and is compiled in `schemes/`.

pub(crate) mod formats;
pub(crate) mod report;
pub(crate) mod responses;
pub(crate) mod schema_transforms;
pub(crate) mod scheme_tree;
pub(crate) mod scheme_type;
pub(crate) mod settings;
