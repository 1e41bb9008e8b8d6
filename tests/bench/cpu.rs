//! Reads the CPU time of processes from /proc.

use std::fs;

/// The unit of CPU times in /proc: Linux's `USER_HZ`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The CPU seconds of a process and of its children that have ended.
fn cpu_seconds(pid: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let fields = fields(&stat);

    let sum_of_two = |first: usize| {
        let pair = fields.iter().skip(first).take(2);
        let ticks: u64 = pair.filter_map(|text| text.parse::<u64>().ok()).sum();
        ticks as f64 / TICKS_PER_SECOND
    };

    // `utime` and `stime`, then `cutime` and `cstime` in proc(5).
    let own = sum_of_two(11);
    let children = sum_of_two(13);

    // Ticks are rounded down, which hides the work of a nearly idle backend. It has one thread,
    // whose time is known exactly.
    own.max(main_thread_seconds(pid).unwrap_or_default()) + children
}

fn main_thread_seconds(pid: u32) -> Option<f64> {
    let schedstat = fs::read_to_string(format!("/proc/{pid}/schedstat")).ok()?;
    let nanoseconds: f64 = schedstat.split_whitespace().next()?.parse().ok()?;
    Some(nanoseconds / 1e9)
}

/// Returns the parent of a process, or `None` if the process has ended.
pub fn parent(pid: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    fields(&stat).get(1)?.parse().ok()
}

/// The fields after the process name. The name may contain spaces.
fn fields(stat: &str) -> Vec<&str> {
    match stat.rsplit_once(')') {
        Some((_, rest)) => rest.split_whitespace().collect(),
        None => Vec::new(),
    }
}

/// The CPU seconds of a process and all its children, such as PostgreSQL's postmaster and its
/// backends.
pub fn process_tree_seconds(pid: u32) -> f64 {
    loop {
        let all = family(pid);
        let sum = all.iter().copied().map(cpu_seconds).sum();

        // If a child ended in the meantime, its time may have counted twice, or not at all.
        if all == family(pid) {
            return sum;
        }
    }
}

/// A process and its children.
pub fn family(pid: u32) -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    pids.filter(|other| *other == pid || parent(*other) == Some(pid))
        .collect()
}

pub fn parent_pid(pid: u32) -> u32 {
    parent(pid).expect("the process is alive")
}
