//! Replaces `hooksctl dev` on Windows, where the services do not run
//! (docs/design/codebase.md#platforms).

use crate::error::CommandError;
use crate::output::{Hint, with_commands};
use anyhow::Result;

/// Run the relay on this machine; on Windows, use Docker Compose or WSL
#[derive(Debug, clap::Args)]
pub struct Args {
    // Accepts any options, so that a command copied from a guide gets advice, not a usage error.
    #[arg(hide = true, allow_hyphen_values = true)]
    _options: Vec<String>,
}

pub(crate) async fn run(_args: Args) -> Result<()> {
    let commands = [
        ("in a clone of hooks", &Hint::start_relay()),
        ("or in WSL, with hooks for Linux", &Hint::dev("")),
    ];
    let message = "the relay does not run on Windows itself; use Docker Compose or WSL";
    Err(CommandError::failed(with_commands(message, &commands)).into())
}
