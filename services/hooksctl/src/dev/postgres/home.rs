//! The folder with the PostgreSQL server's data and log.

use super::account::{Account, set_owner};
use crate::durable::{self, Access};
use anyhow::{Context, Result};
use hooks_core::{ExposeSecret as _, Secret};
use sha2::{Digest, Sha256};
use std::fs::{DirBuilder, Permissions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Where the data is kept if `dev` runs as root. The server then runs under another account, which
/// cannot enter root's home.
pub const ROOT_DATA_FOLDER: &str = "/var/lib/hooks-dev";
/// Maximum length of the socket's folder. The socket's whole path must fit in 107 bytes (103 on
/// macOS).
const MAX_SOCKET_FOLDER_BYTES: usize = 80;
/// The length of the socket folder's own name (`/hooks-` and eight digits), rounded up.
const SOCKET_FOLDER_NAME_BYTES: usize = 16;
/// How many random names to try for the socket's folder.
const MAX_NAME_ATTEMPTS: usize = 20;
/// How many lines of the server's log an error quotes.
const QUOTED_LOG_LINES: usize = 8;

/// With less free space, the disk counts as full. This is the size of one file of the write-ahead
/// log, and PostgreSQL stops if the next such file does not fit.
const MIN_FREE_BYTES: u64 = 16 << 20;

/// The folder of one server, with `pg` (data) and `pg.log`. It belongs to the server's account.
#[derive(Debug, Clone)]
pub struct Home {
    base: PathBuf,
    account: Option<Account>,
}

impl Home {
    /// Uses `folder` itself, unless `dev` runs as root. For root, uses a folder below
    /// [`ROOT_DATA_FOLDER`], named after a hash of `folder` and the superuser's random password.
    /// Because of the password, deleting `.hooks` still results in a new database.
    pub fn new(folder: &Path, password: &Secret, account: Option<Account>) -> Result<Self> {
        if account.is_none() {
            return Ok(Self {
                base: folder.to_owned(),
                account,
            });
        }

        let hash = Sha256::new()
            .chain_update(folder.as_os_str().as_bytes())
            .chain_update(password.expose_secret())
            .finalize();
        let base = Path::new(ROOT_DATA_FOLDER).join(hex::encode(&hash[..8]));
        create_for_account(&base, account)
            .with_context(|| format!("{} cannot be made", base.display()))?;

        // This link helps users to find the data. Replace an existing link, because in a copy of
        // `.hooks` it still leads to the original's data.
        let _ = std::fs::remove_file(folder.join("pg"));
        let _ = std::os::unix::fs::symlink(base.join("pg"), folder.join("pg"));
        Ok(Self { base, account })
    }

    pub fn base(&self) -> &Path {
        &self.base
    }

    pub fn data(&self) -> PathBuf {
        self.base.join("pg")
    }

    /// The folder in which `initdb` creates the data. It is renamed when it is complete, so that
    /// incomplete data is never used.
    pub fn unfinished_data(&self) -> PathBuf {
        self.base.join("pg.new")
    }

    pub fn log(&self) -> PathBuf {
        self.base.join("pg.log")
    }

    /// The PostgreSQL version of the data, if there is any.
    pub fn version(&self) -> Option<u32> {
        let text = std::fs::read_to_string(self.data().join("PG_VERSION")).ok()?;
        text.trim().parse().ok()
    }

    pub fn log_text(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.log()).unwrap_or_default()).into_owned()
    }

    pub fn is_on_full_disk(&self) -> bool {
        rustix::fs::statvfs(&self.base)
            .is_ok_and(|disk| disk.f_bavail * disk.f_frsize < MIN_FREE_BYTES)
    }

    /// Explains why the server does not run, usually with the last lines of its log. A full disk is
    /// checked first, because those lines may not mention it: the log is on the same disk.
    pub fn explain_failure(&self) -> String {
        let text = self.log_text();
        if text.contains("No space left on device") || self.is_on_full_disk() {
            let data = self.data();
            let disk = mount_point(&self.base);
            return format!(
                "the disk at {} is full, and {} is on it; free some space, then start again",
                disk.display(),
                data.display()
            );
        }

        let last_lines: Vec<&str> = text.lines().rev().take(QUOTED_LOG_LINES).collect();
        let excerpt: String = last_lines
            .into_iter()
            .rev()
            .map(|line| format!("\n  {line}"))
            .collect();
        format!("its log ends with:{excerpt}")
    }

    /// Creates a folder for the socket. Its name is short, and only the server's account can enter
    /// it.
    pub fn make_socket_folder(&self) -> Result<PathBuf> {
        let temp_dir = std::env::temp_dir();
        let fits = temp_dir.as_os_str().len() + SOCKET_FOLDER_NAME_BYTES <= MAX_SOCKET_FOLDER_BYTES;
        let parent = if fits { temp_dir } else { "/tmp".into() };

        for _ in 0..MAX_NAME_ATTEMPTS {
            let path = parent.join(format!("hooks-{:08x}", rand::random::<u32>()));
            match DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => {
                    set_owner(&path, self.account)
                        .with_context(|| format!("{} cannot be given away", path.display()))?;
                    return Ok(path);
                }
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    return Err(error)
                        .with_context(|| format!("{} cannot be made", path.display()));
                }
            }
        }
        anyhow::bail!("no free name for a folder in {}", parent.display())
    }
}

/// Creates a folder below [`ROOT_DATA_FOLDER`] that only `account` can enter.
fn create_for_account(path: &Path, account: Option<Account>) -> std::io::Result<()> {
    create_for_all(Path::new(ROOT_DATA_FOLDER))?;
    durable::create_folder(path, Access::Private)?;
    set_owner(path, account)
}

/// Creates a folder that every account can enter, whatever the umask is.
pub fn create_for_all(path: &Path) -> std::io::Result<()> {
    durable::create_folder(path, Access::Default)?;
    std::fs::set_permissions(path, Permissions::from_mode(0o755))
}

/// The mount point of the disk that holds `path`.
fn mount_point(path: &Path) -> &Path {
    let disk = |path: &Path| std::fs::metadata(path).ok().map(|meta| meta.dev());
    path.ancestors()
        .take_while(|folder| disk(folder) == disk(path))
        .last()
        .unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_is_reported_even_if_the_log_ends_with_other_errors() {
        let folder = tempfile::tempdir().expect("a folder");
        let home = Home {
            base: folder.path().to_owned(),
            account: None,
        };
        let refused = "FATAL:  the database system is not yet accepting connections\n\
                       DETAIL:  Consistent recovery state has not been yet reached.\n";
        let full =
            "PANIC:  could not write to file \"pg_wal/xlogtemp.9\": No space left on device\n";

        std::fs::write(home.log(), refused.repeat(9)).expect("a log");
        assert!(
            home.explain_failure().contains("Consistent recovery state"),
            "{}",
            home.explain_failure()
        );

        std::fs::write(home.log(), format!("{full}{}", refused.repeat(9))).expect("a log");
        let text = home.explain_failure();
        let disk = mount_point(folder.path()).display().to_string();
        assert!(
            text.contains(&format!("the disk at {disk} is full")) && !text.contains("recovery"),
            "{text}"
        );
    }
}
