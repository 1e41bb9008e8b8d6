//! Writes files and folders so that they survive a power cut.
//!
//! That takes two syncs: one of the file for its contents, and one of its folder for its name.

use std::fs::{DirBuilder, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Who may read a new file or folder.
#[derive(Debug, Clone, Copy)]
pub enum Access {
    /// Only the current user.
    Private,
    /// Whoever the umask allows.
    Default,
}

impl Access {
    fn file_mode(self) -> u32 {
        match self {
            Self::Private => 0o600,
            Self::Default => 0o666,
        }
    }

    fn folder_mode(self) -> u32 {
        match self {
            Self::Private => 0o700,
            Self::Default => 0o777,
        }
    }
}

/// Creates or replaces a file atomically. Creates its folder if that is missing.
pub fn write(path: &Path, text: &str, access: Access) -> io::Result<()> {
    let folder = folder_of(path);
    create_folder(folder, access)?;

    let temporary_path = folder.join(format!(".hooksctl-{:016x}.tmp", rand::random::<u64>()));
    let result =
        write_new(&temporary_path, text, access).and_then(|()| rename(&temporary_path, path));
    if result.is_err() {
        let _ = std::fs::remove_file(temporary_path);
    }
    result
}

fn write_new(path: &Path, text: &str, access: Access) -> io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(access.file_mode())
        .open(path)?;
    file.write_all(text.as_bytes())?;
    sync(&file)
}

/// Creates a folder and its parents, where they are missing.
pub fn create_folder(path: &Path, access: Access) -> io::Result<()> {
    let missing_folders: Vec<&Path> = path
        .ancestors()
        .take_while(|folder| !folder.exists())
        .collect();

    DirBuilder::new()
        .recursive(true)
        .mode(access.folder_mode())
        .create(path)?;
    missing_folders.into_iter().try_for_each(sync_name)
}

/// Renames a file or folder whose contents are synced already.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)?;
    sync_name(to)
}

/// Syncs a file that was written in place, because it is too large for [`write()`].
pub fn finish(file: &File, path: &Path) -> io::Result<()> {
    sync(file)?;
    sync_name(path)
}

/// Syncs the entry for `path` in its folder.
fn sync_name(path: &Path) -> io::Result<()> {
    match File::open(folder_of(path)) {
        Ok(folder) => sync(&folder),
        // A user may be allowed to write to a folder, but not to open it.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        Err(error) => Err(error),
    }
}

/// Syncs a file or folder if it supports that. Pipes and some shared folders of virtual machines
/// do not.
fn sync(file: &File) -> io::Result<()> {
    let Err(error) = file.sync_all() else {
        return Ok(());
    };
    match error.kind() {
        ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(error),
    }
}

fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt as _;

    #[test]
    fn private_file_gets_private_folders() {
        let root = tempfile::tempdir().expect("a folder");

        write(&root.path().join("a/b/file"), "x", Access::Private).expect("written");

        let mode = |name| root.path().join(name).metadata().expect(name).mode() & 0o777;
        assert_eq!(["a", "a/b", "a/b/file"].map(mode), [0o700, 0o700, 0o600]);
    }

    #[test]
    fn failed_write_leaves_no_temporary_file() {
        let root = tempfile::tempdir().expect("a folder");
        let path = root.path().join("taken");
        create_folder(&path, Access::Default).expect("created");

        write(&path, "x", Access::Default).expect_err("a folder is in the way");

        assert_eq!(root.path().read_dir().expect("entries").count(), 1);
    }

    #[test]
    fn device_that_cannot_sync_is_no_error() {
        let path = Path::new("/dev/null");
        finish(&File::open(path).expect("opened"), path).expect("finished");
    }
}
