//! `hooksctl filters`: checks filters.

mod preview;

use crate::args::Global;
use crate::error::CommandError;
use crate::output::{line, printable, size};
use anyhow::{Context, Result, bail};
use hooks_filter::{Document, Filter};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _};
use std::path::{Path, PathBuf};

/// Check filters
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    Try(preview::Args),
    Test(TestArgs),
}

/// Apply filters to JSON documents
///
/// Reads one object per line: {"document": {"amount": 5}, "where": {"amount": {"$gt": 3}}}. Prints
/// one line for each: `true`, `false`, or `error: …` if the line or its filter is invalid. The
/// names in a document are free. A line can have 32 MiB.
///
/// With --print-where, prints the JSON of a filter in the short form, such as 'type=push
/// body.amount>=1000'.
///
/// Talks to nothing.
#[derive(Debug, clap::Args)]
pub struct TestArgs {
    /// File to read; - for standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
    /// Only print this filter as JSON
    #[arg(long, value_name = "FILTER", conflicts_with = "file")]
    print_where: Option<String>,
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::Try(args) => preview::run(global, args).await,
        Command::Test(args) => test_lines(global, args),
    }
}

fn test_lines(global: &Global, args: TestArgs) -> Result<()> {
    if let Some(filter) = args.print_where {
        let filter =
            Filter::read(&filter).map_err(|errors| CommandError::usage(errors.to_string()))?;
        return line(filter.as_str());
    }

    let mut input = open(&args.file)?;
    while let Some(text) = next_line(&mut input).with_context(|| args.file.display().to_string())? {
        let result = test(&text);
        line(&match result {
            Ok(matches) if global.json => json!({"match": matches}).to_string(),
            Err(error) if global.json => json!({"error": error.to_string()}).to_string(),
            Ok(matches) => matches.to_string(),
            Err(error) => format!("error: {}", printable(&error.to_string())),
        })?;
    }
    Ok(())
}

fn open(file: &Path) -> Result<Box<dyn BufRead>> {
    if file == Path::new("-") {
        return Ok(Box::new(io::stdin().lock()));
    }

    let input = File::open(file)
        .map_err(|error| CommandError::usage(format!("{}: {error}", file.display())))?;
    Ok(Box::new(BufReader::new(input)))
}

/// The maximum length of a line of input. The largest body that a source can accept fits into it.
const MAX_LINE_BYTES: u64 = 32 << 20;

/// Reads a line without its line break.
///
/// A line that is too long is truncated to one byte more than [`MAX_LINE_BYTES`], so that the
/// caller can still tell that it was too long.
fn next_line(input: &mut dyn BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut text = Vec::new();
    input
        .take(MAX_LINE_BYTES + 1)
        .read_until(b'\n', &mut text)?;
    if text.is_empty() {
        return Ok(None);
    }

    if text.last() == Some(&b'\n') {
        text.pop();
    } else if text.len() as u64 > MAX_LINE_BYTES {
        input.skip_until(b'\n')?;
    }
    Ok(Some(text))
}

/// One line of input.
#[derive(Deserialize)]
struct TestCase<'a> {
    #[serde(borrow)]
    document: &'a RawValue,
    #[serde(borrow, rename = "where")]
    filter: &'a RawValue,
}

/// Returns whether the filter in a line of input matches its document.
fn test(text: &[u8]) -> Result<bool> {
    if text.len() as u64 > MAX_LINE_BYTES {
        bail!("the line is longer than {}", size(MAX_LINE_BYTES));
    }
    if text.trim_ascii().is_empty() {
        bail!(r#"the line is empty; expected {{"document": …, "where": …}}"#);
    }

    let case: TestCase<'_> = serde_json::from_slice(text)?;
    let filter = Filter::for_json(case.filter.get())?;
    let document = Document::json(case.document.get().to_owned())?;
    Ok(filter.matches(&document))
}
