//! One data directory and its server process.

use parking_lot::{Mutex, MutexGuard};
use std::fs::{File, OpenOptions};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::binaries::{self, Account};
use super::directory::Storage;
use super::watchdog::Watchdog;
use super::{SUPERUSER, SUPERUSER_PASSWORD, connect, directory};
use crate::process::signal_children;
use crate::{TIMEOUT, port, until};

/// The directory, the process, and the watchdog that cleans up both.
#[derive(Debug)]
pub(super) struct Server {
    pub dir: PathBuf,
    pub port: u16,
    pub storage: Storage,
    account: Option<Account>,
    child: Mutex<Option<Child>>,
    // Its drop removes the directory. `Server::drop` runs first and stops the server.
    _watchdog: Watchdog,
}

impl Server {
    /// Creates the cluster's directory. The data directory does not exist yet, and no server runs.
    pub fn prepare(storage: Storage) -> Self {
        let dir = tempfile::Builder::new()
            .prefix("hooks-pg-")
            .tempdir_in(directory::parent(storage))
            .expect("make a temporary directory for a test cluster")
            .keep();
        let watchdog = Watchdog::over(&dir);

        let account = binaries::account();
        if let Some(account) = account {
            std::os::unix::fs::chown(&dir, Some(account.uid), Some(account.gid))
                .expect("chown the cluster's dir");
        }

        Self {
            dir,
            port: port::free(),
            storage,
            account,
            child: Mutex::new(None),
            _watchdog: watchdog,
        }
    }

    pub fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub fn url(&self, database: &str) -> String {
        format!(
            "postgres://{SUPERUSER}:{SUPERUSER_PASSWORD}@127.0.0.1:{}/{database}",
            self.port
        )
    }

    /// A command for one of PostgreSQL's programs, run by the account that owns the data.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(binaries::bindir().join(program));
        command
            .current_dir(&self.dir)
            .stdin(Stdio::null())
            .env("LC_ALL", "C")
            .process_group(0);

        // Variables such as `PGSSLMODE` are meant for the user's own server.
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"PG") {
                command.env_remove(name);
            }
        }

        if let Some(account) = self.account {
            command.uid(account.uid).gid(account.gid);
        }
        command
    }

    /// Runs a command to completion; panics with its standard error if it fails.
    pub fn run(&self, command: &mut Command) {
        let output = command
            .output()
            .unwrap_or_else(|error| panic!("start {command:?}: {error}"));

        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success(),
            "{command:?}: {}\n{stderr}",
            output.status
        );
    }

    /// Writes a file that is owned by the server's account.
    pub fn write(&self, path: &Path, text: &str) {
        std::fs::write(path, text)
            .unwrap_or_else(|error| panic!("write {}: {error}", path.display()));
        if let Some(account) = self.account {
            std::os::unix::fs::chown(path, Some(account.uid), Some(account.gid))
                .expect("chown a cluster's file");
        }
    }

    /// Adds lines to `postgresql.conf`.
    pub fn append_conf(&self, lines: &str) {
        let path = self.data().join("postgresql.conf");
        let conf = std::fs::read_to_string(&path).expect("read postgresql.conf");
        self.write(&path, &format!("{conf}\n{lines}"));
    }

    /// Starts the server for the first time. If another process has taken the port, tries another
    /// one.
    pub async fn start_first(&mut self) {
        for _ in 0..5 {
            match self.start().await {
                Ok(()) => return,
                Err(log) if log.contains("could not bind") => self.port = port::free(),
                Err(log) => panic!("postgres did not start:\n{log}"),
            }
        }
        panic!("postgres found its port taken five times:\n{}", self.log());
    }

    /// Starts the server and waits until it accepts queries. If it exits instead, returns its log
    /// as the error.
    pub async fn start(&self) -> Result<(), String> {
        self.spawn();
        self.wait_until_ready().await
    }

    fn spawn(&self) {
        let log = self.log_file();
        let mut command = self.command("postgres");
        command
            .arg("-D")
            .arg(self.data())
            .args(["-c", &format!("port={}", self.port)])
            .args([
                "-c",
                &format!("unix_socket_directories={}", self.dir.display()),
            ])
            .stdout(log.try_clone().expect("share the log file"))
            .stderr(log);

        let child = command
            .spawn()
            .unwrap_or_else(|error| panic!("start {command:?}: {error}"));
        let previous_child = self.child().replace(child);
        assert!(previous_child.is_none(), "the test cluster runs already");
    }

    async fn wait_until_ready(&self) -> Result<(), String> {
        let url = self.url("postgres");
        let has_exited = until(TIMEOUT, "postgres to answer", async || {
            if self.exited() {
                return Ok(true);
            }
            let client = connect(&url).await?;
            client.simple_query("select 1").await.map(|_| false)
        })
        .await;

        if has_exited { Err(self.log()) } else { Ok(()) }
    }

    fn log_file(&self) -> File {
        let path = self.dir.join("log");
        OpenOptions::new()
            .create(true)
            .append(true)
            .open(path)
            .expect("open the cluster's log")
    }

    /// The server's log so far.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.dir.join("log")).unwrap_or_default())
            .into_owned()
    }

    pub fn child(&self) -> MutexGuard<'_, Option<Child>> {
        self.child.lock()
    }

    /// True if no server process is running. Reaps the process if it has exited.
    fn exited(&self) -> bool {
        let mut child = self.child();
        if let Some(process) = child.as_mut()
            && process.try_wait().expect("wait for postgres").is_some()
        {
            *child = None;
        }
        child.is_none()
    }

    fn pid(&self) -> Option<Pid> {
        self.child().as_ref().map(Pid::from_child)
    }

    /// Signals the postmaster and waits until it has exited.
    pub async fn stop(&self, signal: Signal) {
        if let Some(pid) = self.pid() {
            kill_process(pid, signal).expect("signal postgres");
        }
        until(TIMEOUT, "postgres to stop", async || self.exited()).await;
    }

    /// Signals the postmaster and all its children. The signal must be STOP, CONT or KILL.
    pub fn signal_all(&self, signal: Signal) {
        let Some(pid) = self.pid() else { return };

        // A stopped postmaster starts no child that the list would miss, and reacts to none that
        // ends.
        let _ = kill_process(pid, Signal::STOP);
        signal_children(pid, signal);
        let _ = kill_process(pid, signal);
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.signal_all(Signal::CONT);
        if let Some(mut child) = self.child().take() {
            let _ = kill_process(Pid::from_child(&child), Signal::QUIT);
            let _ = child.wait();
        }
    }
}
