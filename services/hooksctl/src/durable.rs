//! Writes files and folders so that they survive a power cut.
//!
//! This takes two syncs: syncing a file saves its contents, and syncing its folder saves its name.

pub use crate::platform::Access;

use crate::platform::files;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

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
    let mut file = files::create_new(path, access)?;
    file.write_all(text.as_bytes())?;
    files::sync(&file)
}

/// Creates a folder and its parents, where they are missing.
pub fn create_folder(path: &Path, access: Access) -> io::Result<()> {
    let missing_folders: Vec<&Path> = path
        .ancestors()
        .take_while(|folder| !folder.exists())
        .collect();

    files::create_folders(path, access)?;
    missing_folders.into_iter().try_for_each(sync_name)
}

/// Renames a file or folder whose contents are synced already.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    files::rename(from, to)?;
    sync_name(to)
}

/// Syncs a file and its name. This is for a file that the caller has written directly, because it
/// is too large for [`write()`].
pub fn sync_file_and_name(file: &File, path: &Path) -> io::Result<()> {
    files::sync(file)?;
    sync_name(path)
}

/// Syncs the entry for `path` in its folder.
fn sync_name(path: &Path) -> io::Result<()> {
    files::sync_folder(folder_of(path))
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
        sync_file_and_name(&File::open(path).expect("opened"), path).expect("finished");
    }
}
