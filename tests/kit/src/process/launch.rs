//! The arguments and environment of a process to start.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::Service;
use crate::pg;

/// Describes a process to start.
#[derive(Debug, Clone)]
pub struct Launch {
    pub(super) binary: String,
    pub(super) args: Vec<String>,
    pub(super) env: Vec<(String, String)>,
    pub(super) dir: Option<PathBuf>,
    pub(super) home: Option<PathBuf>,
    pub(super) columns: Option<u16>,
    pub(super) is_called_by_name: bool,
}

impl Launch {
    /// Describes a service. `--listen` and `--admin-listen` get free ports on 127.0.0.1.
    pub fn service(binary: &str) -> Self {
        Self::binary(binary).args(["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"])
    }

    /// Describes a binary of the workspace by name, or any program by path, without arguments.
    pub fn binary(binary: &str) -> Self {
        Self {
            binary: binary.into(),
            args: Vec::new(),
            env: Vec::new(),
            dir: None,
            home: None,
            columns: None,
            is_called_by_name: false,
        }
    }

    /// Adds one argument.
    pub fn arg(mut self, arg: impl Into<String>) -> Self {
        self.args.push(arg.into());
        self
    }

    /// Adds arguments.
    pub fn args<A: Into<String>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Adds `--config path`.
    pub fn config(self, path: impl AsRef<Path>) -> Self {
        self.arg("--config")
            .arg(path.as_ref().display().to_string())
    }

    /// Sets an environment variable. A later value replaces an earlier one.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.env.push((name.into(), value.into()));
        self
    }

    /// Sets several environment variables.
    pub fn envs<N: Into<String>, V: Into<String>>(
        mut self,
        env: impl IntoIterator<Item = (N, V)>,
    ) -> Self {
        self.env.extend(
            env.into_iter()
                .map(|(name, value)| (name.into(), value.into())),
        );
        self
    }

    /// Sets the working directory. The default is `HOME`, so that the process finds no files of the
    /// repository.
    pub fn dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.dir = Some(dir.into());
        self
    }

    /// Sets `HOME`. The default is an empty temporary directory, which is removed with the
    /// [`Service`].
    pub fn home(mut self, home: impl Into<PathBuf>) -> Self {
        self.home = Some(home.into());
        self
    }

    /// Runs the process in a terminal with this many columns. [`Service::logs`] then returns what
    /// the terminal shows. A line that is too long for it counts as one line.
    pub fn terminal(self, columns: u16) -> Self {
        Self {
            columns: Some(columns),
            ..self
        }
    }

    /// Calls the program by its name, as a shell does that finds it on the `PATH`. Otherwise it
    /// sees its full path, whose length depends on where the repository is.
    pub fn called_by_name(self) -> Self {
        Self {
            is_called_by_name: true,
            ..self
        }
    }

    /// Names the tests' PostgreSQL, for a process that starts a server. It could not find a
    /// download by itself, because that is in the user's real home.
    pub fn with_postgresql(self) -> Self {
        self.env(pg::BINDIR_VARIABLE, pg::bindir().display().to_string())
    }

    /// Sets the soft and the hard limit of open file descriptors.
    pub fn descriptors(mut self, limit: u32) -> Self {
        let script = format!("ulimit -n {limit} && exec \"$0\" \"$@\"");
        let program = super::binary(&self.binary).display().to_string();

        self.args.splice(0..0, ["-c".to_owned(), script, program]);
        self.binary = "/bin/sh".to_owned();
        self
    }

    /// Starts the process.
    pub fn start(&self) -> Service {
        Service::start(self)
    }

    /// Starts a service and waits until its `/readyz` returns 200.
    pub async fn start_ready(&self, deadline: Duration) -> Service {
        let service = self.start();
        service.wait_ready(deadline).await;
        service
    }
}
