//! A project folder in which a test starts and stops `hooksctl dev`.

use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Output, Service, Signal, binary};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// The first start creates a database and starts four services.
pub const START: Duration = Duration::from_secs(90);
pub const RUNNING: &str = "Ctrl-C stops everything";

/// A project's folder. If `dev` runs as root, its data is elsewhere and is removed with the folder.
pub struct Project(pub TempDir);

impl Project {
    pub fn new() -> Self {
        Self(tempfile::tempdir().expect("make a folder"))
    }

    pub fn launch(&self, args: &[&str]) -> Launch {
        Launch::binary("hooksctl")
            .args(args.iter().copied())
            .dir(self.0.path())
            .with_postgresql()
    }

    pub fn dev(&self) -> Service {
        self.launch(&["dev", "--ports", "0"]).start()
    }

    /// Starts `dev` and waits until it runs.
    pub async fn start(&self, more: &[&str]) -> Service {
        let dev = self
            .launch(&[&["dev", "--ports", "0"], more].concat())
            .start();
        dev.wait_log("Ctrl-C stops", START).await;
        dev
    }

    pub async fn run(&self, args: &[&str]) -> Output {
        let service = self.launch(args).start();
        let status = service.wait_exit(TIMEOUT).await;
        Output {
            status,
            stdout: service.stdout(),
            stderr: service.logs(),
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn read(&self, name: &str) -> Option<String> {
        std::fs::read_to_string(self.0.path().join(name)).ok()
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        // A failed test may leave processes running, because a killed `dev` does not stop them.
        let hooks = self.0.path().join(".hooks");
        let read = |file| std::fs::read_to_string(hooks.join(file)).unwrap_or_default();
        kill_listed(read("processes").lines());
        kill_listed(read("pg/postmaster.pid").lines().take(1));

        // For root, the data is the target of a link, outside the folder.
        if let Ok(data) = std::fs::read_link(self.0.path().join(".hooks/pg"))
            && let Some(base) = data
                .parent()
                .filter(|base| base.starts_with("/var/lib/hooks-dev"))
        {
            let _ = std::fs::remove_dir_all(base);
        }
    }
}

/// Kills the processes whose ids begin these lines.
fn kill_listed<'a>(lines: impl Iterator<Item = &'a str>) {
    for pid in lines.filter_map(|line| line.split(' ').next()?.parse().ok()) {
        kill(pid);
    }
}

/// The process id of a running service.
pub fn service_pid(project: &Project, service: &str) -> Option<u32> {
    let running = project.read(".hooks/processes")?;
    let program = format!(" hooks-{service} ");
    running
        .lines()
        .find(|line| line.contains(&program))?
        .split(' ')
        .next()?
        .parse()
        .ok()
}

/// Stops `dev` and returns all its output.
pub async fn stop(dev: Service) -> String {
    dev.signal(Signal::Int);
    let status = dev.wait_exit(TIMEOUT).await;
    assert_eq!(status.code(), Some(0), "{}", dev.logs());
    dev.logs()
}

/// Copies one of our programs into `folder`, in place of an earlier copy.
pub fn install(name: &str, folder: &Path) -> PathBuf {
    let path = folder.join(name);
    let _ = std::fs::remove_file(&path);

    // If this process wrote the file, another test's child could inherit it, and starting it would
    // fail.
    let copied = std::process::Command::new("cp")
        .arg(binary(name))
        .arg(&path)
        .status();
    assert!(copied.expect("run cp").success());
    path
}

pub fn kill(pid: u32) {
    let pid = rustix::process::Pid::from_raw(pid as i32).expect("a process id");
    let _ = rustix::process::kill_process(pid, Signal::Kill.into());
}
