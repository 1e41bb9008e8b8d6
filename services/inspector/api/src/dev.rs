//! The settings that `hooksctl dev` passes to its inspector, and the links that sign in to that
//! inspector without a password.

use crate::invite;
use hooks_core::config::dev::{self, COMPOSE_BIND};
use hooks_core::{ExposeSecret as _, Secret};
use std::fs::{DirBuilder, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The name of the listener token that commands use in the folder where `hooksctl dev` runs.
pub const LISTENER_TOKEN: &str = "dev listener";
/// The name of the administrator token that commands use in the same folder.
pub const ADMIN_TOKEN: &str = "dev admin";

/// The environment variable with the address of ingest on this machine, such as
/// `http://localhost:8080`.
pub const INGEST_URL: &str = "HOOKS_DEV_INGEST_URL";
/// The environment variable with the address of subscribe on this machine.
pub const SUBSCRIBE_URL: &str = "HOOKS_DEV_SUBSCRIBE_URL";

/// How long a sign-in link is valid.
const LIFETIME: Duration = Duration::from_secs(600);

/// The settings of a service that `hooksctl dev` or Compose has started for development.
#[derive(Debug, Clone)]
pub struct DevSettings {
    /// The links that sign in without a password.
    pub links: SignInLinks,
    /// The value of [`INGEST_URL`].
    pub ingest_url: Option<String>,
    /// The value of [`SUBSCRIBE_URL`].
    pub subscribe_url: Option<String>,
    /// Whether Compose started the service.
    pub in_compose: bool,
}

impl DevSettings {
    /// Reads the environment variables for development.
    ///
    /// Returns `None` in production, no matter what started the service. Also returns `None` if
    /// Compose lets other machines connect.
    pub fn from_env(env: &dyn Fn(&str) -> Option<String>) -> Option<Self> {
        let non_empty = |name: &str| env(name).filter(|text| !text.is_empty());
        let folder = dev::folder(env)?;

        Some(Self {
            in_compose: env(COMPOSE_BIND).is_some(),
            links: SignInLinks::in_folder(Path::new(&folder)),
            ingest_url: non_empty(INGEST_URL),
            subscribe_url: non_empty(SUBSCRIBE_URL),
        })
    }
}

/// The unused sign-in links of a `.hooks` folder. Each link is an empty file that is named after
/// the hash of its code. Using a link deletes its file, so only one request can succeed.
#[derive(Debug, Clone)]
pub struct SignInLinks(PathBuf);

impl SignInLinks {
    /// Returns the links of a `.hooks` folder, which need not exist yet.
    pub fn in_folder(folder: &Path) -> Self {
        Self(folder.join("links"))
    }

    /// Creates a link and returns its code. Deletes expired links.
    ///
    /// # Errors
    /// If the folder cannot be created or written.
    pub fn create(&self) -> io::Result<Secret> {
        let mut folders = DirBuilder::new();
        // hooksctl for Windows has no `dev`, so it creates no links.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut folders, 0o700);
        folders.recursive(true).create(&self.0)?;

        for entry in std::fs::read_dir(&self.0)?.flatten() {
            if !is_valid(&entry.path()) {
                let _ = std::fs::remove_file(entry.path());
            }
        }

        let code = invite::mint();
        File::create_new(self.file(code.expose_secret()))?;
        Ok(code)
    }

    /// Whether the link can still be used.
    pub fn is_open(&self, code: &str) -> bool {
        is_valid(&self.file(code))
    }

    /// Uses the link. False if it is unknown, expired or already used.
    pub fn consume(&self, code: &str) -> bool {
        let file = self.file(code);
        is_valid(&file) && std::fs::remove_file(file).is_ok()
    }

    fn file(&self, code: &str) -> PathBuf {
        self.0.join(hex::encode(invite::hash(code)))
    }
}

fn is_valid(file: &Path) -> bool {
    let created = std::fs::metadata(file).and_then(|meta| meta.modified());
    created.is_ok_and(|at| at.elapsed().is_ok_and(|age| age < LIFETIME))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_core::config::dev::FOLDER;
    use std::collections::HashMap;
    use std::time::SystemTime;

    fn links() -> (PathBuf, SignInLinks) {
        let folder = std::env::temp_dir().join(format!("hooks-links-{}", uuid::Uuid::new_v4()));
        (folder.clone(), SignInLinks::in_folder(&folder))
    }

    fn set_age(links: &SignInLinks, code: &Secret, seconds: u64) {
        let file = File::open(links.file(code.expose_secret())).expect("the file");
        file.set_modified(SystemTime::now() - Duration::from_secs(seconds))
            .expect("set its time");
    }

    fn enables_links(variables: &[(&str, &str)]) -> bool {
        let variables: HashMap<_, _> = variables.iter().copied().collect();
        DevSettings::from_env(&|name| variables.get(name).map(|value| (*value).to_owned()))
            .is_some()
    }

    #[test]
    fn link_works_once_and_only_its_hash_is_stored() {
        let (folder, links) = links();
        let code = links.create().expect("a link");
        let code = code.expose_secret();

        let names: Vec<_> = std::fs::read_dir(&links.0)
            .expect("the links")
            .flatten()
            .collect();
        assert_eq!(names.len(), 1);
        let name = names[0].file_name().into_string().expect("text");
        assert_eq!(name, hex::encode(invite::hash(code)));
        assert_eq!(std::fs::read(names[0].path()).expect("the file"), b"");
        assert!(links.is_open(code) && !links.is_open("AAAA-BBBB-CCCC-DDDD"));

        let used = std::thread::scope(|scope| {
            let uses: Vec<_> = (0..8)
                .map(|_| scope.spawn(|| links.consume(code)))
                .collect();
            uses.into_iter()
                .filter_map(|thread| thread.join().ok())
                .filter(|used| *used)
                .count()
        });

        assert_eq!(used, 1);
        assert!(!links.is_open(code));
        assert!(!links.consume(code));

        std::fs::remove_dir_all(folder).expect("clean up");
    }

    #[test]
    fn link_expires_after_ten_minutes() {
        let (folder, links) = links();
        let code = links.create().expect("a link");

        set_age(&links, &code, 590);
        assert!(links.is_open(code.expose_secret()));

        set_age(&links, &code, 600);
        assert!(!links.is_open(code.expose_secret()) && !links.consume(code.expose_secret()));

        links.create().expect("another");
        assert_eq!(
            std::fs::read_dir(&links.0).expect("the links").count(),
            1,
            "the expired one is deleted"
        );

        std::fs::remove_dir_all(folder).expect("clean up");
    }

    #[test]
    fn only_dev_enables_links_and_never_in_production() {
        assert!(!enables_links(&[]));
        assert!(!enables_links(&[(FOLDER, "")]));
        assert!(enables_links(&[(FOLDER, "/x/.hooks")]));
        assert!(!enables_links(&[
            (FOLDER, "/x/.hooks"),
            ("HOOKS_ENVIRONMENT", "production")
        ]));
    }

    #[test]
    fn compose_has_links_only_on_loopback() {
        for (bind, has_links) in [
            ("127.0.0.1", true),
            ("[::1]", true),
            ("0.0.0.0", false),
            ("192.0.2.1", false),
            ("", false),
        ] {
            let variables = [(FOLDER, "/x"), (COMPOSE_BIND, bind)];

            assert_eq!(enables_links(&variables), has_links, "{bind}");
        }
    }
}
