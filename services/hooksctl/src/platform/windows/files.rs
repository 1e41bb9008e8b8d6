//! Private files, and the steps of a durable write.

use super::acl;
use crate::platform::Access;
use anyhow::{Result, ensure};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;
use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_INVALID_FUNCTION, ERROR_INVALID_PARAMETER, ERROR_NOT_SUPPORTED,
    ERROR_SHARING_VIOLATION, WIN32_ERROR,
};
use windows_sys::Win32::Storage::FileSystem::{
    CREATE_NEW, FILE_FLAG_BACKUP_SEMANTICS, OPEN_ALWAYS,
};

/// The retries last two seconds in all, far longer than a virus scanner needs for a small file.
const RENAME_RETRIES: u32 = 40;
const RENAME_PAUSE: Duration = Duration::from_millis(50);

pub fn create_new(path: &Path, access: Access) -> io::Result<File> {
    match access {
        Access::Private => acl::open_private_file(path, CREATE_NEW),
        Access::Default => File::create_new(path),
    }
}

/// Does not use append mode, in which Windows cannot truncate a file.
pub fn open_or_create_private(path: &Path) -> io::Result<File> {
    acl::open_private_file(path, OPEN_ALWAYS)
}

/// Only the last folder becomes private. Its parents may be meant for other programs, too.
pub fn create_folders(path: &Path, access: Access) -> io::Result<()> {
    if let Access::Default = access {
        return std::fs::create_dir_all(path);
    }

    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent)?;
    }
    match acl::create_private_folder(path) {
        Err(_) if path.is_dir() => Ok(()),
        result => result,
    }
}

/// Retries, because a rename fails while a virus scanner or an indexer has either file open.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    for _ in 0..RENAME_RETRIES {
        match std::fs::rename(from, to) {
            Err(error) if is_among(&error, &[ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION]) => {
                std::thread::sleep(RENAME_PAUSE);
            }
            result => return result,
        }
    }
    std::fs::rename(from, to)
}

pub fn sync(file: &File) -> io::Result<()> {
    let unsupported = [
        ERROR_INVALID_FUNCTION,
        ERROR_INVALID_PARAMETER,
        ERROR_NOT_SUPPORTED,
    ];
    match file.sync_all() {
        Err(error) if is_among(&error, &unsupported) => Ok(()),
        result => result,
    }
}

/// Windows opens a folder only with a special flag, and syncs it only if it is open for writing. If
/// the user or the file system doesn't allow that, this skips the sync.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    let folder = File::options()
        .write(true)
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path);
    let Ok(folder) = folder else {
        return Ok(());
    };

    match sync(&folder) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}

/// Windows has no single root.
pub fn is_on_root_file_system(_folder: &Path) -> bool {
    false
}

/// Fails if anyone but this user, the system or the administrators owns a file or may use it.
pub fn ensure_private(path: &Path) -> Result<()> {
    let trusted = [
        acl::current_user()?,
        acl::SYSTEM.into(),
        acl::ADMINISTRATORS.into(),
    ];
    let permissions = acl::permissions(path)?;

    ensure!(
        trusted.contains(&permissions.owner),
        "it belongs to another user"
    );
    ensure!(
        permissions.allowed.iter().all(|sid| trusted.contains(sid)),
        "others may read it; delete it and sign in again, on a drive with NTFS"
    );
    Ok(())
}

fn is_among(error: &io::Error, codes: &[WIN32_ERROR]) -> bool {
    codes
        .iter()
        .any(|code| error.raw_os_error() == Some(*code as i32))
}
