//! The file in which `forward` stores its cursor: the last event that it finished.

use crate::client::Endpoint;
use crate::discovery::DevFolder;
use crate::durable::{self, Access};
use crate::platform::folders;
use anyhow::{Context, Result, bail};
use hooks_core::FieldError;
use hooks_input::limited::Limit;
use sha2::{Digest, Sha256};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use url::Url;

/// The maximum length of `--name`, which must leave room for the rest of the file's name.
const MAX_NAME_BYTES: usize = 64;
/// How many bytes of the hash of the target's URL make up a listener's default name.
const LISTENER_HASH_BYTES: usize = 8;

/// The cursor of one listener: for one source of one server, and one target.
#[derive(Debug, Clone)]
pub struct CursorFile {
    path: PathBuf,
}

impl CursorFile {
    /// Chooses the file for a listener.
    ///
    /// It is `cursor-<host>-<source>@<listener>` in [`folders::state`].
    ///
    /// For the relay that `dev` runs in this folder, it is `.hooks/cursor-<source>@<listener>`:
    /// another folder's relay has the same address, but another database.
    pub fn new(endpoint: &Endpoint, source: &str, listener: &str) -> Result<Self> {
        let name = format!("{}@{listener}", safe_file_name(source));
        if let Some(folder) = DevFolder::find()
            && folder.runs(endpoint.service.name(), &endpoint.base)
        {
            return Ok(Self {
                path: folder.file(&format!("cursor-{name}")),
            });
        }

        let host = endpoint.base.host_str().unwrap_or_default();
        let port = endpoint
            .base
            .port()
            .map(|port| format!(":{port}"))
            .unwrap_or_default();
        let server = safe_file_name(&format!("{host}{port}"));
        Ok(Self {
            path: folders::state()?.join(format!("cursor-{server}-{name}")),
        })
    }

    #[cfg(test)]
    pub fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// Reads the stored cursor. A file with other contents is an error, because starting over
    /// silently would skip events.
    pub fn read(&self) -> Result<Option<i64>> {
        let text = match Limit::SETTINGS.read_text(&self.path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error).with_context(|| self.message("cannot be read")),
        };

        match text.trim().parse::<i64>() {
            Ok(cursor) if cursor >= 0 => Ok(Some(cursor)),
            _ => bail!(self.message("holds no sequence number; remove it, or start with --after")),
        }
    }

    /// Replaces the cursor atomically, and waits for the disk.
    fn write(&self, sequence: i64) -> Result<()> {
        durable::write(&self.path, &format!("{sequence}\n"), Access::Private)
            .with_context(|| self.message("cannot be written"))
    }

    fn message(&self, problem: &str) -> String {
        format!("the cursor file {} {problem}", self.path.display())
    }
}

/// Saves the cursor in the background, so that a slow disk does not limit the rate of events.
///
/// The file can be up to two writes behind, so after a crash some events may be sent again, but no
/// event is skipped.
#[derive(Debug)]
pub struct CursorWriter {
    newest: watch::Sender<i64>,
    first_error: Arc<OnceLock<String>>,
    task: JoinHandle<()>,
}

impl CursorWriter {
    /// Saves the first cursor before it returns. Otherwise a crash could leave no file, and the
    /// next run would start with new events and miss those that arrived in between.
    pub fn start(file: CursorFile, sequence: i64) -> Self {
        let first_error = Arc::new(OnceLock::new());
        let error_slot = first_error.clone();
        let write = move |sequence| {
            if let Err(error) = file.write(sequence) {
                error_slot.get_or_init(|| format!("{error:#}"));
            }
        };
        write(sequence);

        let (newest, mut changes) = watch::channel(sequence);
        let task = tokio::spawn(async move {
            while changes.changed().await.is_ok() {
                let sequence = *changes.borrow_and_update();
                let write = write.clone();
                let _ = tokio::task::spawn_blocking(move || write(sequence)).await;
            }
        });
        Self {
            newest,
            first_error,
            task,
        }
    }

    /// Queues a cursor for saving. It replaces any cursor that has not been written yet.
    pub fn save(&self, sequence: i64) {
        self.newest.send_replace(sequence);
    }

    /// The message of the first write that has failed.
    pub fn error(&self) -> Option<String> {
        self.first_error.get().cloned()
    }

    /// Waits for the last write. Returns the same as [`Self::error`].
    pub async fn finish(self) -> Option<String> {
        drop(self.newest);
        let _ = self.task.await;
        self.first_error.get().cloned()
    }
}

/// Derives a listener's name from its target. It is a hash, because a URL can contain a credential.
pub fn listener_name(target: &Url) -> String {
    hex::encode(&Sha256::digest(target.as_str())[..LISTENER_HASH_BYTES])
}

/// Parses `--name`, which becomes part of a file's name unchanged.
pub fn parse_name(text: &str) -> Result<String, FieldError> {
    if text.is_empty() || text.len() > MAX_NAME_BYTES || safe_file_name(text) != text {
        return Err("must be 1 to 64 letters, digits, `.`, `-` or `_`".into());
    }
    Ok(text.to_owned())
}

/// Replaces characters that do not belong in a file's name by `_`.
fn safe_file_name(text: &str) -> String {
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    text.chars()
        .map(|c| if fits(c) { c } else { '_' })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_cursor_is_read_back_and_invalid_contents_are_an_error() {
        let folder = tempfile::tempdir().expect("a folder");
        let cursor = CursorFile::at(folder.path().join("hooks/cursor-localhost_8081-demo"));
        assert_eq!(cursor.read().expect("no file"), None);

        cursor.write(41).expect("write");
        cursor.write(42).expect("write again");
        assert_eq!(cursor.read().expect("read"), Some(42));

        std::fs::write(&cursor.path, "garbage").expect("spoil it");
        assert!(cursor.read().is_err());
    }

    #[tokio::test]
    async fn first_cursor_is_saved_at_once_and_the_last_before_the_end() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = CursorFile::at(folder.path().join("cursor"));

        let writer = CursorWriter::start(file.clone(), 7);
        assert_eq!(file.read().expect("read"), Some(7));

        writer.save(8);
        writer.save(9);
        assert_eq!(writer.finish().await, None);
        assert_eq!(file.read().expect("read"), Some(9));
    }

    #[tokio::test]
    async fn failure_in_the_background_is_reported() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("cursor");
        let writer = CursorWriter::start(CursorFile::at(path.clone()), 7);
        std::fs::remove_file(&path).expect("removed");
        std::fs::create_dir(&path).expect("a folder in its place");

        writer.save(8);

        let error = writer.finish().await.expect("an error");
        assert!(error.contains("cannot be written"), "{error}");
    }

    #[test]
    fn listener_name_depends_on_the_target_and_contains_no_credential() {
        let listener = |url: &str| listener_name(&Url::parse(url).expect("a URL"));

        assert_eq!(
            listener("http://localhost:3000"),
            listener("HTTP://LOCALHOST:3000/")
        );
        assert_ne!(
            listener("http://localhost:3000/a"),
            listener("http://localhost:3000/b")
        );
        assert!(!listener("http://localhost/?token=hunter2").contains("hunter2"));

        assert!(parse_name("web-1").is_ok());
        for bad in ["", "a/b", "a b", "ä"] {
            assert!(parse_name(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn file_names_have_no_separators() {
        assert_eq!(safe_file_name("localhost:8081"), "localhost_8081");
        assert_eq!(safe_file_name("../x"), ".._x");
    }
}
