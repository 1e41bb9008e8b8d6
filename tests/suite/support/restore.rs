//! Restores a backup under a running relay.

pub const OLD: &str = "  old: {verifier: generic_api_key, secret: KEY}\n";
