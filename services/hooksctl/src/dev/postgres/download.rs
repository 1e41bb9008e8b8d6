//! Downloads PostgreSQL if none is installed. All projects of a user share the download.

use super::account::{Account, account};
use super::binaries::{Binaries, DownloadAdvice, PostgresMissing};
use super::builds::{Build, PackageManager};
use super::home::{ROOT_DATA_FOLDER, create_for_all};
use super::offer::Offer;
use super::{archive, binaries, builds};
use crate::dev::console::Console;
use crate::durable::{self, Access};
use crate::output::confirm::prompt;
use anyhow::{Context, Result};
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::sleep;

const LOCK: &str = "lock";
/// Prefix for the names of unfinished downloads.
const UNFINISHED: &str = "unfinished-";
/// How often to try the lock while another `dev` holds it.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Whether PostgreSQL may be downloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consent {
    Ask,
    Yes,
    No,
}

/// Finds PostgreSQL's programs. If there are none, downloads them if the user agrees.
pub(crate) async fn find_or_download(
    required_major: Option<u32>,
    downloads: &Downloads,
    managers: &[PackageManager],
    consent: Consent,
    console: Console,
) -> Result<Binaries> {
    downloads.remove_unfinished();

    let missing = match binaries::find(required_major, &downloads.bin_folders(managers)) {
        Ok(binaries) => return Ok(binaries),
        Err(missing) if missing.is_solved_by(builds::MAJOR) => missing,
        Err(missing) => return Err(missing.into()),
    };

    let builds: Vec<_> = builds::for_this_machine()
        .filter(|build| managers.contains(&build.manager))
        .collect();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let offers = Offer::all(builds.iter().copied(), &path);

    if offers.is_empty() && consent != Consent::No {
        let advice = DownloadAdvice::Install(builds.iter().map(|build| build.manager).collect());
        return Err(missing.or_download(advice).into());
    }
    downloads.provide(missing, &offers, consent, console).await
}

/// Finds or downloads PostgreSQL. A download includes tools such as `pg_basebackup`.
pub(crate) async fn with_tools(consent: Consent, console: Console) -> Result<Binaries> {
    let downloads = Downloads::new(account()?);
    find_or_download(
        None,
        &downloads,
        PackageManager::WITH_TOOLS,
        consent,
        console,
    )
    .await
}

/// The folder of downloaded builds, with one subfolder per version.
#[derive(Debug, Clone)]
pub struct Downloads(PathBuf);

impl Downloads {
    /// Locates the folder, which is in the user's cache. For root, it is below [`ROOT_DATA_FOLDER`]
    /// instead, because the server's account can't enter root's home.
    pub fn new(account: Option<Account>) -> Self {
        if account.is_some() {
            return Self(Path::new(ROOT_DATA_FOLDER).join("postgresql"));
        }

        let cache = match std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from) {
            Some(path) if path.is_absolute() => path,
            _ => std::env::home_dir().unwrap_or_default().join(".cache"),
        };
        Self(cache.join("hooks/postgresql"))
    }

    /// Lists the folders in which earlier downloads may have put PostgreSQL's programs.
    pub fn bin_folders(&self, managers: &[PackageManager]) -> Vec<PathBuf> {
        let builds = self.entries().filter(|path| !is_unfinished(path));
        builds
            .flat_map(|path| managers.iter().map(move |manager| path.join(manager.bin())))
            .collect()
    }

    fn entries(&self) -> impl Iterator<Item = PathBuf> {
        std::fs::read_dir(&self.0)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    }

    /// Removes what an interrupted download has left behind, unless a download is running.
    fn remove_unfinished(&self) {
        if let Ok(lock) = File::open(self.0.join(LOCK))
            && lock.try_lock().is_ok()
        {
            self.remove_unfinished_under_lock();
        }
    }

    fn remove_unfinished_under_lock(&self) {
        for path in self.entries().filter(|path| is_unfinished(path)) {
            let _ = std::fs::remove_dir_all(path);
        }
    }

    /// Downloads one of the `offers` if the user agrees. Otherwise fails with `missing`.
    async fn provide(
        &self,
        missing: PostgresMissing,
        offers: &[Offer],
        consent: Consent,
        console: Console,
    ) -> Result<Binaries> {
        if consent == Consent::No {
            return Err(missing.into());
        }
        let Some(first) = offers.first() else {
            return Err(missing.into());
        };

        if consent == Consent::Ask {
            let question = format!(
                "{}\nDownload PostgreSQL {} ({first})?",
                missing.summary(),
                builds::MAJOR
            );
            console.clear();
            if !prompt_in_background(question).await? {
                let advice = DownloadAdvice::Agree(first.to_string());
                return Err(missing.or_download(advice).into());
            }
        }

        self.fetch(offers, console)
            .await?
            .ok_or_else(|| missing.into())
    }

    /// Downloads one of the builds on offer. If one fails, reports the error and tries the next.
    async fn fetch(&self, offers: &[Offer], console: Console) -> Result<Option<Binaries>> {
        let lock = self
            .lock(console)
            .await
            .with_context(|| format!("{} cannot be used", self.0.display()))?;
        self.remove_unfinished_under_lock();

        // Another `dev` may have downloaded a build while this one waited for the lock.
        let managers: Vec<_> = offers.iter().map(|offer| offer.build.manager).collect();
        let earlier_download = self
            .bin_folders(&managers)
            .into_iter()
            .filter_map(|dir| binaries::probe(&dir))
            .find(|binaries| binaries.major == builds::MAJOR);
        if earlier_download.is_some() {
            return Ok(earlier_download);
        }

        for offer in offers {
            console.info(&format!(
                "downloading PostgreSQL {} ({offer})",
                builds::MAJOR
            ));
            match self.install(offer, lock.try_clone()?).await {
                Ok(installed) => return Ok(Some(installed)),
                Err(error) => console.warn(&format!("{}: {error:#}", offer.program_name())),
            }
        }
        Ok(None)
    }

    /// Creates the folder and waits for its lock, which lasts until the returned file is closed.
    async fn lock(&self, console: Console) -> Result<File> {
        if self.0.starts_with(ROOT_DATA_FOLDER) {
            create_for_all(&self.0)?;
        } else {
            durable::create_folder(&self.0, Access::Private)?;
        }
        let file = File::options()
            .create(true)
            .append(true)
            .open(self.0.join(LOCK))?;

        let mut waiting = false;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(file),
                Err(TryLockError::Error(error)) => return Err(error.into()),
                Err(TryLockError::WouldBlock) if waiting => {}
                Err(TryLockError::WouldBlock) => {
                    console
                        .info("waiting for another `hooksctl dev` that is downloading PostgreSQL");
                    waiting = true;
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn install(&self, offer: &Offer, lock: File) -> Result<Binaries> {
        if offer.build.manager == PackageManager::Conda {
            return self.install_with_conda(offer).await;
        }

        // Use a new name each time, because the package manager of a killed `dev` may still be
        // writing to the old folder.
        let folder = self
            .0
            .join(format!("{UNFINISHED}{:08x}", rand::random::<u32>()));
        std::fs::create_dir(&folder)?;
        let archive = offer.download(&folder).await;

        // The blocking task keeps running even if `dev` is interrupted, so it must own the lock.
        let build = offer.build;
        let target = self.0.join(offer.build.version);
        tokio::task::spawn_blocking(move || {
            let result =
                archive.and_then(|archive| install_archive(&archive, &build, &folder, &target));
            let _ = std::fs::remove_dir_all(folder);
            drop(lock);
            result
        })
        .await?
    }

    async fn install_with_conda(&self, offer: &Offer) -> Result<Binaries> {
        let folder = self.0.join(offer.build.version);
        let _ = std::fs::remove_dir_all(&folder);
        create_for_all(&folder)?;

        let result = offer.install(&folder).await;
        if result.is_err() {
            let _ = std::fs::remove_dir_all(&folder);
        }
        result
    }
}

/// Asks on a separate thread, so that Ctrl-C can end `dev` while the question is open.
async fn prompt_in_background(question: String) -> Result<bool> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || sender.send(prompt(&question, true)));
    Ok(receiver.await??.unwrap_or(false))
}

/// Unpacks a build and checks that it runs. The build gets its final name last, so that an
/// incomplete one is never used.
fn install_archive(
    archive: &[u8],
    build: &Build,
    folder: &Path,
    target: &Path,
) -> Result<Binaries> {
    let unpacked = folder.join("unpacked");
    std::fs::create_dir(&unpacked)?;
    archive::unpack(archive, build, &unpacked)?;

    let bin = build.manager.bin();
    let binaries = binaries::probe(&unpacked.join(bin))
        .context("this build of PostgreSQL does not run here")?;

    // Sync first, or a power failure could leave empty files under the final name.
    rustix::fs::sync();
    let _ = std::fs::remove_dir_all(target);
    durable::rename(&unpacked, target)?;

    Ok(Binaries {
        dir: target.join(bin),
        ..binaries
    })
}

fn is_unfinished(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.to_string_lossy().starts_with(UNFINISHED))
}

#[cfg(test)]
mod tests;
