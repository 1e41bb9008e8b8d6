//! Helpers for talking to other machines: addresses, URLs, certificates and error messages.

pub mod certificate_verifier;
pub mod hops;
pub mod https;
pub mod redirect;
pub mod remote;
pub mod retry_after;
pub mod tls_error;
pub mod untrusted_url;
