//! `hooksctl dev`: runs the whole relay on this machine, with its own database.

use crate::args::ConfigFile;
use crate::dev::postgres::{self, Consent};
use crate::dev::{Console, DEFAULT_BASE_PORT, Dev};
use crate::error::{CommandError, Exit};
use crate::interrupt::Interrupts;
use crate::output::DevLauncher;
use anyhow::{Context, Result};
use std::path::PathBuf;

/// Run the relay on this machine
///
/// Starts a private database and the four services, and shows events as they arrive. Ctrl-C stops
/// everything. Data, tokens and secrets stay in .hooks, next to hooks.yaml, which `dev` creates if
/// it is missing.
///
/// `dev` uses the installed PostgreSQL, and offers to download it if there is none. If
/// HOOKS_DATABASE_URL is set, it uses that database instead.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    config: ConfigFile,
    /// First of four ports; 0 for free ones [default: 8080]
    ///
    /// They are for ingest, subscribe, inspector and push-worker. The administration ports are 1000
    /// higher.
    #[arg(
        long,
        default_value_t = DEFAULT_BASE_PORT,
        hide_default_value = true,
        value_name = "PORT"
    )]
    ports: u16,
    /// Download PostgreSQL without asking if it is not installed
    #[arg(long)]
    yes: bool,
    /// Never download PostgreSQL
    #[arg(long, conflicts_with = "yes")]
    no_download: bool,
    /// Show the log of every service
    #[arg(long, short = 'v')]
    verbose: bool,
    /// Download PostgreSQL without asking, and suggest `cargo dev` in messages
    #[arg(long, hide = true)]
    from_cargo: bool,
    /// Only print the folder of PostgreSQL's programs; for the tests
    #[arg(long, hide = true)]
    find_postgresql: bool,
}

impl Args {
    fn download(&self) -> Consent {
        if self.no_download {
            Consent::No
        } else if self.yes || self.from_cargo {
            Consent::Yes
        } else {
            Consent::Ask
        }
    }
}

pub(crate) async fn run(args: Args) -> Result<()> {
    if args.find_postgresql {
        return print_postgresql_folder(args.download()).await;
    }

    let config = absolute(args.config.path.clone())?;
    if args.from_cargo {
        DevLauncher::Cargo.use_in_hints();
    } else {
        DevLauncher::Hooksctl.use_in_hints();
    }

    let mut interrupts = Interrupts::watch()?;
    let mut dev = Dev::prepare(config, args.ports, args.download(), args.verbose)?;
    let result = tokio::select! {
        result = dev.work() => result,
        () = interrupts.next() => Ok(()),
    };

    // A second signal stops `dev` immediately.
    tokio::select! {
        () = dev.stop() => result,
        () = interrupts.next() => {
            dev.abandon();
            Err(CommandError::silent(Exit::Interrupted).into())
        }
    }
}

async fn print_postgresql_folder(download: Consent) -> Result<()> {
    let binaries = postgres::with_tools(download, Console::new(false)).await?;

    // `binaries.dir` may only contain symlinks to some of the programs, so find the real folder.
    let server = binaries.dir.join("postgres").canonicalize()?;
    println!("{}", server.parent().unwrap_or(&binaries.dir).display());
    Ok(())
}

fn absolute(path: PathBuf) -> Result<PathBuf> {
    std::path::absolute(&path).with_context(|| format!("{} is not a path", path.display()))
}
