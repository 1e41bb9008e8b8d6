//! Private files, and the steps of a durable write.

use crate::platform::Access;
use anyhow::{Result, ensure};
use std::fs::{DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

/// The permission bits of a file's group and of all other users.
const GROUP_AND_OTHERS: u32 = 0o077;

fn file_mode(access: Access) -> u32 {
    match access {
        Access::Private => 0o600,
        Access::Default => 0o666,
    }
}

fn folder_mode(access: Access) -> u32 {
    match access {
        Access::Private => 0o700,
        Access::Default => 0o777,
    }
}

/// Creates a file for writing. Fails if it exists.
pub fn create_new(path: &Path, access: Access) -> io::Result<File> {
    File::options()
        .write(true)
        .create_new(true)
        .mode(file_mode(access))
        .open(path)
}

/// Opens a file for reading, truncating and appending. A missing file is created as private.
///
/// The caller must seek to the end before it writes to a file that is not empty, because on Windows
/// the file is not in append mode.
pub fn open_or_create_private(path: &Path) -> io::Result<File> {
    File::options()
        .read(true)
        .append(true)
        .create(true)
        .mode(file_mode(Access::Private))
        .open(path)
}

/// Creates a folder and its parents, where they are missing.
pub fn create_folders(path: &Path, access: Access) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(folder_mode(access))
        .create(path)
}

/// Renames a file or folder, replacing any file that has the new name.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)
}

/// Syncs a file or folder if it supports that. Pipes and some shared folders of virtual machines
/// do not.
pub fn sync(file: &File) -> io::Result<()> {
    let Err(error) = file.sync_all() else {
        return Ok(());
    };
    match error.kind() {
        ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    }
}

/// Syncs the names in a folder.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    match File::open(path) {
        Ok(folder) => sync(&folder),
        // A user may be allowed to write to a folder, but not to open it.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        Err(error) => Err(error),
    }
}

/// Whether a folder is on the same file system as `/`.
pub fn is_on_root_file_system(folder: &Path) -> bool {
    let device = |folder: &Path| folder.metadata().ok().map(|metadata| metadata.dev());
    device(folder) == device(Path::new("/"))
}

/// Fails if others can read a file, or if it belongs to another user.
pub fn ensure_private(path: &Path) -> Result<()> {
    let meta = std::fs::metadata(path)?;
    ensure!(
        meta.uid() == rustix::process::geteuid().as_raw(),
        "it belongs to another user"
    );

    let mode = if meta.is_dir() { "700" } else { "600" };
    ensure!(
        meta.mode() & GROUP_AND_OTHERS == 0,
        "others may read it; if you created it, run `chmod {mode}` on it"
    );
    Ok(())
}
