//! Runs the workspace's binaries as real processes and sends them signals.

mod binary;
mod capture;
mod facts;
mod launch;
mod reaper;
mod terminal;

use parking_lot::{Mutex, MutexGuard};
use std::fs::File;
use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::process::{Pid, kill_process};
use tempfile::TempDir;

pub use binary::{BIN_DIR_VARIABLE, Output, binary, run};
pub use facts::is_running;
pub use launch::Launch;

use crate::http::{self, RawConnection};
use crate::{TIMEOUT, until};
use capture::{Capture, StandardStream};

/// A signal that tests send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Asks the process to shut down.
    Term,
    /// Ctrl-C.
    Int,
    /// Kills the process at once.
    Kill,
    /// Freezes the process, like a sleeping laptop.
    Stop,
    /// Ends a freeze.
    Cont,
    /// Asks the process to reload its configuration.
    Hup,
}

impl From<Signal> for rustix::process::Signal {
    fn from(signal: Signal) -> Self {
        match signal {
            Signal::Term => Self::TERM,
            Signal::Int => Self::INT,
            Signal::Kill => Self::KILL,
            Signal::Stop => Self::STOP,
            Signal::Cont => Self::CONT,
            Signal::Hup => Self::HUP,
        }
    }
}

/// A running process. It is killed when this value is dropped and when the test process ends. If
/// the test panics, its output is printed.
#[derive(Debug)]
pub struct Service {
    name: String,
    pid: u32,
    child: Mutex<ChildState>,
    capture: Capture,
    readers: Vec<JoinHandle<()>>,
    keyboard: Option<File>,
    _home: Option<TempDir>,
}

#[derive(Debug)]
struct ChildState {
    process: Child,
    /// The exit status, once the process has ended and the reaper knows that.
    status: Option<ExitStatus>,
}

impl Service {
    /// Starts what `launch` describes.
    pub fn start(launch: &Launch) -> Self {
        let mut temporary_home = None;
        let home = match &launch.home {
            Some(path) => path.as_path(),
            None => {
                let folder = tempfile::tempdir().expect("make a home directory");
                temporary_home.insert(folder).path()
            }
        };

        let mut command = piped_command(launch, home);
        let keyboard = launch
            .columns
            .map(|columns| terminal::attach(&mut command, columns));
        let mut child = command
            .spawn()
            .unwrap_or_else(|error| panic!("start {command:?}: {error}"));
        reaper::watch(child.id());

        let capture = Capture::default();
        let readers = if let Some(terminal) = &keyboard
            && let Some(columns) = launch.columns
        {
            let screen = terminal.try_clone().expect("read what it shows");
            vec![capture.watch(screen, columns)]
        } else {
            let stdout = child.stdout.take().expect("the pipe just asked for");
            let stderr = child.stderr.take().expect("the pipe just asked for");
            vec![
                capture.read(stdout, StandardStream::Stdout),
                capture.read(stderr, StandardStream::Stderr),
            ]
        };

        Self {
            name: launch.binary.clone(),
            pid: child.id(),
            child: Mutex::new(ChildState {
                process: child,
                status: None,
            }),
            capture,
            readers,
            keyboard,
            _home: temporary_home,
        }
    }

    /// The process id.
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// The address that the service listens on. Waits until the service logs it.
    pub async fn address(&self) -> SocketAddr {
        self.logged_address("listening address=").await
    }

    /// The address of the admin routes. Waits until the service logs it.
    pub async fn admin(&self) -> SocketAddr {
        self.logged_address(" admin=").await
    }

    async fn logged_address(&self, key: &str) -> SocketAddr {
        self.wait("the log line with its address", TIMEOUT, async || {
            let line = self
                .capture
                .find("listening address=")
                .ok_or("no such line yet".to_owned())?;
            address_after(&line, key).ok_or(format!("no `{key}<ip:port>` in: {line}"))
        })
        .await
    }

    /// `http://<address>` plus `path`.
    pub async fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address().await)
    }

    /// Waits until `/readyz` on the admin port returns 200.
    pub async fn wait_ready(&self, deadline: Duration) {
        let admin = self.admin().await;
        self.wait("/readyz to return 200", deadline, async || {
            let response = get_readyz(admin).await.map_err(|error| error.to_string())?;
            if response.status == 200 {
                Ok(())
            } else {
                Err(format!("{}: {}", response.status, response.text()))
            }
        })
        .await;
    }

    /// Waits until `/readyz` responds with 503, and gives `expected` among its reasons.
    pub async fn wait_not_ready(&self, expected: &str, deadline: Duration) {
        let admin = self.admin().await;
        let goal = format!("/readyz to say {expected:?}");
        self.wait(&goal, deadline, async || {
            let response = get_readyz(admin).await.map_err(|error| error.to_string())?;
            if response.status == 503 && response.text().contains(expected) {
                Ok(())
            } else {
                Err(response.text())
            }
        })
        .await;
    }

    /// Sends a signal; panics if the process has already ended.
    pub fn signal(&self, signal: Signal) {
        assert!(
            self.try_status().is_none(),
            "{} has ended already:\n{}",
            self.name,
            self.logs()
        );

        kill_process(self.rustix_pid(), signal.into())
            .unwrap_or_else(|error| panic!("signal {}: {error}", self.name));
    }

    /// Kills the children of the process.
    pub fn kill_children(&self) {
        signal_children(self.rustix_pid(), Signal::Kill.into());
    }

    /// Sends SIGHUP, and waits until the service has read its configuration again.
    pub async fn reload(&self) {
        let reloads = || self.logs().matches("configuration read again").count();
        let before = reloads();

        self.signal(Signal::Hup);
        until(TIMEOUT, "the reload", async || reloads() > before).await;
    }

    fn rustix_pid(&self) -> Pid {
        Pid::from_raw(self.pid as i32).expect("a process id is never zero")
    }

    /// The exit status, if the process has ended.
    pub fn try_status(&self) -> Option<ExitStatus> {
        let mut child = self.child();
        if child.status.is_none() {
            child.status = child.process.try_wait().expect("wait for a child");
            if child.status.is_some() {
                reaper::forget(self.pid);
            }
        }
        child.status
    }

    fn is_output_complete(&self) -> bool {
        self.readers.iter().all(JoinHandle::is_finished)
    }

    fn child(&self) -> MutexGuard<'_, ChildState> {
        self.child.lock()
    }

    /// Waits until the process has ended and [`Self::logs`] contains all its output.
    pub async fn wait_exit(&self, deadline: Duration) -> ExitStatus {
        let what = format!("{} to end", self.name);
        until(deadline, &what, async || {
            let status = self.try_status().ok_or_else(|| Verbatim(self.logs()))?;
            if self.is_output_complete() {
                Ok(status)
            } else {
                Err(Verbatim("its output is still being read".into()))
            }
        })
        .await
    }

    /// Types text on the terminal of the process.
    pub fn write(&self, text: &str) {
        let mut keyboard = self.keyboard.as_ref().expect("a process in a terminal");
        keyboard
            .write_all(text.as_bytes())
            .expect("type on the terminal");
    }

    /// Everything that the process has written to standard output and standard error.
    pub fn logs(&self) -> String {
        self.capture.all()
    }

    /// Everything that the process has written to standard output.
    pub fn stdout(&self) -> String {
        self.capture.stdout()
    }

    /// Waits for a line that contains `substring` and returns the first one. Lines from before the
    /// call count too.
    pub async fn wait_log(&self, substring: &str, deadline: Duration) -> String {
        self.wait(&format!("the line {substring:?}"), deadline, async || {
            self.capture
                .find(substring)
                .ok_or("no such line".to_owned())
        })
        .await
    }

    /// Waits with [`until()`]. Panics early if the process has ended, and shows its output.
    async fn wait<T, F>(&self, what: &str, deadline: Duration, probe: impl Fn() -> F) -> T
    where
        F: Future<Output = Result<T, String>>,
    {
        let outcome = until(deadline, &format!("{}: {what}", self.name), async || {
            let exit_status = self.try_status();
            // The outer `Ok` ends the wait, even if the inner result is a failure.
            match (probe().await, exit_status) {
                (Ok(value), _) => Ok(Ok(value)),
                (Err(observation), Some(status)) if self.is_output_complete() => {
                    Ok(Err(format!("{observation}; it has ended: {status}")))
                }
                (Err(observation), _) => {
                    Err(Verbatim(format!("{observation}\noutput:\n{}", self.logs())))
                }
            }
        })
        .await;

        outcome.unwrap_or_else(|observation| {
            panic!(
                "{}: waited for {what}: {observation}\noutput:\n{}",
                self.name,
                self.logs()
            )
        })
    }

    /// The current resident memory in KiB.
    pub fn rss_kib(&self) -> u64 {
        facts::resident_kib(self.pid)
    }

    /// The most resident memory since the start, in KiB. Only Linux records it. Elsewhere, this is
    /// the current resident memory.
    pub fn peak_kib(&self) -> u64 {
        facts::peak_kib(self.pid)
    }

    /// The CPU time used so far (user and system) in seconds.
    pub fn cpu_seconds(&self) -> f64 {
        facts::cpu_seconds(self.pid)
    }
}

/// Sends a signal to each child of a process.
pub(crate) fn signal_children(parent: Pid, signal: rustix::process::Signal) {
    let children = facts::children(parent.as_raw_nonzero().get().unsigned_abs());
    for child in children {
        let child = Pid::from_raw(child as i32).expect("a process id is never zero");
        // Ignore errors: a child may have exited since the list was read.
        let _ = kill_process(child, signal);
    }
}

/// Builds the command for `launch`, with pipes for its output.
fn piped_command(launch: &Launch, home: &Path) -> Command {
    let mut env = vec![("HOME".into(), home.display().to_string())];
    env.extend(launch.env.iter().cloned());

    let mut command = binary::command(&launch.binary, &launch.args, &env);
    command
        .current_dir(launch.dir.as_deref().unwrap_or(home))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if launch.is_called_by_name {
        command.arg0(&launch.binary);
    }
    command
}

async fn get_readyz(admin: SocketAddr) -> std::io::Result<http::RawResponse> {
    let mut connection = RawConnection::try_connect(admin).await?;
    let request = http::request("GET", "/readyz", &[("Connection", "close")], b"");
    connection.send(&request).await?;
    connection.recv().await
}

/// Text that `{:?}` prints unquoted, so that logs keep their line breaks.
struct Verbatim(String);

impl std::fmt::Debug for Verbatim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

fn address_after(line: &str, key: &str) -> Option<SocketAddr> {
    let (_, rest) = line.split_once(key)?;
    let end = rest
        .find(|c: char| !(c.is_ascii_hexdigit() || ".:[]".contains(c)))
        .unwrap_or(rest.len());
    rest[..end].parse().ok()
}

impl Drop for Service {
    fn drop(&mut self) {
        if self.try_status().is_none() {
            let mut child = self.child();
            let _ = child.process.kill();
            let _ = child.process.wait();
            reaper::forget(self.pid);
        }

        if std::thread::panicking() {
            eprintln!(
                "---- output of {} (pid {}):\n{}\n----",
                self.name,
                self.pid,
                self.logs()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed_from_the_log_line() {
        let line = "[2026-01-01T00:00:00Z INFO  hooks] listening address=127.0.0.1:4321 \
            admin=[::1]:9, more";

        assert_eq!(
            address_after(line, "listening address="),
            Some(([127, 0, 0, 1], 4321).into())
        );
        assert_eq!(address_after(line, " admin=").map(|a| a.port()), Some(9));
        assert_eq!(
            address_after("listening address=nowhere", "listening address="),
            None
        );
    }
}
