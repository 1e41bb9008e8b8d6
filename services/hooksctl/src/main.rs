//! `hooksctl`: the relay's command line.

// Some code in the other modules is used only by `dev`, which Windows doesn't have.
#![cfg_attr(windows, allow(dead_code))]

mod args;
mod client;
mod commands;
mod compose;
mod database;
#[cfg(unix)]
mod dev;
mod discovery;
mod durable;
mod error;
mod forwarding;
mod interrupt;
mod output;
mod platform;
#[cfg(unix)]
mod process;
mod ranges;
mod results;
mod whole_config;

use args::help;
use clap::error::{ContextKind, ContextValue};
use clap::{Parser, Subcommand};
use error::Exit;
use std::process::ExitCode;

/// Receive, forward and replay webhooks
#[derive(Debug, Parser)]
#[command(
    name = "hooksctl",
    version = env!("HOOKS_VERSION"),
    max_term_width = 100,
    override_help = help::COMMANDS
)]
struct Cli {
    #[command(flatten)]
    global: args::Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Dev(commands::dev::Args),
    Open(commands::open::Args),
    Receive(commands::receive::Args),
    Forward(commands::forward::Args),
    Tail(commands::tail::Args),
    Replay(commands::replay::Args),
    Send(commands::send::Args),
    Publish(commands::publish::Args),
    Mcp(commands::mcp::Args),
    #[command(subcommand)]
    Events(commands::events::Command),
    #[command(subcommand)]
    Filters(commands::filters::Command),
    #[command(subcommand)]
    Subscriptions(commands::subscriptions::Command),
    #[command(subcommand)]
    Deliveries(commands::deliveries::Command),
    Report(commands::report::Args),
    #[command(subcommand)]
    Users(commands::users::Command),
    #[command(subcommand)]
    Audit(commands::audit::Command),
    Login(commands::login::LoginArgs),
    Logout(commands::login::LogoutArgs),
    Whoami(commands::login::WhoamiArgs),
    #[command(subcommand)]
    Profiles(commands::profiles::Command),
    #[command(subcommand)]
    Tokens(commands::tokens::Command),
    #[command(subcommand)]
    Sources(commands::sources::Command),
    #[command(subcommand)]
    Admin(commands::admin::Command),
    Migrate(commands::migrate::Args),
    Status(commands::status::Args),
    Doctor(commands::doctor::Args),
    Completions(commands::completions::Args),
    /// Explain the options that all commands have
    #[command(hide = true, override_help = help::OPTIONS)]
    Options,
}

impl Command {
    /// Whether to select the *profile* (a saved relay and token) before the command runs. The
    /// commands listed here need no profile, or select it themselves.
    fn needs_profile(&self) -> bool {
        !matches!(
            self,
            Command::Dev(_)
                | Command::Login(_)
                | Command::Logout(_)
                | Command::Mcp(_)
                | Command::Profiles(_)
        )
    }

    /// Whether the command first waits for a `dev` that is starting in this folder.
    fn waits_for_dev(&self) -> bool {
        !matches!(
            self,
            Command::Dev(_)
                | Command::Receive(_)
                | Command::Mcp(_)
                | Command::Filters(commands::filters::Command::Test(_))
                | Command::Completions(_)
                | Command::Options
        )
    }
}

fn main() -> ExitCode {
    platform::process::run(run_parent)
}

#[tokio::main]
async fn run_parent() -> ExitCode {
    hooks_net::https::install_tls_provider();
    hooks_core::service::logging::start("hooksctl", log::LevelFilter::Warn);

    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        // clap doesn't wrap its long explanations of invalid values, so print them with `note`.
        Err(error) if error.kind() == clap::error::ErrorKind::ValueValidation => {
            output::note(error.to_string().trim_end());
            return Exit::Usage.into();
        }
        Err(error) => match other_word_advice(&error) {
            Some(advice) => {
                output::note(&advice);
                return Exit::Usage.into();
            }
            None => error.exit(),
        },
    };

    match run(cli).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !error::is_silent(&error) {
                output::note(&format!("error: {error:#}"));
            }
            Exit::from(&error).into()
        }
    }
}

/// Suggests the command that the user probably meant, such as `forward` for `listen`. clap compares
/// only the spelling, so it would suggest `login`.
fn other_word_advice(error: &clap::Error) -> Option<String> {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };

    let (purpose, command) = match word.as_str() {
        "subscription" => (
            "list subscriptions",
            output::hooksctl!("subscriptions list"),
        ),
        "listen" => (
            "send events to your receiver",
            output::hooksctl!("forward SOURCE --to :3000/webhooks"),
        ),
        "retry" => (
            "retry a delivery",
            output::hooksctl!("deliveries retry EVENT"),
        ),
        _ => return None,
    };
    let message = format!("error: there is no command `{word}`");
    Some(output::with_commands(&message, &[(purpose, &command)]))
}

async fn run(mut cli: Cli) -> anyhow::Result<()> {
    if cli.command.needs_profile() {
        cli.global.select_profile()?;
    }
    if cli.command.waits_for_dev() {
        discovery::until_started().await;
    }

    let global = &cli.global;
    match cli.command {
        Command::Dev(args) => commands::dev::run(args).await,
        Command::Open(args) => commands::open::run(global, args).await,
        Command::Receive(args) => commands::receive::run(global, args).await,
        Command::Forward(args) => commands::forward::run(global, args).await,
        Command::Tail(args) => commands::tail::run(global, args).await,
        Command::Replay(args) => commands::replay::run(global, args).await,
        Command::Send(args) => commands::send::run(global, args).await,
        Command::Publish(args) => commands::publish::run(global, args).await,
        Command::Mcp(args) => commands::mcp::run(global, args).await,
        Command::Events(command) => commands::events::run(global, command).await,
        Command::Filters(command) => commands::filters::run(global, command).await,
        Command::Subscriptions(command) => commands::subscriptions::run(global, command).await,
        Command::Deliveries(command) => commands::deliveries::run(global, command).await,
        Command::Report(args) => commands::report::run(global, args).await,
        Command::Users(command) => commands::users::run(global, command).await,
        Command::Audit(command) => commands::audit::run(global, command).await,
        Command::Login(args) => commands::login::login(global, args).await,
        Command::Logout(args) => commands::login::logout(global, args).await,
        Command::Profiles(command) => commands::profiles::run(global, command),
        Command::Whoami(args) => commands::login::whoami(global, args).await,
        Command::Tokens(command) => commands::tokens::run(global, command).await,
        Command::Sources(command) => commands::sources::run(global, command).await,
        Command::Admin(command) => commands::admin::run(global, command).await,
        Command::Migrate(args) => commands::migrate::run(args).await,
        Command::Status(args) => commands::status::run(global, args).await,
        Command::Doctor(args) => commands::doctor::run(global, args).await,
        Command::Completions(args) => commands::completions::run(args),
        Command::Options => output::line(help::OPTIONS),
    }
}
