//! Notices when a service's program is replaced while `dev` runs.
//!
//! After `cargo build`, the service should restart. But a package manager may also replace the
//! program with another release. That release must not start, because the running `dev` has not
//! applied its migrations.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime};
use tokio::process::Command;
use tokio::time::{sleep, timeout};

const OWN_VERSION: &str = env!("CARGO_PKG_VERSION");
/// How often to look at the file.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a program may take to print its version. macOS scans a new one before it runs.
const VERSION_TIMEOUT: Duration = Duration::from_secs(30);

/// A program's file, as it was last seen.
#[derive(Debug, Clone)]
pub struct Program {
    path: PathBuf,
    modified_at: Option<SystemTime>,
    version: String,
}

impl Program {
    /// Begins to watch a program, which is assumed to have the same version as hooksctl.
    pub fn new(path: PathBuf) -> Self {
        Self {
            modified_at: modification_time(&path),
            version: OWN_VERSION.to_owned(),
            path,
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The program's version, if it belongs to another release than `dev`.
    pub fn other_release(&self) -> Option<&str> {
        if self.version == OWN_VERSION {
            return None;
        }
        Some(&self.version)
    }

    /// Looks at the file again, and returns whether it has been replaced.
    ///
    /// A file that is still being written does not count, because it cannot print its version.
    pub async fn refresh(&mut self) -> bool {
        let modified_at = modification_time(&self.path);
        if modified_at == self.modified_at {
            return false;
        }
        let Some(version) = read_version(&self.path).await else {
            return false;
        };

        self.modified_at = modified_at;
        self.version = version;
        true
    }

    /// Waits until the file has been replaced.
    pub async fn replaced(&mut self) {
        while !self.refresh().await {
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn modification_time(program: &Path) -> Option<SystemTime> {
    program.metadata().and_then(|meta| meta.modified()).ok()
}

/// Runs `--version`, which prints a line such as `hooks-ingest 1.1.0`.
async fn read_version(program: &Path) -> Option<String> {
    let mut command = Command::new(program);
    command
        .arg("--version")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(VERSION_TIMEOUT, command.output())
        .await
        .ok()?
        .ok()?;

    let line = String::from_utf8_lossy(&output.stdout);
    line.split_whitespace().nth(1).map(str::to_owned)
}
