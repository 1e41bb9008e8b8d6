//! Tests how the kit starts, signals and cleans up processes.

use hooks_testkit::process::{Launch, Signal, is_running, run};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::path::Path;

fn shell(script: &str) -> Launch {
    Launch::binary("/bin/sh").args(["-c", script])
}

#[tokio::test]
async fn start_ready_reads_the_addresses_from_the_log_and_waits_for_readyz() {
    let admin = Receiver::start().await;
    admin.respond_in_turn(
        "/readyz",
        [
            Script::status(503).body("database away"),
            Script::status(200),
        ],
    );
    let line = format!(
        "echo 'INFO listening address=127.0.0.1:7 admin={}' >&2; sleep 60",
        admin.address()
    );

    let service = shell(&line).start_ready(TIMEOUT).await;

    assert_eq!(service.url("/x").await, "http://127.0.0.1:7/x");
    assert_eq!(admin.requests_to("/readyz").len(), 2);
    assert!(service.rss_kib() > 0 && service.cpu_seconds() >= 0.0);
}

#[tokio::test]
async fn wait_exit_returns_the_exit_code_and_all_output_after_a_signal() {
    let service =
        shell("trap 'echo bye; exit 3' TERM; echo up; while :; do sleep 0.01; done").start();
    assert_eq!(service.wait_log("up", TIMEOUT).await, "up");

    service.signal(Signal::Stop);
    service.signal(Signal::Cont);
    service.signal(Signal::Term);
    let status = service.wait_exit(TIMEOUT).await;

    assert_eq!(status.code(), Some(3));
    assert_eq!(service.stdout(), "up\nbye");
}

#[tokio::test]
#[should_panic(expected = "no such line; it has ended: exit status: 1")]
async fn waiting_for_an_ended_process_panics_at_once() {
    shell("echo broken >&2; exit 1")
        .start()
        .wait_log("ready", TIMEOUT)
        .await;
}

/// Otherwise, tests could find files that `hooksctl dev` has left in the repository.
#[tokio::test]
async fn process_runs_in_its_own_directory() {
    let script = "[ \"$(pwd -P)\" = \"$(cd \"$HOME\" && pwd -P)\" ]";

    run("/bin/sh", &["-c", script], &[], b"")
        .await
        .expect_success();
    assert_eq!(
        shell(script).start().wait_exit(TIMEOUT).await.code(),
        Some(0)
    );

    let folder = tempfile::tempdir().expect("make a folder");
    let elsewhere = shell(script).dir(folder.path()).start();
    assert_eq!(elsewhere.wait_exit(TIMEOUT).await.code(), Some(1));
}

#[tokio::test]
async fn process_does_not_inherit_other_environment_variables() {
    let output = run(
        "/bin/sh",
        &["-c", "env; cat"],
        &[("HOOKS_TOKEN", "given")],
        b"from stdin",
    )
    .await
    .expect_success();

    let names: Vec<_> = output
        .stdout
        .lines()
        .filter(|line| line.starts_with("HOOKS_"))
        .collect();
    assert_eq!(names, ["HOOKS_TOKEN=given"]);
    assert!(!output.stdout.contains("CARGO"), "{}", output.stdout);
    assert!(output.stdout.ends_with("from stdin"));
}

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
