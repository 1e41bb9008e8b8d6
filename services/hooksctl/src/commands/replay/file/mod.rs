//! `hooksctl replay --file`: sends the events of an export to a URL, without a relay. Events are
//! read one at a time, so a large file needs no more memory than a small one.

mod reader;

use super::Args;
use crate::args::Global;
use crate::args::period::PeriodBounds;
use crate::error::{CommandError, Exit};
use crate::forwarding::{RetryingSender, SendOutcome};
use crate::output::{counted, line, note, printable};
use anyhow::{Context as _, Result};
use hooks_core::api::Unjudged;
use hooks_filter::{Ambiguity, Decision};
use hooks_outgoing::forwarded_headers;
use reader::{ExportReader, FileEvent};
use serde_json::json;
use std::collections::HashSet;
use std::path::Path;

/// The maximum number of masked headers to warn about. Without a limit, every line could cause a
/// new warning.
const MAX_MASK_WARNINGS: usize = 10;

pub(crate) async fn run(global: &Global, args: &Args, path: &Path, to: &str) -> Result<()> {
    let signing = args.sending.explicit_signing()?;
    let mut replay = FileReplay {
        args,
        period: args.period.bounds()?,
        sender: args.sending.standalone_sender(global, to, signing).await?,
        warnings: Warnings::default(),
        counts: EventCounts::default(),
        ambiguity: (args.matching.filter.as_ref()).and_then(Ambiguity::of_filter),
        unjudged: Unjudged::default(),
    };
    // A pipe can be read only once, so it is refused when the replay gets to that event.
    if replay.ambiguity.is_some() && path.is_file() {
        let mut reader = ExportReader::open(path)?;
        while let Ok(Some(event)) = reader.next_event() {
            replay.is_selected(&event)?;
        }
    }

    let mut reader = ExportReader::open(path)?;
    args.period.print();

    let result = replay.send_all(&mut reader).await;
    let counts = replay.counts;
    crate::output::note_unjudged(&replay.unjudged);
    if counts.selected > 0 && !args.dry_run {
        note(&counts.summary());
    }
    result.with_context(|| format!("line {}", reader.line_number))?;

    if counts.read == 0 {
        return Err(CommandError::not_found("the file has no events").into());
    }
    if counts.selected == 0 {
        return Err(CommandError::not_found("none of the file's events matches").into());
    }
    if counts.not_accepted > 0 {
        if !replay.sender.forwarder.signs() {
            note("If the handler checks signatures, add --sign-with PRESET:env:NAME");
        }
        return Err(CommandError::silent(Exit::Failure).into());
    }

    if args.dry_run {
        print_plan(global, counts.selected)?;
    }
    Ok(())
}

fn print_plan(global: &Global, count: i64) -> Result<()> {
    if global.json {
        return line(&json!({"count": count, "dry_run": true}).to_string());
    }
    line(&format!("{} of the file", counted(count, "event")))
}

/// A replay of a file that is in progress.
struct FileReplay<'a> {
    args: &'a Args,
    period: PeriodBounds,
    sender: RetryingSender,
    warnings: Warnings,
    counts: EventCounts,
    ambiguity: Option<Ambiguity>,
    unjudged: Unjudged,
}

impl FileReplay<'_> {
    async fn send_all(&mut self, reader: &mut ExportReader) -> Result<()> {
        while let Some(event) = reader.next_event()? {
            self.counts.read += 1;
            if !self.is_selected(&event)? {
                continue;
            }

            self.counts.selected += 1;
            self.warnings.check_order(&event, reader.line_number);
            self.warnings.check_masks(&event);
            if !self.args.dry_run {
                self.send(&event).await?;
            }
        }
        Ok(())
    }

    /// Whether the event matches the period, `--provider-id` and `--where`. Fails if it does so only
    /// because it lacks a negated field.
    fn is_selected(&mut self, event: &FileEvent) -> Result<bool> {
        let message = &event.message;
        let PeriodBounds { from, until } = self.period;
        let is_early = from.is_some_and(|from| message.received_at.0 < from.0);
        let is_late = until.is_some_and(|until| message.received_at.0 >= until.0);
        let wanted_id = self.args.provider_id.as_ref();
        let has_other_id = wanted_id.is_some_and(|id| *id != message.provider_id);
        if is_early || is_late || has_other_id {
            return Ok(false);
        }

        let Some(filter) = &self.args.matching.filter else {
            return Ok(true);
        };
        let document = message.document(event.body.clone());
        match (filter.decide(&document), &self.ambiguity) {
            (Decision::Match, Some(ambiguity)) if ambiguity.concerns(&document) => {
                let name = printable(&format!("{}/{}", message.source, message.sequence));
                Err(CommandError::usage(ambiguity.refusal(name)).into())
            }
            (decision, _) => {
                if decision.is_unreadable() {
                    self.unjudged.add(&message.source, message.sequence);
                }
                Ok(decision.is_match())
            }
        }
    }

    async fn send(&mut self, event: &FileEvent) -> Result<()> {
        let FileEvent { message, body, .. } = event;
        let is_replay = true;
        let (_, outcome) = self.sender.send(message, body, is_replay).await?;
        match outcome {
            SendOutcome::Delivered => self.counts.delivered += 1,
            SendOutcome::Cancelled => self.counts.cancelled += 1,
            SendOutcome::NotAccepted => self.counts.not_accepted += 1,
            SendOutcome::Unreachable(error) => return Err(error.into()),
        }

        if self.counts.not_accepted > 0 && self.args.exit_on_error {
            return Err(CommandError::failed("not accepted; stopped (--exit-on-error)").into());
        }
        Ok(())
    }
}

/// How many of the file's events were read and selected, and how sending them ended.
#[derive(Default)]
struct EventCounts {
    read: i64,
    selected: i64,
    delivered: i64,
    cancelled: i64,
    not_accepted: i64,
}

impl EventCounts {
    fn summary(&self) -> String {
        let mut summary = format!("{} delivered", self.delivered);
        if self.cancelled > 0 {
            summary += &format!(", {} cancelled", self.cancelled);
        }
        if self.not_accepted > 0 {
            summary += &format!(", {} not accepted", self.not_accepted);
        }
        summary
    }
}

/// Prints each warning about a file once.
#[derive(Default)]
struct Warnings {
    /// The source and the sequence of the previous event.
    previous: Option<(String, i64)>,
    has_reported_order: bool,
    /// The masked headers that were reported, in lower case.
    masked: HashSet<Vec<u8>>,
}

impl Warnings {
    fn check_order(&mut self, event: &FileEvent, line_number: u64) {
        let message = &event.message;
        if let Some((source, sequence)) = &self.previous
            && *source == message.source
            && *sequence > message.sequence
            && !self.has_reported_order
        {
            self.has_reported_order = true;
            note(&format!(
                "warning: the numbers descend in line {line_number}, so newer events are sent \
                 first. `tac` reverses a file"
            ));
        }
        self.previous = Some((message.source.clone(), message.sequence));
    }

    fn check_masks(&mut self, event: &FileEvent) {
        for (name, _) in forwarded_headers(&event.masked) {
            if self.masked.len() < MAX_MASK_WARNINGS
                && self.masked.insert(name.to_ascii_lowercase())
            {
                note(&format!(
                    "note: {} is masked in the file, so it is sent only if --header or \
                     --sign-with supplies it",
                    printable(&String::from_utf8_lossy(name))
                ));
            }
        }
    }
}
