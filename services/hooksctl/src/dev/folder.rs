//! The `.hooks` folder of a running `dev`: locked, and readable by the current user only.

use crate::discovery::{LOCK, NAME, ensure_private_and_no_link};
use crate::durable::{self, Access};
use crate::error::CommandError;
use crate::output::{Hint, hooksctl, with_commands};
use anyhow::{Context, Result};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The folder to suggest, in shell syntax, if the project's file system ignores permissions.
const IN_HOME_FOLDER: &str = "~/hooks-dev";

/// The locked folder. The lock ends with the process, however the process ends.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    /// Creates `.hooks` in `parent` if it is missing, and locks it.
    pub fn open(parent: &Path) -> Result<Self> {
        let path = create_private_folder(parent)?;
        let lock = lock(&path)?;
        let folder = Self { path, _lock: lock };
        folder.write(".gitignore", "*\n")?;
        Ok(folder)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads a file. Returns `None` if it does not exist.
    pub fn read(&self, name: &str) -> Result<Option<String>> {
        let path = self.path.join(name);
        match std::fs::read_to_string(&path) {
            Ok(text) => Ok(Some(text)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("{} cannot be read", path.display())),
        }
    }

    /// Replaces a file atomically. Only the current user can read it.
    pub fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.path.join(name);
        durable::write(&path, text, Access::Private)
            .with_context(|| format!("{} cannot be written", path.display()))
    }

    /// Returns the contents of a file. If it is missing or empty, creates it with the text from
    /// `make`.
    pub fn read_or_create(&self, name: &str, make: impl FnOnce() -> String) -> Result<String> {
        if let Some(text) = self.read(name)?.filter(|text| !text.trim().is_empty()) {
            return Ok(text);
        }

        let text = make();
        self.write(name, &text)?;
        Ok(text)
    }

    pub fn remove(&self, name: &str) {
        let _ = std::fs::remove_file(self.path.join(name));
    }
}

/// Creates `.hooks` in `parent` if it is missing, and returns its path. Fails unless it is private.
fn create_private_folder(parent: &Path) -> Result<PathBuf> {
    let path = parent.join(NAME);
    durable::create_folder(&path, Access::Private)
        .with_context(|| format!("{} cannot be made", path.display()))?;

    // An untrusted folder could set the tokens, make PostgreSQL run commands, or link to files
    // that `dev` overwrites.
    let Err(reason) = ensure_private_and_no_link(&path) else {
        return Ok(path);
    };

    if ignores_permissions(parent) {
        // This removes only an empty folder.
        let _ = std::fs::remove_dir(&path);
        return Err(no_permissions(&path).into());
    }

    let place = path.display();
    let message = format!("{place} is not used: {reason}. If it came with a repository, delete it");
    Err(CommandError::rejected(message).into())
}

/// Whether the file system ignores permissions, so that even a new folder in `parent` is not
/// private. In that case, neither `chmod` nor deleting `.hooks` helps.
fn ignores_permissions(parent: &Path) -> bool {
    let probe = parent.join(format!("{NAME}-{:016x}.tmp", rand::random::<u64>()));
    if durable::create_folder(&probe, Access::Private).is_err() {
        return false;
    }

    let is_private = ensure_private_and_no_link(&probe).is_ok();
    let _ = std::fs::remove_dir(&probe);
    !is_private
}

fn no_permissions(path: &Path) -> CommandError {
    let message = format!(
        "{} cannot be private: its file system keeps no permissions, like a Windows drive in WSL. \
         If you have a hooks.yaml, copy it to {IN_HOME_FOLDER} first",
        path.display()
    );
    let start = Hint::dev(&format!("--config {IN_HOME_FOLDER}/hooks.yaml"));
    let enter = Hint::verbatim(format!("cd {IN_HOME_FOLDER}"));

    let commands = [
        ("use your home folder", &start),
        ("run other commands there", &enter),
    ];
    CommandError::rejected(with_commands(&message, &commands))
}

/// Locks the folder until the returned file is closed.
fn lock(folder: &Path) -> Result<File> {
    let path = folder.join(LOCK);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&path)
        .with_context(|| format!("{} cannot be opened", path.display()))?;

    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(already_running(&mut file).into()),
        Err(TryLockError::Error(error)) => {
            let message = format!("{} cannot be locked: {error}", path.display());
            return Err(CommandError::failed(message).into());
        }
    }

    write_process_id(&mut file).with_context(|| format!("{} cannot be written", path.display()))?;
    Ok(file)
}

fn already_running(lock_file: &mut File) -> CommandError {
    let mut pid = String::new();
    let _ = lock_file.read_to_string(&mut pid);

    let message = format!(
        "another `hooksctl dev` runs in this folder (process {})",
        pid.trim()
    );
    let open = hooksctl!("open");
    CommandError::rejected(with_commands(&message, &[("open its console", &open)]))
}

/// Writes this process's id to the lock file, for error messages and for commands that wait for
/// this `dev`. It is the lock, not the id, that keeps a second `dev` out.
fn write_process_id(lock_file: &mut File) -> std::io::Result<()> {
    lock_file.set_len(0)?;
    lock_file.rewind()?;
    writeln!(lock_file, "{}", std::process::id())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::{Exit, ExitExt as _};
    use crate::process::SPAWN_LOCK;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn folder_is_locked_and_its_files_are_private() {
        let _permit = SPAWN_LOCK.blocking_lock();
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");

        folder.write("tokens", "x").expect("write");
        let mode = std::fs::metadata(folder.path().join("tokens"))
            .expect("there")
            .mode();
        assert_eq!(mode & 0o777, 0o600);

        let error = Folder::open(parent.path()).expect_err("held");
        assert!(error.is_exit(Exit::Rejected), "{error:#}");
        assert!(
            error.to_string().contains(&std::process::id().to_string()),
            "{error}"
        );

        drop(folder);
        Folder::open(parent.path()).expect("free again");
    }
}
