//! HTTP helpers that don't depend on the service's state: request headers and bodies, error
//! responses, and requests to providers.

pub(crate) mod body;
pub(crate) mod error;
pub mod fetch;
pub(crate) mod head;
