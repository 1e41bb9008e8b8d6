//! `hooksctl events`: finds, shows, exports and erases stored events.

mod erase;
mod export;
mod hints;
pub mod indexed;
mod list;
mod plan;
mod receipt;
mod show;

pub(crate) use hints::search_hints;

use crate::args::Global;
use anyhow::Result;

/// Find, show, export and erase stored events
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    List(list::ListArgs),
    Show(show::ShowArgs),
    Export(export::ExportArgs),
    Erase(erase::Args),
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::List(args) => list::run(global, args).await,
        Command::Show(args) => show::run(global, args).await,
        Command::Export(args) => export::run(global, args).await,
        Command::Erase(args) => erase::run(global, args).await,
    }
}
