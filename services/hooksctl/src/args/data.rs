//! Reads a body from an argument, a file or standard input.

use crate::error::CommandError;
use anyhow::{Context, Result};
use std::io::Read;

/// Reads a body given as literal text, `@FILE`, or `-` for standard input. `option` is the option's
/// name, for error messages.
pub fn read_data(option: &str, data: &str) -> Result<Vec<u8>> {
    if data == "-" {
        let mut body = Vec::new();
        std::io::stdin()
            .lock()
            .read_to_end(&mut body)
            .context("standard input cannot be read")?;
        return Ok(body);
    }

    match data.strip_prefix('@') {
        Some(path) => std::fs::read(path).map_err(|error| {
            CommandError::usage(format!(
                "{option} names the file `{path}`, which cannot be read: {error}"
            ))
            .into()
        }),
        None => Ok(data.as_bytes().to_vec()),
    }
}
