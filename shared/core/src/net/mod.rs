//! Helpers for talking to other machines: addresses, URLs, certificates and error messages.

pub mod foreign_url;
pub mod hops;
pub mod https;
pub mod lenient;
pub mod redirect;
pub mod remote;
pub mod retry_after;
pub mod tls_error;
