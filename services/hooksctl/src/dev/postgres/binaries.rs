//! Finds the programs of an installed or downloaded PostgreSQL.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// If this is set, `dev` looks only in that folder.
pub const VARIABLE: &str = "HOOKS_PG_BINDIR";
/// The oldest version that the schema supports.
const MIN_MAJOR_VERSION: u32 = 15;

/// A folder with `postgres` and `initdb`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binaries {
    pub dir: PathBuf,
    pub major: u32,
}

/// Returns the newest installation, or the one whose version matches existing data. Downloads are the last resort.
pub fn find(needed: Option<u32>, downloaded: &[PathBuf]) -> Result<Binaries, Missing> {
    let fits = |binaries: &&Binaries| {
        binaries.major >= MIN_MAJOR_VERSION && needed.is_none_or(|major| binaries.major == major)
    };
    let newest = |found: &[Binaries]| {
        found
            .iter()
            .filter(fits)
            .max_by_key(|binaries| binaries.major)
            .cloned()
    };
    let found = installed();
    let downloads = || match named_folder() {
        Some(_) => None,
        None => newest(
            &downloaded
                .iter()
                .filter_map(|dir| complete(dir))
                .collect::<Vec<_>>(),
        ),
    };
    let missing = || Missing {
        needed,
        found: found.iter().map(|binaries| binaries.major).collect(),
        download: None,
    };
    newest(&found).or_else(downloads).ok_or_else(missing)
}

fn named_folder() -> Option<PathBuf> {
    std::env::var_os(VARIABLE)
        .filter(|dir| !dir.is_empty())
        .map(PathBuf::from)
}

fn installed() -> Vec<Binaries> {
    if let Some(dir) = named_folder() {
        return complete(&dir).into_iter().collect();
    }
    let mut found: Vec<Binaries> = Vec::new();
    for dir in candidates() {
        if let Some(binaries) = complete(&dir)
            && !found.contains(&binaries)
        {
            found.push(binaries);
        }
    }
    found
}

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

/// Returns `None` unless the folder contains both programs and `postgres` runs.
pub fn complete(dir: &Path) -> Option<Binaries> {
    if !["postgres", "initdb"]
        .iter()
        .all(|name| dir.join(name).is_file())
    {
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
#[error("{}{}", self.summary(), self.ways_out())]
pub struct Missing {
    needed: Option<u32>,
    /// Installed versions that `dev` cannot use.
    found: Vec<u32>,
    /// What `--yes` would download, and how.
    download: Option<String>,
}

impl Missing {
    /// Adds a download to the suggested solutions.
    pub fn or_download(self, how: String) -> Self {
        Self {
            download: Some(how),
            ..self
        }
    }

    /// False if the user has named the one folder to use, or if the data needs another version than `major`.
    pub fn is_solved_by(&self, major: u32) -> bool {
        named_folder().is_none() && self.needed.is_none_or(|needed| needed == major)
    }

    /// The problem in one sentence.
    pub fn summary(&self) -> String {
        let wanted = match self.needed {
            Some(major) => format!("PostgreSQL {major}, which created the data in this folder,"),
            None => format!("PostgreSQL {MIN_MAJOR_VERSION} or later"),
        };
        let looked = match named_folder() {
            Some(dir) => format!(
                "{VARIABLE}={} has no `postgres` and `initdb` of it",
                dir.display()
            ),
            None => "looked in `pg_config --bindir`, PATH and the usual folders".to_owned(),
        };
        let other = match self.found.iter().map(u32::to_string).collect::<Vec<_>>() {
            none if none.is_empty() => String::new(),
            versions => format!("; found version {}", versions.join(", ")),
        };
        format!("{wanted} is not installed ({looked}{other}).")
    }

    fn ways_out(&self) -> String {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let download = self
            .download
            .iter()
            .map(|how| format!("\n  download it:   hooksctl dev --yes     ({how})"));
        format!(
            "{}\n  install it:    {}\n  use another:   HOOKS_DATABASE_URL=postgres://… hooksctl dev",
            download.collect::<String>(),
            install_command(&path)
        )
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
    let everywhere = [path, OsStr::new("/usr/bin:/sbin")];
    let here = |(program, _): &&(&str, _)| {
        everywhere
            .iter()
            .any(|path| on_path(path, program).is_some())
    };
    commands
        .iter()
        .find(here)
        .map_or("brew install postgresql@18", |(_, command)| command)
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
        let missing = Missing {
            needed: Some(16),
            found: vec![14],
            download: Some("24 MB, with npm".to_owned()),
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
        assert!(
            !Missing {
                download: None,
                ..missing
            }
            .to_string()
            .contains("--yes")
        );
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
