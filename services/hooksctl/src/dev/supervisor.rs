//! Runs one service: starts it, reads its output, restarts it after a crash, and stops it.

use super::console::Console;
use super::logs;
use super::orphans::ProcessRegistry;
use super::ports::Ports;
use super::program::Program;
use crate::output::Hint;
use crate::process::signal;
use anyhow::{Context, Result};
use hooks_core::ExposeSecret as _;
use hooks_core::Secret;
use hooks_net::backoff::Backoff;
use rustix::process::Signal;
use serde::Deserialize;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long a service may take to stop, unless it is a push-worker.
const STOP_TIMEOUT: Duration = Duration::from_secs(35);
/// How long a push-worker may take beyond `push.drain`. Its last writes can take 15 seconds.
const DRAIN_MARGIN: Duration = Duration::from_secs(20);
/// The pauses before restarts after crashes.
const RESTARTS: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
/// A service that crashes after running this long is restarted without an increased pause.
const STABLE_AFTER: Duration = Duration::from_secs(60);

/// How to start a service.
#[derive(Debug, Clone)]
pub struct LaunchPlan {
    pub name: &'static str,
    pub program: Program,
    pub config: PathBuf,
    pub folder: PathBuf,
    pub ports: Ports,
    pub env: Vec<(&'static str, Secret)>,
}

/// The addresses that a service has logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct ServiceAddresses {
    pub address: SocketAddr,
    pub admin: SocketAddr,
}

/// Keeps a service running.
#[derive(Debug)]
pub struct Supervisor {
    pub plan: LaunchPlan,
    pub console: Console,
    pub registry: ProcessRegistry,
    pub address_sender: watch::Sender<Option<ServiceAddresses>>,
    pub reload: mpsc::Receiver<ConfigChange>,
    pub longest_drain: watch::Receiver<Duration>,
}

/// What has changed in the configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigChange {
    /// Only sources and their defaults.
    Sources,
    /// Other settings too, but none that a push-worker reads only at its start.
    Settings,
    /// A setting that a push-worker reads only at its start, and possibly others.
    Anything,
}

impl ConfigChange {
    /// Whether SIGHUP is enough for this service.
    fn applies_in_place(self, service: &str) -> bool {
        match service {
            // After SIGHUP, the inspector restarts within its own process if the change requires
            // it.
            "inspector" => true,
            "push-worker" => self != Self::Anything,
            _ => self == Self::Sources,
        }
    }
}

/// Why a service's process has ended.
enum ProcessEnd {
    ByItself(std::io::Result<ExitStatus>),
    Stopping,
    Restart,
}

impl Supervisor {
    /// Runs until the shutdown.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut failures = 0u32;
        while !shutdown.is_cancelled() {
            self.plan.program.refresh().await;
            if self.warn_of_other_release("stays down") {
                tokio::select! {
                    () = self.plan.program.replaced() => continue,
                    Some(_) = self.reload.recv() => continue,
                    () = shutdown.cancelled() => return,
                }
            }

            let started = Instant::now();
            // The new process reads the current configuration anyway.
            while self.reload.try_recv().is_ok() {}

            let end = match self.start() {
                Ok(child) => self.watch(child, &shutdown).await,
                Err(error) => {
                    ProcessEnd::ByItself(Err(std::io::Error::other(format!("{error:#}"))))
                }
            };
            self.registry.record_exit(self.plan.name);
            let status = match end {
                ProcessEnd::Stopping => return,
                ProcessEnd::Restart => continue,
                ProcessEnd::ByItself(status) => status,
            };

            failures = if started.elapsed() > STABLE_AFTER {
                0
            } else {
                failures + 1
            };
            let pause = RESTARTS.pause_after(failures.saturating_sub(1));
            self.console.warn(&format!(
                "{} ended ({}); starting it again in {:.1} s",
                self.plan.name,
                describe(&status),
                pause.as_secs_f64()
            ));

            tokio::select! {
                () = sleep(pause) => {}
                // A new program or configuration may have fixed the crash.
                () = self.plan.program.replaced() => {}
                Some(_) = self.reload.recv() => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    /// Returns whether the program now belongs to another release. If so, tells the user what that
    /// means for the service.
    fn warn_of_other_release(&self, consequence: &str) -> bool {
        let Some(version) = self.plan.program.other_release() else {
            return false;
        };

        self.console.warn(&format!(
            "version {version} was installed, but {} {consequence} until you restart `{}`",
            self.plan.name,
            Hint::dev("")
        ));
        true
    }

    fn command(&self) -> Command {
        let ports = self.ports();
        let plan = &self.plan;

        let mut command = Command::new(plan.program.path());
        command
            .arg("--config")
            .arg(&plan.config)
            .args(["--listen", &format!("127.0.0.1:{}", ports.listen)])
            .args(["--admin-listen", &format!("127.0.0.1:{}", ports.admin)])
            .current_dir(&plan.folder)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Use a separate process group, so that Ctrl-C in the terminal doesn't reach the
            // service. `dev` stops the services itself, before the database.
            .process_group(0);
        for (name, value) in &plan.env {
            command.env(name, value.expose_secret());
        }
        command
    }

    /// Starts the process, records it, and relays its output.
    fn start(&mut self) -> Result<Child> {
        let plan = &self.plan;
        let mut child = self
            .command()
            .spawn()
            .with_context(|| format!("{} cannot be started", plan.program.path().display()))?;

        if let Some(pid) = child.id() {
            let program = plan
                .program
                .path()
                .file_name()
                .unwrap_or_default()
                .to_string_lossy();
            self.registry.record_start(plan.name, pid, &program);
            self.console
                .show_step(&format!("{} started (process {pid})", plan.name));
        }

        if let Some(stdout) = child.stdout.take() {
            self.relay_output(stdout);
        }
        if let Some(stderr) = child.stderr.take() {
            self.relay_output(stderr);
        }
        Ok(child)
    }

    /// Starts a task that prints the service's output and looks for the line with its addresses.
    fn relay_output(&self, pipe: impl AsyncRead + Unpin + Send + 'static) {
        let name = self.plan.name;
        let console = self.console;
        let announced = self.address_sender.clone();

        tokio::spawn(async move {
            let mut reader = BufReader::new(pipe);
            let mut line = Vec::new();

            while let Ok(1..) = reader.read_until(b'\n', &mut line).await {
                let text = String::from_utf8_lossy(&line);
                let text = text.trim_end();
                if let Some(addresses) = announcement(text) {
                    announced.send_replace(Some(addresses));
                }
                logs::show(console, name, text);
                line.clear();
            }
        });
    }

    /// Returns the ports to listen on. With `--ports 0`, a restarted service keeps the ports that
    /// the system chose at its first start.
    fn ports(&self) -> Ports {
        match *self.address_sender.borrow() {
            Some(announced) if self.plan.ports.listen == 0 => Ports {
                listen: announced.address.port(),
                admin: announced.admin.port(),
            },
            _ => self.plan.ports,
        }
    }

    /// Waits until the process ends, or stops it for a rebuild, a reload or the shutdown.
    async fn watch(&mut self, mut child: Child, shutdown: &CancellationToken) -> ProcessEnd {
        let pid = child.id().map(|pid| pid as i32);
        let announcements = self.address_sender.subscribe();

        loop {
            tokio::select! {
                () = self.plan.program.replaced() => {
                    if self.warn_of_other_release("keeps running the old one") {
                        continue;
                    }

                    let step = format!("{} was rebuilt; restarting it", self.plan.name);
                    self.console.show_step(&step);
                    self.stop(&mut child).await;
                    return ProcessEnd::Restart;
                }
                status = child.wait() => return ProcessEnd::ByItself(status),
                () = shutdown.cancelled() => {
                    self.stop(&mut child).await;
                    return ProcessEnd::Stopping;
                }
                Some(change) = self.reload.recv() => {
                    // SIGHUP could kill a service that has not logged its addresses yet.
                    let has_started = announcements.has_changed().unwrap_or(false);
                    let can_reload = has_started && change.applies_in_place(self.plan.name);

                    if can_reload && let Some(pid) = pid {
                        signal(pid, Signal::HUP);
                        continue;
                    }

                    self.plan.program.refresh().await;
                    if !self.warn_of_other_release("keeps its old configuration") {
                        self.stop(&mut child).await;
                        return ProcessEnd::Restart;
                    }
                }
            }
        }
    }

    async fn stop(&self, child: &mut Child) {
        let Some(pid) = child.id().map(|pid| pid as i32) else {
            return;
        };
        let name = self.plan.name;
        let limit = stop_timeout(name, *self.longest_drain.borrow());

        signal(pid, Signal::TERM);
        if timeout(limit, child.wait()).await.is_err() {
            self.console
                .warn(&format!("{name} does not stop; killing it"));
            let _ = child.kill().await;
        }
    }
}

fn stop_timeout(service: &str, drain: Duration) -> Duration {
    match service {
        "push-worker" => drain.saturating_add(DRAIN_MARGIN),
        _ => STOP_TIMEOUT,
    }
}

fn describe(status: &std::io::Result<ExitStatus>) -> String {
    match status {
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    }
}

/// Reads `… listening address=127.0.0.1:8080 admin=127.0.0.1:9080`, or the same as JSON.
fn announcement(line: &str) -> Option<ServiceAddresses> {
    #[derive(Deserialize)]
    struct Record {
        message: String,
        #[serde(flatten)]
        addresses: ServiceAddresses,
    }

    if line.starts_with('{') {
        let Record { message, addresses } = serde_json::from_str(line).ok()?;
        if message != "listening" {
            return None;
        }
        return Some(addresses);
    }

    let (_, fields) = line.split_once(" listening ")?;
    Some(ServiceAddresses {
        address: address_field(fields, "address=")?,
        admin: address_field(fields, "admin=")?,
    })
}

fn address_field(fields: &str, prefix: &str) -> Option<SocketAddr> {
    let value = fields
        .split_whitespace()
        .find_map(|word| word.strip_prefix(prefix))?;
    value.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_push_worker_gets_time_for_its_drain() {
        let drain = Duration::from_secs(600);

        assert!(stop_timeout("push-worker", drain) > drain);
        assert_eq!(stop_timeout("ingest", drain), STOP_TIMEOUT);
    }

    #[test]
    fn service_addresses_are_read_from_text_and_json_logs() {
        let expected = ServiceAddresses {
            address: "127.0.0.1:8080".parse().expect("an address"),
            admin: "127.0.0.1:9080".parse().expect("an address"),
        };

        let text = "2026-05-09T14:00:00Z INFO  ingest listening address=127.0.0.1:8080 \
            admin=127.0.0.1:9080";
        assert_eq!(announcement(text), Some(expected));

        let json = r#"{"level":"info","message":"listening",
            "address":"127.0.0.1:8080","admin":"127.0.0.1:9080"}"#;
        assert_eq!(announcement(json), Some(expected));

        for other in [
            "",
            "{}",
            "INFO ingest listening address=nowhere",
            "INFO address=127.0.0.1:1",
        ] {
            assert_eq!(announcement(other), None, "{other}");
        }
    }
}
