//! The receipt of `events erase`, from which the same events can be erased again after a restore.
//! It names each event and the time of its arrival, and has nothing of the event's content.

use super::plan::{MAX_NAMED, describe_event_count, note_events, whole_plan};
use crate::args::{Global, event_name};
use crate::error::CommandError;
use crate::output::{line, note, printable};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_inspector_api::erasure::{
    ErasurePlan, ErasureQuery, EventKey, MAX_EVENTS, PlannedEvent, ReceiptLine,
};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const HEADING: &str = "# Receipt. After a restore, run: hooksctl events erase --from-receipt FILE";
/// The maximum size of a file, which is enough for the largest erasure even in UTF-16.
const MAX_MIB: u64 = 256;
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The events of one or several erasures, each with the time at which it was received.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Receipt(BTreeSet<(String, i64, OffsetDateTime)>);

/// The part of the output of `--json` that is the receipt.
#[derive(Deserialize)]
struct JsonReport {
    receipt: Vec<String>,
}

impl Receipt {
    pub fn of(events: &[PlannedEvent]) -> Self {
        Self(events.iter().map(identity).collect())
    }

    pub fn event_count(&self) -> usize {
        self.0.len()
    }

    fn lines(&self) -> impl Iterator<Item = ReceiptLine> {
        self.0.iter().map(|(source, sequence, at)| ReceiptLine {
            event: EventKey {
                source: source.clone(),
                sequence: *sequence,
            },
            received_at: Timestamp(*at),
        })
    }

    /// Prints the receipt to standard output. Unlike other output, it fails if nobody reads it.
    pub fn print(&self) -> Result<(), CommandError> {
        if self.0.is_empty() {
            return Ok(());
        }

        let lines = self.lines().map(|entry| printable(&entry.to_string()));
        std::iter::once(HEADING.to_owned())
            .chain(lines)
            .try_for_each(|text| line(&text))
            .map_err(|_| {
                CommandError::failed(
                    "nothing was erased, because the receipt cannot be written to standard output",
                )
            })
    }

    /// Reads a file, or standard input for `-`.
    pub fn read(path: &Path) -> Result<Self, CommandError> {
        let invalid = |problem: String| {
            CommandError::usage(format!("--from-receipt: {} {problem}", path.display()))
        };

        let bytes =
            read_bytes(path).map_err(|error| invalid(format!("cannot be read: {error}")))?;
        if bytes.len() as u64 > MAX_MIB << 20 {
            return Err(invalid(format!("is larger than {MAX_MIB} MiB; split it")));
        }

        // The error doesn't quote the line, because the wrong file could hold personal data.
        let receipt = Self::parse(&decode(&bytes)).map_err(|number| {
            invalid(format!(
                "is not a receipt: line {number} must have an event and its time, such as \
                 `demo/2 2026-01-31T09:30:00.123456Z`"
            ))
        })?;
        if receipt.0.is_empty() {
            return Err(invalid("names no events".to_owned()));
        }
        Ok(receipt)
    }

    /// Reads any number of receipts that follow one another. Fails with the number of a line.
    fn parse(text: &str) -> Result<Self, usize> {
        let mut receipt = Self::default();
        for (number, text) in (1_usize..).zip(text.lines()) {
            let text = text.trim_start_matches(BYTE_ORDER_MARK).trim();
            if text.is_empty() || text.starts_with('#') {
                continue;
            }

            let entries = match serde_json::from_str::<JsonReport>(text) {
                Ok(report) => report.receipt,
                Err(_) => vec![text.to_owned()],
            };
            for entry in entries {
                receipt.0.insert(parse_entry(&entry).ok_or(number)?);
            }
        }
        Ok(receipt)
    }

    /// Finds the receipt's events that are stored with their content. Says which numbers belong to
    /// other events.
    pub async fn plan(&self, global: &Global) -> Result<ErasurePlan> {
        let inspector = global.inspector()?;
        let mut keys: Vec<EventKey> = self.lines().map(|entry| entry.event).collect();
        keys.dedup();

        let mut stored = Vec::new();
        for part in keys.chunks(MAX_EVENTS) {
            let query = ErasureQuery {
                events: part.to_vec(),
                ..ErasureQuery::default()
            };
            stored.extend(whole_plan(global, &inspector, query).await?.events);
        }

        let (events, others): (Vec<_>, Vec<_>) = stored
            .into_iter()
            .partition(|event| self.0.contains(&identity(event)));
        if !others.is_empty() {
            note(&format!(
                "Keeping {} with a number from the receipt but another time of arrival. The \
                 receipt may be from another relay.",
                describe_event_count(others.len())
            ));
            note_events(&others[..others.len().min(MAX_NAMED)]);
        }

        Ok(ErasurePlan {
            events,
            ..ErasurePlan::default()
        })
    }
}

/// In JSON, a receipt is the list of its lines.
impl Serialize for Receipt {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.lines().map(|entry| entry.to_string()))
    }
}

fn identity(event: &PlannedEvent) -> (String, i64, OffsetDateTime) {
    (event.source.clone(), event.sequence, event.received_at.0)
}

fn parse_entry(text: &str) -> Option<(String, i64, OffsetDateTime)> {
    let (name, time) = text.split_once(char::is_whitespace)?;
    let event = event_name::parse(name).ok()?;
    let received_at = OffsetDateTime::parse(time.trim(), &Rfc3339).ok()?;
    Some((event.source, event.sequence, received_at))
}

/// Reads at most one byte more than the limit.
fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let input: Box<dyn io::Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };

    let mut bytes = Vec::new();
    input.take((MAX_MIB << 20) + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads UTF-8, or UTF-16 with a byte order mark, which PowerShell's `>` writes.
fn decode(bytes: &[u8]) -> String {
    encoding_rs::UTF_8.decode(bytes).0.into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: &str = "demo/2 2026-01-31T09:30:00.123456Z";
    const SECOND: &str = "shop/7 2026-02-01T00:00:00Z";

    #[test]
    fn receipt_is_read_however_it_was_saved() {
        let saved = format!("\u{feff}{HEADING}\r\n{SECOND} \r\n\r\n\u{feff}{FIRST}\r\n{SECOND}");
        let json = format!("{FIRST}\n{{\"erased\": 1, \"receipt\": [\"{SECOND}\"]}}\n");

        for bytes in [
            saved.clone().into_bytes(),
            saved.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            saved.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            json.into_bytes(),
        ] {
            let receipt = Receipt::parse(&decode(&bytes)).expect("a receipt");
            let lines: Vec<String> = receipt.lines().map(|entry| entry.to_string()).collect();
            assert_eq!(lines, [FIRST, SECOND]);
        }
    }

    #[test]
    fn line_without_a_whole_time_is_an_error() {
        for text in [
            "demo/2",
            "demo/2 2026-01-31T09:30:00.12",
            "demo/2  order.paid  2026-01-31T09:30:00Z",
            r#"{"source": "demo", "sequence": 2}"#,
        ] {
            assert_eq!(
                Receipt::parse(&format!("{FIRST}\n{text}")),
                Err(2),
                "{text}"
            );
        }
    }
}
