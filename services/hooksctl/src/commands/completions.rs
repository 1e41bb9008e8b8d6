//! `hooksctl completions`: completion scripts for shells.

use anyhow::Result;
use clap::CommandFactory;

/// Print a completion script for a shell
///
/// For bash:
///
/// hooksctl completions bash > ~/.local/share/bash-completion/completions/hooksctl
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Shell
    shell: clap_complete::Shell,
}

pub fn run(args: Args) -> Result<()> {
    let mut script = Vec::new();
    clap_complete::generate(
        args.shell,
        &mut crate::Cli::command(),
        "hooksctl",
        &mut script,
    );
    crate::output::raw(&script)
}
