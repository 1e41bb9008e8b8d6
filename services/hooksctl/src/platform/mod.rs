//! What differs between Unix and Windows (docs/design/codebase.md#platforms). The modules `unix`
//! and `windows` offer the same items.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub use unix::{files, folders, process, shell, terminal, tls};
#[cfg(windows)]
pub use windows::{files, folders, process, shell, terminal, tls};

use std::path::PathBuf;

/// Whether `hooksctl dev` runs on this platform.
pub const HAS_DEV: bool = cfg!(unix);

/// Who may read a new file or folder.
#[derive(Debug, Clone, Copy)]
pub enum Access {
    /// Only the current user.
    Private,
    /// Whoever the umask allows. On Windows, whoever the parent folder allows.
    Default,
}

/// Reads an environment variable. An empty one counts as not set.
pub fn non_empty_variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}

/// Like [`non_empty_variable`], but for a path, which need not be UTF-8.
pub fn path_variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name)
        .filter(|value| !value.is_empty())
        .map(PathBuf::from)
}
