//! Reads a body from an argument, a file or standard input.

use crate::error::CommandError;
use anyhow::Result;
use hooks_input::limited::Limit;

/// The limit for a body or a recorded request. It exceeds the largest body that a source accepts,
/// even in base64.
pub const BODY_LIMIT: Limit = Limit(64);

/// Reads a body given as literal text, `@FILE`, or `-` for standard input. `option` is the option's
/// name, for error messages.
pub fn read_data(option: &str, data: &str) -> Result<Vec<u8>> {
    if data == "-" {
        let body = BODY_LIMIT.read(std::io::stdin());
        return body.map_err(|error| {
            CommandError::usage(format!("standard input cannot be read: {error}")).into()
        });
    }

    match data.strip_prefix('@') {
        Some(path) => BODY_LIMIT.read_file(path).map_err(|error| {
            CommandError::usage(format!(
                "{option} names the file `{path}`, which cannot be read: {error}"
            ))
            .into()
        }),
        None => Ok(data.as_bytes().to_vec()),
    }
}
