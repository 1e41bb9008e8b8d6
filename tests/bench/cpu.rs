//! Reads the CPU time of processes from /proc.

use std::fs;

/// The CPU seconds of a process and of its children that have ended.
fn used(pid: u32) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let fields = fields(&stat);
    let ticks: u64 = fields
        .iter()
        .skip(11)
        .take(4)
        .filter_map(|text| text.parse::<u64>().ok())
        .sum();
    ticks as f64 / 100.0
}

/// None if the process has ended.
pub fn parent(pid: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    fields(&stat).get(1)?.parse().ok()
}

/// The fields after the process name. The name may contain spaces.
fn fields(stat: &str) -> Vec<&str> {
    stat.rsplit_once(')')
        .map_or_else(Vec::new, |(_, rest)| rest.split_whitespace().collect())
}

/// The CPU seconds of a process and all its children, such as PostgreSQL's postmaster and its backends.
pub fn process_tree_seconds(pid: u32) -> f64 {
    loop {
        let all = family(pid);
        let sum = all.iter().copied().map(used).sum();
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
