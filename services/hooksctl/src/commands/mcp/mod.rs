//! `hooksctl mcp`: a Model Context Protocol server for coding agents.
//!
//! Standard output belongs to the protocol, so nothing in this module may print data. Only this
//! module uses `rmcp`.

mod arguments;
mod body;
mod cursor;
mod list;
mod server;
mod summary;
mod tools;

use crate::args::{Global, SendOptions};
use crate::client::receiver::TargetUrl;
use crate::error::CommandError;
use anyhow::Result;
use rmcp::ServiceExt as _;
use rmcp::service::ServerInitializeError;
use server::McpServer;
use std::path::PathBuf;
use tokio::sync::Semaphore;

/// The maximum number of concurrent calls of `wait_for_event`. Each polls the relay four times per
/// second.
const MAX_WAITS: usize = 16;

/// Let coding agents wait for, read and replay events
///
/// Runs a Model Context Protocol server on standard input and output, until its input closes. The
/// agent's client starts it. It is read-only, unless you give --to or --allow-replay. The options
/// for sending work as in `replay`.
///
/// Talks to: the subscribe service; for searches, deliveries, explanations and --allow-replay the inspector.
#[derive(Debug, clap::Args)]
#[command(mut_arg("max_attempts", |option| option.hide(true)))]
pub struct Args {
    /// Let the agent send events to this port or URL
    #[arg(long, value_name = "URL")]
    to: Option<String>,
    /// Let the agent replay to subscriptions
    #[arg(long)]
    allow_replay: bool,
    /// Run in this folder
    ///
    /// hooksctl looks there for `.hooks`, hooks.yaml and the files of other options.
    #[arg(long, value_name = "FOLDER")]
    dir: Option<PathBuf>,
    #[command(flatten)]
    sending: SendOptions,
}

/// The state that all requests share. It holds no addresses or tokens, because clients often start
/// this server before the relay. Each request looks them up again instead.
#[derive(Debug)]
struct Context {
    global: Global,
    args: Args,
    waits: Semaphore,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if args.sending.rule().max_attempts.is_some() {
        return Err(CommandError::usage("mcp sends each event once: remove --max-attempts").into());
    }
    if let Some(to) = &args.to {
        TargetUrl::parse(to)?;
    }

    if let Some(dir) = &args.dir {
        std::env::set_current_dir(dir).map_err(|error| {
            CommandError::usage(format!("--dir {} cannot be opened: {error}", dir.display()))
        })?;
    }
    // The profile depends on the folder.
    let mut global = global.clone();
    global.select_profile()?;

    let context = Context {
        global,
        args,
        waits: Semaphore::new(MAX_WAITS),
    };
    match McpServer::new(context)
        .serve(rmcp::transport::stdio())
        .await
    {
        Ok(service) => {
            service.waiting().await?;
            Ok(())
        }
        // Some clients close the input after they have asked for the supported versions.
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
