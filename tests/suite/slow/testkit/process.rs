//! Tests how the kit starts, signals and cleans up processes.

use hooks_testkit::process::{Launch, Signal, is_running};
use hooks_testkit::{TIMEOUT, until};
use std::path::Path;

#[tokio::test]
async fn killing_the_test_process_removes_its_processes_and_clusters() {
    let victim = Launch::binary(env!("CARGO_BIN_EXE_kit-victim"))
        .with_postgresql()
        .start();

    let line = victim.wait_log("started ", TIMEOUT).await;
    let words: Vec<_> = line.split(' ').collect();
    let [_, pid, data] = words[..] else {
        panic!("{line}")
    };

    let pid_file =
        std::fs::read_to_string(format!("{data}/postmaster.pid")).expect("a running server");
    let postmaster = pid_file.lines().next().expect("a line");
    let processes = [pid, postmaster].map(|pid| pid.parse::<u32>().expect("a pid"));
    assert_eq!(processes.map(is_running), [true, true]);

    victim.signal(Signal::Kill);
    victim.wait_exit(TIMEOUT).await;

    for pid in processes {
        until(TIMEOUT, "its process to end", async || !is_running(pid)).await;
    }
    until(TIMEOUT, "its data to be removed", async || {
        !Path::new(data).exists()
    })
    .await;
}
