//! Helpers for talking to other machines: addresses, URLs, certificates, waits between attempts, and
//! error messages.

pub mod backoff;
pub mod certificate_verifier;
pub mod https;
pub mod redirect;
pub mod remote;
pub mod retry_after;
pub mod tls_error;
pub mod untrusted_url;
