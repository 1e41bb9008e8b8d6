//! Reads, encrypts and hashes secrets.

pub mod key_check;
pub mod sealed;
pub mod secret_file;
pub mod token;
