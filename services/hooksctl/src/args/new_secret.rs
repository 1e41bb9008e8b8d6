//! The options that give a source or a subscription a new secret.

use super::value;
use crate::error::CommandError;
use std::path::PathBuf;

/// Where a new secret comes from.
#[derive(Debug, clap::Args)]
#[group(id = "new_secret", multiple = false)]
pub struct NewSecret {
    /// File with the secret; - for standard input
    ///
    /// A line break at its end is not part of the secret.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Generate a secret and print it once
    #[arg(long)]
    pub generate_secret: bool,
}

impl NewSecret {
    /// Reads the secret of `--secret-file`, if that option is given.
    pub fn read(&self) -> Result<Option<String>, CommandError> {
        value::optional_secret(self.secret_file.as_deref())
    }
}
