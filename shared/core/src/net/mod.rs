//! What all connections to other machines share: addresses, certificates, and the words for their
//! failures.

pub mod foreign_url;
pub mod hops;
pub mod https;
pub mod lenient;
pub mod redirect;
pub mod remote;
pub mod retry_after;
pub mod tls_error;
