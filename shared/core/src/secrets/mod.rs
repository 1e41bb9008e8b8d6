//! Encrypts and hashes secrets.

pub mod sealed;
pub mod token;
