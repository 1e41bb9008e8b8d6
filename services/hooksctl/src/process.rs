//! Identifies processes. A process id alone is not enough, because the system reuses it.

use hooks_core::config::dev::FOLDER;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use std::process::{Command, Stdio};

/// The index of the start time among the fields of `/proc/PID/stat` that follow the program's name.
/// In proc(5), the name is field 2 and the start time is field 22.
const START_TIME_FIELD: usize = 19;

/// Enough about a process to recognise it later, even if its process id has been reused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProcessIdentity {
    pub pid: i32,
    /// The start time in the system's own format. It is only compared, never parsed.
    pub started: String,
    /// The file name of its program, without the folder.
    pub program: String,
}

impl ProcessIdentity {
    /// Identifies a running process. Returns `None` if it has ended.
    pub fn from_pid(pid: i32, program: &str) -> Option<Self> {
        Some(Self {
            pid,
            started: start_time(pid)?,
            program: program.to_owned(),
        })
    }

    /// Formats this as a line of a file.
    pub fn to_line(&self) -> String {
        format!("{} {} {}\n", self.pid, self.program, self.started)
    }

    /// Parses what [`Self::to_line`] has written.
    pub fn from_line(line: &str) -> Option<Self> {
        let mut parts = line.splitn(3, ' ');
        let pid = parts.next()?.parse().ok().filter(|pid| *pid > 1)?;
        let program = parts.next()?.to_owned();
        let started = parts.next()?.to_owned();

        Some(Self {
            pid,
            started,
            program,
        })
    }

    /// True only if the process with this id is certainly the same one: it started at the same
    /// time, runs the same program and, if /proc shows its environment, was started for the
    /// `.hooks` folder at `folder`.
    pub fn is_still_running(&self, folder: &str) -> bool {
        let same_start = start_time(self.pid).is_some_and(|time| time == self.started);
        let same_program = program_name(self.pid).is_some_and(|name| name == self.program);
        same_start && same_program && belongs_to_folder(self.pid, folder)
    }
}

/// Returns when a process started. On Linux, this is in clock ticks since boot.
fn start_time(pid: i32) -> Option<String> {
    if let Ok(stat) = std::fs::read_to_string(format!("/proc/{pid}/stat")) {
        // The program's name is in parentheses, and may contain spaces.
        let (_, after_name) = stat.rsplit_once(')')?;
        return after_name
            .split_whitespace()
            .nth(START_TIME_FIELD)
            .map(str::to_owned);
    }

    ps(pid, "lstart=")
}

/// Returns the name of a process's program, without its folder.
pub fn program_name(pid: i32) -> Option<String> {
    let path = match std::fs::read_link(format!("/proc/{pid}/exe")) {
        Ok(path) => path.to_string_lossy().into_owned(),
        Err(_) => ps(pid, "comm=")?,
    };

    // A program that was rebuilt while it runs is shown as deleted.
    let path = path.strip_suffix(" (deleted)").unwrap_or(&path);
    path.rsplit('/').next().map(str::to_owned)
}

/// Whether `dev` has started the process for this folder, according to its environment.
fn belongs_to_folder(pid: i32, folder: &str) -> bool {
    match std::fs::read(format!("/proc/{pid}/environ")) {
        Ok(environ) => {
            let mark = format!("{FOLDER}={folder}");
            environ
                .split(|byte| *byte == 0)
                .any(|pair| pair == mark.as_bytes())
        }
        // Without /proc this cannot be checked. Start time and program have already been compared.
        Err(_) => !std::path::Path::new("/proc/self/environ").exists(),
    }
}

/// True if the process exists, even if it belongs to another user.
pub fn is_alive(pid: i32) -> bool {
    single_process(pid)
        .is_some_and(|pid| matches!(test_kill_process(pid), Ok(()) | Err(Errno::PERM)))
}

/// Sends a signal. It does not matter whether the process still exists.
pub fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = single_process(pid) {
        let _ = kill_process(pid, signal);
    }
}

/// Converts a process id. Rejects 0 and negative numbers, which mean groups of processes to `kill`.
fn single_process(pid: i32) -> Option<Pid> {
    Pid::from_raw(pid.max(0))
}

fn ps(pid: i32, column: &str) -> Option<String> {
    let output = Command::new("ps")
        .args(["-o", column, "-p", &pid.to_string()])
        .stderr(Stdio::null())
        .stdin(Stdio::null())
        .output()
        .ok()?;

    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if text.is_empty() { None } else { Some(text) }
}

/// Makes the tests that start programs run one at a time.
///
/// A child process shares the open files of the test process until it calls `exec`. So a test that
/// starts a program could keep another test's locks, ports and files busy.
#[cfg(test)]
pub static SPAWN_LOCK: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeper(folder: &str) -> std::process::Child {
        Command::new("sleep")
            .arg("60")
            .env(FOLDER, folder)
            .spawn()
            .expect("start sleep")
    }

    #[test]
    fn only_the_same_process_matches_its_identity() {
        let _permit = SPAWN_LOCK.blocking_lock();
        let mut child = sleeper("/here/.hooks");
        let pid = child.id() as i32;

        // Between fork and exec, the process still runs this test's program.
        let program = std::iter::repeat_with(|| program_name(pid))
            .flatten()
            .find(|name| !name.starts_with("hooksctl"))
            .expect("its name");
        // During exec, the new program is visible for a moment before its environment is.
        let begun = std::time::Instant::now();
        while !belongs_to_folder(pid, "/here/.hooks")
            && begun.elapsed() < std::time::Duration::from_secs(20)
        {
            std::thread::yield_now();
        }

        let identity = ProcessIdentity::from_pid(pid, &program).expect("its start");

        assert_eq!(
            ProcessIdentity::from_line(identity.to_line().trim_end()),
            Some(identity.clone())
        );
        assert!(identity.is_still_running("/here/.hooks") && is_alive(pid));
        // Only Linux shows the environment of a process.
        #[cfg(target_os = "linux")]
        assert!(!identity.is_still_running("/elsewhere/.hooks"));

        let other_start = ProcessIdentity {
            started: "1".to_owned(),
            ..identity.clone()
        };
        assert!(!other_start.is_still_running("/here/.hooks"));

        let other_program = ProcessIdentity {
            program: "other".to_owned(),
            ..identity.clone()
        };
        assert!(!other_program.is_still_running("/here/.hooks"));

        child.kill().expect("kill it");
        child.wait().expect("reap it");
        assert!(!identity.is_still_running("/here/.hooks"));
    }
}
