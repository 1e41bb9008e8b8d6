//! `hooksctl forward`: sends every event of a source to a local URL, as it was received. The
//! code calls the receiver at that URL the *target*.

mod cursor;
mod erasures;
mod keyboard;
mod reporter;
mod run;
#[cfg(test)]
mod tests;
mod unaccepted;

use crate::args::period::parse_after;
use crate::args::{Global, SendOptions, Where};
use crate::forwarding::AttemptPrinter;
use crate::interrupt::unless_interrupted;
use crate::output::Screen;
use anyhow::Result;
use cursor::{CursorFile, listener_name, parse_name};
use hooks_push_api::settings::StartPosition;
use keyboard::Keyboard;
use reporter::ResultReporter;

/// Forward events to your receiver
///
/// The first run starts with new events, later ones where the last one stopped. Each event keeps
/// its original body and headers, and gets X-Hooks-Source, X-Hooks-Sequence and
/// X-Hooks-Provider-Id.
///
/// While your receiver is down, forward waits, also behind a proxy such as Docker's. A 5xx is
/// tried three times within 10 seconds. After any other response, or none in time, it continues
/// with the next event. When it catches up, it leaves out events whose signatures have expired.
///
/// In a terminal, type r and Enter to send the event again that has failed last, or r 3 for event
/// number 3. For events that remain undelivered, forward prints a replay command.
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Source of the events
    source: String,
    /// Send to a port (3000), localhost:3000/x or URL
    #[arg(long, value_name = "URL")]
    to: String,
    /// Start after this event, or with new ones (latest)
    #[arg(long, allow_negative_numbers = true, value_parser = parse_after, value_name = "NUMBER")]
    after: Option<StartPosition>,
    #[command(flatten)]
    matching: Where,
    /// Remember the position under this name
    ///
    /// By default there is one position per target.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    sending: SendOptions,
    /// Stop at the first failed attempt
    ///
    /// The exit code is then 1, or 5 if the stream is lost.
    #[arg(long)]
    exit_on_error: bool,
    /// Don't show the results in the console
    ///
    /// By default, the relay is told the status and duration of each request, and the scheme, host
    /// and port of --to. Without that, the console can't offer "Replay to my laptop".
    #[arg(long, hide_short_help = true)]
    no_report: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let endpoint = global.subscribe()?;
    let forwarder = args
        .sending
        .forwarder(&endpoint, &args.to, &args.source)
        .await?;

    let listener = args
        .name
        .unwrap_or_else(|| listener_name(forwarder.target().url()));
    let cursor = CursorFile::new(&endpoint, &args.source, &listener)?;
    let stored_cursor = if args.after.is_none() {
        cursor.read()?
    } else {
        None
    };

    let filter = args.matching.filter;
    let mut options = args
        .sending
        .replay_options(global, &args.source, forwarder.target(), filter.as_ref())
        .await;
    // The user runs the suggested `replay` commands after fixing their handler. By then most
    // signatures are stale, so the commands must sign again unless signatures are renewed anyway.
    if forwarder.renewal.is_none() {
        options.always_sign();
    }

    let mut reporter = None;
    if !args.no_report {
        let secrets = args.sending.signing_secrets(&args.source).await;
        reporter = Some(ResultReporter::start(
            &endpoint,
            &args.source,
            &forwarder,
            secrets,
        ));
    }

    let screen = Screen::with_prompt(global.json);
    let mut run = run::ForwardRun {
        reporter,
        endpoint,
        keyboard: Keyboard::start(&screen),
        printer: AttemptPrinter::new(screen, &args.source, options),
        forwarder,
        cursor,
        source: args.source,
        filter,
        is_first_run: args.after.is_none() && stored_cursor.is_none(),
        rule: args.sending.rule(),
        exit_on_error: args.exit_on_error,
        progress: run::ForwardProgress::default(),
        unreachable_since: None,
        needs_restart: false,
    };

    let start = args
        .after
        .or(stored_cursor.map(StartPosition::After))
        .unwrap_or(StartPosition::Latest);
    let result = unless_interrupted(run.follow(start)).await;
    run.finish().await;
    result
}
