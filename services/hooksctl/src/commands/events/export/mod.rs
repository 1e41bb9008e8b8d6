//! `hooksctl events export`: writes stored events as JSON lines.

mod target;

use super::hints::search_hints;
use super::plan;
use crate::args::Global;
use crate::args::period::{Period, PeriodBounds};
use crate::args::search::{EventSelection, SearchArgs};
use crate::client::Endpoint;
use crate::client::export::{ExportPages, only_event};
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::{
    Screen, counted, done, hooksctl, note, role, size, stdout_is_terminal, warn_of_redirection,
};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_inspector_api::erasure::ErasurePlan;
use hooks_subscribe_api::ListQuery;
use std::path::PathBuf;
use std::time::Duration;
use target::ExportTarget;

/// Write events to a file as JSON lines, oldest first
///
/// Each line has the headers and the exact body of one event. Credentials are masked in headers and
/// the query, but not in bodies. Stale events are included, erased ones are not. Several sources
/// follow one another.
///
///   hooksctl events export demo --since 30d --output demo.jsonl
///
///   hooksctl events export --containing ada@example.com --output ada.jsonl
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    period: Period,
    /// Write to this file [default: standard output]
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Continue after the last event in the file
    ///
    /// Use the same search as before. A half-written last line is replaced. If the file is
    /// complete, this adds the events that have arrived since. It needs a source.
    #[arg(long = "continue", requires = "output", conflicts_with = "containing")]
    continues: bool,
}

impl ExportArgs {
    /// Whether the same command would work with `--continue`.
    fn can_continue(&self, selection: &EventSelection) -> bool {
        self.output.is_some() && selection.source.is_some() && selection.containing.is_none()
    }
}

pub(crate) async fn run(global: &Global, args: ExportArgs) -> Result<()> {
    let selection = args.search.read()?;
    let endpoint = global.subscribe()?;
    let target = open_target(&args, &selection)?;

    let mut export = Export {
        endpoint,
        target,
        screen: Screen::plain(false),
        events: 0,
        bytes: 0,
    };

    let writing = export.write(global, &args, &selection);
    let result = if args.output.is_some() {
        unless_interrupted(writing).await
    } else {
        writing.await
    };
    export.screen.clear();

    match &result {
        Ok(()) => export.summarize(global, &selection).await,
        Err(_) if export.events == 0 => export.target.abandon(),
        Err(_) if args.can_continue(&selection) => {
            note("The export is incomplete. Run the command again with --continue.")
        }
        Err(_) => note(&format!(
            "The export has {}, and is not marked as complete.",
            export.amount()
        )),
    }
    result.map_err(|error| selection.explain(error))
}

fn open_target(args: &ExportArgs, selection: &EventSelection) -> Result<ExportTarget> {
    // clap accepts `--continue` only together with `--output`.
    let Some(path) = &args.output else {
        warn_of_redirection();
        return Ok(ExportTarget::stdout());
    };
    if !args.continues {
        return ExportTarget::new_file(path, args.can_continue(selection));
    }

    // The file's last line only tells how far the export of one source has got.
    let Some(source) = &selection.source else {
        let message = "--continue needs a source; export all sources to a new file";
        return Err(CommandError::usage(message).into());
    };
    ExportTarget::continue_file(path, source)
}

/// An export in progress.
struct Export {
    endpoint: Endpoint,
    target: ExportTarget,
    screen: Screen,
    /// How many events this run has written.
    events: i64,
    /// How many bytes this run has written.
    bytes: u64,
}

impl Export {
    async fn write(
        &mut self,
        global: &Global,
        args: &ExportArgs,
        selection: &EventSelection,
    ) -> Result<()> {
        if let Some(plan) = plan::scan(global, selection, args.period).await? {
            self.start_writing(args);
            return self.write_scanned(&plan).await;
        }

        let PeriodBounds { from, until } = args.period.bounds()?;
        let after = self.target.last_sequence();
        // Ignore `--since` when continuing a file. `--since 2h` means a later time in every run, so
        // it could leave a gap after the file's last event.
        let from = if after.is_some() { None } else { from };
        let query = ListQuery {
            after,
            from,
            until,
            q: selection.text.clone(),
            ..ListQuery::default()
        };

        let sources = match &selection.source {
            Some(source) => vec![source.clone()],
            None => self.endpoint.searched_sources().await?,
        };
        if selection.source.is_none() {
            let count = counted(sources.len() as i64, "source");
            note(&format!(
                "Exporting from the {count} that the token may read."
            ));
        }

        self.start_writing(args);
        for source in &sources {
            self.write_source(source, &query).await?;
        }
        self.target.finish()
    }

    /// Shows a status line from now on, unless the events themselves go to the terminal.
    fn start_writing(&mut self, args: &ExportArgs) {
        self.screen = if args.output.is_some() || !stdout_is_terminal() {
            Screen::with_status(false)
        } else {
            Screen::plain(false)
        };
    }

    async fn write_source(&mut self, source: &str, query: &ListQuery) -> Result<()> {
        let Some(mut pages) = ExportPages::open(&self.endpoint, source, query).await? else {
            return Ok(());
        };

        while pages.has_more() {
            self.screen
                .status(format!("{}  {}", pages.progress(), self.amount()));

            if let Some(lines) = pages.fetch(&self.endpoint).await? {
                self.append(&lines)?;
            }
        }
        Ok(())
    }

    /// Writes the events that the inspector has found for `--containing`. The export is marked as
    /// complete only if the inspector could read every body.
    async fn write_scanned(&mut self, plan: &ErasurePlan) -> Result<()> {
        for event in &plan.events {
            // Match the event's time as well. If `--server` and `--inspector` belong to different
            // relays, the same source and sequence could name a different event.
            let query = ListQuery {
                from: Some(event.received_at),
                until: Some(Timestamp(event.received_at.0 + Duration::from_micros(1))),
                ..only_event(event.sequence)
            };
            let page = self.endpoint.export_page(&event.source, &query).await?;
            let Some(line) = page.open_lines else {
                let advice =
                    "check that --server and --inspector name the same relay, and export again";
                return Err(CommandError::failed(format!(
                    "{} is missing or was just erased; {advice}",
                    event.key()
                ))
                .into());
            };

            self.append(&line)?;
            self.screen.status(self.amount());
        }

        if plan.unreadable.is_empty() {
            return self.target.finish();
        }

        // End the last line without marking the export as complete.
        self.target.append(b"")?;
        let problem = format!(
            "the bodies that could not be read may contain the text; check them with `{}`",
            hooksctl!("events show EVENT --body")
        );
        Err(CommandError::failed(problem).into())
    }

    /// Writes and counts lines. The last line has no ending yet (see [`ExportTarget::append`]).
    fn append(&mut self, open_lines: &[u8]) -> Result<()> {
        self.target.append(open_lines)?;
        self.events += open_lines.iter().filter(|byte| **byte == b'\n').count() as i64 + 1;
        self.bytes += open_lines.len() as u64;
        Ok(())
    }

    async fn summarize(&self, global: &Global, selection: &EventSelection) {
        done(&format!("Exported {}", self.amount()));
        if self.events == 0 {
            let EventSelection { source, text, .. } = selection;
            for hint in search_hints(global, source.as_deref(), text.as_deref()).await {
                note(&hint);
            }
        }

        let has_values = !selection.search.values().is_empty();
        if has_values {
            note("A search finds whole values only.");
        }
        if !role::may_be_admin() {
            return;
        }
        if has_values {
            note("For all of a person's data, use --containing.");
        } else if self.events == 0 && selection.text.is_some() {
            note("To find a text anywhere, even in JSON inside a string, use --containing.");
        }
    }

    /// Says how many events and bytes this run has written.
    fn amount(&self) -> String {
        format!("{} ({})", counted(self.events, "event"), size(self.bytes))
    }
}
