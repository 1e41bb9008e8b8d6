//! Secrets and public keys: how they are decoded, fetched and used to check a signature.

pub(crate) mod algorithm;
pub(crate) mod apple_chain;
pub(crate) mod certificate;
pub(crate) mod encoding;
pub(crate) mod jwk;
pub(crate) mod key_set;
pub(crate) mod mac;
pub(crate) mod spec;
pub(crate) mod store;
