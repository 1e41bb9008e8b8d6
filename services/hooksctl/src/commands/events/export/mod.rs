//! `hooksctl events export`: writes stored events as JSON lines.

mod chosen;
mod target;

use super::hints::search_hints;
use super::plan;
use crate::args::Global;
use crate::args::period::{Period, PeriodBounds};
use crate::args::search::{EventSelection, SearchArgs};
use crate::client::Endpoint;
use crate::client::export::ExportPages;
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::{
    Screen, counted, done, note, role, size, stdout_is_terminal, warn_of_redirection,
};
use anyhow::Result;
use hooks_subscribe_api::ListQuery;
use std::path::PathBuf;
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
/// Talks to: the subscribe service; for a search also the inspector, if it can.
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
            ..selection.subscribe_query()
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
        let mut found = self.search_index(global, selection, &query).await?;
        for source in &sources {
            match found.as_mut().map(|found| found.remove(source)) {
                Some(numbers) => self.write_found(source, numbers, &query).await?,
                None => self.write_source(source, &query).await?,
            }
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
        self.screen
            .suspend(|| crate::output::note_unjudged(&pages.unjudged));
        Ok(())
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
        if !role::may_be_admin() {
            return;
        }
        if has_values {
            note("For all of a person's data, use --containing.");
        } else if self.events == 0 && selection.text.is_some() {
            note("To find a text anywhere, use --containing.");
        }
    }

    /// Says how many events and bytes this run has written.
    fn amount(&self) -> String {
        format!("{} ({})", counted(self.events, "event"), size(self.bytes))
    }
}
