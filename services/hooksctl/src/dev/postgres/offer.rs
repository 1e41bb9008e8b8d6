//! Downloads a build of PostgreSQL with a package manager.

use super::binaries;
use super::binaries::Binaries;
use super::builds::{Build, MAJOR, PackageManager};
use crate::output::Screen;
use anyhow::{Context, Result, bail};
use std::ffi::OsStr;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

/// How often to update the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The subfolder in which conda creates its environment.
const ENVIRONMENT: &str = "environment";
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const BYTES_PER_MEGABYTE: u64 = 1_000_000;
/// How many lines of a package manager's error to show. They contain the cause; npm adds a trace.
const MAX_ERROR_LINES: usize = 4;

/// A build that a package manager of this machine can download.
#[derive(Debug, Clone)]
pub struct Offer {
    pub build: Build,
    program: PathBuf,
}

impl Offer {
    /// Returns an offer for each build whose package manager is on `path`, in the same order.
    pub fn all(builds: impl Iterator<Item = Build>, path: &OsStr) -> Vec<Self> {
        builds.filter_map(|build| Self::find(build, path)).collect()
    }

    fn find(build: Build, path: &OsStr) -> Option<Self> {
        let names = build.manager.programs();
        let program = names
            .iter()
            .find_map(|name| binaries::on_path(path, name))?;
        Some(Self { build, program })
    }

    /// The name of the package manager's program.
    pub fn program_name(&self) -> String {
        self.program
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// The command that downloads the archive into `folder`. The package manager's temporary files
    /// go there, too, because the size of the folder shows the progress.
    fn command(&self, folder: &Path) -> Command {
        let Build {
            package, version, ..
        } = self.build;

        let mut command = Command::new(&self.program);
        match self.build.manager {
            // The server may run as another account, which must be able to read the files.
            PackageManager::Conda => {
                command = Command::new("/bin/sh");
                command
                    .args(["-c", "umask 022 && exec \"$@\"", "sh"])
                    .arg(&self.program)
                    .args([
                        "create",
                        "--yes",
                        "--quiet",
                        "--copy",
                        "--override-channels",
                        "--channel=conda-forge",
                        "--prefix",
                    ])
                    .arg(folder.join(ENVIRONMENT))
                    .arg(format!("{package}={MAJOR}"))
            }
            // With its default retries, npm needs minutes to notice that there is no network.
            PackageManager::Npm => command
                .args(["pack", "--loglevel=error", "--fetch-retries=0", "--cache"])
                .arg(folder.join("cache"))
                .arg(format!("{package}@{version}")),
            PackageManager::Pip => command
                .args([
                    "download",
                    "--quiet",
                    "--no-cache-dir",
                    "--no-deps",
                    "--only-binary=:all:",
                ])
                .args(["--retries=1", "--disable-pip-version-check"])
                .arg(format!("{package}=={version}"))
                .env("TMPDIR", folder),
        };

        command
            .current_dir(folder)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        command.kill_on_drop(true);
        command
    }

    /// Downloads the archive into `folder` and reads it.
    pub async fn download(&self, folder: &Path) -> Result<Vec<u8>> {
        self.run(folder).await?;
        self.read_archive(folder, u64::from(self.build.megabytes) * BYTES_PER_MEGABYTE)
    }

    /// Lets conda install the build in `folder`. A conda environment can't be renamed once it is
    /// complete, so a link named `finished` marks it as complete instead.
    pub async fn install(&self, folder: &Path) -> Result<Binaries> {
        self.run(folder).await?;

        let binaries = binaries::probe(&folder.join(ENVIRONMENT).join("bin"))
            .context("this build of PostgreSQL does not run here")?;

        rustix::fs::sync();
        std::os::unix::fs::symlink(ENVIRONMENT, folder.join("finished"))?;
        Ok(Binaries {
            dir: folder.join(PackageManager::Conda.bin()),
            ..binaries
        })
    }

    /// Runs the package manager, and shows its progress.
    async fn run(&self, folder: &Path) -> Result<()> {
        let megabytes = u64::from(self.build.megabytes);
        let screen = Screen::with_progress(false, megabytes);
        screen.status("MB".to_owned());

        let mut shown_megabytes = 0;
        let mut command = self.command(folder);
        let mut download = std::pin::pin!(timeout(DOWNLOAD_TIMEOUT, command.output()));
        let output = loop {
            tokio::select! {
                output = &mut download => break output,
                () = sleep(POLL_INTERVAL) => {
                    let current_megabytes = (folder_bytes(folder) / BYTES_PER_MEGABYTE)
                        .clamp(shown_megabytes, megabytes);
                    screen.advance(current_megabytes - shown_megabytes);
                    shown_megabytes = current_megabytes;
                }
            }
        };
        screen.clear();

        let output = output.context("the download takes too long")??;
        if !output.status.success() {
            let stderr = String::from_utf8_lossy(&output.stderr);
            let first_lines: Vec<_> = stderr.lines().take(MAX_ERROR_LINES).collect();
            bail!("{}\n{}", output.status, first_lines.join("\n"));
        }
        Ok(())
    }

    fn read_archive(&self, folder: &Path, max_bytes: u64) -> Result<Vec<u8>> {
        let mut files = std::fs::read_dir(folder)?
            .flatten()
            .map(|entry| entry.path());
        let archive = files.find(|path| {
            path.extension()
                .is_some_and(|extension| extension == "tgz" || extension == "whl")
        });
        let archive =
            archive.with_context(|| format!("{} brought no archive", self.program_name()))?;

        let mut bytes = Vec::new();
        File::open(archive)?
            .take(max_bytes)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

impl std::fmt::Display for Offer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let origin = match self.build.manager {
            PackageManager::Conda => "the build of conda-forge".to_owned(),
            _ => format!("the package {}, built by a third party", self.build.package),
        };

        write!(
            f,
            "{} MB, with {}: {origin}",
            self.build.megabytes,
            self.program_name()
        )
    }
}

/// Returns the total size of the files below a folder, in bytes.
fn folder_bytes(path: &Path) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(meta) if meta.is_dir() => folder_bytes(&entry.path()),
        Ok(meta) => meta.len(),
        Err(_) => 0,
    });
    sizes.sum()
}
