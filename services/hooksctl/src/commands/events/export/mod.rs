//! `hooksctl events export`: writes stored events as JSON lines.

mod target;

use crate::args::Global;
use crate::args::search::SearchArgs;
use crate::args::timestamp::parse_timestamp;
use crate::client::Endpoint;
use crate::interrupt::unless_interrupted;
use crate::output::{Screen, counted, done, note, size, stdout_is_terminal};
use anyhow::Result;
use hooks_api::Timestamp;
use hooks_api::subscribe::{EventQuery, Order};
use std::path::PathBuf;
use target::Target;

/// Write events to a file as JSON lines, oldest first
///
/// Each line has the headers and the exact body of one event. Credentials are masked in headers and the query, but not in
/// bodies. Stale events are included, erased ones are not.
///
///   hooksctl events export demo --from 30d --output demo.jsonl
///
/// Talks to: the subscribe service.
#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// Source of the events
    source: String,
    #[command(flatten)]
    search: SearchArgs,
    /// Received since then: RFC 3339, or 2h
    #[arg(long, value_parser = parse_timestamp, value_name = "TIME")]
    from: Option<Timestamp>,
    /// Received before then: RFC 3339, or 2h
    #[arg(long, value_parser = parse_timestamp, value_name = "TIME")]
    until: Option<Timestamp>,
    /// Write to this file [default: standard output]
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Continue after the last event in the file
    ///
    /// Use the same search as before. A half-written last line is replaced. If the file is complete, this adds the events
    /// that have arrived since.
    #[arg(long = "continue", requires = "output")]
    continues: bool,
}

pub async fn run(global: &Global, args: ExportArgs) -> Result<()> {
    let (q, endpoint) = (args.search.text()?, global.subscribe()?);
    let target = match &args.output {
        Some(path) if args.continues => Target::continued(path, &args.source)?,
        Some(path) => Target::new_file(path)?,
        None => Target::stdout(),
    };
    let after = target.last_sequence();
    // `--from 2h` means a later time in every run, which would leave a gap after the file's last event.
    let from = args.from.filter(|_| after.is_none());
    let query = EventQuery { after, from, until: args.until, q, ..EventQuery::default() };
    let shares_terminal = args.output.is_none() && stdout_is_terminal();
    let screen = if shares_terminal { Screen::plain(false) } else { Screen::with_status(false) };
    let mut export = Export { endpoint, source: &args.source, target, screen, events: 0, bytes: 0 };
    let result = match args.output {
        Some(_) => unless_interrupted(export.write(query)).await,
        None => export.write(query).await,
    };
    export.screen.clear();
    match (&result, &args.output) {
        (Ok(()), _) => done(&format!("Exported {}", export.amount())),
        (Err(_), Some(_)) if export.events > 0 => {
            note("The export is incomplete. Run the command again with --continue.");
        }
        (Err(_), _) => export.target.abandon(),
    }
    result
}

struct Export<'a> {
    endpoint: Endpoint,
    source: &'a str,
    target: Target,
    screen: Screen,
    /// What this run has written.
    events: i64,
    bytes: u64,
}

impl Export<'_> {
    /// Ends with the event that is the newest now, so that a busy source cannot keep the export running.
    async fn write(&mut self, query: EventQuery) -> Result<()> {
        let end = |order| EventQuery { q: None, order: Some(order), ..query.clone() };
        let first = self.endpoint.first(self.source, end(Order::OldestFirst)).await?;
        let last = self.endpoint.first(self.source, end(Order::NewestFirst)).await?;
        let Some((first, last)) = first.zip(last) else { return self.target.finish() };
        let mut next = Some(EventQuery { after: Some(first - 1), before: last.checked_add(1), ..query });
        while let Some(query) = next {
            let checked = query.after.unwrap_or(0) - (first - 1);
            let percent = checked as f64 * 100.0 / (last - first + 1) as f64;
            self.screen.status(format!("{percent:.0}%  {}", self.amount()));
            let page = self.endpoint.export_page(self.source, &query).await?;
            if let Some(lines) = &page.open_lines {
                self.target.append(lines)?;
                self.events += lines.iter().filter(|byte| **byte == b'\n').count() as i64 + 1;
                self.bytes += lines.len() as u64;
            }
            next = page.next;
        }
        self.target.finish()
    }

    fn amount(&self) -> String {
        format!("{} ({})", counted(self.events, "event", "events"), size(self.bytes))
    }
}
