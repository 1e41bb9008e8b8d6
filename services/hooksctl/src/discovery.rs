//! The `.hooks` folder of `hooksctl dev`, as the other commands read it.
//!
//! The folder could have come with a cloned repository, or belong to another user. So hooksctl
//! trusts its files only if they are private, and its addresses only if they are on this machine.

use crate::output::note;
use crate::platform::HAS_DEV;
use crate::platform::files::ensure_private;
use anyhow::{Context as _, Result, ensure};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::dev::{DevSettings, SignInLinks};
use hooks_net::remote::is_loopback;
use hooks_postgres::DatabaseTarget;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use url::Url;

/// The name of the folder in which `dev` keeps its files.
pub const NAME: &str = ".hooks";
/// The file of tokens: a name and a token on each line.
pub const TOKENS: &str = "tokens";
/// The file of the running services' addresses: a name and a URL on each line.
pub const URLS: &str = "urls";
/// The file with the keys that encrypt secrets in the database.
pub const SECRET_KEYS: &str = "secret_keys";
/// The file with the secrets that renew signatures. `dev` deletes it when it stops.
pub const RENEWAL: &str = "renewal";

/// The file that a running `dev` locks. It contains the process id.
pub const LOCK: &str = "lock";

/// How often to check whether a starting `dev` has written its addresses.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

static IS_IGNORED: AtomicBool = AtomicBool::new(false);

/// Hides the folder from this process, so that a command for another relay does not use the
/// database of `dev`.
pub fn ignore_folder() {
    IS_IGNORED.store(true, Ordering::Relaxed);
}

/// Waits for a `dev` that is starting in this folder.
pub(crate) async fn until_started() {
    let Some(folder) = DevFolder::find().filter(DevFolder::is_starting) else {
        return;
    };

    note("Waiting for `hooksctl dev` to start in this folder");
    while folder.is_starting() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the address of ingest on this machine, in the folder of a running `dev` or in the
/// development Compose setup.
pub fn ingest_url() -> Option<String> {
    let in_compose = || DevSettings::from_env(&|name| std::env::var(name).ok())?.ingest_url;
    DevFolder::find()
        .and_then(|folder| folder.url("ingest"))
        .or_else(in_compose)
}

/// Creates a single-use link that signs in to the inspector of `dev`. Returns `None` in production,
/// where such links do not work.
pub fn sign_in_link(folder: &Path, inspector: &str) -> Result<Option<String>> {
    if std::env::var(hooks_core::config::dev::ENVIRONMENT_VARIABLE)
        .is_ok_and(|text| text == "production")
    {
        return Ok(None);
    }

    let code = SignInLinks::in_folder(folder)
        .create()
        .context("a sign-in link cannot be created")?;
    Ok(Some(format!(
        "{inspector}/enter?code={}",
        code.expose_secret()
    )))
}

/// A `.hooks` folder.
#[derive(Debug, Clone)]
pub struct DevFolder(PathBuf);

impl DevFolder {
    /// Finds the nearest `.hooks`, in the working directory or above it.
    pub fn find() -> Option<Self> {
        if !HAS_DEV || IS_IGNORED.load(Ordering::Relaxed) {
            return None;
        }

        let here = std::env::current_dir().ok()?;
        here.ancestors()
            .map(|folder| folder.join(NAME))
            .find(|folder| folder.is_dir())
            .map(Self)
    }

    /// Returns the address of a service, if `dev` runs it.
    pub fn url(&self, name: &str) -> Option<String> {
        let address = lookup(&self.read(URLS)?, name)?;
        if let Ok(url) = Url::parse(&address)
            && matches!(url.scheme(), "http" | "https")
            && is_loopback(&url)
        {
            return Some(url.origin().ascii_serialization());
        }

        self.warn_not_local(name);
        None
    }

    /// Whether a `dev` runs in this folder, but has not written its addresses yet.
    fn is_starting(&self) -> bool {
        !self.file(URLS).exists() && self.has_process()
    }

    /// Whether the `dev` that last started in this folder is still alive.
    pub fn has_process(&self) -> bool {
        let Some(pid) = self.pid_in_lock() else {
            return false;
        };

        // The file outlives `dev`, so another program may have that process id by now.
        runs_this_program(pid)
    }

    fn pid_in_lock(&self) -> Option<i32> {
        self.read(LOCK)?.trim().parse().ok()
    }

    /// Whether `base` is the address that `dev` has saved for this service.
    pub fn runs(&self, service: &str, base: &Url) -> bool {
        let url = self.url(service).and_then(|url| Url::parse(&url).ok());
        url.is_some_and(|url| url == *base)
    }

    /// Creates a single-use link that signs in to this inspector.
    pub fn sign_in_link(&self, inspector: &str) -> Result<Option<String>> {
        sign_in_link(&self.0, inspector)
    }

    /// Returns the path of a file in the folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Returns the token that `dev` has saved under this name.
    pub fn token(&self, name: &str) -> Option<Secret> {
        lookup(&self.read(TOKENS)?, name).map(Secret::from)
    }

    /// Returns the URL of the database that `dev` runs at the moment.
    pub fn database_url(&self) -> Option<Secret> {
        let url = Secret::from(lookup(&self.read(URLS)?, "database")?);
        if DatabaseTarget::parse(&url).is_ok_and(|target| target.is_local()) {
            return Some(url);
        }

        self.warn_not_local("database");
        None
    }

    /// Whether `dev` is using the database at `url`, even if that database is on another machine.
    pub fn uses_database(&self, url: &str) -> bool {
        self.read(URLS)
            .and_then(|text| lookup(&text, "database"))
            .is_some_and(|dev_url| dev_url == url)
    }

    /// Returns the file with the keys that encrypt secrets in the database of `dev`.
    pub fn secret_keys_file(&self) -> Option<PathBuf> {
        let path = self.0.join(SECRET_KEYS);
        ensure_private_and_no_link(&path).ok()?;
        Some(path)
    }

    /// Reads a file of the folder, unless others could have read or written it.
    pub fn read(&self, file: &str) -> Option<String> {
        let path = self.file(file);
        if !path.exists() {
            return None;
        }
        if let Err(why) = ensure_private_and_no_link(&path) {
            warn_once(format!("{} is not used: {why}", path.display()));
            return None;
        }

        std::fs::read_to_string(&path).ok()
    }

    fn warn_not_local(&self, name: &str) {
        let path = self.file(URLS);
        warn_once(format!(
            "`{name}` in {} is not used: it is not on this machine",
            path.display()
        ));
    }
}

/// Prints a warning only the first time, because one command reads the files several times.
fn warn_once(warning: String) {
    static PRINTED_WARNINGS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

    let is_new = PRINTED_WARNINGS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(warning.clone());
    if is_new {
        note(&format!("warning: {warning}"));
    }
}

#[cfg(unix)]
fn runs_this_program(pid: i32) -> bool {
    use crate::process::program_name;

    let Some(its_program) = program_name(pid) else {
        return false;
    };
    program_name(std::process::id() as i32) == Some(its_program)
}

/// Only `dev` writes a process id, and Windows has no `dev`.
#[cfg(windows)]
fn runs_this_program(_pid: i32) -> bool {
    false
}

/// Returns the value after `name` on its line. Lines that begin with `#` are comments.
pub fn lookup(text: &str, name: &str) -> Option<String> {
    let (_, value) = text
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '))
        .find(|(key, _)| *key == name)?;

    match value.trim() {
        "" => None,
        value => Some(value.to_owned()),
    }
}

/// Checks `.hooks` or one of its files as [`ensure_private`] does. Also fails for a link, which
/// could point to a private file elsewhere.
pub fn ensure_private_and_no_link(path: &Path) -> Result<()> {
    ensure!(!path.is_symlink(), "it is a symbolic link");
    ensure_private(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_matches_whole_names_and_skips_comments() {
        let text = "# listener no\nlistener hk_a\nadmin hk_b \nempty \n";

        assert_eq!(lookup(text, "listener").as_deref(), Some("hk_a"));
        assert_eq!(lookup(text, "admin").as_deref(), Some("hk_b"));
        assert_eq!(lookup(text, "list"), None);
        assert_eq!(lookup(text, "empty"), None);
    }
}
