//! Lists and exports the audit log. [`hooks_inspector_domain::store::audit`] writes it.

pub mod api;
pub mod store;
