//! Writes an export to a file or to standard output, and finds where to continue an existing file.
//!
//! Every line has an *ending*, such as `,"last":false}` and a line feed, which says whether the
//! export is complete. A line is first written *open*, without its ending, because only later is
//! it known whether another event follows.

use crate::compose::is_lost_with_container;
use crate::durable;
use crate::error::CommandError;
use crate::output::raw;
use crate::platform::files;
use anyhow::{Context as _, Result};
use hooks_subscribe_api::export::{EventPosition, LINE_START, LineEndings, reopen};
use std::fs::{File, TryLockError};
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

/// How many bytes to read at a time when searching backwards for a line feed.
const BLOCK_BYTES: u64 = 64 << 10;

/// A file or standard output.
#[derive(Debug)]
pub struct ExportTarget {
    file: Option<OutputFile>,
    /// The length to which the file is truncated before the first write. Truncating waits for that
    /// write, so that a run that fails earlier leaves the file unchanged.
    truncate_to: Option<u64>,
    last_sequence: Option<i64>,
    endings: LineEndings,
}

impl ExportTarget {
    pub fn stdout() -> Self {
        Self {
            file: None,
            truncate_to: None,
            last_sequence: None,
            endings: LineEndings::default(),
        }
    }

    /// Starts an export in a file. `can_continue` says whether `--continue` would work instead.
    ///
    /// # Errors
    /// The file cannot be created, or is not empty.
    pub fn new_file(path: &Path, can_continue: bool) -> Result<Self> {
        let output = OutputFile::open(path)?;
        if output.file.metadata()?.len() > 0 {
            let problem = if can_continue {
                "already exists; add --continue, or choose another file"
            } else {
                "already exists; delete it, or choose another file"
            };
            return Err(
                CommandError::usage(format!("--output: {} {problem}", path.display())).into(),
            );
        }

        Ok(Self {
            file: Some(output),
            ..Self::stdout()
        })
    }

    /// Continues after the last complete line of a file, which may be missing or empty.
    ///
    /// # Errors
    /// The file cannot be read, or is not an export of this source by this command.
    pub fn continue_file(path: &Path, source: &str) -> Result<Self> {
        let output = OutputFile::open(path)?;
        let content = inspect(&output.file, source)
            .with_context(|| format!("{} cannot be read", path.display()))?;

        match content {
            FileContent::NoLine => Ok(Self {
                file: Some(output),
                truncate_to: Some(0),
                last_sequence: None,
                endings: LineEndings::default(),
            }),
            FileContent::Lines {
                open_bytes,
                last_sequence,
            } => Ok(Self {
                file: Some(output),
                truncate_to: Some(open_bytes),
                last_sequence: Some(last_sequence),
                endings: LineEndings::after_open_line(),
            }),
            FileContent::Other => {
                let problem = format!(
                    "was not written by `hooksctl events export {source}`; choose another file"
                );
                let message = format!("--continue: {} {problem}", path.display());
                Err(CommandError::usage(message).into())
            }
        }
    }

    /// Returns the number of the last event that an earlier run has written.
    pub fn last_sequence(&self) -> Option<i64> {
        self.last_sequence
    }

    /// Ends the previous line, and appends `open_lines`, whose last line is still open.
    pub fn append(&mut self, open_lines: &[u8]) -> Result<()> {
        let ending = self.endings.before_line();
        self.write(ending)?;
        self.write(open_lines)
    }

    /// Marks the export as complete, and syncs its file.
    pub fn finish(&mut self) -> Result<()> {
        self.write(self.endings.finish())?;

        let Some(OutputFile { path, file, .. }) = &self.file else {
            return Ok(());
        };
        durable::sync_file_and_name(file, path)
            .with_context(|| format!("{} cannot be written", path.display()))
    }

    /// Removes the file if this run has created it and written nothing, because an empty file would
    /// look like a successful export in which no event matched.
    pub fn abandon(self) {
        let Some(output) = self.file else {
            return;
        };

        if output.is_new
            && let Ok(metadata) = output.file.metadata()
            && metadata.len() == 0
        {
            let _ = std::fs::remove_file(output.path);
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Result<()> {
        let Some(OutputFile { path, file, .. }) = &mut self.file else {
            return raw(bytes);
        };
        let context = || format!("{} cannot be written", path.display());

        if let Some(length) = self.truncate_to.take() {
            file.set_len(length).with_context(context)?;
            file.seek(SeekFrom::End(0)).with_context(context)?;
        }
        file.write_all(bytes).with_context(context)
    }
}

/// The file of an export. It is locked, because two runs with `--continue` would both add the same
/// events.
#[derive(Debug)]
struct OutputFile {
    path: PathBuf,
    file: File,
    /// Whether this run has created the file.
    is_new: bool,
}

impl OutputFile {
    /// Opens or creates the file, and locks it.
    ///
    /// Only the owner may read a new file, because bodies can contain credentials and personal
    /// data.
    fn open(path: &Path) -> Result<Self, CommandError> {
        let invalid =
            |problem: &str| CommandError::usage(format!("--output: {} {problem}", path.display()));
        if path == Path::new("-") {
            return Err(invalid(
                "is not a file; omit the option to write to standard output",
            ));
        }
        if is_lost_with_container(path) {
            return Err(invalid(
                "would be deleted with this container; use `> FILE` instead of the option",
            ));
        }

        let is_new = !path.is_symlink() && !path.exists();
        let file = files::open_or_create_private(path);
        let file = file.map_err(|error| invalid(&format!("cannot be opened: {error}")))?;

        // Some file systems have no locks. That must not prevent an export.
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            return Err(invalid("is in use by another export; wait for it to end"));
        }
        Ok(Self {
            path: path.to_owned(),
            file,
            is_new,
        })
    }
}

/// What an existing output file contains.
enum FileContent {
    /// Nothing, or a part of the first line.
    NoLine,
    /// Complete lines, and perhaps a part of another.
    Lines {
        /// The length of the complete lines without the ending of the last.
        open_bytes: u64,
        last_sequence: i64,
    },
    /// Anything else. This includes a download from the console, which has the newest event first.
    Other,
}

fn inspect(file: &File, source: &str) -> io::Result<FileContent> {
    let length = file.metadata()?.len();
    let Some(end) = line_end_before(file, length)? else {
        let expected_start = [LINE_START, source.as_bytes(), b"\""].concat();
        let actual_start = read(file, 0, length.min(expected_start.len() as u64))?;
        let is_export = expected_start.starts_with(&actual_start);
        return Ok(if is_export {
            FileContent::NoLine
        } else {
            FileContent::Other
        });
    };

    let tail = read(file, end.saturating_sub(BLOCK_BYTES), end)?;
    let first_line_start = 0;
    let first = position(file, first_line_start)?;
    let last_line_start = line_end_before(file, end - 1)?.unwrap_or(0);
    let last = position(file, last_line_start)?;
    let (Some(first), Some(last), Some(open_tail)) = (first, last, reopen(&tail)) else {
        return Ok(FileContent::Other);
    };

    let is_of_source = first.source == source && last.source == source;
    let is_oldest_first = first.sequence <= last.sequence;
    if !is_of_source || !is_oldest_first {
        return Ok(FileContent::Other);
    }

    let ending_bytes = (tail.len() - open_tail.len()) as u64;
    Ok(FileContent::Lines {
        open_bytes: end - ending_bytes,
        last_sequence: last.sequence,
    })
}

/// Finds the offset after the last line feed before `end`.
fn line_end_before(file: &File, mut end: u64) -> io::Result<Option<u64>> {
    while end > 0 {
        let start = end.saturating_sub(BLOCK_BYTES);
        let block = read(file, start, end)?;
        if let Some(at) = block.iter().rposition(|byte| *byte == b'\n') {
            return Ok(Some(start + at as u64 + 1));
        }
        end = start;
    }
    Ok(None)
}

/// Reads the source and sequence of the line at `start`, or `None` if it isn't a line of an export.
fn position(mut file: &File, start: u64) -> io::Result<Option<EventPosition>> {
    file.seek(SeekFrom::Start(start))?;
    let reader = serde_json::Deserializer::from_reader(BufReader::new(file));

    match reader.into_iter::<EventPosition>().next() {
        Some(Err(error)) if error.is_io() => Err(error.into()),
        line => Ok(line.and_then(Result::ok)),
    }
}

fn read(mut file: &File, start: u64, end: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (end - start) as usize];
    file.seek(SeekFrom::Start(start))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes)
}
