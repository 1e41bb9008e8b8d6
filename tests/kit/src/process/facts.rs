//! Asks the system about processes: whether they run, their children, their memory and CPU time.

use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System};

/// Whether a process runs. A zombie does not, because there may be no process that reaps it.
pub fn is_running(pid: u32) -> bool {
    read(pid, basics(), |_| ()).is_some()
}

/// The ids of a process's children, without its threads.
pub(super) fn children(pid: u32) -> Vec<u32> {
    let mut system = System::new().expect("sysinfo supports this system");
    system.refresh_processes_specifics(ProcessesToUpdate::All, false, basics());

    let parent = Some(Pid::from_u32(pid));
    let all = system.processes().values();
    all.filter(|process| process.parent() == parent)
        .map(|process| process.pid().as_u32())
        .collect()
}

/// The resident memory, in KiB.
pub(super) fn resident_kib(pid: u32) -> u64 {
    let bytes = read(pid, basics().with_memory(), Process::memory);
    bytes.unwrap_or_else(|| has_ended(pid)) >> 10
}

/// The most resident memory since the start, in KiB. Only Linux records it. Elsewhere, this is the
/// current resident memory.
pub(super) fn peak_kib(pid: u32) -> u64 {
    if !cfg!(target_os = "linux") {
        return resident_kib(pid);
    }

    // sysinfo does not read this figure.
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.unwrap_or_else(|| has_ended(pid))
}

/// The user and system time, in seconds. Linux counts it in hundredths.
pub(super) fn cpu_seconds(pid: u32) -> f64 {
    let milliseconds = read(pid, basics().with_cpu(), Process::accumulated_cpu_time);
    milliseconds.unwrap_or_else(|| has_ended(pid)) as f64 / 1000.0
}

/// Selects the parent and the status. On Linux, sysinfo would also list threads as children.
fn basics() -> ProcessRefreshKind {
    ProcessRefreshKind::nothing().without_tasks()
}

/// Reads one fact, which `kind` must select. Returns `None` if the process has ended.
fn read<T>(pid: u32, kind: ProcessRefreshKind, fact: impl FnOnce(&Process) -> T) -> Option<T> {
    let pid = Pid::from_u32(pid);
    let mut system = System::new().expect("sysinfo supports this system");
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, kind);

    let process = system.process(pid)?;
    if process.status() == ProcessStatus::Zombie {
        return None;
    }
    Some(fact(process))
}

fn has_ended(pid: u32) -> ! {
    panic!("process {pid} has ended")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{TIMEOUT, until};

    #[tokio::test]
    async fn child_is_listed_and_runs_until_it_is_a_zombie() {
        let mut child = std::process::Command::new("sleep")
            .arg("600")
            .spawn()
            .expect("start sleep");
        let pid = child.id();
        let was_running = is_running(pid);
        let listed = children(std::process::id());

        child.kill().expect("kill it");
        until(TIMEOUT, "a zombie", async || !is_running(pid)).await;
        child.wait().expect("reap it");

        assert!(was_running && listed.contains(&pid), "{listed:?}");
    }

    #[test]
    fn memory_is_in_kib() {
        const BLOCK_KIB: u64 = 32 << 10;
        let block = std::hint::black_box(vec![1_u8; (BLOCK_KIB << 10) as usize]);

        for kib in [resident_kib, peak_kib].map(|read| read(std::process::id())) {
            assert!((BLOCK_KIB..BLOCK_KIB * 100).contains(&kib), "{kib}");
        }
        drop(block);
    }
}
