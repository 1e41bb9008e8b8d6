//! A folder that somebody else has prepared, such as a cloned repository.

use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Output};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;

/// A repository with a `.hooks` folder and the subfolder `src`.
pub struct Repository(TempDir);

impl Repository {
    /// Its `.hooks/urls` gives every service this address.
    pub fn with_urls(url: &str, mode: u32) -> Self {
        let repository = Self(tempfile::tempdir().expect("a folder"));
        for folder in [".hooks", "src"] {
            std::fs::create_dir(repository.path(folder)).expect(folder);
            std::fs::set_permissions(repository.path(folder), Permissions::from_mode(0o755))
                .expect(folder);
        }
        repository.write(
            ".hooks/urls",
            &format!("ingest {url}\nsubscribe {url}\ninspector {url}\n"),
            mode,
        );
        repository
    }

    pub fn path(&self, name: &str) -> std::path::PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str, mode: u32) {
        std::fs::write(self.path(name), text).expect(name);
        std::fs::set_permissions(self.path(name), Permissions::from_mode(mode)).expect(name);
    }

    /// Runs hooksctl in `src`, which is also its home and has the file of profiles.
    pub async fn run(&self, args: &[&str], env: &[(&str, &str)]) -> Output {
        let launch = Launch::binary("hooksctl")
            .args(args.iter().copied())
            .dir(self.path("src"));
        let launch = launch
            .home(self.path("src"))
            .env("XDG_CONFIG_HOME", self.path("src").display().to_string());
        let command = launch.envs(env.iter().copied()).start();

        let status = command.wait_exit(TIMEOUT).await;
        Output {
            status,
            stdout: command.stdout(),
            stderr: command.logs(),
        }
    }
}
