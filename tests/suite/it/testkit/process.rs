//! Tests how the kit starts, signals and cleans up processes.

use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Signal, run};
use hooks_testkit::receiver::{Receiver, Script};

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
