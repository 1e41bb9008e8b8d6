//! Finds the programs of PostgreSQL, in an installation or in a download.

use super::builds::PackageManager;
use crate::output::Hint;
use crate::platform::path_variable;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The environment variable that names the only folder in which `dev` looks for PostgreSQL.
pub const VARIABLE: &str = "HOOKS_PG_BINDIR";
/// The oldest version that the schema supports.
const MIN_MAJOR_VERSION: u32 = 15;

/// A folder with `postgres` and `initdb`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binaries {
    pub dir: PathBuf,
    pub major: u32,
}

/// Returns the newest installation, or the one whose version matches existing data. Earlier
/// downloads are used only if no installation fits.
pub fn find(
    required_major: Option<u32>,
    download_folders: &[PathBuf],
) -> Result<Binaries, PostgresMissing> {
    let installations = find_installations();
    if let Some(binaries) = newest_usable(&installations, required_major) {
        return Ok(binaries);
    }

    if path_variable(VARIABLE).is_none() {
        let downloads: Vec<_> = download_folders
            .iter()
            .filter_map(|dir| probe(dir))
            .collect();
        if let Some(binaries) = newest_usable(&downloads, required_major) {
            return Ok(binaries);
        }
    }

    Err(PostgresMissing {
        required_major,
        unusable_versions: installations
            .iter()
            .map(|binaries| binaries.major)
            .collect(),
        download: None,
    })
}

fn newest_usable(candidates: &[Binaries], required_major: Option<u32>) -> Option<Binaries> {
    candidates
        .iter()
        .filter(|binaries| binaries.major >= MIN_MAJOR_VERSION)
        .filter(|binaries| required_major.is_none_or(|major| binaries.major == major))
        .max_by_key(|binaries| binaries.major)
        .cloned()
}

fn find_installations() -> Vec<Binaries> {
    if let Some(dir) = path_variable(VARIABLE) {
        return probe(&dir).into_iter().collect();
    }

    let mut installations: Vec<Binaries> = Vec::new();
    for dir in candidates() {
        if let Some(binaries) = probe(&dir)
            && !installations.contains(&binaries)
        {
            installations.push(binaries);
        }
    }
    installations
}

/// Lists the folders in which PostgreSQL's programs may be installed.
fn candidates() -> Vec<PathBuf> {
    let mut dirs: Vec<PathBuf> = Vec::new();
    if let Ok(output) = Command::new("pg_config")
        .arg("--bindir")
        .stderr(Stdio::null())
        .output()
    {
        dirs.push(String::from_utf8_lossy(&output.stdout).trim().into());
    }
    dirs.extend(std::env::split_paths(
        &std::env::var_os("PATH").unwrap_or_default(),
    ));

    // Debian and Ubuntu; Fedora; Homebrew on both kinds of Mac; Postgres.app.
    for parent in [
        "/usr/lib/postgresql",
        "/usr/pgsql-18",
        "/usr/pgsql-17",
        "/usr/pgsql-16",
        "/usr/pgsql-15",
        "/opt/homebrew/opt",
        "/usr/local/opt",
        "/Applications/Postgres.app/Contents/Versions",
    ] {
        let parent = Path::new(parent);
        dirs.push(parent.join("bin"));
        let entries = std::fs::read_dir(parent).into_iter().flatten().flatten();
        dirs.extend(entries.map(|entry| entry.path().join("bin")));
    }
    dirs
}

/// Examines a folder. Returns `None` unless it contains both programs and `postgres` runs.
pub fn probe(dir: &Path) -> Option<Binaries> {
    if !dir.join("postgres").is_file() || !dir.join("initdb").is_file() {
        return None;
    }

    let output = Command::new(dir.join("postgres"))
        .arg("--version")
        .stderr(Stdio::null())
        .output()
        .ok()?;
    Some(Binaries {
        dir: dir.to_owned(),
        major: major(&String::from_utf8_lossy(&output.stdout))?,
    })
}

/// The first number of `postgres (PostgreSQL) 15.6 (Debian …)`.
fn major(text: &str) -> Option<u32> {
    let word = text
        .split_whitespace()
        .find(|word| word.starts_with(|c: char| c.is_ascii_digit()))?;
    let digits: String = word.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

/// This machine has no PostgreSQL that `dev` can use.
#[derive(Debug, Default, thiserror::Error)]
#[error("{}{}", self.summary(), self.solutions())]
pub struct PostgresMissing {
    /// The major version that created the existing data, if there is any.
    required_major: Option<u32>,
    /// Installed versions that `dev` cannot use.
    unusable_versions: Vec<u32>,
    /// How the user can get a download. `None` if downloading is no solution.
    download: Option<DownloadAdvice>,
}

/// What the user has to do to get a download.
#[derive(Debug)]
pub enum DownloadAdvice {
    /// Agree to the download. The text says what would be downloaded, and how.
    Agree(String),
    /// Install one of these package managers.
    Install(Vec<PackageManager>),
}

impl PostgresMissing {
    /// Adds a download to the suggested solutions.
    pub fn or_download(self, advice: DownloadAdvice) -> Self {
        Self {
            download: Some(advice),
            ..self
        }
    }

    /// Whether downloading this version helps. It does not if the user has set [`VARIABLE`], or if
    /// the existing data needs another version.
    pub fn is_solved_by(&self, major: u32) -> bool {
        path_variable(VARIABLE).is_none()
            && self
                .required_major
                .is_none_or(|required_major| required_major == major)
    }

    /// The problem in one sentence.
    pub fn summary(&self) -> String {
        let requirement = match self.required_major {
            Some(major) => format!("PostgreSQL {major}, which created the data in this folder,"),
            None => format!("PostgreSQL {MIN_MAJOR_VERSION} or later"),
        };
        let search = match path_variable(VARIABLE) {
            Some(dir) => format!(
                "{VARIABLE}={} has no `postgres` and `initdb` of it",
                dir.display()
            ),
            None => "looked in `pg_config --bindir`, PATH and the usual folders".to_owned(),
        };

        let versions: Vec<_> = self.unusable_versions.iter().map(u32::to_string).collect();
        let other_versions = if versions.is_empty() {
            String::new()
        } else {
            format!("; found version {}", versions.join(", "))
        };
        format!("{requirement} is not installed ({search}{other_versions}).")
    }

    fn solutions(&self) -> String {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let dev = Hint::dev("");

        let mut text = String::new();
        match &self.download {
            Some(DownloadAdvice::Agree(how)) => {
                text += &format!("\n  download it:   {dev} --yes     ({how})");
            }
            Some(DownloadAdvice::Install(managers)) => {
                let names: Vec<_> = managers.iter().map(|manager| manager.name()).collect();
                let names = names.join(" or ");
                text += &format!("\n  download it:   install {names}, then run this again");
            }
            None => {}
        }
        text += &format!("\n  install it:    {}", install_command(&path));
        text += &format!("\n  use another:   HOOKS_DATABASE_URL=postgres://… {dev}");
        text
    }
}

/// The first program of this name on `path`.
pub fn on_path(path: &OsStr, program: &str) -> Option<PathBuf> {
    std::env::split_paths(path)
        .map(|dir| dir.join(program))
        .find(|file| file.is_file())
}

fn install_command(path: &OsStr) -> &'static str {
    let commands = [
        ("apt-get", "sudo apt-get install postgresql"),
        ("dnf", "sudo dnf install postgresql-server"),
        ("apk", "sudo apk add postgresql"),
        ("pacman", "sudo pacman -S postgresql"),
        ("zypper", "sudo zypper install postgresql-server"),
    ];

    // PATH may lack the system's folders.
    let system_path = OsStr::new("/usr/bin:/sbin");
    for (program, command) in commands {
        if on_path(path, program).is_some() || on_path(system_path, program).is_some() {
            return command;
        }
    }
    "brew install postgresql@18"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_parsed_in_every_format() {
        assert_eq!(
            major("postgres (PostgreSQL) 15.6 (Debian 15.6-0+deb12u1)"),
            Some(15)
        );
        assert_eq!(major("postgres (PostgreSQL) 17beta1"), Some(17));
        assert_eq!(major("nonsense"), None);
    }

    #[test]
    fn error_for_a_missing_version_lists_every_solution() {
        let missing = PostgresMissing {
            required_major: Some(16),
            unusable_versions: vec![14],
            download: Some(DownloadAdvice::Agree("24 MB, with npm".to_owned())),
        };

        let text = missing.to_string();

        for part in [
            "PostgreSQL 16",
            "version 14",
            "--yes",
            "24 MB, with npm",
            "install",
            "HOOKS_DATABASE_URL",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }

        let without_download = PostgresMissing {
            download: None,
            ..missing
        };
        assert!(!without_download.to_string().contains("--yes"));
    }

    #[test]
    fn install_command_matches_the_package_manager_on_the_path() {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("apt-get"), "").expect("write");

        assert_eq!(
            install_command(folder.path().as_os_str()),
            "sudo apt-get install postgresql"
        );
    }
}
